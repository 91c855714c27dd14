// A dot plot of each run's worst value, with a separate column for "never".

import { draw, make, onRedraw } from "./dom.js";
import { quantity, ticks } from "./units.js";

const ROW = 58, DOT = 4.5, NEVER = 96;

/** Returns the axis limit: slightly above the maximum value, or 1 if no value is positive. */
export const axisEnd = (values, unit) => Math.max(unit === "count" ? 4 : 0, ...values) * 1.02 || 1;

export class Runs {
  /** `pick(seed)` is called with the seed of a dot that is clicked. */
  constructor(root, pick) {
    this.pick = pick;
    this.picture = make("div", { class: "dots" });
    root.append(this.picture);
    onRedraw(() => this.draw());
  }

  /** Shows the metric for the current and previous settings. `seed` is the displayed run. */
  show(now, before, seed) {
    Object.assign(this, { now, before, seed });
    this.draw();
  }

  draw() {
    if (!this.now) return;
    const rows = [this.now, this.before].filter((row) => row?.basis.runs.length);
    const width = this.picture.clientWidth, height = rows.length * (ROW + 16) + 22;
    const values = rows.flatMap((row) => row.basis.runs.map((run) => run[1])).filter((value) => value !== null);
    const { unit } = this.now.basis;
    const never = rows.some((row) => row.basis.runs.some((run) => run[1] === null));
    const end = width - 8 - (never ? NEVER : 0), scale = unit === "ns" ? 1e9 : 1;
    const most = axisEnd(values.map((value) => value / scale), unit);
    const x = (value) => 8 + (value / scale / most) * (end - 16);
    const svg = draw("svg", { width, height, viewBox: `0 0 ${width} ${height}`, role: "img", "aria-label": rows.map((row) => `${row.name}: ${row.basis.words}`).join("; ") });
    rows.forEach((row, nth) => svg.append(...this.row(row, nth, x, end)));
    for (const tick of ticks(most, end / 90)) {
      const anchor = tick === 0 ? "start" : "middle";
      svg.append(draw("text", { x: tick === 0 ? 0 : x(tick * scale), y: height - 4, "text-anchor": anchor }, quantity(tick * scale, unit)));
    }
    if (never) svg.append(draw("text", { x: end + 10, y: height - 4, class: "never" }, "never"));
    this.picture.replaceChildren(svg);
  }

  row({ name, basis }, nth, x, end) {
    const ground = (nth + 1) * (ROW + 16) - 6;
    const marks = [
      draw("line", { x1: 0, x2: end, y1: ground + 0.5, y2: ground + 0.5 }),
      draw("text", { x: 0, y: ground - ROW + 4, class: nth ? "" : "strong" }, `${name}: ${basis.words}`),
    ];
    // Stack dots with the same position, compressing the stack to fit.
    const stacks = new Map();
    const columns = basis.runs.map(([seed, value]) => {
      const column = value === null ? null : Math.round(x(value) / (DOT * 2));
      if (!stacks.has(column)) stacks.set(column, []);
      stacks.get(column).push(seed);
      return column;
    });
    basis.runs.forEach(([seed, value], index) => {
      const stack = stacks.get(columns[index]), level = stack.indexOf(seed);
      const wide = value === null ? Math.floor((NEVER - 16) / (DOT * 2 + 1)) : 1;
      const high = Math.min(DOT * 2 + 1, (ROW - 22) / Math.ceil(stack.length / wide));
      const dot = draw("circle", {
        cx: value === null ? end + 14 + (level % wide) * (DOT * 2 + 1) : x(value),
        cy: ground - DOT - 1 - Math.floor(level / wide) * high,
        r: DOT,
        class: `${value === null ? "never" : "value"}${nth ? " before" : ""}${!nth && seed === this.seed ? " shown" : ""}`,
      }, draw("title", {}, `seed ${seed}: ${value === null ? "never" : quantity(value, basis.unit)}`));
      if (!nth) dot.addEventListener("click", () => this.pick(seed));
      marks.push(dot);
    });
    return marks;
  }
}
