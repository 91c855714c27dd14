//! Tests each rule of the snapshot format against the file's text (serf 9).

use std::collections::BTreeMap;

use super::*;
use crate::rng::{Rng, RngKeys};
use crate::time::{MILLISECOND, SECOND};
use MemberEvent::{Failed, Join, Leave, Reap, Update};

const ADDRESS: &str = "10.0.0.1:7946";
const START: Time = Time::ZERO;

fn fresh() -> Snapshotter {
    Snapshotter::open(START, SnapshotFile::default(), false)
}

/// Returns the latest member, event and query clocks in a file.
fn clocks(file: &SnapshotFile, rejoin_after_leave: bool) -> [LTime; 3] {
    let written = Snapshotter::open(START, file.clone(), rejoin_after_leave).written_clocks();
    [written.member, written.event, written.query]
}

fn text(file: &SnapshotFile) -> &str {
    std::str::from_utf8(file.bytes()).expect("the file is valid UTF-8")
}

/// Returns the names of the alive members after a replay.
fn alive(content: &str, rejoin_after_leave: bool) -> Vec<String> {
    let alive = SnapshotFile::new(content).alive(rejoin_after_leave);
    alive.into_iter().map(|(name, _)| name).collect()
}

/// Returns `bytes` bytes of snapshot text with no alive members.
fn filler(bytes: usize) -> String {
    let line = "not-alive: nobody-at-all\n";
    let mut text = line.repeat(bytes / line.len());
    text.extend(std::iter::repeat_n('#', bytes - text.len() - 1));
    text.push('\n');
    text
}

#[test]
fn each_event_appends_its_line() {
    let mut snapshotter = fresh();
    snapshotter.process_member_event(START, Join, "a", ADDRESS);
    snapshotter.clock_changed(START, 3);
    snapshotter.process_member_event(START, Join, "b c", "[::1]:7946");
    snapshotter.process_member_event(START, Update, "a", ADDRESS);
    snapshotter.process_member_event(START, Failed, "b c", ADDRESS);
    snapshotter.process_user_event(START, 5);
    snapshotter.process_user_event(START, 5);
    snapshotter.process_user_event(START, 4);
    snapshotter.process_query(START, 2);
    snapshotter.process_query(START, 1);
    snapshotter.clock_changed(START, 4);
    snapshotter.process_member_event(START, Reap, "b c", ADDRESS);
    snapshotter.process_member_event(START, Leave, "a", ADDRESS);
    assert_eq!(
        text(&snapshotter.shutdown(START)),
        "alive: a 10.0.0.1:7946\nalive: b c [::1]:7946\nclock: 2\nnot-alive: b c\nevent-clock: 5\n\
         query-clock: 2\nclock: 3\nnot-alive: a\n"
    );
}

#[test]
fn a_tick_writes_the_clock_value_at_the_time_of_the_tick() {
    // Each case has the clock changes (time in milliseconds, clock value), and the file after a
    // shutdown at 2s.
    let cases: [(&[(u64, LTime)], &str); 6] = [
        (&[], ""),
        (&[(100, 1)], ""),
        (&[(100, 2), (200, 5)], "clock: 4\n"),
        (&[(100, 2), (500, 5), (600, 6)], "clock: 1\nclock: 5\n"),
        (&[(499, 2), (501, 3), (1700, 4)], "clock: 1\nclock: 2\nclock: 3\n"),
        (&[(100, 9), (700, 3)], "clock: 8\n"),
    ];
    for (changes, expected) in cases {
        let mut snapshotter = fresh();
        for &(at, clock) in changes {
            snapshotter.clock_changed(Time(at * MILLISECOND), clock);
        }
        assert_eq!(text(&snapshotter.shutdown(Time(2 * SECOND))), expected, "{changes:?}");
    }
}

#[test]
fn ticks_count_from_the_start_of_the_process() {
    let mut snapshotter =
        Snapshotter::open(Time(300 * MILLISECOND), SnapshotFile::default(), false);
    snapshotter.clock_changed(Time(700 * MILLISECOND), 2);
    assert_eq!(text(&snapshotter.clone().crash(Time(799 * MILLISECOND))), "");
    assert_eq!(
        text(&snapshotter.crash(Time(800 * MILLISECOND))),
        "clock: 1\n",
        "the first line must be flushed immediately"
    );
}

