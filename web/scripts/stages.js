// The time for which DNS returns a dead instance as stacked bars, one part per stage.

import { make } from "./dom.js";
import { quantity } from "./units.js";

/** The names of the stages' colors, in order. */
const STAGE_COLOURS = ["accent", "suspect", "dead", "frozen"];

/** Builds one bar for each row, and a legend with the settings that shorten each stage. */
export function stageBars({ rows }, stages) {
  // A stage that never ends is null, and fills the rest of its bar.
  const length = ({ means }) => means.reduce((sum, mean) => sum + mean, 0) * (means.includes(null) ? 2 : 1);
  const most = Math.max(1, ...rows.map(length)), fill = (nth) => `background: var(--${STAGE_COLOURS[nth]})`;
  const part = (mean, nth) => make("i", {
    style: `${fill(nth)}; flex: ${mean === null ? 1 : `0 0 ${(100 * mean) / most}%`}`,
    title: `${stages[nth].name}: ${mean === null ? "never" : quantity(mean, "ns")}`,
  });
  const bar = ({ label, means, total, largest }) => [
    make("p", {}, `${label}: mean ${total}; largest stage: ${stages[largest].name}`),
    make("div", { class: "stack" }, ...means.map(part)),
  ];
  const key = ({ name, meaning, settings }, nth) => make("span", {}, make("i", { style: fill(nth) }), `${name}: ${meaning}; ${settings}`);
  return [make("h2", {}, "Time for which DNS returns a dead instance"), ...rows.flatMap(bar), make("div", { class: "legend" }, ...stages.map(key))];
}
