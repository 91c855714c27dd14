// Reconstructs every node's view and received messages at any point in a run.

import { unpackBytes } from "./packed.js";

/** Member states, in the order of their numeric codes. */
export const STATES = ["alive", "suspect", "dead", "left", "unknown", "stopped"];
const [ALIVE, SUSPECT, DEAD, , UNKNOWN, STOPPED] = STATES.keys();
// Codes for other kinds of change (see `reports/src/replay.rs`).
export const STARTS = 6, HAS = 13;
const KNOWS_ALL = 7, FREEZES = 8, THAWS = 9, RENAMED = 10;
const SPREADS = 11, AWAITS = 12, NOTIFIES = 14, WITHDRAWS = 15;

/** State of a message on a node: pending, received, or (for alerts) notification sent by this node. */
export const AWAITED = 1, HELD = 2, NOTIFIED = 3;

/** Decodes a base64 text of variable-length integers. */
export function unpackNumbers(text) {
  const numbers = [];
  let value = 0, scale = 1;
  for (const byte of unpackBytes(text)) {
    value += (byte & 127) * scale;
    scale *= 128;
    if (byte < 128) {
      numbers.push(value);
      [value, scale] = [0, 1];
    }
  }
  return numbers;
}

/** Replays a run's changes up to a given time, and stores the resulting views and message states. */
export class Views {
  constructor(replay) {
    this.names = replay.names;
    this.size = replay.names.length;
    /** End of the run in seconds, or end of the recording if it was truncated. */
    this.end = (replay.ends_ns ?? replay.duration_ns) / 1e9;
    this.messages = replay.messages.map(({ name, at_ns, notifications }) => ({ name, at: at_ns / 1e9, notifications }));
    /** For each change: its time in seconds, its observer, and `kind + 16 * subject`. */
    this.times = [];
    this.observers = [];
    this.changes = [];
    const numbers = unpackNumbers(replay.changes);
    for (let at = 0, now = 0; at < numbers.length; at += 3) {
      now += numbers[at];
      this.times.push(now / 1e6);
      this.observers.push(numbers[at + 1]);
      this.changes.push(numbers[at + 2]);
    }
    /** For each change: the subject's incarnation, and 1 plus the sender of the packet that caused it. Both are 0 if unknown. */
    [this.incarnations, this.senders] = [replay.incarnations, replay.senders].map((text) => (text ? unpackNumbers(text) : this.times.map(() => 0)));
    this.rewind();
  }

  rewind() {
    /** Member states, with one row per observer. */
    this.held = new Uint8Array(this.size ** 2).fill(STOPPED);
    /** Time at which each state began, in seconds. */
    this.began = new Float32Array(this.size ** 2);
    this.frozen = new Uint8Array(this.size);
    /** Number of entries in each state, excluding each node's entry for itself. */
    this.counts = STATES.map(() => 0);
    this.counts[STOPPED] = this.size * (this.size - 1);
    /** The same counts for each subject, with one row per subject. The count of `stopped` is not used. */
    this.seen = new Int32Array(this.size * STATES.length);
    /** Message states, with one row per message. The next fields count pending nodes and sent notifications. */
    this.copies = new Uint8Array(this.messages.length * this.size);
    this.awaited = this.messages.map(() => 0);
    this.allAwaited = 0;
    this.notified = this.messages.map(() => 0);
    /** Number of excess notifications. */
    this.extra = 0;
    this.applied = 0;
    this.now = 0;
  }

  /** Seeks to a time, applying all changes up to and including that time. */
  goto(seconds) {
    if (seconds < this.now) this.rewind();
    while (this.times[this.applied] <= seconds) this.apply(this.applied++);
    this.now = seconds;
  }