#[test]
fn a_write_flushes_only_if_the_last_flush_was_over_500ms_ago() {
    // Each case has the write times in milliseconds, and the number of lines that survive a crash.
    let cases: [(&[u64], u64); 5] =
        [(&[0], 1), (&[0, 1], 1), (&[0, 500], 1), (&[0, 400, 501, 502], 3), (&[90_000, 90_001], 1)];
    for (times, left) in cases {
        let mut snapshotter = fresh();
        for (i, &at) in times.iter().enumerate() {
            snapshotter.process_user_event(Time(at * MILLISECOND), i as LTime + 1);
        }
        let file = snapshotter.crash(Time(100 * SECOND));
        assert_eq!(clocks(&file, false), [0, left, 0], "{times:?}");
        assert!(text(&file).ends_with('\n'));
    }
}

#[test]
fn surprise_24_a_crash_loses_the_last_lines() {
    let mut snapshotter = fresh();
    snapshotter.process_member_event(START, Join, "a", ADDRESS);
    snapshotter.process_member_event(Time(SECOND), Join, "b", ADDRESS);
    snapshotter.process_member_event(Time(SECOND + MILLISECOND), Failed, "b", ADDRESS);
    let crashed = snapshotter.clone().crash(Time(60 * SECOND));
    assert_eq!(alive(text(&crashed), false), ["a", "b"], "b is still alive in the file");
    assert_eq!(alive(text(&snapshotter.shutdown(Time(60 * SECOND))), false), ["a"]);
}

#[test]
fn surprise_24_a_node_that_saw_all_others_fail_cannot_rejoin() {
    let mut snapshotter = fresh();
    for name in ["a", "b"] {
        snapshotter.process_member_event(START, Join, name, ADDRESS);
    }
    for name in ["a", "b"] {
        snapshotter.process_member_event(Time(5 * SECOND), Failed, name, ADDRESS);
    }
    assert_eq!(snapshotter.shutdown(Time(6 * SECOND)).alive(false), []);
}

#[test]
fn an_overflow_flushes_whole_buffers_and_may_truncate_a_line() {
    let mut snapshotter = fresh();
    snapshotter.process_user_event(START, 1);
    let first = snapshotter.text.len();
    // The names have two letters, so each line is 22 bytes.
    for name in (0..179).map(|i| format!("{}{}", (b'a' + i / 26) as char, (b'a' + i % 26) as char))
    {
        snapshotter.process_member_event(Time(MILLISECOND), Join, &name, "10.0.0.1:79");
    }
    assert_eq!(snapshotter.text.len() - first, 179 * 22);
    assert_eq!(
        snapshotter.clone().crash(Time(1)).bytes().len(),
        first,
        "all lines must fit in the buffer"
    );
    let room = BUFFER - 179 * 22;
    // A line that fits exactly fills the buffer without flushing it.
    let name = "n".repeat(room - "not-alive: \n".len());
    snapshotter.process_member_event(Time(MILLISECOND), Failed, &name, "");
    assert_eq!(snapshotter.clone().crash(Time(1)).bytes().len(), first);
    snapshotter.process_member_event(Time(MILLISECOND), Failed, "x", "");
    assert_eq!(snapshotter.clone().crash(Time(1)).bytes().len(), first + BUFFER);
    assert!(text(&snapshotter.clone().crash(Time(1))).ends_with('\n'));
    // The next overflow truncates a line.
    for _ in 0..BUFFER / 13 {
        snapshotter.process_member_event(Time(MILLISECOND), Failed, "y", "");
    }
    let file = snapshotter.crash(Time(1));
    assert_eq!(file.bytes().len(), first + 2 * BUFFER);
    assert!(text(&file).ends_with(&"\nnot-alive: y\n"[..=(BUFFER - 13) % 13]));
}

#[test]
fn a_truncated_last_line_corrupts_the_first_line_of_the_next_process() {
    // Each case has the truncated line, and the alive members after the next process records b's
    // join.
    type Case<'a> = (&'a str, &'a [(&'a str, &'a str)]);
    let cases: [Case; 4] = [
        ("", &[("a", "1:1"), ("b", "2:2")]),
        ("not-al", &[("a", "1:1")]),
        ("alive: c 3", &[("a", "1:1"), ("c 3alive: b", "2:2")]),
        ("not-alive: a", &[("a", "1:1")]),
    ];
    for (fragment, expected) in cases {
        let file = SnapshotFile::new(format!("alive: a 1:1\n{fragment}"));
        let mut snapshotter = Snapshotter::open(START, file, false);
        snapshotter.process_member_event(START, Join, "b", "2:2");
        let expected: Vec<_> =
            expected.iter().map(|&(name, at)| (name.to_owned(), at.to_owned())).collect();
        assert_eq!(snapshotter.shutdown(START).alive(false), expected, "{fragment}");
    }
}

