//! Runs [programs](wavetank_protocol::program): their timers, disks and calls to each other.
//!
//! A call is a request and a response on a TCP connection that is assumed to be open. A partition or
//! a silent host delays it, because TCP retransmits until the caller's time limit. A host without a
//! process resets it.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, VecDeque},
};

use rustc_hash::FxHashMap;
use wavetank_protocol::{
    NEVER, Nanos, Time,
    belief::AddressId,
    program::{CallError, CallId, Command, Context, Input, Member, Program},
    rng::{CounterRng, Rng, RngKeys},
    time::MILLISECOND,
};

use crate::{
    Slot,
    host::{Host, Presence},
    net::{Condition, ConditionId, Leg, Net},
    observe::Occurrence,
    plan::{CrashKind, Direction, EntryIndex, Plan, ProgramFault, SlotSet},
};

/// RNG stream number of a slot's program. A node's own streams have lower numbers.
const PROGRAM_STREAM: u64 = 51;
/// The first retransmission timeout, which then doubles (`TCP_RTO_MIN`).
const RTO: Nanos = 200 * MILLISECOND;
/// The size of a request or response, which matters only on rate-limited links.
const MESSAGE_BYTES: u64 = 200;

/// The kernel's view of time and hosts.
pub trait Hosts {
    /// Returns the current time.
    fn now(&self) -> Time;
    /// Returns a slot's host.
    fn host(&self, slot: Slot) -> &Host;
    /// Returns the slot that has or had an address, and how that address responds.
    fn resolve(&self, address: AddressId) -> (Slot, Presence);
}

/// Something that is scheduled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Wake(Slot),
    /// The end of a disk write by a process of this generation.
    Written(Slot, u32),
    Retransmit(u64),
    Arrive(u64),
    Timeout(u64),
}

#[derive(Debug)]
enum Stage<P: Program> {
    Request(P::Request),
    Serving,
    Response(Result<P::Response, CallError>),
}

#[derive(Debug)]
struct Call<P: Program> {
    /// The caller's slot and generation.
    from: (Slot, u32),
    to: AddressId,
    /// The slot that had the address when the request was last sent.
    callee: Slot,
    token: P::Token,
    stage: Stage<P>,
    retransmissions: u32,
}

/// An input that waits while its process is paused.
#[derive(Debug)]
enum Held<P: Program> {
    Input(Input<'static, P>),
    Member(Member<'static>, Vec<(String, String)>),
}

#[derive(Debug)]
struct Process<P: Program> {
    program: P,
    rng: CounterRng,
    scheduled_wake: Time,
    /// The waiting inputs, if the process is paused.
    held: Option<Vec<Held<P>>>,
}

/// Everything outside the processes.
#[derive(Debug)]
struct World<P: Program> {
    /// A copy of the network, because some faults affect only gossip.
    net: Net,
    /// The copy's ID for each of the kernel's conditions.
    conditions: Vec<(ConditionId, ConditionId)>,
    faults: Vec<(Occurrence, SlotSet, ProgramFault)>,
    /// The writes that wait for a frozen disk, by slot and generation.
    frozen_writes: Vec<(Slot, u32)>,
    steps: BinaryHeap<Reverse<(Time, Step)>>,
    calls: FxHashMap<u64, Call<P>>,
    /// The number of calls and of transmissions so far.
    call_count: u64,
    leg_count: u64,
    events: Vec<(Slot, P::Event)>,
    commands: VecDeque<(Slot, Command)>,
}

/// The programs of all processes in a run.
#[derive(Debug)]
pub struct Runtime<P: Program> {
    keys: RngKeys,
    processes: Vec<Option<Box<Process<P>>>>,
    world: World<P>,
}

/// A program's context for one input.
pub struct ProcessContext<'a, P: Program> {
    slot: Slot,
    hosts: &'a dyn Hosts,
    rng: &'a mut CounterRng,
    world: &'a mut World<P>,
}

impl<P: Program> Context<P> for ProcessContext<'_, P> {
    fn now(&self) -> Time {
        self.hosts.now()
    }

    fn random(&mut self, limit: u64) -> u64 {
        self.rng.below_u64(limit)
    }

    fn call(&mut self, to: AddressId, token: P::Token, request: P::Request, timeout: Nanos) {
        self.world.call_count += 1;
        let (id, from) =
            (self.world.call_count, (self.slot, self.hosts.host(self.slot).generation));
        let stage = Stage::Request(request);
        self.world
            .calls
            .insert(id, Call { from, to, callee: self.slot, token, stage, retransmissions: 0 });
        self.world.schedule(self.now() + timeout, Step::Timeout(id));
        self.world.transmit(self.hosts, id);
    }

