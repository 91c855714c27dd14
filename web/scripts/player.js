// The replay player: playback buttons, the dots or the membership matrix, the time slider, the servers' roles and the locks.

import { STATES, Views, unpackNumbers } from "./views.js";
import { make, onRedraw } from "./dom.js";
import { Dots } from "./dots.js";
import { Locks, Story } from "./locks.js";
import { Matrix } from "./matrix.js";
import { Messages } from "./messages.js";
import { Progress } from "./progress.js";
import { Roles } from "./roles.js";
import { currentSpread, findSpreads } from "./spreads.js";
import { Timeline } from "./timeline.js";
import { duration, quantity } from "./units.js";

/** Playback time for a whole run, in seconds. */
const PLAYTIME = 24;
/** The slowest playback speed, which is used while gossip reaches nodes, and the speed while waiting for stragglers, as a multiple of
 *  the normal speed. */
const SLOW_MOTION = 0.12, FAST_FORWARD = 4;
/** Seconds of playback in which a packet crosses the screen. */
const FLIGHT = 0.45;
/** Playback slows down for every spread if a run has at most this many. */
const FEW_SPREADS = 8;
/** Legend labels by state. */
const LEGEND = { suspect: "suspect", dead: "dead", unknown: "unknown or removed", down: "not running" };

const reducesMotion = () => matchMedia("(prefers-reduced-motion: reduce)").matches;

export class Player {
  /** Builds the player inside `root`. `partition(place)` is called when the user draws a line across the matrix,
   *  `chosen(place)` when the user selects a node, and `act(place)` when the user clicks a dot. `hint` is placed above
   *  the dots, and `tools` below them. */
  constructor(root, { partition, chosen = () => {}, act, hint = "", tools = "" } = {}) {
    this.root = root;
    this.onChosen = chosen;
    this.timeline = new Timeline((seconds) => this.seek(seconds));
    this.matrix = new Matrix({ partition, pick: (observer, subject, chosen) => this.tell(observer, subject, chosen) });
    this.dots = new Dots({ act, pick: (place, chosen) => { this.tell(null, place, chosen); if (chosen) this.draw(); } });
    this.progress = new Progress();
    this.messages = new Messages();
    this.roles = new Roles();
    this.locks = new Locks();
    this.story = new Story((seconds) => this.seek(seconds));
    const button = (sign, label, act) => make("button", { type: "button", "aria-label": label, title: label, onclick: act }, sign);
    this.playing = button("▶", "Play", () => (this.timer ? this.pause() : this.play()));
    this.clock = make("strong", { class: "now" });
    this.state = make("span", { class: "state" });
    this.told = make("p", { class: "told", "aria-live": "polite" });
    const key = (name, words) => make("span", {}, make("i", { class: name }), words);
    this.reachedKey = key("reached", "");
    this.leftKey = key("left", "left");
    this.pausedKey = key("frozen", "paused");
    this.packetKey = key("packet", "packet");
    this.switches = ["Dots", "Matrix"].map((view) => make("button", { type: "button", onclick: () => { this.setView(view); this.describeView(); this.draw(); } }, view));
    root.replaceChildren(
      make("div", { class: "bar" },
        button("‹", "Previous change", () => this.step(false)), this.playing,
        button("›", "Next change", () => this.step(true)), this.clock, this.state,
        make("div", { class: "views", role: "group", "aria-label": "View" }, ...this.switches)),
      hint,
      make("div", { class: "look" }, this.dots.canvas, make("div", { class: "picture" }, this.matrix.canvas), this.progress.root),
      tools,
      make("div", { class: "legend" }, this.reachedKey, key("alive", "alive"), ...Object.entries(LEGEND).map((entry) => key(...entry)),
        this.leftKey, this.pausedKey, this.packetKey),
      this.told,
      this.messages.root,
      this.timeline.root,
      this.locks.root,
      this.roles.root,
      this.story.root,
    );
    this.setView("Dots");
    onRedraw(() => this.draw());
    // A report may show the player in a collapsed section.
    root.closest("details")?.addEventListener("toggle", () => this.draw());
  }

  setView(view) {
    this.root.dataset.view = view;
    for (const button of this.switches) button.setAttribute("aria-pressed", button.textContent === view);
  }

  /** Explains the current view, or describes its selected node. */
  describeView() {
    const dots = this.root.dataset.view === "Dots", { chosen } = dots ? this.dots : this.matrix;
    this.asked = null;
    if (chosen !== null) return dots ? this.tell(null, chosen) : this.tell(...chosen);
    const servers = this.replay.raft ? " Letters show the roles of the running servers." : "";
    this.told.textContent = (dots
      ? "Each dot is a node. A colored sector is the fraction of nodes that suspect it or have declared it dead."
      : "Each row is one node's view. Each column shows how all nodes see one member.") + servers;
  }

