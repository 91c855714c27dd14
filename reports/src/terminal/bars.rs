//! One-line histograms.

/// Returns a bin count that leaves several samples per bin on average.
pub(crate) fn bins(samples: usize) -> usize {
    (2 * samples.isqrt()).clamp(8, 40)
}

/// Draws a one-line histogram of sorted values, from minimum to maximum. `sorted` must not be
/// empty.
pub(crate) fn bars(sorted: &[u64], width: usize) -> String {
    const BLOCKS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let (low, high) = (sorted[0], sorted[sorted.len() - 1]);
    let mut bins = vec![0_u64; width];
    for &value in sorted {
        let bin = u128::from(value - low) * width as u128 / (u128::from(high - low) + 1);
        bins[bin as usize] += 1;
    }
    let most = bins.iter().copied().max().unwrap_or(1);
    let block = |count: u64| {
        if count == 0 { ' ' } else { BLOCKS[((count * 8).div_ceil(most) - 1) as usize] }
    };
    bins.into_iter().map(block).collect()
}
