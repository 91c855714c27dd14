// The list of messages. Each row says which nodes have received a message or sent a notification for an alert.

import { AWAITED, HELD, NOTIFIED } from "./views.js";
import { make } from "./dom.js";
import { duration } from "./units.js";

/** Maximum number of messages shown, and of node names listed per message. */
const MESSAGES = 4, NAMES = 2;

export class Messages {
  constructor() {
    this.root = make("ol", { class: "messages", "aria-label": "Messages" });
  }

  show(views) {
    this.views = views;
    this.rows = Array.from({ length: Math.min(MESSAGES, views.messages.length) }, () => make("li"));
    this.root.replaceChildren(...this.rows);
    this.root.hidden = !this.rows.length;
  }

  draw() {
    if (!this.rows?.length) return;
    const { views } = this, { messages, now } = views;
    // Prefer messages that are still pending or have excess notifications, then the most recent ones.
    const begun = [...messages.keys()].filter((index) => messages[index].at <= now);
    const open = (index) => +views.isOpen(index);
    const later = (a, b) => messages[b].at - messages[a].at || b - a;
    const shown = begun.sort((a, b) => open(b) - open(a) || later(a, b)).slice(0, this.rows.length).sort(later);
    this.rows.forEach((row, nth) => { row.textContent = nth < shown.length ? this.tell(shown[nth]) : "\u00a0"; });
  }

  /** Describes a message: `12.3s silence#2: received by 6 of 7 nodes, missing on node-3`. */
  tell(index) {
    const { views } = this, { name, at, notifications } = views.messages[index];
    const whose = (copy) => views.names.filter((_, member) => views.copy(index, member) === copy);
    const named = (before, names) => (names.length && names.length <= NAMES ? `, ${before} ${names.join(" and ")}` : "");
    const said = () => {
      if (notifications !== null) {
        const times = views.notified[index];
        if (!times) return notifications ? "no notification yet" : "silenced";
        return `${times} notification${times > 1 ? "s" : ""}${named("sent by", whose(NOTIFIED))}`;
      }
      const held = whose(HELD).length, awaited = whose(AWAITED);
      const nodes = (count) => `${count} node${count === 1 ? "" : "s"}`;
      if (awaited.length) return `received by ${held} of ${nodes(held + awaited.length)}${named("missing on", awaited)}`;
      // The message may not be addressed to every running node.
      const running = views.names.filter((_, member) => views.runs(member)).length;
      return held ? `received by ${held > 1 && held === running ? "all " : ""}${nodes(held)}` : "no longer on any node";
    };
    return `${duration(at)} ${name}: ${said()}`;
  }
}
