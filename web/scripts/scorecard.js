// The scorecard. The engine supplies its rows, text and tones.

import { make } from "./dom.js";

/** Builds the scorecard's table and its notes. */
export function scorecard({ head, rows }, notes) {
  // A leading `>` marks a numeric column.
  const names = head.slice(1).map((name) => make("th", { scope: "col" }, name.slice(1)));
  const row = ([label, ...cells]) => make("tr", {}, make("th", { scope: "row" }, label.text), ...cells.map(({ text, tone }) => {
    // A value can be followed by its relative change.
    const [, value, change = ""] = text.match(/^(.*?)( (?:[+-]\d+%|[\d.,]+x))?$/);
    return make("td", { class: tone }, value, make("small", {}, change));
  }));
  return [
    make("table", {}, make("thead", {}, make("tr", {}, make("td"), ...names)), make("tbody", {}, ...rows.map(row))),
    make("p", { class: "note" }, notes.join(" ")),
  ];
}
