//! A plan's network: latency, loss and other impairments on each path.

use wavetank_protocol::{Nanos, rng::Probability};

use super::SlotSet;

/// A one-way latency distribution with a nonzero lower bound.
#[derive(Clone, Debug, PartialEq)]
pub struct Latency {
    /// Minimum latency, in nanoseconds. At least 1.
    pub min: Nanos,
    /// The distribution of the total latency. Draws below `min` are raised to `min`.
    pub shape: LatencyShape,
}

/// A latency distribution. All durations are in nanoseconds.
#[derive(Clone, Debug, PartialEq)]
pub enum LatencyShape {
    /// A constant latency.
    Fixed(Nanos),
    /// Uniform between two values, inclusive.
    Uniform {
        /// Minimum.
        min: Nanos,
        /// Maximum.
        max: Nanos,
    },
    /// Normal, clamped below at the latency's `min`.
    Normal {
        /// Mean.
        mean: Nanos,
        /// Standard deviation.
        sd: Nanos,
    },
    /// Log-normal, given by its median and 99th percentile.
    LogNormal {
        /// Median.
        median: Nanos,
        /// 99th percentile; at least the median.
        p99: Nanos,
    },
    /// Pareto: `scale * U^(-1/shape)`.
    Pareto {
        /// Scale, which is also the minimum value.
        scale: Nanos,
        /// Tail exponent, greater than 0. A value of 1.16 gives the 80/20 rule.
        shape: f64,
    },
    /// Exponential above the latency's `min`: `min + Exp(mean - min)`.
    Exponential {
        /// Mean of the total latency. At least `min`.
        mean: Nanos,
    },
    /// An empirical CDF, as ascending (cumulative probability, latency) pairs with linear
    /// interpolation. The last probability is 1.
    Table(Vec<(Probability, Nanos)>),
}

/// A packet loss model, applied per datagram and direction.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Loss {
    /// No loss.
    #[default]
    None,
    /// Each datagram is lost independently, with this probability.
    Independent(Probability),
    /// netem's correlated loss, which mixes each draw with the previous one.
    Correlated {
        /// Probability of a loss.
        probability: Probability,
        /// Weight of the previous draw in the mix.
        correlation: Probability,
    },
    /// The Gilbert-Elliott model. On each datagram, the state changes from good to bad with
    /// probability `p`, or from bad to good with probability `r`. A datagram is lost with
    /// probability `1 - k` in the good state and `1 - h` in the bad state.
    GilbertElliott {
        /// Transition probability from good to bad.
        p: Probability,
        /// Transition probability from bad to good.
        r: Probability,
        /// Probability that a datagram is delivered in the bad state.
        h: Probability,
        /// Probability that a datagram is delivered in the good state.
        k: Probability,
    },
    /// netem's four-state Markov model (`loss state`). Between loss bursts, a datagram is received
    /// in state 1 and lost in state 4. Within a burst, it is received in state 2 and lost in state
    /// 3.
    FourState {
        /// Transition probability from state 1 to 3.
        p13: Probability,
        /// Transition probability from state 3 to 1.
        p31: Probability,
        /// Transition probability from state 3 to 2.
        p32: Probability,
        /// Transition probability from state 2 to 3.
        p23: Probability,
        /// Transition probability from state 1 to 4.
        p14: Probability,
    },
}

/// A probability with netem-style correlation. With a correlation of 0, all draws are independent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CorrelatedProbability {
    /// Probability of the event.
    pub probability: Probability,
    /// Weight of the previous draw.
    pub correlation: Probability,
}

/// Extra delay on a path, added to its latency.
#[derive(Clone, Debug, PartialEq)]
pub struct Delay {
    /// The fixed delay added to each datagram.
    pub latency: Nanos,
    /// The jitter's half-width (uniform) or standard deviation (other distributions).
    pub jitter: Nanos,
    /// Weight of the previous draw.
    pub correlation: Probability,
    /// The jitter distribution.
    pub distribution: JitterShape,
}

/// A jitter distribution, named as in netem.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum JitterShape {
    /// Uniform.
    #[default]
    Uniform,
    /// Normal.
    Normal,
    /// Pareto.
    Pareto,
    /// A mix of 25% normal and 75% Pareto.
    ParetoNormal,
}

/// Packet reordering. A reordered datagram overtakes others by skipping the path's extra delay. If
/// the path has none, the datagram uses the `min` latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reorder {
    /// Probability that a datagram is reordered.
    pub probability: CorrelatedProbability,
    /// At most one in every `gap` datagrams is reordered (netem's `gap`). 0 or 1 means no limit.
    pub gap: u32,
}

/// A rate limit with a bounded queue in front of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bandwidth {
    /// Bytes per second; at least 1.
    pub rate: u64,
    /// Capacity of the queue in bytes; datagrams that do not fit are dropped.
    pub limit: u64,
}

/// The impairments on a path.
#[derive(Clone, Debug, PartialEq)]
pub struct LinkSpec {
    /// One-way latency.
    pub latency: Latency,
    /// Loss.
    pub loss: Loss,
    /// Duplication.
    pub duplicate: CorrelatedProbability,
    /// Corruption. The receiver's checksum check drops corrupted datagrams.
    pub corrupt: CorrelatedProbability,
    /// Reordering.
    pub reorder: Option<Reorder>,
    /// Extra delay with correlated jitter.
    pub delay: Option<Delay>,
    /// The rate limit in each direction. All node pairs on a [`Link`] share one limit. Where
    /// [`Network::default`] applies, each pair of [`crate::net::Zone`]s has its own.
    pub bandwidth: Option<Bandwidth>,
    /// Maximum unfragmented datagram payload, in bytes. Larger datagrams are fragmented, and each
    /// fragment can be lost.
    pub mtu: Option<u32>,
}

/// A scenario link, which overrides the default impairments between two sets of nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct Link {
    /// The source end of the link.
    pub from: SlotSet,
    /// The destination end of the link.
    pub to: SlotSet,
    /// Whether the link applies in both directions, not just from `from` to `to`.
    pub both: bool,
    /// The link's complete settings. Values that the file omits come from the network defaults.
    pub spec: LinkSpec,
}

/// TCP retransmission settings.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct StreamSettings {
    /// Probability that a segment is lost, or `None` to use the datagram loss rate.
    pub loss: Option<Probability>,
    /// Initial retransmission timeout for a connection attempt. It doubles with each
    /// retransmission.
    pub syn_rto: Nanos,
    /// Minimum retransmission timeout for data. It doubles with each retransmission.
    pub rto_min: Nanos,
}

/// The links between all nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct Network {
    /// The impairments between nodes that no link covers.
    pub default: LinkSpec,
    /// Overrides, in file order. If several apply, the last one wins.
    pub links: Vec<Link>,
    /// TCP retransmission settings.
    pub streams: StreamSettings,
}
