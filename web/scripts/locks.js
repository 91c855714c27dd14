// Each lock contender's state over time, with two holders shaded, and the story of the services and locks.

import { colour, make, pen } from "./dom.js";
import { SERVER_BAR, SERVER_ROW, changeTimes, firstPeriod, paintPeriods, valueAt } from "./roles.js";
import { timeAxis } from "./timeline.js";
import { duration } from "./units.js";

/** The name of the fill color for each state of a running contender. */
const LOCK_COLOURS = { waiting: "self", holding: "accent", "holding without a session": "dead" };

export class Locks {
  constructor() {
    this.canvas = make("canvas", { role: "img" });
    this.omitted = make("span");
    const key = ([words, name]) => make("span", {}, make("i", { style: `background: var(--${name})` }), words);
    const keys = Object.entries({ ...LOCK_COLOURS, "two holders": "outage" }).map(key);
    this.root = make("div", { class: "roles" }, this.canvas, make("div", { class: "legend" }, ...keys, this.omitted));
  }

  /** Shows the contenders of a replay, if it has any. `end` is the end of the time axis in seconds. */
  show({ locks }, end) {
    this.root.hidden = !locks;
    this.end = end;
    this.stateNames = locks?.state_names;
    this.contenders = locks?.contenders ?? [];
    this.overlaps = locks?.overlaps ?? [];
    this.omitted.textContent = locks?.omitted ? `Contenders not shown: ${locks.omitted}.` : "";
    this.canvas.style.height = `${this.contenders.length * SERVER_ROW + 4}px`;
  }

  /** Returns a phrase if a lock has two holders, as a list. */
  summary(seconds) {
    return valueAt(this.overlaps, seconds) ? ["two lock holders"] : [];
  }

  /** Returns the middle of the first period with two holders in seconds, or null if there is none. */
  overlapTime() {
    return firstPeriod(this.overlaps, this.end);
  }

  draw(seconds) {
    if (!this.contenders?.length) return;
    const [context, width, height] = pen(this.canvas), x = timeAxis(width, this.end);
    const stateOf = (states, time) => this.stateNames[valueAt(states, time)];
    context.fillStyle = colour("outage");
    paintPeriods([this.overlaps], x, this.end, (time, left, room) => valueAt(this.overlaps, time) && context.fillRect(left, 0, Math.max(1, room), height));
    const labels = this.contenders.map(([name, states]) => `${name}: ${stateOf(states, seconds)}`);
    this.contenders.forEach(([, states], row) => {
      const top = (row + 1) * SERVER_ROW - SERVER_BAR;
      paintPeriods([states], x, this.end, (time, left, room) => {
        const fill = LOCK_COLOURS[stateOf(states, time)];
        context.fillStyle = colour(fill ?? "soft");
        context.fillRect(left, fill ? top : top + SERVER_BAR / 2, Math.max(1, room), fill ? SERVER_BAR : 1);
      });
      context.fillStyle = colour("ink");
      context.fillText(labels[row], x(0), top - 4);
    });
    context.fillRect(x(seconds) - 1, 0, 2, height);
    this.canvas.setAttribute("aria-label", `Lock contenders. ${labels.join("; ")}`);
  }
}

export class Story {
  /** `moved(seconds)` is called with the time of a line that the user selects. */
  constructor(moved) {
    this.moved = moved;
    this.root = make("ol", { class: "story", "aria-label": "Events of services and locks" });
  }

  show({ story = [] }) {
    this.root.hidden = !story.length;
    this.lines = story.map(([time, words]) => [time / 1e9, make("li", {},
      make("button", { type: "button", onclick: () => this.moved(time / 1e9) }, make("time", {}, duration(time / 1e9)), words))]);
    this.times = changeTimes(story);
    this.root.replaceChildren(...this.lines.map(([, line]) => line));
  }

  /** Dims the lines that are still in the future. */
  goto(seconds) {
    for (const [time, line] of this.lines) line.classList.toggle("future", time > seconds);
  }
}
