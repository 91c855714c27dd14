// The playground's main script. It runs a scenario and shows the results. Every user action edits the scenario.

import { Acts } from "./acts.js";
import { pack, unpack } from "./address.js";
import { Controls } from "./controls.js";
import { Curves } from "./curves.js";
import { make } from "./dom.js";
import { engine, read } from "./engine.js";
import { unpackBase91 } from "./packed.js";
import { Player } from "./player.js";
import { Problems } from "./problems.js";
import { Runs } from "./runs.js";
import { ScenarioText } from "./scenario.js";
import { scorecard } from "./scorecard.js";
import { stageBars } from "./stages.js";
import { gain, neighbours } from "./trials.js";
import { quantity } from "./units.js";
import { WorkerPool } from "./worker_pool.js";

/** `SEEDS` is the number of runs used when a scenario asks for one seed or for more than `MOST_SEEDS`. */
const SEEDS = 20, MOST_SEEDS = 50;
/** Milliseconds that runs may continue during a drag before they restart with the new value. */
const WAIT = 3000;
/** Nearby settings are tried `IDLE` milliseconds after the last change, if the runs took less than `QUICK` milliseconds. */
const IDLE = 500, QUICK = 1500;
/** The headline of a scenario that has no results. */
const UNFINISHED = { before: "The simulation did not finish.", finding: "", after: "", tone: "", sure: "" };
/** A comment that names a setting to compare the scenario with when it opens. */
const BASELINE = /^# Compare with: ([\w.]+)=(.+)$/m;

const find = (id) => document.getElementById(id);

class Page {
  constructor(ask, pool, stories) {
    this.ask = (question, lines) => read(ask(question, lines));
    this.pool = pool;
    this.stories = stories;
    // Links can refer to built-in examples by name. A user's scenario (whose title equals its name) exists only in this
    // file.
    this.shared = stories.filter(({ name, title }) => name !== title);
    const about = this.ask({ ask: "about" });
    const sliders = make("div", { class: "featured" });
    const mode = (value, label) => make("label", {}, make("input", { type: "radio", name: "click", value, checked: value === "update" }), label);
    const hint = make("div", { class: "hint", role: "radiogroup", "aria-label": "Click a node to" }, "Click a node to", mode("update", "send an update"), mode("crash", "crash it"));
    this.player = new Player(find("player"), {
      partition: (place) => this.acts.partition(place),
      chosen: (place) => this.acts.choose(place),
      act: (place) => this.latest && this.acts.click(hint.querySelector(":checked").value, place),
      hint,
      tools: sliders,
    });
    this.curves = new Curves(find("curves"));
    this.acts = new Acts(find("acts"), find("entries"), about.actions, { edit: (change, words, at) => this.change(change, words, true, at), now: () => this.player.now });
    this.controls = new Controls(find("controls"), sliders, about, (change, words, settled) => this.change(change, words, settled));
    this.runs = new Runs(find("runs"), (seed) => this.choose(seed));
    this.problems = new Problems(find("problems"), {
      explain: async ({ number }) => read(await pool.ask({ ask: "explain", scenario: this.latest.text, number }, this.latest.runs)),
      goto: ({ seed }, seconds) => {
        this.at = seconds;
        this.choose(seed);
        find("player").scrollIntoView({ block: "center" });
      },
      apply: (scenario, words) => this.change(scenario, words, true) && find("scorecard").scrollIntoView({ block: "center" }),
    });
    find("seed").onchange = () => this.choose(+find("seed").value);
    this.scenario = new ScenarioText(find("scenario"), (text) => this.change(text, "edited", true));
    this.story = find("story");
    this.story.replaceChildren(...stories.map(({ title }, index) => make("option", { value: index }, title)),
      make("option", { value: -1, hidden: true }, "Custom scenario"));
    this.story.onchange = () => this.open(this.stories[this.story.value].text);
    this.undo = make("button", { class: "link", onclick: () => this.open(this.original) }, "Undo all changes");
    find("link").onclick = () => this.copyLink();
    addEventListener("hashchange", () => this.openAddress());
  }

  /** Opens the scenario in the URL, or the first example. */
  async openAddress() {
    const given = new URLSearchParams(location.hash.slice(1)), packed = given.get("scenario");
    if (location.hash === this.hash) return;
    let { text } = this.shared.find(({ name }) => name === given.get("story")) ?? this.stories[0], trouble = "";
    try {
      if (packed) {
        const linked = await unpack(packed);
        this.ask({ ask: "open", scenario: linked });
        text = linked;
      }
    } catch (error) {
      trouble = `Cannot load the scenario from this link: ${error.message}`;
    }
    const [seed, at] = ["seed", "at"].map((name) => parseFloat(given.get(name))).map((number) => (Number.isFinite(number) ? number : null));
    const opened = this.open(text, seed, at);
    if (trouble) this.complain(trouble);
    await opened;
  }