    fn reply(&mut self, call: CallId, response: P::Response) {
        self.world.respond(self.hosts, call.0, Ok(response));
    }

    fn write_disk(&mut self) -> bool {
        self.world.write(self.now(), self.slot, self.hosts.host(self.slot).generation)
    }

    fn command(&mut self, command: Command) {
        self.world.commands.push_back((self.slot, command));
    }

    fn emit(&mut self, event: P::Event) {
        self.world.events.push((self.slot, event));
    }
}

impl<P: Program> World<P> {
    fn schedule(&mut self, at: Time, step: Step) {
        self.steps.push(Reverse((at, step)));
    }

    /// Starts a disk write. Returns `true` if the disk has no fault, so that it takes no time.
    fn write(&mut self, now: Time, slot: Slot, generation: u32) -> bool {
        let latencies = self.faults.iter().filter_map(|(_, slots, fault)| match fault {
            ProgramFault::Disk(latency) if slots.contains(slot) => {
                Some(latency.unwrap_or(Nanos::MAX))
            }
            ProgramFault::Disk(_) | ProgramFault::Port(_) => None,
        });
        match latencies.max() {
            None => return true,
            Some(Nanos::MAX) => self.frozen_writes.push((slot, generation)),
            Some(latency) => self.schedule(now + latency, Step::Written(slot, generation)),
        }
        false
    }

    /// Sends a call's request or response.
    fn transmit(&mut self, hosts: &dyn Hosts, id: u64) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let is_request = matches!(call.stage, Stage::Request(_));
        if is_request {
            call.callee = hosts.resolve(call.to).0;
        }
        let (caller, callee) = (call.from.0, call.callee);
        let is_blocked = self.faults.iter().any(|(_, slots, fault)| {
            let ProgramFault::Port(direction) = *fault else { return false };
            direction != Direction::From && slots.contains(callee)
                || direction != Direction::To && slots.contains(caller)
        });
        let is_open = caller == callee || !is_blocked && self.net.can_stream(caller, callee);
        let (from, to) = if is_request { (caller, callee) } else { (callee, caller) };
        self.leg_count += 1;
        let arrives =
            self.net.send_leg(hosts.now(), from, to, self.leg_count, Leg::Data(MESSAGE_BYTES));
        match arrives.filter(|_| is_open) {
            Some(at) => self.schedule(at, Step::Arrive(id)),
            None => self.retransmit_later(hosts.now(), id),
        }
    }

    fn retransmit_later(&mut self, now: Time, id: u64) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let wait = RTO << call.retransmissions.min(9);
        call.retransmissions += 1;
        self.schedule(now + wait, Step::Retransmit(id));
    }

    fn respond(&mut self, hosts: &dyn Hosts, id: u64, result: Result<P::Response, CallError>) {
        if let Some(call) = self.calls.get_mut(&id) {
            (call.stage, call.retransmissions) = (Stage::Response(result), 0);
            self.transmit(hosts, id);
        }
    }
}

impl<P: Program> Runtime<P> {
    /// Creates a runtime without any processes.
    pub fn new(plan: &Plan, keys: RngKeys) -> Self {
        let slots = plan.cluster.slots();
        let world = World {
            net: Net::new(&plan.network, slots, keys),
            conditions: Vec::new(),
            faults: Vec::new(),
            frozen_writes: Vec::new(),
            steps: BinaryHeap::new(),
            calls: FxHashMap::default(),
            call_count: 0,
            leg_count: 0,
            events: Vec::new(),
            commands: VecDeque::new(),
        };
        Self { keys, processes: (0..slots).map(|_| None).collect(), world }
    }

    /// Returns the program that runs on a slot, even if it is paused.
    pub fn program(&self, slot: Slot) -> Option<&P> {
        self.processes[slot.index()].as_ref().map(|process| &process.program)
    }

    /// Returns the program that runs on a slot, unless it is paused.
    pub fn active(&self, slot: Slot) -> Option<&P> {
        let process = self.processes[slot.index()].as_ref()?;
        process.held.is_none().then_some(&process.program)
    }

