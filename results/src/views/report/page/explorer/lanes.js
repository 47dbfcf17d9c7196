// Draws the operations on a canvas: their density when zoomed out, labelled bars when zoomed in.
//
// The canvas is only as high as its scrolling box, and shows the rows that are scrolled into view. Outcomes differ in
// shape as well as colour: ok is a solid box, fail a dashed one, info a pointed one.

import { create, required } from "./dom.js";
import { ROWS_PER_LANE_MAX, layOutLanes } from "./layout.js";
import { rangeTicks } from "./range.js";

const ROW_HEIGHT = 22;
/** In a proof, a label stands above its bar: operations that lie seconds apart are too narrow to hold one. */
const CAPTIONED_ROW_HEIGHT = 37;
const BAR_INSET = 3;
const LETTER_WIDTH = 7.3;

export class Lanes {
  #operations;
  #box = required("#lanes", HTMLElement);
  #content = required("#lanes > div", HTMLElement);
  #labels = required("#lane-names", HTMLElement);
  #canvas = required("#timeline", HTMLCanvasElement);
  #pen = /** @type {CanvasRenderingContext2D} */ (this.#canvas.getContext("2d"));
  /** 1 for the operations that a finding cites. */
  #cited;
  #range = { from: 0, to: 1 };
  /** @type {import("./address.js").LaneField} */
  #field = "client";
  #layout;
  /** The proof whose operations have captions. @type {import("./proof.js").Proof|null} */
  #captioned = null;
  #width = 1;
  /** @type {Record<string, string>} */
  #colours = {};

  /** @param {import("../history.js").Operations} operations */
  constructor(operations) {
    this.#operations = operations;
    this.#cited = new Uint8Array(operations.count);
    for (const p of operations.findings.keys()) this.#cited[p] = 1;
    this.#layout = layOutLanes(operations, new Uint32Array(0), this.#range, this.#field, false);
  }