#[test]
fn replay_applies_lines_in_order() {
    let file = SnapshotFile::new(
        "alive: z 1:1\nalive: my node 2:2\nalive: a 3:3\nnot-alive: a\nalive: z 4:4\nnot-alive: nobody\n\
         clock: 9\nclock: 7\nevent-clock: 5\nquery-clock: 3\nclock: x\nclock: \nclock: +8\n\
         # comment\ncoordinate: {}\nalive: lonely\nrubbish\nevent-clock: 6",
    );
    assert_eq!(clocks(&file, false), [7, 5, 3]);
    let alive = [("my node", "2:2"), ("z", "4:4")].map(|(n, a)| (n.to_owned(), a.to_owned()));
    assert_eq!(file.alive(false), alive);
}

#[test]
fn a_leave_clears_the_state_unless_rejoin_after_leave_is_set() {
    let mut snapshotter = fresh();
    snapshotter.process_member_event(START, Join, "a", ADDRESS);
    snapshotter.process_user_event(START, 4);
    snapshotter.process_query(START, 6);
    snapshotter.clock_changed(START, 8);
    snapshotter.leave(Time(SECOND));
    // The tick at 500ms wrote the clock before the leave. Later events are not recorded.
    snapshotter.process_member_event(Time(2 * SECOND), Leave, "a", ADDRESS);
    snapshotter.process_user_event(Time(2 * SECOND), 5);
    snapshotter.process_query(Time(2 * SECOND), 7);
    let file = snapshotter.shutdown(Time(3 * SECOND));
    assert!(text(&file).ends_with("clock: 7\nleave\n"), "{}", text(&file));
    assert_eq!((clocks(&file, false), file.alive(false)), ([0; 3], Vec::new()));
    assert_eq!(clocks(&file, true), [7, 4, 6]);
    assert_eq!(file.alive(true), [("a".to_owned(), ADDRESS.to_owned())]);
}

#[test]
fn a_clock_written_after_a_leave_is_replayed() {
    let mut snapshotter = fresh();
    snapshotter.process_member_event(START, Join, "a", ADDRESS);
    snapshotter.leave(Time(SECOND));
    snapshotter.clock_changed(Time(1100 * MILLISECOND), 5);
    let file = snapshotter.crash(Time(2 * SECOND));
    // The leave also counted as a timed flush, and the tick came within 500ms of it.
    assert!(text(&file).ends_with("leave\n"));
    let mut snapshotter = fresh();
    snapshotter.leave(START);
    snapshotter.clock_changed(Time(600 * MILLISECOND), 5);
    let file = snapshotter.crash(Time(2 * SECOND));
    assert_eq!(text(&file), "leave\nclock: 4\n");
    assert_eq!(clocks(&file, false), [4, 0, 0]);
}

#[test]
fn a_leave_is_flushed_immediately() {
    let mut snapshotter = fresh();
    snapshotter.process_member_event(START, Join, "a", ADDRESS);
    snapshotter.process_user_event(Time(MILLISECOND), 1);
    snapshotter.leave(Time(2 * MILLISECOND));
    assert!(text(&snapshotter.crash(Time(2 * MILLISECOND))).ends_with("event-clock: 1\nleave\n"));
}

#[test]
fn compaction_keeps_only_alive_members_and_clocks() {
    let lines = "alive: b 2:2\nalive: a 1:1\nclock: 3\nquery-clock: 9\n";
    let content = filler(MIN_COMPACT_SIZE - lines.len()) + lines;
    let mut snapshotter = Snapshotter::open(START, SnapshotFile::new(content), false);
    snapshotter.clock_changed(START, 4);
    assert_eq!(
        snapshotter.text.len(),
        MIN_COMPACT_SIZE,
        "a file exactly at the limit must not be compacted"
    );
    snapshotter.process_user_event(START, 2);
    let rewritten = "alive: a 1:1\nalive: b 2:2\nclock: 3\nevent-clock: 2\nquery-clock: 9\n";
    assert_eq!(text(&snapshotter.clone().crash(START)), rewritten);
    // After compaction, the entries refer to the new text.
    snapshotter.process_member_event(Time(SECOND), Failed, "a", "");
    snapshotter.process_member_event(Time(SECOND), Join, "b", "5:5");
    assert_eq!(
        text(&snapshotter.shutdown(Time(SECOND))),
        format!("{rewritten}not-alive: a\nalive: b 5:5\n")
    );
}

