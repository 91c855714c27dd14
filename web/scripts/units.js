// Formats values and axis ticks. The number formats match `brief` in `reports/src/units.rs`.

/** Durations of at least this many seconds are written in minutes. */
const LONG = 120;
const TIME_UNITS = [[1, "s"], [1e-3, "ms"], [1e-6, "us"], [1e-9, "ns"]];
/** Round times in seconds for the ticks of a logarithmic axis. */
export const LOG_TICKS = [1e-5, 1e-4, 1e-3, 0.01, 0.1, 1, 10, 60, 600, 3600];
const BYTE_UNITS = [[1e12, " TB"], [1e9, " GB"], [1e6, " MB"], [1e3, " kB"], [1, " B"]];

/** Formats a number without unnecessary digits: `10,000`, `9.4`, `0.346`. */
function briefNumber(value) {
  if (value >= 99.95) return Math.round(value).toLocaleString("en-US");
  return `${+(value >= 0.995 ? value.toFixed(1) : value.toPrecision(3))}`;
}

/** Formats a value in the largest of `units` that fits. */
function withUnit(value, units) {
  const [divisor, name] = units.find(([divisor]) => value >= divisor * 0.9995) ?? units.at(-1);
  return briefNumber(value / divisor) + name;
}

/** Formats a duration given in seconds: `233ms`, `9.1s`, `2m11s`, `6h`. */
export function duration(seconds) {
  if (seconds < LONG - 0.05) return seconds === 0 ? "0s" : withUnit(seconds, TIME_UNITS);
  const [whole, large, small] = Math.round(seconds) < 3600 ? [Math.round(seconds), "m", "s"] : [Math.round(seconds / 60), "h", "m"];
  return `${Math.floor(whole / 60)}${large}${whole % 60 ? `${whole % 60}${small}` : ""}`;
}

/** Formats a value. `unit` is a unit name from a report, such as `ns` or `B/s`. */
export function quantity(value, unit) {
  switch (unit) {
    case "ns": return duration(value / 1e9);
    case "B": return withUnit(value, BYTE_UNITS);
    case "B/s": return `${withUnit(value, BYTE_UNITS)}/s`;
    case "packets/s": return `${briefNumber(value)}/s`;
    case "share": return `${briefNumber(value * 100)}%`;
    default: return briefNumber(value);
  }
}

/** Returns round tick values from 0 to `end`, with at most `room` intervals. There is always room for one. */
export function ticks(end, room) {
  const most = Math.max(1, room);
  const steps = [1, 2, 5];
  const times = end > LONG ? [15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200, 86_400, 172_800] : [];
  let step = times.find((time) => end / time <= most);
  for (let decade = 10 ** Math.floor(Math.log10(end / most || 1)); !step; decade *= 10) {
    step = steps.map((n) => n * decade).find((n) => end / n <= most);
  }
  return Array.from({ length: Math.floor(end / step + 1e-9) + 1 }, (_, i) => i * step);
}