  get #rowHeight() {
    return this.#captioned ? CAPTIONED_ROW_HEIGHT : ROW_HEIGHT;
  }

  /**
   * @param {Uint32Array} matches @param {import("./range.js").TimeRange} range @param {import("./address.js").LaneField} field
   * @param {import("./proof.js").Proof|null} proof
   */
  layOut(matches, range, field, proof) {
    if (field !== this.#field) this.#box.scrollTop = 0;
    [this.#range, this.#field] = [range, field];
    this.#captioned = matches.length <= ROWS_PER_LANE_MAX ? proof : null;
    this.#layout = layOutLanes(this.#operations, matches, range, field, this.#captioned !== null);
    const rows = this.#layout.firstRows.at(-1) ?? 0;
    this.#content.style.height = `${rows * this.#rowHeight}px`;
    // Also for the operations that are out of range, or the box would shrink during a zoom.
    this.#box.style.setProperty("--proof-height", `${Math.max(rows, matches.length) * this.#rowHeight}px`);
    return this.#layout;
  }

  /** Scrolls an operation's row into view. @param {number} position */
  reveal(position) {
    const entry = this.#layout.positions.indexOf(position), { scrollTop, clientHeight } = this.#box;
    if (entry < 0) return;
    const y = this.#layout.rows[entry] * this.#rowHeight;
    if (y < scrollTop || y + this.#rowHeight > scrollTop + clientHeight) this.#box.scrollTop = y - clientHeight / 2;
  }

  /** The operation at or near a point of the window, or -1. @param {{clientX: number, clientY: number}} point */
  operationAt({ clientX, clientY }) {
    const { positions, rows } = this.#layout, { start, end } = this.#operations;
    const box = this.#canvas.getBoundingClientRect(), perPixel = (this.#range.to - this.#range.from) / this.#width;
    const us = this.#range.from + (clientX - box.left) * perPixel;
    const row = Math.floor((clientY - box.top + this.#box.scrollTop) / this.#rowHeight);
    let best = -1, least = 4 * perPixel;
    for (let i = 0; i < rows.length; i++) {
      if (rows[i] !== row) continue;
      const p = positions[i], distance = Math.max(start[p] - us, us - end[p], 0);
      // Among a crowd, the marked operation is the one that is meant.
      if (this.#layout.isDense && this.#cited[p] && distance < 4 * perPixel) return p;
      if (distance <= least) [best, least] = [p, distance];
    }
    return best;
  }

  /** @param {number} width In pixels. @param {number} selected A position, or -1. */
  draw(width, selected) {
    const { scrollTop: top, clientHeight: height } = this.#box, pen = this.#pen, scale = window.devicePixelRatio || 1;
    const { positions, rows, isDense } = this.#layout, style = getComputedStyle(this.#box);
    for (const name of ["ok", "ok-fill", "fail", "info", "info-fill", "bad", "ink", "soft", "rule", "paper", "mono"]) {
      this.#colours[name] = style.getPropertyValue(`--${name}`);
    }
    this.#width = width;
    Object.assign(this.#canvas, { width: Math.round(width * scale), height: Math.round(height * scale) });
    Object.assign(this.#canvas.style, { width: `${width}px`, height: `${height}px` });
    pen.setTransform(scale, 0, 0, scale, 0, -top * scale);
    pen.font = `12px ${this.#colours.mono}`;
    pen.textBaseline = "middle";
    const first = Math.floor(top / this.#rowHeight), last = Math.ceil((top + height) / this.#rowHeight);
    this.#drawGrid(top, height);
    if (isDense) this.#drawDensity(first, last);
    const marked = [], cited = this.#cited;
    for (let i = 0; i < rows.length; i++) {
      if (rows[i] < first || rows[i] >= last) continue;
      if (!isDense) this.#drawBar(positions[i], rows[i]);
      if (cited[positions[i]] || positions[i] === selected) marked.push(i);
    }
    for (const i of marked) if (cited[positions[i]]) this.#drawFinding(positions[i], rows[i]);
    if (this.#captioned) for (const i of marked) this.#drawCaption(positions[i], rows[i]);
    for (const i of marked) if (positions[i] === selected) this.#drawOutline(selected, rows[i], this.#colours.ink, 2);
    if (rows.length === 0) {
      pen.fillStyle = this.#colours.soft;
      pen.fillText("No match in this range.", 8, ROW_HEIGHT);
    }
  }

  /** A moment's pixel, kept near the canvas. @param {number} us */
  #x(us) {
    const x = (us - this.#range.from) / (this.#range.to - this.#range.from) * this.#width;
    return Math.min(Math.max(x, -10), this.#width + 10);
  }

  /** Where the part of a row begins that holds the bar. @param {number} row */
  #barTop(row) {
    return (row + 1) * this.#rowHeight - ROW_HEIGHT;
  }

  /** The ticks, and the rules and names of the lanes in view. @param {number} top @param {number} height */
  #drawGrid(top, height) {
    const { lanes, firstRows } = this.#layout, pen = this.#pen, labels = [];
    pen.fillStyle = this.#colours.rule;
    for (const us of rangeTicks(this.#range, this.#width).moments) pen.fillRect(Math.round(this.#x(us)), top, 1, height);
    for (let at = 0; at < lanes.length && firstRows[at] * this.#rowHeight < top + height; at++) {
      const bottom = firstRows[at + 1] * this.#rowHeight;
      if (bottom <= top) continue;
      pen.fillRect(0, bottom - 1, this.#width, 1);
      const name = this.#operations.names[this.#field][lanes[at]] || `no ${this.#field}`, label = create("span", "", name);
      label.title = name;
      label.style.top = `${Math.min(Math.max(firstRows[at] * this.#rowHeight, top), bottom - this.#rowHeight) - top}px`;
      labels.push(label);
    }
    this.#labels.replaceChildren(...labels);
  }

  /** Shades each pixel by how many operations touch it. @param {number} first @param {number} last Rows. */
  #drawDensity(first, last) {
    const { positions, rows } = this.#layout, { start, end, outcome } = this.#operations, pen = this.#pen;
    const { from, to } = this.#range, width = Math.ceil(this.#width), perUs = this.#width / (to - from), stride = width + 2;
    // First the change at each pixel, then its running sum: a long operation costs no more than a short one.
    const counts = new Int32Array((last - first) * 3 * stride);
    for (let i = 0; i < rows.length; i++) {
      if (rows[i] < first || rows[i] >= last) continue;
      const p = positions[i], line = ((rows[i] - first) * 3 + outcome[p]) * stride;
      counts[line + (start[p] > from ? (start[p] - from) * perUs | 0 : 0)]++;
      counts[line + 1 + (end[p] < to ? (end[p] - from) * perUs | 0 : width)]--;
    }
    let most = 1;
    for (let i = 1; i < counts.length; i++) most = Math.max(most, counts[i] += counts[i - 1]);
    // ok is the body of the row, fail a line under it, info a band through it.
    const shapes = [{ name: "ok", y: 3, height: 13 }, { name: "fail", y: 17, height: 3 }, { name: "info", y: 6, height: 7 }];
    for (let line = 0; line < (last - first) * 3; line++) {
      const { name, y, height } = shapes[line % 3], rowTop = (first + Math.floor(line / 3)) * ROW_HEIGHT;
      const shades = name === "ok" ? 5 : 1;
      pen.fillStyle = this.#colours[name];
      for (let x = 0, since = 0, shade = 0; x < stride; x++) {
        const next = Math.ceil(Math.sqrt(counts[line * stride + x] / most) * shades);
        if (next === shade) continue;
        pen.globalAlpha = 0.1 + 0.9 * shade / shades;
        if (shade > 0) pen.fillRect(since, rowTop + y, x - since, height);
        [since, shade] = [x, next];
      }
    }
    pen.globalAlpha = 1;
  }

  /** @param {number} p @param {number} row */
  #drawBar(p, row) {
    const { start, end, outcome, names } = this.#operations, pen = this.#pen, name = names.outcome[outcome[p]];
    const x = this.#x(start[p]), width = Math.max(this.#x(end[p]) - x, 1);
    const y = this.#barTop(row) + BAR_INSET - 0.5, height = ROW_HEIGHT - 2 * BAR_INSET;
    pen.strokeStyle = this.#colours[name];
    pen.fillStyle = this.#colours[`${name}-fill`] ?? this.#colours.paper;
    pen.setLineDash(name === "fail" ? [3, 2] : []);
    const point = name === "info" ? Math.min(width, 7) : 0;
    pen.beginPath();
    pen.moveTo(x, y);
    pen.lineTo(x + width - point, y);
    pen.lineTo(x + width, y + height / 2);
    pen.lineTo(x + width - point, y + height);
    pen.lineTo(x, y + height);
    pen.closePath();
    pen.fill();
    pen.stroke();
    pen.setLineDash([]);
    const left = Math.max(x, 0) + (this.#cited[p] ? 14 : 4), right = Math.min(x + width - point, this.#width);
    const letters = Math.floor((right - left - 2) / LETTER_WIDTH);
    if (letters < 1 || this.#captioned) return;
    pen.fillStyle = this.#colours.ink;
    pen.fillText(this.#fittedLabel(p, letters), left, y + height / 2 + 1);
  }

  /** The longest label of an operation that has at most so many letters. @param {number} p @param {number} letters */
  #fittedLabel(p, letters) {
    const other = this.#field === "key" ? "client" : "key";
    const context = this.#operations.names[other][this.#operations[other][p]];
    const label = this.#operations.label(p);
    const full = context ? `${label} · ${context}` : label;
    // A number that is cut short reads as another number, so a label loses whole values only.
    const firstValues = label.slice(0, Math.max(letters - 1, 0)).match(/^.*,/)?.map(values => `${values}…`) ?? [];
    const forms = [full, label, label.replace(/^(\w)\S*/, "$1"), ...firstValues, label.split(" ")[0], label.slice(0, 1)];
    return forms.find(form => form.length <= letters) ?? "";
  }

  /** Above the start of the bar, or as near to it as fits. @param {number} p @param {number} row */
  #drawCaption(p, row) {
    const pen = this.#pen;
    const isWrong = this.#captioned?.wrong.includes(this.#operations.index[p]);
    const sign = isWrong ? "✗ " : "";
    const text = sign + this.#fittedLabel(p, Math.floor(this.#width / LETTER_WIDTH) - sign.length);
    const x = Math.min(this.#x(this.#operations.start[p]), this.#width - pen.measureText(text).width);
    pen.fillStyle = isWrong ? this.#colours.bad : this.#colours.ink;
    pen.fillText(text, Math.max(x, 0), this.#barTop(row) - 6);
  }

  /** @param {number} p @param {number} row */
  #drawFinding(p, row) {
    // The sign stays whole at either edge.
    const x = Math.max(Math.min(this.#x(this.#operations.start[p]), this.#width - 10), 0);
    const pen = this.#pen, y = this.#barTop(row) + BAR_INSET - 1;
    this.#drawOutline(p, row, this.#colours.bad, 0);
    pen.fillStyle = this.#colours.bad;
    pen.fillRect(x, y, 10, ROW_HEIGHT - 2 * BAR_INSET + 1);
    pen.fillStyle = this.#colours.paper;
    pen.fillText("!", x + 1.5, y + ROW_HEIGHT / 2 - 1);
  }

  /** @param {number} p @param {number} row @param {string} colour @param {number} gap */
  #drawOutline(p, row, colour, gap) {
    const { start, end } = this.#operations, pen = this.#pen, x = this.#x(start[p]), inset = BAR_INSET - gap;
    pen.strokeStyle = colour;
    pen.lineWidth = 2;
    const width = Math.max(this.#x(end[p]) - x, this.#cited[p] ? 10 : 2);
    pen.strokeRect(x - gap, this.#barTop(row) + inset - 0.5, width + 2 * gap, ROW_HEIGHT - 2 * inset);
    pen.lineWidth = 1;
  }
}