  /** Opens a scenario, optionally at a given seed and time. */
  open(text, seed = null, at = null) {
    this.story.value = this.stories.findIndex((story) => story.text === text);
    this.original = text;
    this.unsized = text;
    this.before = this.latest = null;
    this.seed = seed;
    this.at = at;
    this.fresh = true;
    this.moving = false;
    this.changed = false;
    this.added = undefined;
    this.player.pause();
    this.problems.reset(true);
    document.body.classList.add("stale");
    try {
      return this.setScenario(text, "", true);
    } catch (error) {
      this.say(UNFINISHED);
      this.complain(error.message);
    }
  }

  /** Replaces the scenario text, or applies an edit through the engine. `words` describes the change, and `settled` is false
   *  during a drag. `added` is the time of a new event. On failure, shows the error and returns false. */
  change(change, words, settled, added) {
    try {
      const { scenario, unsized } = this.edited(change);
      // The runs from before the slider moved stay visible for comparison.
      if (!this.moving) this.before = this.latest && { ...this.latest, name: "previous" };
      this.moving = !settled;
      this.changed = true;
      this.setScenario(scenario, words, settled);
      this.added = added;
      if (added !== undefined) this.player.pause();
      this.unsized = unsized;
      return true;
    } catch (error) {
      this.complain(error.message);
      this.controls.show(this.facts);
      return false;
    }
  }

  /** Returns the scenario after a change. `unsized` has all changes except those to the number of nodes. Resizing starts from
   *  that text, so rounding errors in the group sizes do not accumulate. */
  edited(change) {
    if (typeof change === "string") return { scenario: change, unsized: change };
    const apply = (scenario) => this.ask({ ask: "edit", scenario, change }).scenario;
    if (change.set?.[0] === "nodes") return { scenario: apply(this.unsized), unsized: this.unsized };
    const scenario = apply(this.text);
    try {
      return { scenario, unsized: this.unsized === this.text ? scenario : apply(this.unsized) };
    } catch {
      // The change names a node that exists only at the current size.
      return { scenario, unsized: scenario };
    }
  }

  /** Shows and runs a scenario. Throws if the scenario is invalid. */
  setScenario(text, words, settled) {
    const facts = this.ask({ ask: "open", scenario: text });
    if (facts.seeds < 2 || facts.seeds > MOST_SEEDS) {
      text = this.ask({ ask: "edit", scenario: text, change: { set: ["seeds", `${SEEDS}`] } }).scenario;
      facts.seeds = SEEDS;
    }
    Object.assign(this, { text, facts, words });
    this.complain("");
    this.problems.reset(true);
    this.controls.show(facts);
    this.scenario.show(text, this.original, facts.name);
    const warnings = facts.warnings.map((warning) => make("span", { class: "warning" }, warning));
    // Keep the height of the description, so that the dots and sliders do not move under the pointer.
    find("about").style.minHeight = this.changed ? `${find("about").offsetHeight}px` : "";
    find("about").replaceChildren(this.changed ? this.undo : facts.description, ...warnings);
    return this.simulate(settled);
  }

  /** Runs the current scenario. During a drag, runs in progress finish first so that the display keeps updating. */
  async simulate(settled) {
    clearTimeout(this.idle);
    this.wanted = { settled };
    if (this.busy) {
      if (settled) this.pool.cancel();
      else this.late ??= setTimeout(() => this.pool.cancel(), this.began + WAIT - performance.now());
      return;
    }
    this.busy = true;
    while (this.wanted) {
      const { settled } = this.wanted;
      this.wanted = null;
      try {
        await this.runAll(settled);
      } catch (error) {
        this.say(UNFINISHED);
        this.complain(error.message);
      }
    }
    this.busy = false;
  }

