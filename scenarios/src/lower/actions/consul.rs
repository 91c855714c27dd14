//! The actions on Consul's services and locks.

use wavetank_applications::consul::{Control, LockId, ServiceId, ServiceState};
use wavetank_protocol::time::SECOND;
use wavetank_sim_core::plan::{Action, Applications, Candidates, Change, Pick, Role, Selector};

use super::{ActionReader, ActionSpec, CONDITION};
use crate::{
    keys::{DURATION, Key, ValueType, keys},
    lower::{applications::pause, selector::PickRules},
    resolved::ResolvedValue,
};

const INSTANCES: &[Key] = keys! {
    "service" required "web": ValueType::Text(""), "Name of the service.";
    "nodes" otherwise "all instances": ValueType::Definition("selector"), "Target nodes. `pick` draws from the service's instances.";
};

const LOCK: &[Key] = keys! { "lock" required "leader": ValueType::Text(""), "Name of the lock."; };

const MODE: &[Key] = keys! {
    "mode": ValueType::Word(&["exit", "hang", "warn", "maintenance"]), "`exit` fails probes at once, and `hang` makes them time out. `warn` reports a warning. `maintenance` enables maintenance mode.";
};

pub(super) const ACTIONS: &[ActionSpec] = &[
    ActionSpec {
        name: "fail-service",
        help: "Makes instances of a service fail. Their agents keep running.",
        parameters: &[INSTANCES, MODE],
        read: |v| {
            let (instances, state) = (v.instances(), v.failure());
            Some(service_action("fail-service", instances?, state, None))
        },
        ..CONDITION
    },
    ActionSpec {
        name: "recover-service",
        help: "Makes failed instances work again, and registers deregistered ones.",
        duration_error_help: "add a `fail-service` event",
        parameters: &[INSTANCES],
        read: |v| Some(service_action("recover-service", v.instances()?, ServiceState::Up, None)),
        ..CONDITION
    },
    ActionSpec {
        name: "deregister-service",
        help: "Deregisters instances of a service from their agents.",
        parameters: &[INSTANCES],
        read: |v| {
            let state = ServiceState::Deregistered;
            Some(service_action("deregister-service", v.instances()?, state, None))
        },
        ..CONDITION
    },
    ActionSpec {
        name: "flap-service",
        help: "Makes instances of a service fail and recover repeatedly.",
        parameters: &[
            INSTANCES,
            MODE,
            keys! {
                "down" default "15s": DURATION, "Length of each failure.";
                "up" default "15s": DURATION, "Time between two failures.";
            },
        ],
        read: |v| {
            let (instances, state) = (v.instances(), v.failure());
            let flap = ["down", "up"].map(|key| pause(&mut v.fields, key, 15 * SECOND));
            Some(service_action("flap-service", instances?, state, Some(flap)))
        },
        ..CONDITION
    },
    ActionSpec {
        name: "contend",
        help: "Starts processes that try to acquire a lock. After `for`, they release it and exit.",
        parameters: &[LOCK, super::WHO],
        read: |v| {
            let (id, who) = (v.lock(), v.who());
            v.require_checks(id?, who.as_ref()?)?;
            let (begin, undo) = (Control::Contend(id?, 0), Control::Withdraw(id?, true));
            Some(Action::Control {
                who: who?,
                change: Change { action: "contend", begin, undo, flap: None },
            })
        },
        ..CONDITION
    },
    ActionSpec {
        name: "release-lock",
        help: "Stops processes that hold or wait for a lock. After `for`, they contend again.",
        parameters: &[
            LOCK,
            keys! {
                "nodes" otherwise "`holder`": ValueType::Definition("selector"), "Target nodes.";
                "mode": ValueType::Word(&["graceful", "kill"]), "`graceful` releases the lock, as on SIGTERM. `kill` leaves the session to expire.";
            },
        ],
        read: |v| {
            let (id, who) = (v.lock(), v.select("nodes", PickRules::Named));
            let begin = Control::Withdraw(id.unwrap_or(0), v.word("mode", [true, false]));
            let holder = Candidates::Role(Role::Holder(None), v.scope.all_slots());
            let mut who = who.unwrap_or(Selector { candidates: holder, pick: None, repick: false });
            if let Candidates::Role(Role::Holder(lock), _) = &mut who.candidates {
                *lock = id;
            }
            let change = Change {
                action: "release-lock",
                begin,
                undo: Control::Contend(id?, 0),
                flap: None,
            };
            Some(Action::Control { who, change })
        },
        ..CONDITION
    },
];

