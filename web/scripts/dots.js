// The cluster as dots, grouped by zone, with the packets that change a node's view.

import { HAS, STATES } from "./views.js";
import { colour, make, pen } from "./dom.js";

/** Gap between zones, height of a zone's label and maximum radius of a dot, in pixels. */
const ZONE_GAP = 8, ZONE_LABEL = 22, MAX_RADIUS = 14;
/** Maximum number of packets drawn at once. */
const MAX_PACKETS = 300;
/** The states that color a dot, from worst to best. */
const DOT_STATES = ["dead", "suspect", "left", "unknown"];

/** Returns the label and nodes of each zone. A group without a zone is shown as its own zone. */
export function zonesOf({ groups, zones = [] }) {
  const found = new Map();
  let first = 0;
  groups.forEach(([name, members], nth) => {
    const label = zones[nth] ? `zone ${zones[nth]}` : groups.length > 1 ? name : "";
    found.set(label, [...(found.get(label) ?? []), ...Array.from({ length: members }, () => first++)]);
  });
  return [...found].filter(([, places]) => places.length);
}

/** Returns the box of each zone, the position of each node, and the radius of a dot. */
export function arrange(zones, width, height) {
  const across = Math.min(zones.length, Math.ceil(Math.sqrt((zones.length * width) / height))), down = Math.ceil(zones.length / across);
  const [wide, high] = [(width + ZONE_GAP) / across - ZONE_GAP, (height + ZONE_GAP) / down - ZONE_GAP].map((size) => Math.max(1, size));
  const points = [];
  let radius = MAX_RADIUS;
  const boxes = zones.map(([label, places], nth) => {
    const left = (nth % across) * (wide + ZONE_GAP), top = Math.floor(nth / across) * (high + ZONE_GAP);
    const margin = label ? Math.min(ZONE_LABEL, high / 2) : 0;
    const columns = Math.min(places.length, Math.ceil(Math.sqrt((places.length * wide) / (high - margin)))), rows = Math.ceil(places.length / columns);
    const [dx, dy] = [wide / (columns + 0.7), (high - margin) / (rows + 0.2)];
    radius = Math.min(radius, 0.36 * Math.min(dx, dy));
    // Staggered rows keep most packets from passing through other dots.
    places.forEach((place, index) => {
      const row = Math.floor(index / columns), shift = rows > 1 ? 0.6 + (row % 2) / 2 : 0.85;
      points[place] = { x: left + ((index % columns) + shift) * dx, y: top + margin + (row + 0.6) * dy, columns };
    });
    return { label, left, top, wide, high };
  });
  return { boxes, points, radius };
}

export class Dots {
  /** `pick(place, chosen)` is called when a node is hovered or selected. The optional `act(place)` is called when a node is
   *  clicked or Enter is pressed. */
  constructor({ pick, act }) {
    Object.assign(this, { pick, act, chosen: null });
    this.canvas = make("canvas", {
      class: "nodes", tabindex: 0, role: "application",
      "aria-label": `Nodes. Use the arrow keys to select a node${act ? ", and Enter to update or crash it" : ""}.`,
      onpointermove: (event) => {
        const place = this.under(event);
        this.canvas.style.cursor = place === null ? "" : "pointer";
        if (place !== null && event.pointerType === "mouse") pick(place, false);
      },
      onclick: (event) => this.choose(this.under(event), true),
      onkeydown: (event) => this.key(event),
    });
  }

  show(views, replay) {
    this.views = views;
    this.zones = zonesOf(replay);
    if (this.chosen >= views.size) this.chosen = null;
  }

  /** Returns the node near the pointer, or null. The reach is larger than a dot, so that a finger can hit it. */
  under({ clientX, clientY }) {
    if (!this.layout) return null;
    const { left, top } = this.canvas.getBoundingClientRect();
    const distances = this.layout.points.map(({ x, y }) => Math.hypot(left + x - clientX, top + y - clientY)), nearest = Math.min(...distances);
    return nearest <= this.layout.radius + 12 ? distances.indexOf(nearest) : null;
  }

  choose(place, acts) {
    if (place === null) return;
    this.chosen = place;
    this.pick(place, true);
    if (acts) this.act?.(place);
  }

