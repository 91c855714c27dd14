// Each Consul or Nomad server's Raft role and term over time, with write outages shaded.

import { colour, make, pen } from "./dom.js";
import { timeAxis } from "./timeline.js";

/** Height of a server's row, and of the bar below its label, in pixels. */
export const SERVER_ROW = 33, SERVER_BAR = 14;
/** The names of the fill and text colors for each role of a running server. */
export const ROLE_COLOURS = { leader: ["accent", "paper"], candidate: ["suspect", "on-suspect"], follower: ["self", "ink"], "non-voter": ["line", "ink"] };

/** Returns the value of a step curve at a time in seconds. */
export const valueAt = (steps, seconds) => steps.findLast(([time]) => time / 1e9 <= seconds)?.[1] ?? 0;

/** Returns the sorted times at which any of the step curves changes, in seconds. */
export const changeTimes = (...curves) => [...new Set(curves.flat().map(([time]) => time / 1e9))].sort((a, b) => a - b);

/** Returns the middle of the first period before `limit` in which a step curve is not 0, or null if there is none. */
export function firstPeriod(steps, limit) {
  const start = steps.find(([, value]) => value)?.[0] / 1e9;
  const end = steps.find(([time, value]) => time / 1e9 > start && !value)?.[0] / 1e9 || limit;
  return start < limit ? (start + Math.min(end, limit)) / 2 : null;
}

/** Calls `paint(time, left, width)` for each period before `end` in which the curves are constant. `x` is the time axis. */
export const paintPeriods = (curves, x, end, paint) => changeTimes(...curves).filter((time) => time < end)
  .forEach((time, nth, times) => paint(time, x(time), x(times[nth + 1] ?? end) - x(time)));

export class Roles {
  constructor() {
    this.canvas = make("canvas", { role: "img" });
    const key = (name, words) => make("span", {}, make("i", { style: `background: var(--${name})` }), words);
    const keys = Object.entries(ROLE_COLOURS).map(([role, [fill]]) => key(fill, role));
    this.root = make("div", { class: "roles" }, this.canvas, make("div", { class: "legend" }, ...keys, key("outage", "write outage"), "Numbers are Raft terms."));
  }

  /** Shows the servers of a replay, if it has any. `end` is the end of the time axis in seconds. */
  show({ raft, names }, end) {
    this.root.hidden = !raft;
    this.end = end;
    this.roleNames = raft?.role_names;
    this.writesDown = raft?.writes_down ?? [];
    this.servers = (raft?.servers ?? []).map((server) => ({ ...server, name: names[server.slot] }));
    this.times = changeTimes(this.writesDown, ...this.servers.map(({ roles }) => roles));
    this.canvas.style.height = `${this.servers.length * SERVER_ROW + 4}px`;
  }

  /** Returns a server's slot, name, role and term at a time in seconds, and a description of the last two. */
  stateOf({ slot, name, roles, terms }, seconds) {
    const role = this.roleNames[valueAt(roles, seconds)], term = valueAt(terms, seconds);
    return { slot, name, role, term, words: role in ROLE_COLOURS ? `${role} in term ${term}` : role };
  }

  /** Returns the states of all servers. */
  at(seconds) {
    return this.servers.map((server) => this.stateOf(server, seconds));
  }

  /** Returns phrases about the leader and writes, or an empty list if there are no servers. */
  summary(seconds) {
    if (!this.servers.length) return [];
    // A deposed leader keeps its role until it notices, so the highest term decides.
    const [leader] = this.at(seconds).filter(({ role }) => role === "leader").sort((a, b) => b.term - a.term);
    return [leader ? `leader ${leader.name}` : "no leader", ...(valueAt(this.writesDown, seconds) ? ["write outage"] : [])];
  }

  /** Returns the middle of the first write outage in seconds, or null if there is none. */
  outageTime() {
    return firstPeriod(this.writesDown, this.end);
  }

  draw(seconds) {
    if (!this.servers?.length) return;
    const [context, width, height] = pen(this.canvas), x = timeAxis(width, this.end);
    const periods = (curves, paint) => paintPeriods(curves, x, this.end, paint);
    context.fillStyle = colour("outage");
    periods([this.writesDown], (time, left, room) => valueAt(this.writesDown, time) && context.fillRect(Math.floor(left), 0, Math.ceil(left + room) - Math.floor(left), height));
    const labels = this.at(seconds).map(({ name, words }) => `${name}: ${words}`);
    this.servers.forEach((server, row) => {
      const top = (row + 1) * SERVER_ROW - SERVER_BAR;
      periods([server.roles, server.terms], (time, left, room) => {
        const { role, term } = this.stateOf(server, time), [fill, text] = ROLE_COLOURS[role] ?? [];
        context.fillStyle = colour(fill ?? "soft");
        if (!fill) return context.fillRect(left, top + SERVER_BAR / 2, room, 1);
        context.fillRect(left, top, Math.max(1, room), SERVER_BAR);
        context.fillStyle = colour(text);
        if (context.measureText(term).width + 4 < room) context.fillText(term, left + 3, top + SERVER_BAR - 3);
      });
      context.fillStyle = colour("ink");
      context.fillText(labels[row], x(0), top - 4);
    });
    context.fillRect(x(seconds) - 1, 0, 2, height);
    this.canvas.setAttribute("aria-label", `Server roles. ${labels.join("; ")}`);
  }
}
