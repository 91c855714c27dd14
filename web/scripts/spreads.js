// Finds the updates, crashes and messages that spread through the cluster in a run, and when each node learns of them.

import { AWAITED, HAS, HELD, STARTS, STATES } from "./views.js";

/** The text for each action that nodes learn of. */
const SPREADING = {
  update: { title: "Update from", verb: "received by", key: "has the update" },
  crash: { title: "Crash of", verb: "detected by", key: "detected the crash" },
  leave: { title: "Departure of", verb: "seen by", key: "saw the node leave" },
};
/** Seconds for which a finished spread stays in view while an older one is unfinished. */
const LINGER = 1;

class Spread {
  /** `origin` is the node that changed. Alternatively, `message` is the index of a message. */
  constructor(views, { at, origin, message, action, title, verb, key }) {
    Object.assign(this, { views, at, origin, message, action, title, verb, key });
    /** For each node that learns of the spread: the index of the change, in time order. */
    this.arrivals = new Map();
    /** The times of the arrivals, and of all changes that the spread causes, including suspicions. */
    this.times = [];
    this.moments = [];
    /** The time at which the origin starts again, which makes its crash or update obsolete. */
    this.until = Infinity;
  }

  /** Records the change at this index as an arrival, unless it is not its observer's first. */
  reach(index) {
    const { observers, times } = this.views;
    if (this.arrivals.has(observers[index])) return;
    this.arrivals.set(observers[index], index);
    this.times.push(times[index]);
    this.moments.push(times[index]);
  }

  /** Returns the running nodes that are reached and that are still waiting at the current time. */
  progress() {
    const { views, message } = this, reached = [], waiting = [];
    for (let place = 0; place < views.size; place++) {
      if (!views.runs(place)) continue;
      const copy = message === undefined ? (this.arrivals.get(place) < views.applied ? HELD : AWAITED) : views.copy(message, place);
      // A node that does not list the origin as a member has no crash to detect.
      const lists = ["alive", "suspect"].includes(STATES[views.held[place * views.size + this.origin]]);
      if (copy === AWAITED && ["crash", "leave"].includes(this.action) && !lists) continue;
      if (copy) (copy === AWAITED ? waiting : reached).push(place);
    }
    return { reached, waiting };
  }
}

/** Returns the spreads of a run in the order in which they start. */
export function findSpreads(views, acts) {
  const { times, observers, changes, incarnations, names } = views;
  const messages = views.messages.map(({ name, at }, message) => new Spread(views, { at, message, title: name, verb: "received by", key: "has the message" }));
  const events = acts.filter(({ action }) => action in SPREADING).flatMap(({ action, at_ns, places }) => places.map((origin) =>
    new Spread(views, { ...SPREADING[action], action, origin, at: Math.floor(at_ns / 1e3) / 1e6, title: `${SPREADING[action].title} ${names[origin]}` })));
  const current = names.map(() => []);
  let begun = 0;
  changes.forEach((change, index) => {
    for (; events[begun]?.at <= times[index]; begun++) current[events[begun].origin].push(events[begun]);
    const observer = observers[index], subject = change >> 4, kind = change & 15;
    if (kind === HAS) messages[subject].reach(index);
    else if (kind === STARTS) for (const spread of current[observer].splice(0)) spread.until = times[index];
    else if (kind < STATES.length) {
      for (const spread of current[subject]) {
        if (spread.action !== "update") {
          if (["dead", "left"].includes(STATES[kind])) spread.reach(index);
          else if (STATES[kind] === "suspect") spread.moments.push(times[index]);
        } else if (STATES[kind] === "alive" && (observer === subject || incarnations[index] >= incarnations[spread.arrivals.get(subject)])) {
          // The incarnation tells this update from an older one of the same node that is still spreading.
          spread.reach(index);
        }
      }
    }
  });
  const sent = events.filter(({ action, arrivals }) => action !== "update" || arrivals.size);
  return [...sent, ...messages.filter((_, index) => views.messages[index].notifications === null)].sort((a, b) => a.at - b.at);
}

/** Returns the spread to show at a time: the latest one that is still reaching nodes, or else the latest one. */
export function currentSpread(spreads, seconds) {
  const begun = spreads.filter(({ at, until }) => at <= seconds && seconds < until);
  return begun.findLast((spread) => spread.times.at(-1) + LINGER > seconds) ?? begun.at(-1);
}