fn service_action(
    action: &'static str,
    (id, who): (ServiceId, Selector),
    state: ServiceState,
    flap: Option<[u64; 2]>,
) -> Action {
    let [begin, undo] = [state, ServiceState::Up].map(|state| Control::Service(id, state));
    Action::Control { who, change: Change { action, begin, undo, flap } }
}

impl<'t> ActionReader<'t> {
    fn applications(&self) -> Option<&'t Applications> {
        Some(&self.scope.cluster?.servers.as_ref()?.applications)
    }

    /// Reads the name of a service or lock, and returns its index in `names`.
    fn defined(&mut self, key: &'static str, names: &[&str]) -> Option<u16> {
        let value = self.fields.required_value(key)?;
        self.scope.cluster?;
        if names.is_empty() {
            let help = format!("define it under the top-level key `{key}s`");
            return value.reject(format!("the scenario has no {key}s"), help);
        }
        self.fields.read(key, |value| {
            let (name, index) = value.word(names.iter().copied().zip(0..))?;
            Some((index, ResolvedValue::Text(name.to_owned())))
        })
    }

    fn lock(&mut self) -> Option<LockId> {
        let locks = self.applications().into_iter().flat_map(|all| &all.definitions.locks);
        self.defined("lock", &locks.map(|lock| lock.name.as_str()).collect::<Vec<_>>())
    }

    /// Rejects contenders that lack a service in the lock's `checks`.
    fn require_checks(&mut self, id: LockId, who: &Selector) -> Option<()> {
        let Applications { definitions, instances, .. } = self.applications()?;
        let Candidates::Set(nodes) = &who.candidates else { return Some(()) };
        let mut checks =
            definitions.locks[usize::from(id)].checks.iter().map(|id| usize::from(*id));
        let Some(lacking) = checks.find(|id| !nodes.minus(&instances[*id]).is_empty()) else {
            return Some(());
        };
        let name = &definitions.services[lacking].name;
        self.fields.at("nodes").reject(
            format!("not all of these nodes run `{name}`, which is in the lock's `checks`"),
            format!("a session can only use checks on its own node; see `services.{name}.nodes`"),
        )
    }

    /// Reads `service`, and `nodes` as a selector among its instances.
    fn instances(&mut self) -> Option<(ServiceId, Selector)> {
        let services = self.applications().into_iter().flat_map(|all| &all.definitions.services);
        let names: Vec<&str> = services.map(|service| service.name.as_str()).collect();
        let (id, who) = (self.defined("service", &names), self.select("nodes", PickRules::Named));
        let index = usize::from(id?);
        let (name, all) = (names[index], &self.applications()?.instances[index]);
        let mut who = who.unwrap_or_else(|| Selector::all(all.clone()));
        if let Candidates::Set(set) | Candidates::Role(_, set) = &mut who.candidates {
            *set = set.intersection(all);
            let wanted = if let Some(Pick::Count(count)) = who.pick { count } else { 1 };
            if set.len() < wanted {
                let message = format!(
                    "{} of these nodes run `{name}`",
                    if set.is_empty() { "none".to_owned() } else { format!("only {}", set.len()) }
                );
                return self
                    .fields
                    .at("nodes")
                    .reject(message, format!("see `services.{name}.nodes`"));
            }
        }
        Some((id?, who))
    }

    fn failure(&mut self) -> ServiceState {
        use ServiceState::{Exited, Hung, Maintenance, Warning};
        self.word("mode", [Exited, Hung, Warning, Maintenance])
    }
}