  /** Shows a run at the current playback time, or, if `fresh` is true, at its first time with two lock holders,
   *  in its first write outage, halfway through its slowest update or at its busiest time. A fresh run with a partition
   *  opens in the matrix, which shows the sides. */
  show(replay, fresh = !this.views) {
    const { now, followed } = this;
    this.replay = replay;
    if (fresh) this.setView(replay.acts.some(({ action, places }) => action === "partition" && places.length > 1) ? "Matrix" : "Dots");
    this.views = new Views(replay);
    this.spreads = findSpreads(this.views, replay.acts);
    this.followed = fresh ? this.slowestUpdate() : this.spreads.find(({ at, title }) => at === followed?.at && title === followed.title);
    this.progress.root.hidden = !this.spreads.length;
    this.timeline.show(this.views, replay.acts);
    this.roles.show(replay, this.views.end);
    this.locks.show(replay, this.views.end);
    this.story.show(replay);
    this.matrix.show(this.views, replay.groups);
    this.dots.show(this.views, replay);
    this.messages.show(this.views);
    this.packetKey.hidden = !this.views.senders.some(Boolean);
    this.leftKey.hidden = !this.views.changes.some((change) => STATES[change & 15] === "left");
    this.pausedKey.hidden = !replay.acts.some(({ action }) => ["pause", "starve"].includes(action));
    this.asked = null;
    this.goto(fresh ? this.locks.overlapTime() ?? this.roles.outageTime() ?? this.halfway() ?? this.timeline.busiestTime() : Math.min(now, this.views.end));
    this.describeView();
  }

  /** Adds the packets from a second recording of the displayed run. */
  addPackets({ changes, senders }) {
    if (!senders || changes !== this.replay.changes) return;
    this.views.senders = unpackNumbers(senders);
    this.packetKey.hidden = !this.views.senders.some(Boolean);
    this.draw();
  }

  /** Returns the update that takes longest to reach all nodes, if updates are the run's only events. */
  slowestUpdate() {
    if (!this.replay.acts.every(({ action }) => action === "update")) return undefined;
    const took = (spread) => spread.times.at(-1) - spread.at;
    return this.spreads.toSorted((a, b) => a.arrivals.size - b.arrivals.size || took(b) - took(a))[0];
  }

  /** Returns the time at which the followed spread has reached half of its nodes. */
  halfway() {
    const times = this.followed?.times;
    return times?.[(times.length - 1) >> 1];
  }

  /** Plays a spread from its start until it reaches its last node. With reduced motion, shows its halfway point instead. */
  follow(spread) {
    if (!spread) return;
    this.pause();
    this.followed = spread;
    this.goto((reducesMotion() && this.halfway()) || spread.at);
    if (!reducesMotion()) this.play();
  }

  /** Stops playback and shows a time that the user chose. */
  seek(seconds) {
    this.pause();
    this.followed = undefined;
    this.goto(seconds);
  }

  goto(seconds) {
    this.now = seconds;
    this.views.goto(seconds);
    const words = this.summary();
    this.matrix.servers = this.roles.at(seconds);
    this.story.goto(seconds);
    this.clock.textContent = duration(seconds);
    this.state.textContent = words;
    this.timeline.set(seconds, `${duration(seconds)}: ${words}`);
    if (this.asked) this.tell(...this.asked);
    this.draw();
  }

  /** Summarizes the cluster's state at the current time. */
  summary() {
    const { counts, awaited, extra, end } = this.views;
    // The slider moves in steps of 10ms, so its last position can be just before the end.
    if (this.now > end - 0.01 && this.replay.ends_ns) return "replay truncated (size limit reached)";
    const troubles = ["suspect", "dead", "unknown"].map((name) => [counts[STATES.indexOf(name)], name]).filter(([count]) => count);
    const all = counts.reduce((sum, count) => sum + count, 0) - counts[STATES.indexOf("stopped")];
    const told = troubles.map(([count, name]) => `${quantity(count, "count")} ${name}`).join(", ");
    const words = [...this.locks.summary(this.now), ...this.roles.summary(this.now), told ? `${told} of ${quantity(all, "count")} member list entries` : "no suspect or dead nodes"];
    const open = awaited.filter((members) => members).length;
    if (open) words.push(`${open} message${open > 1 ? "s" : ""} in flight`);
    if (extra) words.push(`${extra} extra notification${extra > 1 ? "s" : ""}`);
    return words.join(", ");
  }

