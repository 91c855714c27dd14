// The replay player: playback buttons, the time slider, the servers' roles, the locks and the membership matrix.

import { STATES, Views } from "./views.js";
import { make, onRedraw } from "./dom.js";
import { Locks, Story } from "./locks.js";
import { Matrix } from "./matrix.js";
import { Messages } from "./messages.js";
import { Roles } from "./roles.js";
import { Timeline } from "./timeline.js";
import { duration, quantity } from "./units.js";

/** Playback time for a whole run, in seconds. */
const PLAYTIME = 24;
/** Legend labels by state. */
const LEGEND = { alive: "alive", suspect: "suspect", dead: "dead", unknown: "unknown or removed", frozen: "paused", down: "not running" };

export class Player {
  /** Builds the player inside `root`. `partition(place)` is called when the user draws a line across the matrix, and
   *  `chosen(place)` when the user selects a node, and `moved(seconds)` when the playback time changes. `tools` is
   *  placed above the matrix. */
  constructor(root, { partition, chosen = () => {}, moved = () => {}, tools = "" } = {}) {
    this.onChosen = chosen;
    this.onMoved = moved;
    this.timeline = new Timeline((seconds) => { this.pause(); this.goto(seconds); });
    this.matrix = new Matrix({ partition, pick: (observer, subject, chosen) => this.tell(observer, subject, chosen) });
    this.messages = new Messages();
    this.roles = new Roles();
    this.locks = new Locks();
    this.story = new Story((seconds) => { this.pause(); this.goto(seconds); });
    const button = (sign, label, act) => make("button", { type: "button", "aria-label": label, title: label, onclick: act }, sign);
    this.playing = button("▶", "Play", () => (this.timer ? this.pause() : this.play()));
    this.clock = make("strong", { class: "now" });
    this.state = make("span", { class: "state" });
    this.told = make("p", { class: "told", "aria-live": "polite" });
    const legend = Object.entries(LEGEND).map(([name, words]) => make("span", {}, make("i", { class: name }), words));
    root.replaceChildren(
      make("div", { class: "bar" },
        button("‹", "Previous change", () => this.step(false)), this.playing,
        button("›", "Next change", () => this.step(true)), this.clock, this.state),
      this.timeline.root,
      this.locks.root,
      this.roles.root,
      this.story.root,
      tools,
      make("div", { class: "look" },
        make("div", { class: "picture" }, this.messages.root, this.matrix.canvas),
        make("div", { class: "beside" }, make("div", { class: "legend" }, ...legend), this.told)),
    );
    onRedraw(() => this.draw());
  }

  /** Shows a run at the current playback time, or, if `fresh` is true, at its first time with two lock holders,
   *  in its first write outage or at its busiest time. */
  show(replay, fresh = !this.views) {
    const now = this.now;
    this.replay = replay;
    this.views = new Views(replay);
    this.timeline.show(this.views, replay.acts);
    this.roles.show(replay, this.views.end);
    this.locks.show(replay, this.views.end);
    this.story.show(replay);
    this.matrix.show(this.views, replay.groups);
    this.messages.show(this.views);
    this.asked = this.matrix.chosen;
    this.goto(fresh ? this.locks.overlapTime() ?? this.roles.outageTime() ?? this.timeline.busiestTime() : Math.min(now, this.views.end));
    const { chosen } = this.matrix;
    if (chosen) this.tell(...chosen, true);
    else {
      const messages = replay.messages.length ? " The bars above the matrix show which nodes have received each message." : "";
      const servers = replay.raft ? " Circles mark the running servers and show their roles." : "";
      this.told.textContent = `Each row is one node's view. Each column shows how all nodes see one member.${servers}${messages}`;
    }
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
    this.onMoved(seconds);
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
    this.timeline.draw();
    this.locks.draw(this.now);
    this.roles.draw(this.now);
    this.messages.draw(this.matrix);
    this.matrix.draw();
  }

  step(forward) {
    this.pause();
    const next = this.views.step(this.now, forward), times = [...this.roles.times, ...this.story.times];
    this.goto(forward ? Math.min(next, ...times.filter((time) => time > this.now)) : Math.max(next, ...times.filter((time) => time < this.now)));
  }

  play() {
    if (this.now >= this.views.end) this.goto(0);
    this.playing.textContent = "❚❚";
    this.playing.setAttribute("aria-label", "Stop playback");
    let last = performance.now();
    const next = (time) => {
      const by = ((time - last) / 1000) * (this.views.end / PLAYTIME);
      last = time;
      this.goto(Math.min(this.views.end, this.now + Math.max(0, by)));
      if (this.now < this.views.end) this.timer = requestAnimationFrame(next);
      else this.pause();
    };
    this.timer = requestAnimationFrame(next);
  }

  pause() {
    cancelAnimationFrame(this.timer);
    this.timer = null;
    this.playing.textContent = "▶";
    this.playing.setAttribute("aria-label", "Play");
  }

  /** Describes the subject's state in the observer's view, and keeps the description current during playback. */
  tell(observer, subject, chosen) {
    this.asked = [observer, subject];
    const { names, size, held, frozen } = this.views;
    const since = (time) => (time > 0 ? ` (since ${duration(time)})` : "");
    const state = STATES[held[observer * size + subject]];
    const server = this.matrix.servers.find(({ slot }) => slot === observer);
    let words;
    if (state === "stopped") words = `${names[observer]} is not running${since(this.views.since(observer, observer))}.`;
    else if (observer === subject) words = `${names[observer]} ${frozen[observer] ? "is paused" : `is running${server ? ` as ${server.words}` : ""}`}.`;
    else words = `${names[observer]} sees ${names[subject]} as ${state}${since(this.views.since(observer, subject))}.`;
    // Avoid making screen readers repeat unchanged text.
    if (this.told.textContent !== words) this.told.textContent = words;
    if (chosen) this.onChosen(subject);
  }
}
