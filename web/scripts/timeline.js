// The time slider, drawn as a chart of suspect, dead and unknown entries with the timeline events.

import { STATES } from "./views.js";
import { colour, make, pen } from "./dom.js";
import { duration, ticks } from "./units.js";

/** Half the width of the slider's thumb, which browsers keep inside the track. */
const EDGE = 8;
const STEPS = 400;
/** Height of the marker for a repeated event, in pixels. */
const TICK = 6;
/** Stacking order of the states, from bottom to top. */
const LAYERS = ["unknown", "dead", "suspect"].map((name) => STATES.indexOf(name));
/** Index of the excess notification count in a curve point. */
const EXTRA = STATES.length;

/** Returns a function that converts seconds to a position on a canvas whose time axis ends at `end`. */
export const timeAxis = (width, end) => (seconds) => EDGE + (seconds / end) * (width - 2 * EDGE);

export class Timeline {
  /** `moved(seconds)` is called with the time that the slider selects. */
  constructor(moved) {
    this.canvas = make("canvas", { "aria-hidden": "true" });
    this.slider = make("input", { type: "range", min: 0, step: 0.01, "aria-label": "Time", oninput: () => moved(+this.slider.value) });
    this.root = make("div", { class: "timeline" }, this.canvas, this.slider);
  }

  show(views, acts) {
    this.end = views.end;
    this.acts = acts;
    this.curve = views.curve(STEPS);
    this.slider.max = views.end;
  }

  /** Returns the busiest time: the first peak in the number and variety of entries that are not alive. */
  busiestTime() {
    const scores = this.curve.map(({ now: counts }) => [...LAYERS, EXTRA].reduce((sum, layer) => sum + Math.sqrt(counts[layer]), 0));
    // Skip the beginning of the run, where views may start out incomplete.
    const most = Math.max(...scores.slice(STEPS / 40));
    return (scores.indexOf(most, STEPS / 40) / STEPS) * this.end;
  }

  set(seconds, words) {
    this.slider.value = seconds;
    this.slider.setAttribute("aria-valuetext", words);
  }

  draw() {
    if (!this.curve) return;
    const [context, width, height] = pen(this.canvas);
    const ground = height - 18, top = 18;
    const x = timeAxis(width, this.end);
    // The baseline, followed by the top of each layer.
    const sums = this.curve.map(({ worst: counts }) => {
      let sum = 0;
      return [0, ...LAYERS.map((layer) => (sum += counts[layer]))];
    });
    const most = Math.max(1, ...sums.map((layers) => layers.at(-1)));
    this.drawActs(context, x, ground);
    const points = sums.map((layers, step) => [x((step / STEPS) * this.end), layers.map((sum) => ground - (sum / most) * (ground - top))]);
    LAYERS.forEach((state, layer) => {
      context.fillStyle = colour(STATES[state]);
      context.beginPath();
      for (const [x, heights] of points) context.lineTo(x, heights[layer + 1]);
      for (const [x, heights] of points.toReversed()) context.lineTo(x, heights[layer]);
      context.fill();
    });
    context.fillStyle = colour("line");
    context.fillRect(EDGE, ground, width - 2 * EDGE, 1);
    context.fillStyle = colour("soft");
    const marks = ticks(this.end, width / 90);
    for (const mark of marks) {
      context.textAlign = mark === 0 ? "left" : x(mark) > width - 24 ? "right" : "center";
      context.fillText(duration(mark), mark === 0 ? 0 : Math.min(width, x(mark)), height - 4);
    }
    const now = x(+this.slider.value);
    context.fillStyle = colour("ink");
    context.fillRect(now - 1, 0, 2, ground);
    context.beginPath();
    context.arc(now, ground, 6, 0, 7);
    context.fill();
  }

  /** Draws events with a duration as bands and other events as lines. Repeats get short lines. Each event is labeled once if
   *  there is room. */
  drawActs(context, x, ground) {
    const bands = this.acts.filter((act) => act.until_ns), moments = this.acts.filter((act) => !act.until_ns);
    const first = new Set();
    for (const { entry, at_ns, until_ns } of [...bands, ...moments]) {
      const from = x(at_ns / 1e9), to = until_ns ? x(until_ns / 1e9) : from + 1;
      const top = until_ns || !first.has(entry) ? 0 : ground - TICK;
      first.add(entry);
      context.fillStyle = colour(until_ns ? "band" : "soft");
      context.fillRect(from, top, Math.max(1, to - from), ground - top);
    }
    let free = 0;
    const named = new Set();
    context.fillStyle = colour("soft");
    context.textAlign = "left";
    for (const { entry, action, at_ns } of this.acts) {
      const from = x(at_ns / 1e9), room = context.measureText(action).width;
      if (named.has(entry) || from < free || from + room + 5 > x(this.end)) continue;
      context.fillText(action, from + 5, 12);
      free = from + room + 12;
      named.add(entry);
    }
  }
}