  key(event) {
    if (!this.layout) return;
    const order = this.zones.flatMap(([, places]) => places), { columns } = this.layout.points[this.chosen ?? 0];
    const by = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -columns, ArrowDown: columns, Enter: 0, " ": 0 }[event.key];
    if (by === undefined) return;
    event.preventDefault();
    if (this.chosen === null) this.choose(order[0], false);
    else this.choose(order[order.indexOf(this.chosen) + by] ?? this.chosen, by === 0);
  }

  /** Draws the nodes at the current time. `flight` is the time in seconds for which a packet is visible before it arrives, and
   *  `still` replaces moving packets with lines. */
  draw({ spread, progress, servers, flight, still }) {
    const [context, width, height] = pen(this.canvas);
    if (!width) return;
    const { views } = this, { boxes, points, radius } = (this.layout = arrange(this.zones, width, height));
    const palette = Object.fromEntries([...DOT_STATES, "accent", "band", "card", "frozen", "ink", "paper", "soft", "waiting"].map((name) => [name, colour(name)]));
    for (const { label, left, top, wide, high } of boxes) {
      context.fillStyle = palette.band;
      context.beginPath();
      context.roundRect(left, top, wide, high, 10);
      context.fill();
      context.fillStyle = palette.soft;
      context.fillText(label, left + 9, top + 17, wide - 12);
    }
    const packets = this.packets(spread, flight);
    const line = (from, to, start, end) => {
      context.beginPath();
      for (const part of [start, end]) context.lineTo(from.x + (to.x - from.x) * part, from.y + (to.y - from.y) * part);
      context.stroke();
    };
    const circle = ({ x, y }, size) => {
      context.beginPath();
      context.arc(x, y, size, 0, 7);
    };
    // Faint lines show the path that the spread has taken.
    Object.assign(context, { strokeStyle: palette.accent, globalAlpha: Math.min(0.2, 1.2 / Math.sqrt(views.size)) });
    for (const [place, change] of spread?.arrivals ?? []) {
      if (change < views.applied && views.senders[change]) line(points[views.senders[change] - 1], points[place], 0, 1);
    }
    Object.assign(context, { globalAlpha: 1, lineWidth: Math.min(2, radius / 3), textAlign: "center", textBaseline: "middle", font: `600 ${radius * 1.1}px system-ui, sans-serif` });
    const reached = new Set(progress?.reached), running = points.filter((_, place) => views.runs(place)).length;
    const stragglers = new Set(progress?.waiting.length * 9 <= reached.size ? progress.waiting : []);
    points.forEach((point, place) => {
      const { x, y } = point, runs = views.runs(place), seen = views.seenAs(place);
      const fill = !runs ? "card" : views.frozen[place] ? "frozen" : reached.has(place) ? "accent" : "waiting";
      context.fillStyle = palette[fill];
      circle(point, radius);
      context.fill();
      // Each sector is the fraction of the other running nodes that see this node in one state.
      const states = DOT_STATES.filter((state) => seen[STATES.indexOf(state)] && (runs || state !== "unknown"));
      let angle = -Math.PI / 2;
      for (const state of states) {
        context.fillStyle = palette[state];
        context.beginPath();
        context.moveTo(x, y);
        context.arc(x, y, radius, angle, (angle += (2 * Math.PI * seen[STATES.indexOf(state)]) / (running - runs)));
        context.fill();
      }
      if (states.length || !runs) {
        context.strokeStyle = palette[states[0] ?? "soft"];
        circle(point, radius);
        context.stroke();
      }
      context.strokeStyle = palette.ink;
      if (!runs) for (const side of [-0.5, 0.5]) line({ x: x - radius / 2, y: y - side * radius }, { x: x + radius / 2, y: y + side * radius }, 0, 1);
      if (place === this.chosen || place === spread?.origin || stragglers.has(place)) {
        context.strokeStyle = palette[place === spread?.origin && place !== this.chosen ? "accent" : "ink"];
        context.setLineDash(stragglers.has(place) && place !== this.chosen ? [3, 3] : []);
        circle(point, radius * 1.15 + 2);
        context.stroke();
        context.setLineDash([]);
      }
      const role = runs && servers.find(({ slot }) => slot === place)?.role;
      context.fillStyle = palette[fill === "waiting" ? "ink" : "paper"];
      if (role) context.fillText(role[0].toUpperCase(), x, y + 1);
    });
    for (const { from, to, part, state } of packets) {
      const [start, end] = [points[from], points[to]];
      context.fillStyle = context.strokeStyle = palette[state] ?? palette.accent;
      context.globalAlpha = 0.6;
      line(start, end, still ? 0 : Math.max(0, part - 0.25), still ? 1 : part);
      context.globalAlpha = 1;
      if (still) continue;
      circle({ x: start.x + (end.x - start.x) * part, y: start.y + (end.y - start.y) * part }, Math.max(2, radius / 3.2));
      context.fill();
    }
  }

  /** Returns the packets that arrive within `flight` seconds, with the `part` of the way that each has traveled. Real latencies are
   *  too short to see, so a packet leaves early, but never before its sender has the update. */
  packets(spread, flight) {
    const { times, observers, changes, senders, applied, now } = this.views, packets = [];
    for (let index = applied; times[index] <= now + flight && packets.length < MAX_PACKETS; index++) {
      const to = observers[index], from = senders[index] - 1, kind = changes[index] & 15, own = spread?.arrivals.get(to) === index;
      // Other updates would look like the one in view.
      if (!senders[index] || (spread && !own && (kind === HAS || STATES[kind] === "alive"))) continue;
      const sent = Math.max(times[index] - flight, (own && times[spread.arrivals.get(from)]) || 0);
      if (sent <= now) packets.push({ from, to, part: (now - sent) / (times[index] - sent), state: STATES[kind] });
    }
    return packets;
  }
}
