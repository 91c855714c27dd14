//! The built-in scenarios.

/// A built-in scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Builtin {
    /// The name to pass to `wavetank run`.
    pub name: &'static str,
    /// The YAML text.
    pub text: &'static str,
}

macro_rules! builtins {
    ($($name:literal)*) => {
        /// All built-in scenarios, in the order that they are listed.
        const BUILTINS: &[Builtin] = &[$(Builtin {
            name: $name,
            text: include_str!(concat!("../library/", $name, ".yaml")),
        }),*];
    };
}

builtins! {
    "first-crash"
    "zone-partition"
    "quiet"
    "false-alarms"
    "crash-to-everyone"
    "update-straggler"
    "partition-heals"
    "partition-rejoin"
    "churn-queues"
    "leaver-grace"
    "restart-new-addresses"
    "cost-per-zone"
    "one-sick-node"
    "starved-nodes"
    "all-paths-fail"
    "key-rollout"
    "packet-budget"
    "serf-tutorial"
    "serf-leave-and-crash"
    "serf-partition-heal"
    "serf-event"
    "serf-query"
    "serf-force-leave"
    "serf-snapshot-restart"
    "serf-rotate-key"
    "leader-crash"
    "rolling-upgrade"
    "servers-new-addresses"
    "lost-majority"
    "consul-two-servers"
    "consul-autopilot"
    "consul-web3"
    "consul-host-dies"
    "consul-lock-partition"
    "consul-zone-outage"
    "alertmanager-silences"
    "mimir-rollout"
    "docker-node-offline"
    "how-large"
    "queue-runaway"
    "ten-thousand"
    "hundred-thousand"
    "million"
}

impl Builtin {
    /// Returns the scenario's one-line description.
    pub fn summary(&self) -> String {
        let scenario =
            crate::load(crate::Source::new(self.name, self.text), &crate::Overrides::default());
        scenario.map(|s| s.description).unwrap_or_default()
    }
}

/// Returns all built-in scenarios.
pub fn list() -> &'static [Builtin] {
    BUILTINS
}

/// Returns the built-in scenario with this name, if any.
pub fn get(name: &str) -> Option<&'static Builtin> {
    BUILTINS.iter().find(|b| b.name == name)
}
