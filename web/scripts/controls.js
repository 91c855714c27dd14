// Sliders, text fields and drop-down lists for a scenario's settings. The engine supplies their names and values.

import { make } from "./dom.js";

/** Section headings. */
const PARTS = { cluster: "Cluster and network", applications: "Services and locks", servers: "Servers", settings: "Settings", timeline: "Event durations" };
/** The settings whose sliders are directly below the dots. */
const FEATURED = ["cluster.config.gossip_interval", "cluster.config.retransmit_mult"];

/** Removes backticks from help text. */
const plain = (help) => help.replaceAll("`", "");

export class Controls {
  /** `onChange(change, words, settled)` is called for each change to the scenario. `settled` is false during a drag. The
   *  featured sliders go in `featured`, and all other controls in `root`. */
  constructor(root, featured, about, onChange) {
    this.featured = featured;
    this.onChange = onChange;
    this.sliders = new Map();
    const option = ({ name }) => make("option", { value: name }, name);
    this.preset = make("select", { id: "preset", onchange: () => onChange({ set: ["cluster.preset", this.preset.value] }, this.preset.value, true) }, ...about.presets.map(option));
    this.presetHelp = make("p", { class: "soft" });
    this.helps = new Map(about.presets.map(({ name, help }) => [name, help]));
    this.parts = new Map(Object.entries(PARTS).map(([part, title]) => {
      const rows = make("div");
      return [part, { rows, section: make("section", {}, make("h2", {}, title), rows) }];
    }));
    const preset = make("div", { class: "preset" }, make("label", { for: "preset" }, "Preset"), this.preset, this.presetHelp);
    this.parts.get("settings").rows.before(preset);
    this.parts.get("settings").section.append(this.others(about.settings));
    root.replaceChildren(...[...this.parts.values()].map((part) => part.section));
  }

  /** Builds the form for settings that have no slider. */
  others(settings) {
    const help = make("p", { class: "soft" });
    const name = make("select", { "aria-label": "Setting", onchange: () => { help.textContent = plain(settings.find((setting) => setting.name === name.value).help); } },
      ...settings.map((setting) => make("option", {}, setting.name)));
    const value = make("input", { "aria-label": "Value", size: 8, required: true, maxlength: 40, placeholder: "value" });
    const form = make("form", {
      onsubmit: (event) => {
        event.preventDefault();
        this.onChange({ set: [name.value, value.value] }, `${name.value} ${value.value}`, true);
      },
    }, name, value, make("button", {}, "Set"));
    name.dispatchEvent(new Event("change"));
    return make("details", {}, make("summary", {}, "More settings"), form, help);
  }

  /** Shows the current settings. Reuses existing sliders so that a drag is not interrupted. */
  show({ preset, controls }) {
    this.preset.value = preset;
    this.presetHelp.textContent = plain(this.helps.get(preset) ?? "");
    const wanted = new Set(controls.map((control) => control.path));
    for (const [path, slider] of this.sliders) {
      if (!wanted.has(path)) {
        slider.row.remove();
        this.sliders.delete(path);
      }
    }
    for (const control of controls) {
      let slider = this.sliders.get(control.path);
      if (!slider) {
        slider = this.make(control);
        this.sliders.set(control.path, slider);
        (FEATURED.includes(control.path) ? this.featured : this.parts.get(control.part).rows).append(slider.row);
      }
      if (slider.held) continue;
      slider.control = control;
      slider.input.max = control.values.length - 1;
      slider.input.value = control.now;
      this.showValue(slider);
    }
    for (const [part, { rows, section }] of this.parts) section.hidden = part !== "settings" && !rows.children.length;
  }

  make(control) {
    const id = `turn-${control.path.replace(/\W/g, "-")}`;
    const slider = { control };
    const changed = (settled) => {
      const { path, values, label } = slider.control, place = +slider.input.value;
      this.showValue(slider);
      this.onChange({ set: [path, values[place]] }, `${label} ${values[place]}`, settled);
    };
    slider.input = make("input", {
      type: "range", id, min: 0, step: 1,
      oninput: () => { slider.held = true; changed(false); },
      onchange: () => { slider.held = false; changed(true); },
    });
    slider.field = make("input", {
      id: `${id}-value`, "aria-label": `${control.label} value`, maxlength: 20, autocomplete: "off", autocapitalize: "off", spellcheck: "false",
      onchange: () => {
        const { path, label } = slider.control, value = slider.field.value.trim();
        if (value) this.onChange({ set: [path, value] }, `${label} ${value}`, true);
        else this.showValue(slider);
      },
    });
    const key = ["applications", "servers", "settings"].includes(control.part) ? `${control.path.split(".").at(-1)}: ` : "";
    const help = make("small", { class: "help", id: `${id}-help` }, `${key}${plain(control.help)}`);
    slider.input.setAttribute("aria-describedby", help.id);
    slider.row = make("div", { class: "slider" }, make("label", { for: id }, control.label), slider.field, slider.input, help);
    return slider;
  }

  showValue(slider) {
    const words = slider.control.values[+slider.input.value];
    slider.field.value = words;
    slider.input.setAttribute("aria-valuetext", words);
  }
}
