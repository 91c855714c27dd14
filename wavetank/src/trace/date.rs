//! Calendar dates for wall-clock times.

use wavetank_protocol::{Time, time::SECOND};

/// Formats a wall-clock time as a log timestamp.
pub(crate) fn date(wall_time: Time) -> String {
    const LENGTHS: [u64; 12] = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let seconds = wall_time.since_start() / SECOND;
    let (mut day, second_of_day) = (seconds / 86_400, seconds % 86_400);
    let mut year = 1800;
    let leap_days =
        |year: u64| u64::from(year.is_multiple_of(if year.is_multiple_of(100) { 400 } else { 4 }));
    while day >= 365 + leap_days(year) {
        day -= 365 + leap_days(year);
        year += 1;
    }
    let mut month = 0;
    let length = |month: usize| LENGTHS[month] + if month == 1 { leap_days(year) } else { 0 };
    while day >= length(month) {
        day -= length(month);
        month += 1;
    }
    let (hour, minute, second) =
        (second_of_day / 3600, second_of_day / 60 % 60, second_of_day % 60);
    format!("{year}/{:02}/{:02} {hour:02}:{minute:02}:{second:02}", month + 1, day + 1)
}

#[cfg(test)]
mod tests {
    use wavetank_applications::app::ring::WALL_START;

    use super::*;

    #[test]
    fn dates_begin_in_2000() {
        const DAY: u64 = 86_400;
        for (seconds, text) in [
            (0, "2000/01/01 00:00:00"),
            (3661, "2000/01/01 01:01:01"),
            (59 * DAY, "2000/02/29 00:00:00"),
            (366 * DAY - 1, "2000/12/31 23:59:59"),
            (366 * DAY + 59 * DAY, "2001/03/01 00:00:00"),
        ] {
            assert_eq!(date(WALL_START + seconds * SECOND), text);
        }
        assert_eq!(date(WALL_START - SECOND), "1999/12/31 23:59:59");
    }
}
