//! Member statuses in Serf's member table (`serf/serf.go: MemberStatus`). The discriminants are the
//! wire values.

/// A member's status in a Serf node's view.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Status {
    /// The member is unknown or has been reaped.
    #[default]
    None = 0,
    /// The member is alive.
    Alive = 1,
    /// The member has announced that it is leaving.
    Leaving = 2,
    /// The member has left.
    Left = 3,
    /// The member was declared dead without announcing a leave.
    Failed = 4,
}

impl Status {
    /// Returns the name shown by `serf members`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Alive => "alive",
            Self::Leaving => "leaving",
            Self::Left => "left",
            Self::Failed => "failed",
        }
    }
}
