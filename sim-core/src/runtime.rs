//! Runs [programs](wavetank_applications::program): their timers, disks and calls to each other.
//!
//! A call is a request and a response on a TCP connection that is assumed to be open. A partition or
//! a silent host delays it, because TCP retransmits until the caller's time limit. A host without a
//! process resets it.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, VecDeque},
};

use rustc_hash::FxHashMap;
use wavetank_applications::program::{
    CallError, CallId, Command, Context, Handler, Input, Member, Program,
};
use wavetank_protocol::{
    NEVER, Nanos, Time,
    member::AddressId,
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
/// RNG stream number of a slot's application.
const APPLICATION_STREAM: u64 = 53;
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

/// Identifies one of the two processes that a host can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Pid {
    slot: Slot,
    is_application: bool,
}

impl Pid {
    const fn program(slot: Slot) -> Self {
        Self { slot, is_application: false }
    }

    const fn application(slot: Slot) -> Self {
        Self { slot, is_application: true }
    }

    fn index(self) -> usize {
        2 * self.slot.index() + usize::from(self.is_application)
    }
}

/// Something that is scheduled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Wake(Pid),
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
    /// The caller, and the generation of its host when it started.
    from: (Pid, u32),
    /// The callee's address, or `None` for the caller's own host.
    to: Option<AddressId>,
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
enum Code<P: Program> {
    Program(P),
    Application(P::Application),
}

impl<P: Program> Code<P> {
    fn next_wake(&self) -> Time {
        match self {
            Self::Program(program) => program.next_wake(),
            Self::Application(application) => application.next_wake(),
        }
    }
}

#[derive(Debug)]
struct Process<P: Program> {
    code: Code<P>,
    generation: u32,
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
    /// The process, and the generation of its host when it started.
    me: (Pid, u32),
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
        self.world.call(self.hosts, (self.me, Some(to)), token, request, timeout);
    }

    fn call_local(&mut self, token: P::Token, request: P::Request, timeout: Nanos) {
        self.world.call(self.hosts, (self.me, None), token, request, timeout);
    }

    fn reply(&mut self, call: CallId, response: P::Response) {
        self.world.respond(self.hosts, call.0, Ok(response));
    }

    fn write_disk(&mut self) -> bool {
        self.world.write(self.now(), self.me.0.slot, self.me.1)
    }

    fn command(&mut self, command: Command) {
        self.world.commands.push_back((self.me.0.slot, command));
    }

    fn emit(&mut self, event: P::Event) {
        self.world.events.push((self.me.0.slot, event));
    }
}

impl<P: Program> World<P> {
    fn schedule(&mut self, at: Time, step: Step) {
        self.steps.push(Reverse((at, step)));
    }

    fn call(
        &mut self,
        hosts: &dyn Hosts,
        (from, to): ((Pid, u32), Option<AddressId>),
        token: P::Token,
        request: P::Request,
        timeout: Nanos,
    ) {
        self.call_count += 1;
        let (id, stage, callee) = (self.call_count, Stage::Request(request), from.0.slot);
        self.calls.insert(id, Call { from, to, callee, token, stage, retransmissions: 0 });
        // The timeouts of finished calls would otherwise stay queued for up to a day.
        if id.is_multiple_of(1 << 16) {
            let is_over = |step| matches!(step, Step::Timeout(id) if !self.calls.contains_key(&id));
            self.steps.retain(|Reverse((_, step))| !is_over(*step));
        }
        self.schedule(hosts.now() + timeout, Step::Timeout(id));
        self.transmit(hosts, id);
    }

    /// Returns whether a firewall drops the calls from one slot to another.
    fn is_blocked(&self, caller: Slot, callee: Slot) -> bool {
        self.faults.iter().any(|(_, slots, fault)| {
            let ProgramFault::Port(direction) = *fault else { return false };
            direction != Direction::From && slots.contains(callee)
                || direction != Direction::To && slots.contains(caller)
        })
    }

