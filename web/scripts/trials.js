// Finds nearby setting values to try with the same seeds, and tests whether they improve the result.

/** Minimum ratio between a nearby value and the current one. */
const STEP = 1.4;
/** Family-wise significance level: the probability that any setting looks better by chance. */
const SIGNIFICANCE = 0.05;

/** Parses a number or a duration. Durations are returned in seconds. */
function size(text) {
  const units = { ns: 1e-9, us: 1e-6, ms: 1e-3, s: 1, m: 60, h: 3600 };
  const parts = [...text.matchAll(/([\d.]+)([a-z]*)/g)];
  return parts.reduce((sum, [, number, unit]) => sum + number * (units[unit] ?? 1), 0);
}

/** Returns the nearby values as pairs of a control and a value index. */
export function neighbours(controls) {
  return controls.filter(({ part, path }) => ["applications", "settings"].includes(part) || path.endsWith(".raft_multiplier")).flatMap((control) => {
    const now = size(control.values[control.now]);
    const up = control.values.findIndex((value) => size(value) >= now * STEP && size(value) > 0);
    const down = control.values.findLastIndex((value) => size(value) <= now / STEP && now > 0);
    return [up, down].filter((place) => place >= 0).map((place) => ({ control, place }));
  });
}

/** Returns the number of improved runs minus the number of worse runs, paired by seed. Returns 0 if the improvement is not
 *  significant after correcting for `trials` comparisons. */
export function gain(before, after, trials) {
  const old = new Map(before.runs), differences = [];
  for (const [seed, value] of after.runs) {
    const [was, is] = [old.get(seed), value].map((value) => value ?? Infinity);
    if (is < was * 0.95 || is > was * 1.05) differences.push(was - is);
  }
  // Two-sided signed-rank test. Ranks are doubled so that tied ranks are integers.
  const sizes = differences.map(Math.abs);
  const ranks = sizes.map((size) => sizes.reduce((rank, other) => rank + 2 * (other < size) + (other === size), 1));
  const better = differences.filter((difference) => difference > 0).length, worse = differences.length - better;
  const against = ranks.reduce((sum, rank, index) => sum + (differences[index] < 0 ? rank : 0), 0);
  // Distribution of the rank sum under the null hypothesis.
  let chances = [1];
  for (const rank of ranks) {
    const more = Array(chances.length + rank).fill(0);
    chances.forEach((chance, sum) => { more[sum] += chance / 2; more[sum + rank] += chance / 2; });
    chances = more;
  }
  const chance = chances.slice(0, against + 1).reduce((sum, chance) => sum + chance, 0);
  return better > worse && 2 * chance * trials < SIGNIFICANCE ? better - worse : 0;
}