  apply(index) {
    this.now = this.times[index];
    const observer = this.observers[index], subject = this.changes[index] >> 4, kind = this.changes[index] & 15;
    const everybody = (act) => { for (let place = 0; place < this.size; place++) act(place); };
    switch (kind) {
      case STOPPED:
        everybody((about) => this.set(observer, about, STOPPED));
        this.messages.forEach((_, message) => this.setCopy(message, observer, 0));
        break;
      case STARTS:
        everybody((about) => this.set(observer, about, about === observer ? ALIVE : UNKNOWN));
        this.frozen[observer] = 0;
        break;
      case KNOWS_ALL: everybody((about) => { if (this.runs(about)) this.set(observer, about, ALIVE); }); break;
      case RENAMED:
        everybody((by) => { if (this.runs(by)) this.set(by, subject, observer === subject ? UNKNOWN : this.held[by * this.size + observer]); });
        break;
      case FREEZES: case THAWS: this.frozen[observer] = +(kind === FREEZES); break;
      case SPREADS: everybody((place) => { if (this.runs(place)) this.setCopy(subject, place, AWAITED); }); break;
      case AWAITS: if (this.runs(observer)) this.setCopy(subject, observer, AWAITED); break;
      case HAS: this.setCopy(subject, observer, HELD); break;
      case NOTIFIES:
        this.setCopy(subject, observer, NOTIFIED);
        this.extra += ++this.notified[subject] > this.messages[subject].notifications;
        break;
      case WITHDRAWS: everybody((place) => this.setCopy(subject, place, 0)); break;
      default: this.set(observer, subject, kind);
    }
  }

  copy(message, place) {
    return this.copies[message * this.size + place];
  }

  setCopy(message, place, copy) {
    const more = (copy === AWAITED) - (this.copy(message, place) === AWAITED);
    this.awaited[message] += more;
    this.allAwaited += more;
    this.copies[message * this.size + place] = copy;
  }

  /** Returns whether a message is still pending on some node or has caused excess notifications. */
  isOpen(message) {
    const { notifications } = this.messages[message];
    return this.awaited[message] > 0 || (notifications !== null && this.notified[message] > notifications);
  }

  set(observer, subject, state) {
    const cell = observer * this.size + subject;
    if (observer !== subject) {
      this.counts[this.held[cell]]--;
      this.counts[state]++;
      this.seen[subject * STATES.length + this.held[cell]]--;
      this.seen[subject * STATES.length + state]++;
    }
    if (this.held[cell] !== state) this.began[cell] = this.now;
    this.held[cell] = state;
  }

  /** Returns the number of other running nodes that see a subject in each state, indexed like `STATES`. */
  seenAs(subject) {
    return this.seen.subarray(subject * STATES.length, subject * STATES.length + STOPPED);
  }

  /** Returns whether the node at this index is running. */
  runs(place) {
    return this.held[place * this.size + place] !== STOPPED;
  }

  /** Returns the count for each state, followed by the number of excess notifications. Pending messages count as unknown. */
  tally() {
    const counts = [...this.counts, this.extra];
    counts[UNKNOWN] += this.allAwaited;
    return counts;
  }

  /** Samples the counts at `steps + 1` evenly spaced times. Each point has the current counts (`now`) and the peak since the
   *  previous point (`worst`). */
  curve(steps) {
    const back = this.now;
    const wrong = () => this.counts[SUSPECT] + this.counts[DEAD] + this.counts[UNKNOWN] + this.allAwaited;
    this.goto(0);
    const curve = Array.from({ length: steps + 1 }, (_, step) => {
      let most = wrong(), worst = this.tally();
      while (this.times[this.applied] <= (step / steps) * this.end) {
        this.goto(this.times[this.applied]);
        if (wrong() > most) [most, worst] = [wrong(), this.tally()];
      }
      return { now: this.tally(), worst };
    });
    this.goto(back);
    return curve;
  }

  /** Returns the time of the next or previous change, or the end or start of the run if there is none. */
  step(seconds, forward) {
    const { times } = this, soon = 5e-4;
    if (forward) return times.find((time) => time > seconds + soon) ?? this.end;
    return times.findLast((time) => time < seconds - soon) ?? 0;
  }

  /** Returns the time at which the subject entered its current state in the observer's view, or 0 if it never changed. */
  since(observer, subject) {
    return this.began[observer * this.size + subject];
  }
}