  async runAll(settled) {
    const { text, facts } = this;
    let { words } = this;
    const replays = new Map(), runs = new Map();
    const seeds = Array.from({ length: facts.seeds }, (_, nth) => facts.seed + nth);
    const [, key, value] = (!this.changed && text.match(BASELINE)) || [];
    if (key) {
      const baseline = await this.runWith(text, { set: [key, value] }, seeds);
      if (!baseline) return;
      const { basis } = this.ask({ ask: "report", scenario: baseline.text }, baseline.runs).headline;
      this.before = { ...baseline, name: `${key} ${value}`, basis };
      const control = facts.controls.find(({ path }) => path === `cluster.config.${key}`);
      if (control && control.values[control.now] !== value) words = `${key} ${control.values[control.now]}`;
    }
    // Simulate the displayed seed first.
    const first = seeds.includes(this.shown) ? this.shown : seeds[0];
    let trouble = null;
    this.began = performance.now();
    const done = await this.pool.run(text, [first, ...seeds.filter((seed) => seed !== first)], (seed, answer) => {
      const [run, replay] = answer.split("\n");
      if (!replay) {
        // Stop at the first error. The other seeds would take just as long.
        trouble = JSON.parse(run).error;
        this.pool.cancel();
      } else {
        runs.set(seed, run);
        replays.set(seed, { replay, text });
        if (seed === first && (!this.fresh || !this.playing)) this.play(replays.get(seed));
      }
    });
    clearTimeout(this.late);
    this.late = null;
    if (trouble) throw new Error(trouble);
    if (!done) return;
    this.replays = replays;
    this.report(text, seeds.map((seed) => runs.get(seed)), words, settled);
  }

  /** Runs a scenario with one change, without showing it. Returns its text and runs, or null if the runs are canceled. */
  async runWith(text, change, seeds) {
    const { scenario } = this.ask({ ask: "edit", scenario: text, change }), runs = new Map();
    const done = await this.pool.run(scenario, seeds, (seed, answer) => runs.set(seed, answer.split("\n")[0]));
    if (!done || text !== this.text) return null;
    const failed = [...runs.values()].find((run) => run.startsWith('{"error"'));
    if (failed) throw new Error(JSON.parse(failed).error);
    return { text: scenario, runs: seeds.map((seed) => runs.get(seed)) };
  }

  /** Shows the report for all runs. */
  report(text, runs, words, settled) {
    const name = words || "current";
    const before = this.before && { name: this.before.name, scenario: this.before.text, runs: this.before.runs.join("\n") };
    const report = this.ask({ ask: "report", scenario: text, name, before }, runs);
    const { headline } = report;
    this.latest = { name, text, runs, basis: headline.basis, digest: report.digest, took: performance.now() - this.began };
    this.say(headline);
    find("scorecard").replaceChildren(...scorecard(report.scorecard, report.notes));
    find("stages").hidden = !report.stages;
    if (report.stages) find("stages").replaceChildren(...stageBars(report.stages, report.stage_names));
    this.curves.show(report.dissemination, name);
    find("runs-title").textContent = `${runs.length} runs: ${headline.basis.help}`;
    this.problems.show(report.problems, text !== this.text);
    find("why").replaceChildren(this.problems.link(headline.basis.metric));
    find("answers").replaceChildren(...report.answers.flatMap(({ subject, metric, text }) =>
      [make("dt", {}, subject), make("dd", {}, `${text} `, this.problems.link(metric))]));
    // A new event belongs to the run that the user was watching.
    const picksRun = settled && this.added === undefined, starts = picksRun && this.at === null;
    this.showRun(picksRun ? headline.basis.worst : this.shown);
    if (starts) this.player.follow(this.player.slowestUpdate());
    find("digest").textContent = report.digest;
    document.documentElement.dataset.digest = report.digest;
    document.documentElement.dataset.updates = +(document.documentElement.dataset.updates ?? 0) + 1;
    if (settled && this.latest.took < QUICK) this.idle = setTimeout(() => this.tryNeighbours(text, headline.basis), IDLE);
    if (settled) this.updateAddress();
  }

  /** Shows the headline. A missing `basis` means that the scenario has no runs, and any stored runs are stale. */
  say({ before, finding, after, tone, sure, basis }) {
    find("before").textContent = before;
    find("finding").textContent = finding;
    find("finding").className = tone;
    find("after").textContent = after;
    find("sure").textContent = sure;
    find("why").replaceChildren();
    find("help").replaceChildren();
    document.title = `${before}${finding}${after} · Wavetank`;
    document.body.classList.remove("stale");
    document.body.classList.toggle("broken", !basis);
  }

  choose(seed) {
    if (!this.latest) return;
    this.seed = seed;
    this.added = undefined;
    const starts = this.at === null;
    this.showRun();
    if (starts) this.player.follow(this.player.slowestUpdate());
    this.updateAddress();
  }

