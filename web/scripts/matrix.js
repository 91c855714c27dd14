// The membership matrix. Each row is one node's view, and each column shows how all nodes see one member.

import { STATES } from "./views.js";
import { colour, make, pen } from "./dom.js";
import { ROLE_COLOURS } from "./roles.js";

/** Gap between groups and margin for group labels, in pixels. */
const GAP = 6, LABELS = 20;
/** Maximum cell size, in pixels. */
const LARGE = 90;
/** Minimum drag distance that draws a partition line, in pixels. */
const LINE = 12;
/** Minimum radius of a server's circle, and of a circle that has room for a letter, in pixels. */
const MARK = 3, LETTERED_MARK = 6;

export class Matrix {
  /** `pick(observer, subject)` is called when a cell is hovered or selected. The optional `partition(place)` is called with the
   *  index of the first node after a drawn line. */
  constructor({ pick, partition }) {
    this.pick = pick;
    this.partition = partition;
    this.chosen = null;
    this.line = null;
    /** The servers' slots and current roles. */
    this.servers = [];
    this.cells = document.createElement("canvas");
    this.canvas = make("canvas", {
      class: "matrix", tabindex: 0, role: "application",
      "aria-label": "Membership matrix. Use the up and down arrow keys to select a node, and left and right to select a member in its view.",
      onpointerdown: (event) => { this.from = event; },
      onpointermove: (event) => this.moved(event),
      onpointerup: (event) => this.released(event),
      onpointercancel: () => { this.from = this.line = null; this.draw(); },
      onkeydown: (event) => this.key(event),
    });
  }

  show(views, groups) {
    this.views = views;
    this.groups = groups.filter(([, members]) => members > 0);
    this.canvas.parentElement.style.setProperty("--most", `${views.size * LARGE}px`);
    if (this.chosen?.some((place) => place >= views.size)) this.chosen = null;
  }

  /** Computes the label margin, the cell size, and the positions of groups and nodes. */
  layout(width) {
    const edge = this.groups.length > 1 ? LABELS : 0;
    const cell = (width - edge - GAP * (this.groups.length - 1)) / this.views.size;
    let first = 0;
    const blocks = this.groups.map(([name, members], nth) => {
      const block = { name, first, members, at: edge + first * cell + nth * GAP };
      first += members;
      return block;
    });
    const place = (index) => {
      const block = blocks.findLast((block) => block.first <= index);
      return block.at + (index - block.first) * cell;
    };
    return { edge, cell, blocks, place };
  }

  draw() {
    if (!this.views) return;
    const [context, width] = pen(this.canvas);
    const { views, chosen } = this, { size } = views;
    const { edge, cell, blocks, place } = this.layout(width);
    this.paint();
    context.imageSmoothingEnabled = false;
    for (const row of blocks) {
      for (const column of blocks) {
        context.drawImage(this.cells, column.first, row.first, column.members, row.members,
          column.at, row.at, column.members * cell, row.members * cell);
      }
    }
    if (cell > 5) {
      // Draw grid lines in the background color.
      context.fillStyle = colour("paper");
      const line = cell > 9 ? 1 : 0.5;
      for (let index = 0; index < size; index++) {
        context.fillRect(place(index) + cell - line, edge, line, width);
        context.fillRect(edge, place(index) + cell - line, width, line);
      }
    }
    if (edge) {
      context.fillStyle = colour("soft");
      for (const block of blocks) {
        const room = block.members * cell;
        context.fillText(block.name, block.at, edge - 7, room);
        context.save();
        context.translate(edge - 7, block.at + room);
        context.rotate(-Math.PI / 2);
        context.fillText(block.name, Math.max(0, room - context.measureText(block.name).width), 0, room);
        context.restore();
      }
    }
    this.drawServers(context, cell, place);
    if (chosen) {
      const [observer, subject] = chosen.map(place);
      context.strokeStyle = colour("ink");
      context.globalAlpha = 0.35;
      context.strokeRect(edge, observer, width - edge, cell);
      context.strokeRect(subject, edge, cell, width - edge);
      context.globalAlpha = 1;
      context.lineWidth = 2;
      context.strokeRect(subject, observer, cell, cell);
    }
    if (this.line) {
      const at = place(this.line) - 0.5;
      context.strokeStyle = colour("accent");
      context.lineWidth = 3;
      context.setLineDash([8, 5]);
      context.strokeRect(-9, -9, at + 9, at + 9);
      context.strokeRect(at, at, width, width);
    }
  }

