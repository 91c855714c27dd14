// Interactive plots: tooltips, a crosshair shared by plots with the same x-axis, and series toggles.

import { draw, make } from "./dom.js";

const SHAPES = "polyline, polygon";

/** Returns whether a color belongs to a data series. Axes and backgrounds are nearly gray. */
function isData(colour) {
  const parts = [1, 3, 5].map((at) => parseInt(colour.slice(at, at + 2), 16));
  return Math.max(...parts) - Math.min(...parts) > 40;
}

/** Returns the two outermost numeric ticks, which define the axis scale. */
function ends({ ticks }) {
  const known = ticks.filter(([, label]) => /\d/.test(label)).sort((a, b) => a[0] - b[0]);
  return known.length > 1 ? [known[0], known.at(-1)] : null;
}

/** Converts a position to a value on an axis. */
function numberAt(axis, place) {
  if (!ends(axis)) return null;
  const [[from, , low], [to, , high]] = ends(axis), share = (place - from) / (to - from);
  return axis.log ? low * (high / low) ** share : low + (high - low) * share;
}

/** Converts a value to a position on an axis. */
function placeOf(axis, number) {
  if (!ends(axis)) return NaN;
  const [[from, , low], [to, , high]] = ends(axis);
  return from + (to - from) * (axis.log ? Math.log(number / low) / Math.log(high / low) : (number - low) / (high - low));
}

const short = (number) => (Math.abs(number) >= 1000 ? Math.round(number).toLocaleString("en-US") : `${+number.toPrecision(3)}`);

/** Formats a number in the unit of the nearest tick, such as `450ms` between `200ms` and `1s`. */
function write({ ticks }, number) {
  const parts = ticks.map(([, label, own]) => [own, label.replace("−", "-").replaceAll(",", "").match(/^(-?[\d.]+)(\D*)$/)]);
  const known = parts.filter(([own, match]) => own && match).sort(([a], [b]) => Math.abs(a - number) - Math.abs(b - number));
  if (!known.length) return short(number);
  const [own, [, digits, unit]] = known[0], scaled = (number / own) * digits;
  const thousands = { k: 1e3, M: 1e6, G: 1e9 }[unit];
  return thousands ? short(scaled * thousands) : short(scaled) + unit;
}

class Plot {
  constructor(figure) {
    const { frames, series, hints } = JSON.parse(figure.dataset.frames);
    Object.assign(this, { figure, frames, hints, series: new Map(series), svg: figure.querySelector("svg") });
    this.line = draw("line", { class: "crosshair", visibility: "hidden" });
    this.svg.append(this.line);
    const shapes = [...this.svg.querySelectorAll(SHAPES)].map((shape) => ({
      shape,
      colour: (shape.getAttribute(shape.tagName === "polygon" ? "fill" : "stroke") ?? "").toUpperCase(),
    }));
    this.shapes = shapes.filter(({ colour }) => isData(colour));
    if (this.series.size > 1) this.addSwitches();
  }

  /** Covers each series' legend label with a transparent button that shows or hides the series. */
  addSwitches() {
    const labels = [...this.svg.querySelectorAll("text")], view = this.svg.viewBox.baseVal;
    const switches = [...this.series].flatMap(([colour, words]) => {
      const label = labels.find((text) => text.textContent.trim() === words);
      if (!label || !this.shapes.some((shape) => shape.colour === colour)) return [];
      const { x, y, width, height } = label.getBBox();
      const box = { left: x / view.width, top: (y - view.y) / view.height, width: width / view.width, height: height / view.height };
      const style = Object.entries(box).map(([side, share]) => `${side}: ${100 * share}%`).join("; ");
      const button = make("button", { style, title: "Show or hide this series", "aria-label": words, "aria-pressed": "true", onclick: () => {
        const hide = button.getAttribute("aria-pressed") === "true";
        button.setAttribute("aria-pressed", String(!hide));
        label.classList.toggle("off", hide);
        for (const { shape, colour: own } of this.shapes) if (own === colour) shape.toggleAttribute("hidden", hide);
      } });
      return [button];
    });
    if (switches.length < 2) return;
    const frame = make("div", { class: "switches" });
    this.svg.replaceWith(frame);
    frame.append(this.svg, ...switches);
  }

