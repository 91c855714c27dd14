// The scenario editor, which highlights changed lines and can download the file.

import { make } from "./dom.js";

export class ScenarioText {
  /** `write(text)` is called with the edited text and returns false if the text is invalid. */
  constructor(root, write) {
    this.lines = make("code");
    this.pre = make("pre", { tabindex: 0, "aria-label": "Scenario" }, this.lines);
    this.field = make("textarea", { "aria-label": "Scenario", spellcheck: "false", rows: 24, hidden: true });
    this.edit = make("button", { onclick: () => {
      const writing = this.field.hidden;
      if (writing) this.field.value = this.text;
      else if (!write(this.field.value)) return this.edit.scrollIntoView({ block: "center" });
      this.field.hidden = !writing;
      this.pre.hidden = writing;
      this.edit.textContent = writing ? "Run" : "Edit";
    } }, "Edit");
    const save = make("button", { onclick: () => {
      const text = this.field.hidden ? this.text : this.field.value;
      const address = URL.createObjectURL(new Blob([text], { type: "text/yaml" }));
      make("a", { href: address, download: `${this.name}.yaml` }).click();
      setTimeout(() => URL.revokeObjectURL(address), 1000);
    } }, "Download");
    root.append(this.pre, this.field, make("p", { class: "row" }, this.edit, save));
  }

  /** Shows the scenario and highlights lines that are not in `original`. */
  show(text, original, name) {
    if (this.field.value === this.text) this.field.value = text;
    this.text = text;
    this.name = name;
    const known = new Set(original.split("\n"));
    const lines = text.trimEnd().split("\n");
    this.lines.replaceChildren(...lines.map((line) => make("span", { class: known.has(line) ? "" : "changed" }, `${line}\n`)));
  }
}
