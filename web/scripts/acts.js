// The scenario's timeline, and the buttons that add an event at the current time.

import { make } from "./dom.js";
import { duration } from "./units.js";

/** Button labels for the most common actions. The other actions are in a drop-down list. */
const BUTTONS = { update: "Update", crash: "Crash", pause: "Pause", partition: "Isolate", restart: "Restart" };
/** Duration of a newly added fault. */
const DEFAULT_DURATION = "10s";
/** The latest time of an event that a click on a node adds, as a fraction of the run. */
const LATEST_CLICK = 0.75;

/** Quotes a name for YAML if necessary. */
const word = (name) => (/^[A-Za-z][\w.-]*$/.test(name) ? name : JSON.stringify(name));

export class Acts {
  /** `edit(change, words, at)` removes an event, or adds one at `at` seconds. `now()` returns the current playback time. */
  constructor(tools, list, actions, { edit, now }) {
    this.edit = edit;
    this.now = now;
    this.member = make("select", { "aria-label": "Node" });
    const lasting = new Set(actions.filter((action) => action.lasts).map((action) => action.name));
    this.lasting = lasting;
    const adds = (action) => () => this.addEntry(action, word(this.member.value));
    this.others = actions.filter((action) => !(action.name in BUTTONS));
    const more = make("select", { class: "more", "aria-label": "More actions", onchange: () => { adds(more.value)(); more.value = ""; } });
    this.more = more;
    tools.replaceChildren(
      this.member,
      ...Object.entries(BUTTONS).map(([action, label]) => make("button", { title: actions.find(({ name }) => name === action).help, onclick: adds(action) }, label)),
      make("button", {
        title: "Partition the cluster at the selected node. You can also drag a line across the matrix.",
        onclick: () => {
          const place = this.names.indexOf(this.member.value);
          if (place < 0) adds("partition")();
          else this.partition(Math.max(1, place));
        },
      }, "Partition here"),
      more,
    );
    this.list = list;
  }

  /** Shows a run's nodes and timeline events. */
  show({ names, groups, acts, duration_ns, raft, locks }, entries) {
    this.groups = groups;
    this.names = names;
    this.duration = duration_ns / 1e9;
    const roles = raft ? ["leader", "followers", "servers", ...(raft.servers.length < names.length ? ["clients"] : [])] : [];
    const targets = [...(locks ? ["holder"] : []), ...roles, ...names];
    if (this.targets?.join() !== targets.join()) {
      const chosen = this.member.value;
      this.targets = targets;
      this.member.replaceChildren(...targets.map((name) => make("option", {}, name)));
      if (targets.includes(chosen)) this.member.value = chosen;
      const others = this.others.filter((action) => raft || !action.needs_servers);
      this.more.replaceChildren(make("option", { value: "" }, "More…"),
        ...others.map(({ name, help }) => make("option", { value: name, title: help }, `${name}: ${help}`)));
    }
    const rows = entries.map((entry, index) => {
      const own = acts.filter((act) => act.entry === entry);
      const { action, at_ns, until_ns, places } = own[0] ?? { action: entry, places: [] };
      const others = own.some((act) => act.places.join() !== places.join());
      const who = others ? "various nodes" : places.length > 2 ? `${places.length} nodes` : places.map((place) => names[place]).join(", ");
      const until = !until_ns ? "" : until_ns < duration_ns ? ` until ${duration(until_ns / 1e9)}` : " until the end";
      const more = own.length > 1 ? `, ${own.length} times` : "";
      return make("li", {},
        make("time", {}, at_ns === undefined ? "not run" : duration(at_ns / 1e9)),
        make("span", {}, `${action}${who && `: ${who}`}${until}${more}`),
        make("button", { class: "quiet", "aria-label": `Remove ${entry}`, onclick: () => this.edit({ remove: index }, `without ${entry}`) }, "×"));
    });
    this.list.replaceChildren(...(rows.length ? rows : [make("li", { class: "soft" }, "No events yet.")]));
  }

  choose(place) {
    this.member.value = this.names[place];
  }

  /** Adds an event for a clicked node. The event is early enough in the run to show its effects. */
  click(action, place) {
    this.addEntry(action, word(this.names[place]), Math.min(this.now(), LATEST_CLICK * this.duration));
  }

  addEntry(action, who, seconds = this.now()) {
    const at = Math.round(seconds * 1000) / 1000, time = `${at}s`;
    const lasts = this.lasting.has(action) ? `, for: ${DEFAULT_DURATION}` : "";
    this.edit({ add: `{at: ${time}${lasts}, ${action}: {nodes: ${who}}}` }, `${action} at ${time}`, at);
  }

  /** Partitions the cluster between the node at index `place` and the previous node. */
  partition(place) {
    // Select whole groups by name, so that the event stays valid when the cluster is resized.
    let first = 0;
    const before = [];
    for (const [name, members] of this.groups) {
      if (first === place) return this.addEntry("partition", `{group: ${before.length > 1 ? `[${before.join(", ")}]` : before[0]}}`);
      before.push(word(name));
      first += members;
    }
    const [head, tail] = [this.names.slice(0, place), this.names.slice(place)];
    this.addEntry("partition", `[${(head.length < tail.length ? head : tail).map(word).join(", ")}]`);
  }
}