  draw() {
    if (!this.views) return;
    this.timeline.draw();
    this.locks.draw(this.now);
    this.roles.draw(this.now);
    this.messages.draw();
    const spread = currentSpread(this.followed ? [this.followed] : this.spreads, this.now), progress = spread?.progress();
    this.reachedKey.hidden = !spread;
    this.reachedKey.lastChild.data = spread?.key ?? "";
    if (this.spreads.length) this.progress.draw(this.views, spread, progress);
    if (this.root.dataset.view === "Matrix") return this.matrix.draw();
    const flight = FLIGHT * (this.timer && !this.slowed().length ? this.views.end / PLAYTIME : SLOW_MOTION);
    this.dots.draw({ spread, progress, servers: this.matrix.servers, flight, still: reducesMotion() });
  }

  /** Returns the spreads for which playback slows down. */
  slowed() {
    return this.followed ? [this.followed] : this.spreads.length <= FEW_SPREADS ? this.spreads : [];
  }

  /** Returns the simulated seconds per second of playback. Playback slows down as the next arrival of a spread approaches. */
  speed() {
    const next = Math.min(...this.slowed().map((spread) => spread.moments.find((time) => time > this.now) ?? Infinity));
    return Math.min((this.followed?.action === "update" ? FAST_FORWARD : 1) * (this.views.end / PLAYTIME), Math.max(SLOW_MOTION, 2 * (next - this.now)));
  }

  step(forward) {
    this.pause();
    const next = this.views.step(this.now, forward), times = [...this.roles.times, ...this.story.times];
    const to = forward ? Math.min(next, ...times.filter((time) => time > this.now)) : Math.max(next, ...times.filter((time) => time < this.now));
    if (to < this.followed?.at || to > this.stopTime()) this.followed = undefined;
    this.goto(to);
  }

  play() {
    if (this.now >= this.views.end) this.seek(0);
    if (this.now >= this.stopTime()) this.followed = undefined;
    this.playing.textContent = "❚❚";
    this.playing.setAttribute("aria-label", "Stop playback");
    let last = performance.now();
    const next = (time) => {
      // A background tab gets no frames, so limit the step after it returns.
      const by = Math.max(0, Math.min(0.25, (time - last) / 1000)) * this.speed(), stop = this.stopTime();
      last = time;
      this.goto(Math.min(stop, this.now + by));
      if (this.now < stop) this.timer = requestAnimationFrame(next);
      else this.pause();
    };
    this.timer = requestAnimationFrame(next);
  }

  /** Returns the time at which playback stops: when the followed spread has reached all nodes, or at the end of the run. */
  stopTime() {
    const { followed, views } = this;
    return followed?.progress().waiting.every((place) => followed.arrivals.has(place)) ? followed.times.at(-1) ?? views.end : views.end;
  }

  pause() {
    cancelAnimationFrame(this.timer);
    this.timer = null;
    this.playing.textContent = "▶";
    this.playing.setAttribute("aria-label", "Play");
  }

  /** Describes the subject's state in the observer's view, or in all views if `observer` is null. Keeps the description current
   *  during playback. */
  tell(observer, subject, chosen) {
    this.asked = [observer, subject];
    const { names, size, held, frozen } = this.views;
    const since = (time) => (time > 0 ? ` (since ${duration(time)})` : "");
    const state = STATES[held[observer * size + subject]];
    const server = this.matrix.servers.find(({ slot }) => slot === observer);
    let words;
    if (observer === null) words = this.describeNode(subject);
    else if (state === "stopped") words = `${names[observer]} is not running${since(this.views.since(observer, observer))}.`;
    else if (observer === subject) words = `${names[observer]} ${frozen[observer] ? "is paused" : `is running${server ? ` as ${server.words}` : ""}`}.`;
    else words = `${names[observer]} sees ${names[subject]} as ${state}${since(this.views.since(observer, subject))}.`;
    // Avoid making screen readers repeat unchanged text.
    if (this.told.textContent !== words) this.told.textContent = words;
    if (chosen) this.onChosen(subject);
  }

  /** Describes a node: `node-3 is not running. Seen as suspect by 2 nodes, dead by 1 node.` */
  describeNode(place) {
    const { views } = this, server = this.matrix.servers.find(({ slot }) => slot === place);
    const state = !views.runs(place) ? "not running" : views.frozen[place] ? "paused" : `running${server ? ` as ${server.words}` : ""}`;
    const seen = [...views.seenAs(place)].flatMap((count, code) => (count ? [`${STATES[code]} by ${count} node${count > 1 ? "s" : ""}`] : []));
    return `${views.names[place]} is ${state}.${seen.length ? ` Seen as ${seen.join(", ")}.` : ""}`;
  }
}
