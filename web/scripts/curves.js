// Dissemination curves before and after a change. The second panel shows the tail on logarithmic axes.

import { draw, make, onRedraw } from "./dom.js";
import { LOG_TICKS, duration, quantity, ticks } from "./units.js";

/** The edges of a panel's plot area and the panel's height, in pixels. */
const PANEL = { left: 50, right: 16, top: 26, bottom: 166, height: 206 };

/** Returns the first time, in seconds, at which a curve has this fraction of its final value. */
const timeTo = ({ points }, fraction) => points.find(({ reached }) => reached >= fraction * points.at(-1).reached).time_ns / 1e9;

/** Returns the axes of both panels. Each axis has its ticks, and `share(value)` gives a position from 0 to 1. */
export function curveAxes(curves, width) {
  const times = (fraction) => curves.map((curve) => timeTo(curve, fraction));
  const end = 1.25 * Math.max(1e-3, ...times(0.98)), high = 1.5 * Math.max(1e-3, ...times(1));
  const low = Math.max(high / 1e5, Math.min(high / 20, ...times(0.05)));
  const waiting = curves.flatMap(({ points }) => points.map(({ reached }) => 1 - reached)).filter((fraction) => fraction > 0);
  const decades = Math.ceil(-Math.log10(Math.min(0.1, ...waiting) / 2));
  const log = (from, to) => (value) => Math.log(value / from) / Math.log(to / from);
  return [{
    title: "Nodes reached",
    value: (reached) => reached,
    x: { share: (time) => time / end, ticks: ticks(end, width / 80) },
    y: { share: (fraction) => fraction, ticks: [0, 0.5, 1] },
  }, {
    title: "Nodes not yet reached (log scales)",
    value: (reached) => 1 - reached,
    x: { share: log(low, high), ticks: LOG_TICKS.filter((time) => time >= low && time <= high) },
    y: { share: log(10 ** -decades, 1), ticks: Array.from({ length: decades + 1 }, (_, decade) => 10 ** -decade) },
  }];
}

export class Curves {
  constructor(root) {
    this.root = root;
    onRedraw(() => this.draw());
  }

  /** Shows the engine's curves, or nothing if `data` is null. `name` is the label of the current settings. */
  show(data, name) {
    Object.assign(this, { data, name });
    this.root.hidden = !data;
    this.draw();
  }

  draw() {
    if (!this.data) return;
    const { curves } = this.data, panels = [make("div"), make("div")];
    const key = curves.map((curve) => make("span", { class: this.role(curve) }, make("i"), curve.label));
    this.root.replaceChildren(
      make("h2", {}, "Dissemination in all runs"),
      make("p", { class: "key" }, ...key),
      make("div", { class: "panels" }, ...panels),
      make("p", { class: "note" }, "Lines pool all runs, and bands span the middle 80% of runs. A plateau in the tail shows nodes that gossip missed."));
    const width = Math.max(PANEL.left + 2 * PANEL.right, panels[0].clientWidth);
    curveAxes(curves, width).forEach((axes, nth) => panels[nth].append(this.panel(axes, width)));
  }

  role({ label }) {
    return label === this.name ? "current" : "previous";
  }

  panel({ title, value, x, y }, width) {
    const { curves, message } = this.data, { left, top, bottom, height } = PANEL, right = width - PANEL.right;
    // Values beyond an axis, including the logarithm of zero, are drawn at its edge.
    const place = (axis, from, to) => (number) => from + Math.max(0, Math.min(1, axis.share(number))) * (to - from);
    const [across, up] = [place(x, left, right), place(y, bottom, top)];
    const steps = ({ points }, reached) => points.filter(({ time_ns }) => x.share(time_ns / 1e9) <= 1).flatMap((point, nth, shown) =>
      [point.time_ns, shown[nth + 1]?.time_ns ?? Infinity].map((time) => `${across(time / 1e9).toFixed(1)},${up(value(reached(point))).toFixed(1)}`));
    const band = (curve) => [...steps(curve, ({ band }) => band[1]), ...steps(curve, ({ band }) => band[0]).reverse()];
    return draw("svg", { viewBox: `0 0 ${width} ${height}`, role: "img", "aria-label": `${title} by time since the ${message}` },
      draw("text", { x: 0, y: 12, class: "strong" }, title),
      ...y.ticks.flatMap((tick) => [
        draw("line", { x1: left, x2: right, y1: up(tick), y2: up(tick) }),
        draw("text", { x: left - 6, y: up(tick) + 4, "text-anchor": "end" }, quantity(tick, "share"))]),
      ...x.ticks.map((tick) => draw("text", { x: across(tick), y: bottom + 17, "text-anchor": "middle" }, duration(tick))),
      draw("text", { x: (left + right) / 2, y: height - 5, "text-anchor": "middle" }, `time since the ${message}`),
      ...curves.map((curve) => draw("polygon", { class: this.role(curve), points: band(curve).join(" ") })),
      ...curves.map((curve) => draw("polyline", { class: this.role(curve), points: steps(curve, ({ reached }) => reached).join(" ") })));
  }
}
