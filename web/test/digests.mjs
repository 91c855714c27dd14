// Compares the playground's digests with the binary's for every built-in scenario that is small enough.

import fs from "node:fs";
import { fileURLToPath } from "node:url";
import zlib from "node:zlib";

import { engine, read } from "../scripts/engine.js";
import { check, wavetank } from "./checks.mjs";

const MOST_MEMBERS = 300;

export default async function digests() {
  const packed = fs.readFileSync(new URL("../engine.wasm.gz", import.meta.url));
  const ask = await engine(await WebAssembly.compile(zlib.gunzipSync(packed)));
  const library = fs.readdirSync(new URL("../../scenarios/library", import.meta.url));
  for (const name of library.filter((file) => file.endsWith(".yaml")).map((file) => file.slice(0, -".yaml".length))) {
    const scenario = wavetank("scenarios", "show", name);
    const facts = JSON.parse(ask({ ask: "open", scenario }));
    if (facts.error || facts.members > MOST_MEMBERS) continue;
    const runs = [facts.seed, facts.seed + 1].map((seed) => ask({ ask: "run", scenario, seed }).split("\n")[0]);
    const own = read(ask({ ask: "report", scenario: scenario.replace(/^seeds: .*$/m, "seeds: 2") }, runs)).digest;
    const { digest } = JSON.parse(wavetank("run", name, "--seeds", "2", "--format", "json", "--quiet"));
    check(`${name}: the playground's digest matches the binary's`, own === digest);
  }
  const sample = fs.readFileSync(new URL("../../docs/report.html", import.meta.url), "utf8");
  const story = fileURLToPath(new URL("../stories/partition.yaml", import.meta.url));
  const { digest } = JSON.parse(wavetank("run", story, "--format", "json", "--quiet"));
  check("the sample report is up to date (to update it, run `make screenshot`)", sample.includes(digest));
}