  /** Returns the frame under the pointer, and the hint text for that region, if any. */
  under({ clientX, clientY }) {
    const box = this.svg.getBoundingClientRect(), view = this.svg.viewBox.baseVal, scale = view.width / box.width;
    const [x, y] = [(clientX - box.left) * scale, view.y + (clientY - box.top) * scale];
    const holds = ([left, right, top, bottom], room) => x >= left && x <= right && y >= top - room && y <= bottom + room;
    return { x, frame: this.frames.find(({ box }) => holds(box, 20)), hint: this.hints.find((corners) => holds(corners, 0))?.[4] };
  }

  /** Draws the crosshair at an x position, or hides it if the position is outside the axis. */
  mark(x) {
    const frame = this.frames.at(-1);
    if (!frame) return;
    const [left, right] = frame.box;
    const hidden = !(x >= left && x <= right);
    this.line.setAttribute("visibility", hidden ? "hidden" : "visible");
    if (hidden) return;
    const set = (values) => Object.entries(values).forEach(([name, value]) => this.line.setAttribute(name, value));
    set({ x1: x, x2: x, y1: this.frames[0].box[2], y2: frame.box[3] });
  }

  /** Returns the value of each series at a position in a frame. */
  read({ frame, x }) {
    const [, , top, bottom] = frame.box;
    const found = new Map();
    for (const { shape, colour } of this.shapes) {
      // A single series is named after the y-axis.
      const words = this.series.size > 1 ? this.series.get(colour) : shape.tagName === "polyline" && frame.y_title;
      if (!words || found.has(colour) || shape.hasAttribute("hidden")) continue;
      const heights = crossings(shape, x).filter((y) => y >= top - 1 && y <= bottom + 1);
      if (!heights.length) continue;
      // The value of a stacked area is its height.
      const [low, high] = [Math.max(...heights), Math.min(...heights)].map((y) => numberAt(frame.y, y));
      const number = shape.tagName === "polygon" ? high - low : high;
      if (Number.isFinite(number)) found.set(colour, `${words}: ${write(frame.y, number)}`);
    }
    return [...found.values()];
  }
}

/** Returns the y positions at which a shape crosses a vertical line. */
function crossings(shape, x) {
  const points = shape.points, heights = [];
  for (let index = 1; index < points.length; index++) {
    const [from, to] = [points[index - 1], points[index]];
    if (from.x === to.x || (from.x - x) * (to.x - x) > 0) continue;
    heights.push(from.y + ((to.y - from.y) * (x - from.x)) / (to.x - from.x));
  }
  return heights;
}

const plots = [...document.querySelectorAll("figure[data-frames]")].map((figure) => new Plot(figure));
const tip = make("p", { class: "tip", hidden: true, "aria-hidden": "true" });
document.body.append(tip);
for (const plot of plots) {
  const leave = () => {
    tip.hidden = true;
    plots.forEach((other) => other.mark(NaN));
  };
  plot.svg.addEventListener("pointerleave", leave);
  plot.svg.addEventListener("pointermove", (event) => {
    const under = plot.under(event), axis = under.frame && (under.frame.x_title ? under.frame : plot.frames.at(-1));
    const at = axis ? numberAt(axis.x, under.x) : null;
    if (at === null && !under.hint) return leave();
    for (const other of plots) {
      const own = other.frames.at(-1), same = axis && own?.x_title === axis.x_title;
      other.mark(other === plot && axis ? under.x : same ? placeOf(own.x, at) : NaN);
    }
    const lines = under.hint ? [under.hint] : [`${axis.x_title}: ${write(axis.x, at)}`, ...plot.read(under)];
    tip.replaceChildren(...lines.map((line) => make("span", {}, line)));
    tip.hidden = false;
    tip.style.left = `${Math.min(event.pageX + 14, document.documentElement.clientWidth - tip.offsetWidth - 8)}px`;
    tip.style.top = `${event.pageY + 14}px`;
  });
}
