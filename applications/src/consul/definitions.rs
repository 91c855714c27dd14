//! The definitions of services, checks, DNS and locks (`docs/spec/consul.md`, sections 7 and 8).
//! Times are in nanoseconds.

use wavetank_protocol::Nanos;

use super::Control;

/// An index into [`Definitions::services`].
pub type ServiceId = u16;
/// An index into [`Definitions::locks`].
pub type LockId = u16;

/// Everything that applications register with Consul or ask of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Definitions {
    /// The services.
    pub services: Vec<Service>,
    /// The locks.
    pub locks: Vec<Lock>,
    /// `dns_config.allow_stale`: whether any server may answer a DNS query.
    pub allow_stale: bool,
    /// `dns_config.only_passing`: whether DNS omits instances with a warning.
    pub only_passing: bool,
    /// The time between two DNS queries of an application for one service.
    pub query_interval: Nanos,
}

impl Definitions {
    /// Returns whether there are no services and no locks, so that nothing reads the catalog.
    pub fn is_empty(&self) -> bool {
        self.services.is_empty() && self.locks.is_empty()
    }

    /// Returns the name of the service or lock that a change concerns.
    pub fn name_of(&self, control: Control) -> &str {
        match control.target() {
            (true, id) => &self.locks[usize::from(id)].name,
            (false, id) => &self.services[usize::from(id)].name,
        }
    }

    /// Returns whether DNS lists an instance with this health on a healthy node.
    pub fn lists(&self, health: Health) -> bool {
        health == Health::Passing || health == Health::Warning && !self.only_passing
    }
}

/// A service, which has one instance on each of its nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    /// The service's name.
    pub name: String,
    /// The port in SRV records.
    pub port: u16,
    /// The health check.
    pub check: Check,
    /// `deregister_critical_service_after`, if it is set.
    pub deregister_after: Option<Nanos>,
    /// How long a resolver caches an answer (`dns_config.service_ttl`).
    pub dns_ttl: Nanos,
}

/// A service's health check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// The service has no check, so only `serfHealth` can remove it from DNS.
    None,
    /// The agent probes the service, such as with HTTP or TCP.
    Interval {
        /// The pause between the end of one probe and the start of the next.
        interval: Nanos,
        /// How long a probe waits for a hung service.
        timeout: Nanos,
        /// `success_before_passing`.
        successes: u32,
        /// `failures_before_critical`.
        failures: u32,
    },
    /// The service reports to the agent.
    Ttl {
        /// The time after the last report at which the check becomes critical.
        ttl: Nanos,
        /// The time between two reports.
        heartbeat: Nanos,
    },
}

impl Check {
    /// Returns the longest time that the check takes to notice a failure or a recovery.
    pub fn longest_delay(self) -> Nanos {
        match self {
            Self::None => 0,
            Self::Interval { interval, timeout, successes, failures } => {
                let probes = successes.max(failures).max(1).into();
                // The limit of 36 years lets callers add the result to a time.
                (interval + timeout).saturating_mul(probes).min(1 << 60)
            }
            Self::Ttl { ttl, .. } => ttl,
        }
    }
}

/// The status of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// The check passes.
    Passing,
    /// The check reports a warning.
    Warning,
    /// The check fails, or has not run yet.
    Critical,
}

impl Health {
    /// Returns the status as Consul's API spells it.
    pub const fn name(self) -> &'static str {
        ["passing", "warning", "critical"][self as usize]
    }
}

/// The true state of a service's process on one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ServiceState {
    /// The process works.
    #[default]
    Up,
    /// The process is gone, so probes fail at once.
    Exited,
    /// The process does not respond, so probes time out.
    Hung,
    /// The process works but reports a warning.
    Warning,
    /// An operator has put the service into maintenance mode.
    Maintenance,
    /// An operator has deregistered the service.
    Deregistered,
}

impl ServiceState {
    /// Returns the state's name in traces.
    pub const fn name(self) -> &'static str {
        ["up", "exited", "hung", "warning", "maintenance", "deregistered"][self as usize]
    }

    /// Returns the status that an ideal check would report.
    pub const fn health(self) -> Health {
        match self {
            Self::Up => Health::Passing,
            Self::Warning => Health::Warning,
            Self::Exited | Self::Hung | Self::Maintenance | Self::Deregistered => Health::Critical,
        }
    }
}

/// A lock: the sessions of its contenders, and the loop that each contender runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lock {
    /// The lock's name.
    pub name: String,
    /// The session's TTL, or 0 if it has none. The leader waits twice as long.
    pub ttl: Nanos,
    /// How long the lock cannot be acquired after its session has ended.
    pub lock_delay: Nanos,
    /// Whether the session ends when the node's `serfHealth` is critical.
    pub checks_node: bool,
    /// The services on the node whose checks end the session when they are critical.
    pub checks: Vec<ServiceId>,
    /// The time between two renewals.
    pub renew_interval: Nanos,
    /// The time without a successful renewal after which a holder stops, if it ever does.
    pub renew_timeout: Option<Nanos>,
    /// Whether a holder watches the key. Otherwise, only a renewal can tell it of a loss.
    pub watches: bool,
    /// The number of consecutive failed watches that a holder tolerates.
    pub monitor_retries: u32,
    /// The pause after a failed watch.
    pub monitor_retry_time: Nanos,
    /// The pause after an attempt to acquire a free lock was rejected, as in a lock-delay.
    pub retry_interval: Nanos,
    /// The pause after an error or a loss, before the contender starts over.
    pub restart_delay: Nanos,
}
