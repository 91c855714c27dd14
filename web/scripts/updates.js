// Progress bars that show how many nodes each metadata update has reached at the current playback time.

import { make } from "./dom.js";
import { duration } from "./units.js";

/** Maximum number of updates shown. */
const UPDATES = 3;

export class Updates {
  constructor() {
    this.root = make("ol", { class: "updates", "aria-label": "Metadata updates" });
    this.updates = [];
  }

  /** Sets the updates of the displayed run. Each has the points of its dissemination curve. */
  show(updates) {
    this.updates = updates;
    this.root.hidden = !updates.length;
  }

  /** Returns the time at which the first update has reached half of the nodes, or null if it never does. */
  halfway() {
    const [first] = this.updates, point = first?.points.find(([, nodes]) => 2 * nodes >= first.of);
    return point ? (first.at_ns + point[0]) / 1e9 : null;
  }

  goto(seconds) {
    const begun = this.updates.flatMap(({ subject, at_ns, of, points }) => {
      const point = points.findLast(([time]) => (at_ns + time) / 1e9 <= seconds);
      return point ? [{ subject, at: at_ns / 1e9, of, reached: point[1] }] : [];
    });
    // Prefer updates that are still spreading, then the most recent ones.
    begun.sort((a, b) => (b.reached < b.of) - (a.reached < a.of) || b.at - a.at);
    const row = ({ subject, at, of, reached }) => {
      const words = `${duration(at)} update of ${subject}: received by ${reached} of ${of} nodes`;
      return make("li", {}, make("span", {}, words), make("progress", { max: of, value: reached, "aria-hidden": "true" }));
    };
    // Empty rows keep the matrix in place during playback.
    const rows = Array.from({ length: Math.min(UPDATES, this.updates.length) }, (_, nth) => (begun[nth] ? row(begun[nth]) : make("li", {}, "\u00a0")));
    this.root.replaceChildren(...rows);
  }
}