  /** Marks each running server on the diagonal with the color and first letter of its role. */
  drawServers(context, cell, place) {
    const radius = Math.max(MARK, cell * 0.4);
    context.save();
    Object.assign(context, { font: `600 ${radius * 1.2}px system-ui, sans-serif`, textAlign: "center", textBaseline: "middle", strokeStyle: colour("ink") });
    for (const { slot, role } of this.servers.filter(({ role }) => role in ROLE_COLOURS)) {
      const center = place(slot) + cell / 2, [fill, text] = ROLE_COLOURS[role].map(colour);
      context.fillStyle = fill;
      context.beginPath();
      context.arc(center, center, radius, 0, 7);
      context.fill();
      context.stroke();
      context.fillStyle = text;
      if (radius >= LETTERED_MARK) context.fillText(role[0].toUpperCase(), center, center);
    }
    context.restore();
  }

  /** Renders each cell as one pixel. */
  paint() {
    const { size, held, frozen } = this.views;
    const words = STATES.map((state) => {
      const value = parseInt(colour(state).slice(1), 16);
      return 0xff000000 | (value & 255) << 16 | value & 0xff00 | value >> 16;
    });
    this.cells.width = this.cells.height = size;
    const image = new ImageData(size, size), pixels = new Uint32Array(image.data.buffer);
    for (let cell = 0; cell < held.length; cell++) pixels[cell] = words[held[cell]];
    for (let place = 0; place < size; place++) {
      // The diagonal shows the actual state of each node's process.
      const cell = place * (size + 1);
      const really = frozen[place] ? "frozen" : this.views.runs(place) ? "self" : "down";
      const value = parseInt(colour(really).slice(1), 16);
      pixels[cell] = 0xff000000 | (value & 255) << 16 | value & 0xff00 | value >> 16;
    }
    this.cells.getContext("2d").putImageData(image, 0, 0);
  }

  /** Returns the cell under the pointer and the nearest boundary between two nodes. */
  under(event) {
    const box = this.canvas.getBoundingClientRect();
    const { cell, blocks } = this.layout(box.width);
    const index = (at) => {
      const block = blocks.findLast((block) => block.at <= at) ?? blocks[0];
      return Math.max(0, Math.min(block.first + block.members - 1, block.first + Math.floor((at - block.at) / cell)));
    };
    const [x, y] = [event.clientX - box.left, event.clientY - box.top];
    return { cell: [index(y), index(x)], border: Math.max(1, index(y + cell / 2)) };
  }

  moved(event) {
    if (!this.views) return;
    const { cell, border } = this.under(event);
    if (this.from && this.partition && Math.abs(event.clientX - this.from.clientX) > LINE) {
      this.canvas.setPointerCapture(event.pointerId);
      this.line = border;
      this.draw();
    } else if (!this.from && event.pointerType === "mouse") {
      this.pick(...cell, false);
    }
  }

  released(event) {
    const { line } = this;
    this.from = this.line = null;
    if (line) this.partition(line);
    else if (this.views) this.choose(this.under(event).cell);
  }

  choose(cell) {
    this.chosen = cell;
    this.pick(...cell, true);
    this.draw();
  }

  key(event) {
    const way = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] }[event.key];
    if (!way || !this.views) return;
    event.preventDefault();
    const from = this.chosen ?? [0, 0];
    this.choose(way.map((by, axis) => Math.max(0, Math.min(this.views.size - 1, from[axis] + by))));
  }
}
