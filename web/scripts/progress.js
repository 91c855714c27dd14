// The dissemination curve of the spread in view, which grows during playback.

import { LOG_TICKS, duration } from "./units.js";
import { colour, make, pen } from "./dom.js";

/** Margins of the plot area, in pixels. */
const MARGINS = { left: 40, right: 12, top: 10, bottom: 38 };
/** Maximum number of waiting nodes that are listed by name. */
const MAX_WAITING = 2;

export class Progress {
  constructor() {
    this.title = make("strong");
    this.words = make("span");
    this.canvas = make("canvas", { "aria-hidden": "true" });
    this.root = make("div", { class: "progress" }, make("p", {}, this.title, this.words), make("div", {}, this.canvas));
  }

  /** Draws the fraction of nodes that `spread` has reached so far. Without a spread, draws only the axes. */
  draw(views, spread, { reached, waiting } = { reached: [], waiting: [] }) {
    const total = reached.length + waiting.length;
    const ages = reached.map((place) => views.times[spread.arrivals.get(place)] - spread.at).sort((a, b) => a - b);
    const age = waiting.length ? views.now - spread.at : ages.at(-1) ?? 0;
    const count = waiting.length ? `${reached.length} of ${total} nodes after` : `${total > 1 ? `all ${total} nodes` : "1 node"} in`;
    const missing = reached.length && waiting.length && waiting.length <= MAX_WAITING ? `, waiting for ${waiting.map((place) => views.names[place]).join(" and ")}` : "";
    this.title.textContent = spread ? `${spread.title} at ${duration(spread.at)}` : "Dissemination";
    this.words.textContent = total ? `${spread.verb} ${count} ${duration(age)}${missing}` : "nothing is spreading";

    const [context, width, height] = pen(this.canvas), { left, top } = MARGINS, right = width - MARGINS.right, bottom = height - MARGINS.bottom;
    // A logarithmic axis shows both the first gossip rounds and the wait for a push/pull sync.
    const low = spread?.action === "crash" ? 0.5 : 0.01, high = Math.max(views.end, 10 * low);
    const x = (seconds) => left + ((right - left) * Math.log(Math.max(low, seconds) / low)) / Math.log(high / low);
    const y = (fraction) => bottom - fraction * (bottom - top);
    const [line, soft, accent] = ["line", "soft", "accent"].map(colour);
    context.textAlign = "right";
    for (const fraction of [0, 0.5, 1]) {
      context.fillStyle = line;
      context.fillRect(left, y(fraction), right - left, 1);
      context.fillStyle = soft;
      context.fillText(`${fraction * 100}%`, left - 6, y(fraction) + 4);
    }
    context.textAlign = "center";
    for (const tick of LOG_TICKS.filter((tick) => tick >= low && tick <= high)) context.fillText(duration(tick), x(tick), bottom + 16);
    context.fillText("elapsed time (log scale)", (left + right) / 2, height - 5);
    if (!total) return;
    const curve = new Path2D();
    curve.moveTo(left, bottom);
    ages.forEach((seconds, nth) => [nth, nth + 1].forEach((nodes) => curve.lineTo(x(seconds), y(nodes / total))));
    const head = [x(age), y(reached.length / total)];
    curve.lineTo(...head);
    Object.assign(context, { strokeStyle: accent, fillStyle: accent, lineWidth: 2.5, lineJoin: "round" });
    context.stroke(curve);
    context.beginPath();
    context.arc(...head, 4.5, 0, 7);
    context.fill();
    curve.lineTo(head[0], bottom);
    context.globalAlpha = 0.12;
    context.fill(curve);
  }
}
