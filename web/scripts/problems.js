// The list of problems, and the explanation of the selected one.

import { make } from "./dom.js";
import { quantity } from "./units.js";

/** Returns the parts of a text, with the names in backticks as code. */
const withCode = (text) => text.split("`").map((part, index) => (index % 2 ? make("code", {}, part) : part));

export class Problems {
  /** `explain(problem)` resolves to a problem's explanation. `goto(problem, seconds)` shows a time of the problem's run in
   *  the replay, and `apply(scenario, words)` runs a changed scenario. */
  constructor(root, actions) {
    this.actions = actions;
    this.list = make("ol", { "aria-label": "Problems, worst first" });
    this.note = make("p", { class: "note" });
    this.panel = make("div", { id: "explanation", role: "group", "aria-label": "Explanation", tabindex: -1, hidden: true });
    root.append(make("div", {}, this.list, this.note), this.panel);
    this.worst = [];
  }

  /** Lists the problems of a report. If `outdated` is true, the scenario has changed again since its runs started. */
  show({ count, worst }, outdated) {
    this.worst = worst;
    this.list.replaceChildren(...worst.map((problem) => make("li", {},
      make("button", { class: "link", onclick: () => this.select(problem) }, problem.text),
      make("span", { class: "note" }, `${problem.is_routine ? "routine, " : problem.is_symptom ? "symptom, " : ""}seed ${problem.seed}`))));
    const omitted = count > worst.length ? ` The list shows the worst of each kind, out of ${quantity(count, "count")}.` : "";
    const hint = worst[0]?.is_symptom ? "No problems found. Click a symptom" : "Click a problem";
    this.note.textContent = count ? `${hint} to see its cause.${omitted}` : "These runs have no problems to explain.";
    this.reset(outdated);
  }

  /** Closes the explanation. Outdated problems cannot be selected, because their changes would undo the user's edits. */
  reset(outdated) {
    this.outdated = outdated;
    this.panel.hidden = true;
    this.mark(null);
  }

  mark(problem) {
    this.selected = problem;
    this.list.querySelectorAll("button").forEach((button, index) => button.setAttribute("aria-current", this.worst[index] === problem));
  }

  /** Returns a button that explains the worst problem of a metric, or an empty string if the metric has none. */
  link(metric) {
    const problem = this.worst.find((problem) => problem.metric === metric);
    return problem ? make("button", { class: "link", "aria-label": `Explain ${problem.text}`, onclick: () => this.select(problem) }, "Explain") : "";
  }

  async select(problem) {
    if (this.outdated) return;
    const title = make("h3", {}, `Seed ${problem.seed}: ${problem.text}`);
    this.mark(problem);
    this.panel.replaceChildren(title, make("p", { class: "soft" }, "Finding the cause…"));
    this.panel.hidden = false;
    const parts = await this.actions.explain(problem).then((explanation) => this.parts(problem, explanation),
      (error) => [make("p", { class: "warning" }, `Cannot explain this problem: ${error.message}`)]);
    if (this.selected !== problem) return;
    this.panel.replaceChildren(title, ...parts);
    this.panel.focus({ preventScroll: true });
    this.panel.scrollIntoView({ block: "nearest" });
  }

  parts(problem, { cause, sentence, chain, changes }) {
    const step = ({ time_ns, node, text }) => make("li", {},
      make("button", { class: "link", title: "Show this time in the replay", onclick: () => this.actions.goto(problem, time_ns / 1e9) },
        `${(Math.floor(time_ns / 1e6) / 1000).toFixed(3)}s`),
      make("span", {}, node && make("b", {}, `${node} `), ...withCode(text)));
    const change = ({ settings, scenario }) => {
      const words = settings.join(" ");
      return make("li", {}, make("code", {}, words),
        make("button", { "aria-label": `Apply and rerun with ${words}`, onclick: () => this.actions.apply(scenario, words) }, "Apply and rerun"));
    };
    const parts = [make("p", { class: "cause" }, make("strong", {}, `Cause: ${cause}.`), ...withCode(` ${sentence}.`))];
    if (chain.length) parts.push(make("h4", {}, "Events"), make("ol", { class: "chain" }, ...chain.map(step)));
    if (changes.length) {
      parts.push(make("h4", {}, "Changes to try (untested)"), make("ol", { class: "changes" }, ...changes.map(change)),
        make("p", { class: "note" }, "These changes may not help. Apply one to compare all runs before and after it in the scorecard. ",
          "To test them for significance, download the scenario and run ", make("code", {}, `wavetank explain FILE --problem ${problem.number}`), "."));
    }
    return parts;
  }
}