#[test]
fn the_compaction_threshold_grows_with_the_number_of_alive_members() {
    let living = MIN_COMPACT_SIZE / BYTES_PER_NODE + 1;
    let lines = (0..living).map(|i| format!("alive: {i} 1:1\n")).collect::<Vec<_>>().concat();
    let content = filler(BYTES_PER_NODE * living - lines.len()) + &lines;
    let mut snapshotter = Snapshotter::open(START, SnapshotFile::new(content), false);
    assert_eq!(snapshotter.alive.0.len(), living);
    snapshotter.process_member_event(START, Update, "0", "");
    assert_eq!(snapshotter.text.len(), BYTES_PER_NODE * living);
    snapshotter.process_member_event(START, Failed, "0", "");
    let file = snapshotter.crash(START);
    assert!(!text(&file).contains("not-alive"));
    assert_eq!(file.alive(false).len(), living - 1);
}

#[test]
fn a_leave_that_triggers_compaction_is_lost() {
    let mut snapshotter =
        Snapshotter::open(START, SnapshotFile::new(filler(MIN_COMPACT_SIZE)), false);
    snapshotter.leave(START);
    let file = snapshotter.crash(START);
    assert_eq!(text(&file), "clock: 0\nevent-clock: 0\nquery-clock: 0\n");
}

#[test]
fn clocks_continue_from_the_previous_process() {
    let file = SnapshotFile::new("clock: 9\nevent-clock: 7\nquery-clock: 5\n");
    assert_eq!(clocks(&file, false), [9, 7, 5]);
    let mut snapshotter = Snapshotter::open(START, file, false);
    snapshotter.clock_changed(START, 10);
    snapshotter.process_user_event(Time(SECOND), 7);
    snapshotter.process_query(Time(SECOND), 6);
    assert_eq!(
        text(&snapshotter.shutdown(Time(2 * SECOND))),
        "clock: 9\nevent-clock: 7\nquery-clock: 5\nquery-clock: 6\n"
    );
}

#[test]
fn each_process_resumes_from_the_flushed_data() {
    let mut rng = RngKeys::new(4).stream(9);
    let (mut file, mut now) = (SnapshotFile::default(), START);
    let (mut compactions, mut truncated) = (0, 0);
    for process in 0..40 {
        let mut model: BTreeMap<String, String> = file.alive(false).into_iter().collect();
        let mut snapshotter = Snapshotter::open(now, file, false);
        let (mut clock, mut event) = (snapshotter.written.member + 1, snapshotter.written.event);
        for _ in 0..2_000 {
            let before = snapshotter.text.len();
            now += rng.below_u64(SECOND / 50);
            let (name, address) =
                (format!("node {}", rng.below(200)), format!("10.0.0.{}:1", rng.below(9)));
            match rng.below(5) {
                0 => {
                    snapshotter.process_member_event(now, Failed, &name, &address);
                    model.remove(&name);
                }
                1 => {
                    event += u64::from(rng.below(2));
                    snapshotter.process_user_event(now, event);
                }
                2 => {
                    clock += u64::from(rng.below(2));
                    snapshotter.clock_changed(now, clock);
                }
                _ => {
                    snapshotter.process_member_event(now, Join, &name, &address);
                    model.insert(name, address);
                }
            }
            compactions += usize::from(snapshotter.text.len() < before);
        }
        let whole = snapshotter.clone().shutdown(now);
        assert_eq!(whole.alive(false), model.into_iter().collect::<Vec<_>>(), "process {process}");
        assert_eq!(clocks(&whole, false), [clock - 1, event, 0]);
        let crashed = snapshotter.crash(now);
        assert!(whole.bytes().starts_with(crashed.bytes()));
        truncated += usize::from(crashed.bytes().len() < whole.bytes().len());
        file = if process % 2 == 0 { crashed } else { whole };
    }
    assert!(
        compactions > 5 && truncated > 20,
        "{compactions} compactions, {truncated} crashes that lost data"
    );
}
