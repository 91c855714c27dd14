//! An agent's own operations: the write workload, and a Nomad client's heartbeats
//! (`nomad/client/client.go: registerAndHeartbeat`).

use wavetank_protocol::{NEVER, Time, time::SECOND};

use super::{
    Agent, Config, Datacenter, Done, Error, Event, Operation, Product, Start, WRITE_INTERVAL,
    leader::heartbeat_ttl,
};
use crate::program::Context;

/// The times of an agent's next operations. Each is [`NEVER`] while the operation is in progress.
#[derive(Debug)]
pub(super) struct Workload {
    target: Datacenter,
    write_at: Time,
    last_write: Time,
    heartbeat_at: Time,
    /// When the TTL of the last successful heartbeat ends.
    heartbeat_due: Time,
}

impl Workload {
    pub fn new(cx: &mut impl Context<Agent>, config: &Config, start: &Start) -> Self {
        let now = cx.now();
        let heartbeat_at = match (config.product, &start.storage, &start.converged) {
            (Product::Nomad, None, Some(_)) => {
                now + cx.random(3 * heartbeat_ttl(config, start.clients.len()) / 2)
            }
            (Product::Nomad, None, None) => now,
            _ => NEVER,
        };
        let write_at = start.writes.map_or(NEVER, |_| now + cx.random(WRITE_INTERVAL));
        let target = start.writes.unwrap_or(start.datacenter);
        Self { target, write_at, last_write: now, heartbeat_at, heartbeat_due: heartbeat_at }
    }

    pub fn next_wake(&self) -> Time {
        self.write_at.min(self.heartbeat_at)
    }
}

impl Agent {
    /// Starts the write workload on an agent that does not run it yet.
    pub const fn start_writing(&mut self, target: Datacenter, now: Time) {
        (self.workload.target, self.workload.write_at) = (target, now);
    }

    pub(super) fn wake_workload(&mut self, cx: &mut impl Context<Self>) {
        let now = cx.now();
        if self.workload.write_at <= now {
            (self.workload.write_at, self.workload.last_write) = (NEVER, now);
            cx.emit(Event::WriteStarted);
            self.begin(cx, Operation::Write(self.workload.target), None, true);
        }
        if self.workload.heartbeat_at <= now {
            self.workload.heartbeat_at = NEVER;
            self.begin(cx, Operation::Heartbeat(self.name), None, false);
        }
    }

    /// Handles the result of one of the agent's own operations.
    pub(super) fn operation_ended(
        &mut self,
        cx: &mut impl Context<Self>,
        operation: Operation,
        result: Result<Done, Error>,
    ) {
        let (now, workload) = (cx.now(), &mut self.workload);
        match (operation, result) {
            (Operation::Write(_), result) => {
                cx.emit(Event::WriteEnded(result.map(|_| ())));
                workload.write_at = now.max(workload.last_write + WRITE_INTERVAL);
            }
            (Operation::Heartbeat(_), Ok(Done::Heartbeat { ttl, servers })) => {
                (workload.heartbeat_at, workload.heartbeat_due) = (now + ttl, now + ttl);
                self.router.replace(&servers);
            }
            // `getHeartbeatRetryIntv`: the later the heartbeat, the longer the wait.
            (Operation::Heartbeat(_), _) => {
                let wait = cx.random(now.abs_diff(workload.heartbeat_due).min(30 * SECOND));
                workload.heartbeat_at =
                    now + if wait < SECOND { SECOND + cx.random(SECOND) } else { wait };
            }
            (operation, result) => {
                if let Some(next) = self.local.answered(cx, self.name, operation, result) {
                    self.begin(cx, next, None, false);
                }
            }
        }
    }
}