    /// Starts the program that `create` returns.
    pub fn start(
        &mut self,
        hosts: &dyn Hosts,
        slot: Slot,
        create: impl FnOnce(&mut ProcessContext<'_, P>) -> P,
    ) {
        let generation = u64::from(hosts.host(slot).generation);
        let stream = self.keys.stream(u64::from(slot) << 8 | PROGRAM_STREAM);
        let mut rng = stream.with_counter(generation << 40);
        let program =
            create(&mut ProcessContext { slot, hosts, rng: &mut rng, world: &mut self.world });
        let scheduled_wake = program.next_wake();
        self.world.schedule(scheduled_wake, Step::Wake(slot));
        self.processes[slot.index()] =
            Some(Box::new(Process { program, rng, scheduled_wake, held: None }));
    }

    /// Stops a slot's program and returns it. If the host stays up, it resets the calls that the
    /// program has not answered.
    pub fn stop(&mut self, hosts: &dyn Hosts, slot: Slot, kind: CrashKind) -> Option<P> {
        let process = self.processes[slot.index()].take()?;
        self.world.commands.retain(|(other, _)| *other != slot);
        // Requests that are already on their way still arrive, but nothing retransmits them.
        let is_own = |id: &u64| self.world.calls.get(id).is_some_and(|call| call.from.0 == slot);
        self.world
            .steps
            .retain(|Reverse((_, step))| !matches!(step, Step::Retransmit(id) if is_own(id)));
        if kind == CrashKind::Process {
            // Every open call has a timeout in the queue.
            let open = self.world.steps.iter().filter_map(|Reverse((_, step))| {
                let Step::Timeout(id) = *step else { return None };
                let call = self.world.calls.get(&id)?;
                (call.callee == slot && matches!(call.stage, Stage::Serving)).then_some(id)
            });
            let mut open: Vec<u64> = open.collect();
            open.sort_unstable();
            for id in open {
                self.world.respond(hosts, id, Err(CallError::Reset));
            }
        }
        Some(process.program)
    }

    /// Pauses a slot's program.
    pub fn pause(&mut self, slot: Slot) {
        if let Some(process) = &mut self.processes[slot.index()] {
            process.held.get_or_insert_default();
        }
    }

    /// Resumes a slot's program. Its expired timers and its waiting input race, so either may come
    /// first.
    pub fn resume(&mut self, hosts: &dyn Hosts, slot: Slot) {
        let Some(process) = &mut self.processes[slot.index()] else { return };
        let Some(mut held) = process.held.take() else { return };
        let position = if process.rng.below(2) == 0 { 0 } else { held.len() };
        held.insert(position, Held::Input(Input::Wake));
        for input in held {
            match input {
                Held::Input(input) => self.deliver(hosts, slot, input),
                Held::Member(member, tags) => {
                    self.member_changed(hosts, slot, Member { tags: &tags, ..member });
                }
            }
        }
    }

    /// Tells a slot's program about a change in its gossip pool.
    pub fn member_changed(&mut self, hosts: &dyn Hosts, slot: Slot, member: Member<'_>) {
        match self.processes[slot.index()].as_mut().and_then(|process| process.held.as_mut()) {
            Some(held) => {
                let Member { pool, name, address, status, tags } = member;
                let member = Member { pool, name, address, status, tags: &[] };
                held.push(Held::Member(member, tags.to_vec()));
            }
            None => self.handle(hosts, slot, Input::Member(member)),
        }
    }

    /// Passes an input to a slot's program, or holds it while the program is paused.
    pub fn deliver(&mut self, hosts: &dyn Hosts, slot: Slot, input: Input<'static, P>) {
        match self.processes[slot.index()].as_mut().and_then(|process| process.held.as_mut()) {
            Some(held) => held.push(Held::Input(input)),
            None => self.handle(hosts, slot, input),
        }
    }

    fn handle(&mut self, hosts: &dyn Hosts, slot: Slot, input: Input<'_, P>) {
        let Some(process) = &mut self.processes[slot.index()] else { return };
        let mut cx = ProcessContext { slot, hosts, rng: &mut process.rng, world: &mut self.world };
        process.program.handle(&mut cx, input);
        let wake = process.program.next_wake().max(hosts.now());
        if wake < process.scheduled_wake {
            process.scheduled_wake = wake;
            self.world.schedule(wake, Step::Wake(slot));
        }
    }

    /// Returns the time of the next [`Self::step`], or 0 if there is a [command](Self::next_command).
    pub fn next_wake(&mut self) -> Time {
        if !self.world.commands.is_empty() {
            return Time::ZERO;
        }
        while let Some(&Reverse((at, step))) = self.world.steps.peek() {
            let is_obsolete = match step {
                Step::Timeout(id) => !self.world.calls.contains_key(&id),
                Step::Wake(slot) => {
                    self.processes[slot.index()].as_ref().is_none_or(|p| p.scheduled_wake != at)
                }
                Step::Written(..) | Step::Retransmit(_) | Step::Arrive(_) => false,
            };
            if !is_obsolete {
                return at;
            }
            self.world.steps.pop();
        }
        NEVER
    }

    /// Performs the step whose time [`Self::next_wake`] has just returned.
    pub fn step(&mut self, hosts: &dyn Hosts) {
        let Some(Reverse((_, step))) = self.world.steps.pop() else { return };
        match step {
            Step::Wake(slot) => {
                if let Some(process) = &mut self.processes[slot.index()] {
                    process.scheduled_wake = NEVER;
                }
                if self.active(slot).is_some() {
                    self.handle(hosts, slot, Input::Wake);
                }
            }
            Step::Written(slot, generation) if hosts.host(slot).generation == generation => {
                self.deliver(hosts, slot, Input::DiskWritten);
            }
            Step::Written(..) => {}
            Step::Retransmit(id) => self.world.transmit(hosts, id),
            Step::Arrive(id) => self.arrive(hosts, id),
            Step::Timeout(id) => self.end_call(hosts, id, Some(CallError::Timeout)),
        }
    }

    fn arrive(&mut self, hosts: &dyn Hosts, id: u64) {
        let Some(call) = self.world.calls.get_mut(&id) else { return };
        if !matches!(call.stage, Stage::Request(_)) {
            return self.end_call(hosts, id, None);
        }
        match hosts.resolve(call.to) {
            (slot, Presence::Running) if self.processes[slot.index()].is_some() => {
                call.callee = slot;
                if let Stage::Request(request) = std::mem::replace(&mut call.stage, Stage::Serving)
                {
                    self.deliver(hosts, slot, Input::Request(CallId(id), request));
                }
            }
            (_, Presence::Running | Presence::Stopped) => {
                self.world.respond(hosts, id, Err(CallError::Reset));
            }
            _ if self.processes[call.from.0.index()].is_none() => {}
            (_, Presence::Absent | Presence::Silent) => {
                self.world.retransmit_later(hosts.now(), id);
            }
        }
    }

    /// Gives the caller an error, or else the call's response.
    fn end_call(&mut self, hosts: &dyn Hosts, id: u64, error: Option<CallError>) {
        let Some(Call { from, token, stage, .. }) = self.world.calls.remove(&id) else { return };
        let result = match stage {
            Stage::Response(result) if error.is_none() => result,
            _ => Err(CallError::Timeout),
        };
        if hosts.host(from.0).generation == from.1 {
            self.deliver(hosts, from.0, Input::Response(token, result));
        }
    }

    /// Moves the events that programs have emitted to the end of `events`.
    pub fn drain_events(&mut self, events: &mut Vec<(Slot, P::Event)>) {
        events.append(&mut self.world.events);
    }

    /// Returns the oldest command that has yet to take effect.
    pub fn next_command(&mut self) -> Option<(Slot, Command)> {
        self.world.commands.pop_front()
    }

    /// Applies one of the kernel's network conditions to calls.
    pub fn apply_condition(&mut self, id: ConditionId, entry: EntryIndex, condition: &Condition) {
        self.world.conditions.push((id, self.world.net.apply(entry, condition)));
    }

    /// Ends one of the kernel's network conditions, if it applies to calls.
    pub fn remove_condition(&mut self, id: ConditionId) {
        for (_, own) in self.world.conditions.extract_if(.., |(kernel, _)| *kernel == id) {
            self.world.net.remove(own);
        }
    }

    /// Starts a fault on some slots.
    pub fn begin_fault(&mut self, occurrence: Occurrence, slots: SlotSet, fault: ProgramFault) {
        self.world.faults.push((occurrence, slots, fault));
    }

    /// Ends the fault of an occurrence. Writes to a disk that is no longer frozen proceed.
    pub fn end_fault(&mut self, now: Time, occurrence: Occurrence) {
        self.world.faults.retain(|(other, ..)| *other != occurrence);
        for (slot, generation) in std::mem::take(&mut self.world.frozen_writes) {
            if self.world.write(now, slot, generation) {
                self.world.schedule(now, Step::Written(slot, generation));
            }
        }
    }
}
