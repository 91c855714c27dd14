// Shared test helpers. A failed check is reported and counted, and testing continues.

import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { createRequire } from "node:module";

export const [program, folder, ...parts] = process.argv.slice(2);
export const WIDTHS = [390, 800, 1400];
export const SCHEMES = ["light", "dark"];
fs.mkdirSync(folder, { recursive: true });

let failed = 0;
export function check(what, holds, found = "") {
  console.log(`${holds ? "✓" : "✗"} ${what}${found === "" ? "" : `: ${found}`}`);
  failed += !holds;
}

/** Prints the summary and exits. */
export function finish() {
  console.log(failed ? `${failed} checks failed` : "all checks passed");
  process.exit(failed ? 1 : 0);
}

/** Runs `wavetank` and returns its output, even if a threshold fails. */
export function wavetank(...words) {
  try {
    return execFileSync(program, words, { encoding: "utf8", cwd: folder, maxBuffer: 1 << 28, stdio: ["ignore", "pipe", "ignore"] });
  } catch (error) {
    return error.stdout;
  }
}

const axe = fs.readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** Checks that a page fits the screen and has no serious accessibility violations. */
export async function checkLook(page, what, width) {
  check(`${what}: nothing is wider than the screen`, await page.evaluate(`document.documentElement.scrollWidth <= ${width}`));
  await page.evaluate(`${axe}; 0`);
  const found = await page.evaluate("axe.run().then(({ violations }) => violations.filter(({ impact }) => ['serious', 'critical'].includes(impact)).map(({ id, nodes }) => `${id} (${nodes[0].target})`).join(', '))");
  check(`${what}: axe finds no serious violations`, found === "", found);
}