    /// Returns the time that a write takes on a faulty disk. It is `Nanos::MAX` on a frozen one.
    fn disk_latency(&self, slot: Slot) -> Option<Nanos> {
        let latencies = self.faults.iter().filter_map(|(_, slots, fault)| match fault {
            ProgramFault::Disk(latency) if slots.contains(slot) => {
                Some(latency.unwrap_or(Nanos::MAX))
            }
            ProgramFault::Disk(_) | ProgramFault::Port(_) => None,
        });
        latencies.max()
    }

    /// Starts a disk write. Returns `true` if the disk has no fault, so that it takes no time.
    fn write(&mut self, now: Time, slot: Slot, generation: u32) -> bool {
        match self.disk_latency(slot) {
            None => return true,
            Some(Nanos::MAX) => self.frozen_writes.push((slot, generation)),
            Some(latency) => self.schedule(now + latency, Step::Written(slot, generation)),
        }
        false
    }

    /// Sends a call's request or response.
    fn transmit(&mut self, hosts: &dyn Hosts, id: u64) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let Some(address) = call.to else { return self.schedule(hosts.now(), Step::Arrive(id)) };
        let is_request = matches!(call.stage, Stage::Request(_));
        if is_request {
            call.callee = hosts.resolve(address).0;
        }
        let (caller, callee) = (call.from.0.slot, call.callee);
        let is_open = caller == callee
            || !self.is_blocked(caller, callee) && self.net.can_stream(caller, callee);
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
        Self { keys, processes: (0..2 * slots).map(|_| None).collect(), world }
    }

    fn process(&self, pid: Pid) -> Option<&Process<P>> {
        self.processes[pid.index()].as_deref()
    }

    /// Returns the program that runs on a slot, even if it is paused.
    pub fn program(&self, slot: Slot) -> Option<&P> {
        let Code::Program(program) = &self.process(Pid::program(slot))?.code else { return None };
        Some(program)
    }

    /// Returns the program that runs on a slot, to change it. The change takes effect with its next
    /// input.
    pub fn program_mut(&mut self, slot: Slot) -> Option<&mut P> {
        let process = self.processes[Pid::program(slot).index()].as_mut()?;
        let Code::Program(program) = &mut process.code else { return None };
        Some(program)
    }

    /// Returns the program that runs on a slot, unless it is paused.
    pub fn active(&self, slot: Slot) -> Option<&P> {
        self.program(slot)
            .filter(|_| self.process(Pid::program(slot)).is_some_and(|p| p.held.is_none()))
    }

    /// Returns whether two hosts can exchange any data, ignoring brief faults.
    pub fn is_connected(&self, a: Slot, b: Slot) -> bool {
        a == b || self.world.net.can_communicate(a, b, true)
    }

    /// Returns whether the network lets one slot call another, ignoring brief faults.
    pub fn can_call(&self, from: Slot, to: Slot) -> bool {
        from == to || !self.world.is_blocked(from, to) && self.world.net.can_dial(from, to)
    }

    /// Returns the time that a write takes on a faulty disk. It is `Nanos::MAX` on a frozen one.
    pub fn disk_latency(&self, slot: Slot) -> Option<Nanos> {
        self.world.disk_latency(slot)
    }

    /// Starts the program that `create` returns.
    pub fn start(
        &mut self,
        hosts: &dyn Hosts,
        slot: Slot,
        create: impl FnOnce(&mut ProcessContext<'_, P>) -> P,
    ) {
        self.spawn(hosts, Pid::program(slot), |cx| Code::Program(create(cx)));
    }

    fn spawn(
        &mut self,
        hosts: &dyn Hosts,
        pid: Pid,
        create: impl FnOnce(&mut ProcessContext<'_, P>) -> Code<P>,
    ) {
        let generation = hosts.host(pid.slot).generation;
        let stream = if pid.is_application { APPLICATION_STREAM } else { PROGRAM_STREAM };
        let stream = self.keys.stream(u64::from(pid.slot) << 8 | stream);
        let mut rng = stream.with_counter(u64::from(generation) << 40);
        let me = (pid, generation);
        let code = create(&mut ProcessContext { me, hosts, rng: &mut rng, world: &mut self.world });
        let scheduled_wake = code.next_wake();
        self.world.schedule(scheduled_wake, Step::Wake(pid));
        self.processes[pid.index()] =
            Some(Box::new(Process { code, generation, rng, scheduled_wake, held: None }));
    }

    /// Returns whether an application runs on a slot.
    pub fn has_application(&self, slot: Slot) -> bool {
        self.process(Pid::application(slot)).is_some()
    }

    /// Starts the application that `create` returns. Pausing or stopping the program leaves it running.
    pub fn start_application(
        &mut self,
        hosts: &dyn Hosts,
        slot: Slot,
        create: impl FnOnce(&mut ProcessContext<'_, P>) -> P::Application,
    ) {
        self.spawn(hosts, Pid::application(slot), |cx| Code::Application(create(cx)));
    }

    /// Stops a slot's application.
    pub fn stop_application(&mut self, slot: Slot) {
        self.processes[Pid::application(slot).index()] = None;
    }

    /// Passes a change to a slot's application.
    pub fn control_application(&mut self, hosts: &dyn Hosts, slot: Slot, control: P::Control) {
        self.handle(hosts, Pid::application(slot), Input::Control(control));
    }

    /// Changes a slot's application directly, if one runs.
    pub fn change_application(
        &mut self,
        hosts: &dyn Hosts,
        slot: Slot,
        change: impl FnOnce(&mut P::Application, &mut ProcessContext<'_, P>),
    ) {
        self.run(hosts, Pid::application(slot), |code, cx| {
            if let Code::Application(application) = code {
                change(application, cx);
            }
        });
    }

    /// Stops a slot's program and returns it. If the host stays up, it resets the calls that the
    /// program has not answered.
    pub fn stop(&mut self, hosts: &dyn Hosts, slot: Slot, kind: CrashKind) -> Option<P> {
        let pid = Pid::program(slot);
        let Code::Program(program) = self.processes[pid.index()].take()?.code else { return None };
        self.world.commands.retain(|(other, _)| *other != slot);
        // Requests that are already on their way still arrive, but nothing retransmits them.
        let is_own = |id: &u64| self.world.calls.get(id).is_some_and(|call| call.from.0 == pid);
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
        Some(program)
    }

    /// Pauses a slot's program.
    pub fn pause(&mut self, slot: Slot) {
        if let Some(process) = &mut self.processes[Pid::program(slot).index()] {
            process.held.get_or_insert_default();
        }
    }

    /// Resumes a slot's program. Its expired timers and its waiting input race, so either may come
    /// first.
    pub fn resume(&mut self, hosts: &dyn Hosts, slot: Slot) {
        let Some(process) = &mut self.processes[Pid::program(slot).index()] else { return };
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
        match self.held(slot) {
            Some(held) => {
                let Member { pool, name, address, status, tags } = member;
                let member = Member { pool, name, address, status, tags: &[] };
                held.push(Held::Member(member, tags.to_vec()));
            }
            None => self.handle(hosts, Pid::program(slot), Input::Member(member)),
        }
    }

    /// Passes an input to a slot's program, or holds it while the program is paused.
    pub fn deliver(&mut self, hosts: &dyn Hosts, slot: Slot, input: Input<'static, P>) {
        match self.held(slot) {
            Some(held) => held.push(Held::Input(input)),
            None => self.handle(hosts, Pid::program(slot), input),
        }
    }

    /// Returns the waiting inputs of a slot's program, if it is paused.
    fn held(&mut self, slot: Slot) -> Option<&mut Vec<Held<P>>> {
        self.processes[Pid::program(slot).index()].as_mut()?.held.as_mut()
    }

    fn handle(&mut self, hosts: &dyn Hosts, pid: Pid, input: Input<'_, P>) {
        self.run(hosts, pid, |code, cx| match code {
            Code::Program(program) => program.handle(cx, input),
            Code::Application(application) => application.handle(cx, input),
        });
    }

    /// Runs a process's code, and then schedules its next wake.
    fn run(
        &mut self,
        hosts: &dyn Hosts,
        pid: Pid,
        run: impl FnOnce(&mut Code<P>, &mut ProcessContext<'_, P>),
    ) {
        let Some(process) = &mut self.processes[pid.index()] else { return };
        let me = (pid, process.generation);
        let mut cx = ProcessContext { me, hosts, rng: &mut process.rng, world: &mut self.world };
        run(&mut process.code, &mut cx);
        let wake = process.code.next_wake().max(hosts.now());
        if wake < process.scheduled_wake {
            process.scheduled_wake = wake;
            self.world.schedule(wake, Step::Wake(pid));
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
                Step::Wake(pid) => self.process(pid).is_none_or(|p| p.scheduled_wake != at),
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
            Step::Wake(pid) => {
                let Some(process) = &mut self.processes[pid.index()] else { return };
                process.scheduled_wake = NEVER;
                if process.held.is_none() {
                    self.handle(hosts, pid, Input::Wake);
                }
            }
            Step::Written(slot, generation) if hosts.host(slot).generation == generation => {
                self.deliver(hosts, slot, Input::DiskWritten);
            }
            Step::Written(..) => {}
            Step::Retransmit(id) => self.world.transmit(hosts, id),
            Step::Arrive(id) => self.arrive(hosts, id),
            Step::Timeout(id) => self.end_call(hosts, id, true),
        }
    }

    fn arrive(&mut self, hosts: &dyn Hosts, id: u64) {
        let Some(call) = self.world.calls.get_mut(&id) else { return };
        if !matches!(call.stage, Stage::Request(_)) {
            return self.end_call(hosts, id, false);
        }
        match call.to.map_or((call.callee, Presence::Running), |address| hosts.resolve(address)) {
            (slot, Presence::Running) if self.processes[Pid::program(slot).index()].is_some() => {
                call.callee = slot;
                if let Stage::Request(request) = std::mem::replace(&mut call.stage, Stage::Serving)
                {
                    self.deliver(hosts, slot, Input::Request(CallId(id), request));
                }
            }
            (_, Presence::Running | Presence::Stopped) => {
                self.world.respond(hosts, id, Err(CallError::Refused));
            }
            _ if self.processes[call.from.0.index()].is_none() => {}
            (_, Presence::Absent | Presence::Silent) => {
                self.world.retransmit_later(hosts.now(), id);
            }
        }
    }

    /// Gives the caller the call's response, unless its time limit has expired.
    fn end_call(&mut self, hosts: &dyn Hosts, id: u64, has_expired: bool) {
        let Some(Call { from, token, stage, .. }) = self.world.calls.remove(&id) else { return };
        let result = match stage {
            Stage::Response(result) if !has_expired => result,
            Stage::Request(_) => Err(CallError::Unreachable),
            _ => Err(CallError::Timeout),
        };
        match (self.process(from.0), Input::Response(token, result)) {
            (Some(process), _) if process.generation != from.1 => {}
            (_, input) if from.0.is_application => self.handle(hosts, from.0, input),
            (_, input) => self.deliver(hosts, from.0.slot, input),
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
    pub fn apply_condition(
        &mut self,
        id: ConditionId,
        entry: EntryIndex,
        condition: &Condition,
        is_brief: bool,
    ) {
        let own = self.world.net.apply(entry, condition);
        self.world.conditions.push((id, own));
        if is_brief {
            self.world.net.mark_brief(own);
        }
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
