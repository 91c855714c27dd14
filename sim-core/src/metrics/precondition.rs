//! The situations without which some counters cannot increase.

/// A situation without which a counter's zero is not data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Precondition {
    /// A node left.
    Leave,
    /// A node left or was forced to leave.
    LeaveIntent,
    /// A node stopped while another kept running.
    Stop,
    /// The scenario has clusters that should stay separate.
    SeparateClusters,
    /// A key operation ran.
    KeyOperation,
    /// The notification of a silenced alert would have been due.
    SilencedAlert,
    /// A container ran.
    Container,
    /// A real agent joined.
    RealAgent,
    /// A lock was acquired.
    Lock,
}

impl Precondition {
    /// Returns the name in [`crate::outcome::Outcome::preconditions`].
    pub const fn name(self) -> &'static str {
        match self {
            Self::Leave => "leave",
            Self::LeaveIntent => "leave intent",
            Self::Stop => "stop",
            Self::SeparateClusters => "separate clusters",
            Self::KeyOperation => "key operation",
            Self::SilencedAlert => "silenced alert",
            Self::Container => "container",
            Self::RealAgent => "real agent",
            Self::Lock => "lock",
        }
    }

    /// Returns the "no data" message for runs in which the situation never occurred.
    pub const fn unmet(self) -> &'static str {
        match self {
            Self::Leave => "no node left the cluster; add a `leave`",
            Self::LeaveIntent => "no node left the cluster; add a `leave` or `force-leave`",
            Self::Stop => {
                "no node stopped, or none is left; add a `crash` or `leave` of some nodes"
            }
            Self::SeparateClusters => {
                "there is only one cluster; give the groups different `service` or \
                 `datacenter` labels"
            }
            Self::KeyOperation => "no key operation ran; add a `rotate-key`",
            Self::SilencedAlert => {
                "no silenced alert was due; add an `alert` with `silenced: true` or run longer"
            }
            Self::Container => "no container ran; add a `start-container`",
            Self::RealAgent => "no real agent joined a `wavetank serve` run",
            Self::Lock => "no lock was acquired; add `locks` with `nodes`, or a `contend`",
        }
    }
}