  /** Loads a run into the player. */
  play({ replay, text }) {
    if (replay === this.playing && !this.fresh) return;
    this.playing = replay;
    this.source = text;
    this.replay = JSON.parse(replay);
    this.player.show(this.replay, this.fresh);
    if (text !== this.text || this.added === undefined) return;
    this.player.follow(this.player.spreads.findLast(({ at }) => Math.abs(at - this.added) < 1e-4));
    this.loadPackets();
  }

  /** Runs the displayed seed again to record its packets, which would be too slow for all seeds. */
  async loadPackets() {
    if (this.moving || this.recorded === this.replay) return;
    this.recorded = this.replay;
    const [, replay] = (await this.pool.ask({ ask: "run", scenario: this.source, seed: this.replay.seed, packets: true })).split("\n");
    if (replay) this.player.addPackets(JSON.parse(replay));
  }

  /** Shows the run that the user selected, or falls back to `seed`. */
  showRun(seed) {
    const replay = this.replays.get(this.seed) ?? this.replays.get(seed) ?? this.replays.values().next().value;
    this.play(replay);
    this.loadPackets();
    this.shown = this.replay.seed;
    if (this.at !== null) this.player.seek(Math.max(0, Math.min(this.at, this.player.views.end)));
    this.at = null;
    this.fresh = false;
    this.acts.show(this.replay, this.facts.entries);
    const alike = this.before?.basis.metric === this.latest.basis.metric;
    this.runs.show(this.latest, alike ? this.before : null, this.shown);
    find("again").textContent = `wavetank run ${this.facts.name}.yaml --full`;
    const { runs, unit, worst } = this.latest.basis;
    const value = new Map(runs.map(([seed, value]) => [seed, value === null ? ": never" : `: ${quantity(value, unit)}`]));
    find("seed").replaceChildren(...[...this.replays.keys()].sort((a, b) => a - b).map((seed) =>
      make("option", { value: seed, selected: seed === this.shown }, `seed ${seed}${value.get(seed) ?? ""}${seed === worst ? " (worst)" : ""}`)));
  }

  /** Tries nearby setting values and suggests the one that helps most. */
  async tryNeighbours(text, basis) {
    const seeds = basis.runs.map(([seed]) => seed);
    const trials = neighbours(this.facts.controls);
    let best = null;
    for (const { control, place } of trials) {
      const value = control.values[place], change = { set: [control.path, value] };
      const trial = await this.runWith(text, change, seeds);
      if (!trial) return;
      const tried = this.ask({ ask: "report", scenario: trial.text, metric: basis.metric }, trial.runs).basis;
      const gained = gain(basis, tried, trials.length);
      if (gained > (best?.gained ?? 0)) best = { gained, change, words: `${control.label} ${value}`, basis: tried };
    }
    document.documentElement.dataset.tried = basis.metric;
    if (!best) return;
    const take = make("button", { class: "link", onclick: () => this.change(best.change, best.words, true) }, best.words);
    find("help").replaceChildren("Try ", take, ` (result: ${best.basis.words}).`);
  }

  /** Updates the URL so that it can be shared. */
  async updateAddress() {
    const { hash } = location, { text } = this;
    const story = this.shared.find((story) => story.text === text);
    const what = story ? `story=${story.name}` : `scenario=${await pack(text)}`;
    // The user may have followed a link in the meantime.
    if (location.hash !== hash || this.text !== text) return;
    this.hash = `#${what}&seed=${this.shown}${this.player.timer ? "" : `&at=${this.player.now.toFixed(1)}`}`;
    history.replaceState(null, "", this.hash);
  }

  async copyLink() {
    await this.updateAddress();
    try {
      await navigator.clipboard.writeText(location.href);
      find("link").textContent = "Copied";
    } catch {
      find("link").textContent = "Copy from the address bar";
    }
    setTimeout(() => { find("link").textContent = "Copy link"; }, 2000);
  }

  complain(words) {
    find("trouble").textContent = words.trim();
    find("trouble").hidden = !words;
  }
}

/** Decompresses and compiles the simulator. */
async function compile(packed) {
  const bytes = new Blob([unpackBase91(packed)]).stream().pipeThrough(new DecompressionStream("gzip"));
  return WebAssembly.compile(await new Response(bytes).arrayBuffer());
}

try {
  const pool = new WorkerPool(find("worker").textContent);
  const module = await compile(find("engine").textContent);
  pool.setModule(module);
  const page = new Page(await engine(module), pool, JSON.parse(find("stories").textContent));
  await page.openAddress();
  document.documentElement.dataset.ready = Math.round(performance.now());
} catch (error) {
  find("trouble").hidden = false;
  find("trouble").textContent = `This browser cannot run the simulator: ${error.message}`;
}
