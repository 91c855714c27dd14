//! Divides the lines of a small terminal between blocks.

/// Divides `room` lines between two blocks. A block that needs less than half leaves the rest to
/// the other. If both need more, each gets half.
pub(super) fn share_lines(room: usize, wanted: [usize; 2]) -> [usize; 2] {
    let half = room / 2;
    match wanted {
        [a, b] if a + b <= room => [a, b],
        [a, _] if a <= half => [a, room - a],
        [_, b] if b <= room - half => [room - b, b],
        _ => [half, room - half],
    }
}

/// Distributes `left` lines round-robin, giving each block at most the number it wants.
pub(super) fn distribute(mut left: usize, wanted: &[usize]) -> Vec<usize> {
    let mut given = vec![0; wanted.len()];
    while left > 0 && given.iter().zip(wanted).any(|(given, wanted)| given < wanted) {
        for (given, wanted) in given.iter_mut().zip(wanted) {
            let more = usize::from(left > 0 && *given < *wanted);
            *given += more;
            left -= more;
        }
    }
    given
}

#[cfg(test)]
mod tests {
    use super::{distribute, share_lines};

    #[test]
    fn lines_are_divided_evenly_unless_a_section_needs_fewer() {
        assert_eq!(share_lines(14, [5, 4]), [5, 4]);
        assert_eq!(share_lines(14, [40, 4]), [10, 4]);
        assert_eq!(share_lines(14, [5, 40]), [5, 9]);
        assert_eq!(share_lines(15, [40, 40]), [7, 8]);
        assert_eq!(distribute(7, &[0, 20, 2, 1]), [0, 4, 2, 1]);
        assert_eq!(distribute(9, &[2, 1]), [2, 1]);
    }
}
