// The explorer's state (range, lanes, filters, selection), and the drawing of everything that depends on it.

import { AddressBar, formatState, parseState } from "./address.js";
import { Charts } from "./charts.js";
import { drawDetail } from "./detail.js";
import { required, setText } from "./dom.js";
import { FilterForm, toOperationFilter } from "./filters.js";
import { formatCount } from "./format.js";
import { Lanes } from "./lanes.js";
import { MatchTable, rankOf } from "./matches.js";
import { isCurrentView } from "./navigation.js";
import { drawProofHeading, proofOf, proofRange } from "./proof.js";
import { clampRange, padRange } from "./range.js";
import { Tracks } from "./tracks.js";

export class Explorer {
  address = new AddressBar();
  state = parseState("");
  /** The proof to which the filter limits the operations. @type {import("./proof.js").Proof|null} */
  proof = null;
  #tracks = new Tracks();
  #table;
  #form;
  #query = { filter: "", matches: /** @type {Uint32Array} */ (new Uint32Array(0)) };
  /** What the last frame showed, so that the next one redraws only what changed. */
  #drawn = { view: "", filter: "", lanes: "", op: /** @type {number|null} */ (NaN) };
  #frame = 0;

  /** @param {import("../history.js").Operations} operations */
  constructor(operations) {
    this.operations = operations;
    this.runUs = Math.max(operations.series.run_us, 1);
    this.lanes = new Lanes(operations);
    this.charts = new Charts(operations);
    this.#table = new MatchTable(operations);
    this.#form = new FilterForm(operations.names, (filter, gesture) => this.change({ filter }, gesture));
  }

  get range() {
    return this.state.view ?? { from: 0, to: this.runUs };
  }

  /** The selected operation's position, or -1. */
  get selected() {
    return this.state.op === null ? -1 : this.operations.positionOf(this.state.op);
  }

  get matches() {
    const filter = JSON.stringify(this.state.filter);
    if (filter !== this.#query.filter) {
      const { proof } = this;
      const matches = this.operations.select(toOperationFilter(this.state.filter));
      this.#query = { filter, matches: proof ? matches.filter(p => proof.positions.has(p)) : matches };
    }
    return this.#query.matches;
  }

  /** Shows a state without recording it. @param {import("./address.js").ExplorerState} state */
  restore(state) {
    const view = state.view && clampRange(state.view, this.runUs);
    this.state = { ...state, view: view && view.to - view.from < this.runUs ? view : null };
    if (state.filter.finding !== this.proof?.finding) this.proof = proofOf(this.operations, state.filter.finding);
    drawProofHeading(this.proof, this.operations.anomalies);
    this.#form.show(state.filter);
    required(`[name=lanes][value=${state.lanes}]`, HTMLInputElement).checked = true;
    // The tab leads back to this state from other views.
    const fragment = formatState(this.state), isInitial = fragment === formatState(parseState(""));
    required("[data-view=view-timeline]", HTMLElement).setAttribute("href", isInitial ? "#view-timeline" : fragment);
    this.redraw();
  }

  /** @param {Partial<import("./address.js").ExplorerState>} changes @param {string} [gesture] */
  change(changes, gesture = "") {
    this.restore({ ...this.state, ...changes });
    this.address.record(this.state, gesture);
  }

  /** @param {import("./range.js").TimeRange} view @param {string} [gesture] */
  setRange(view, gesture) {
    this.change({ view }, gesture);
  }

  /** A range that shows an operation among its neighbours. @param {number} position */
  rangeAround(position) {
    return padRange(this.operations.start[position], this.operations.end[position], 2);
  }

  /** @param {number} position */
  zoomTo(position) {
    if (position >= 0) this.change({ op: this.operations.index[position], view: this.rangeAround(position) });
  }

  /**
   * Shows only a finding's proof, and selects the wrong response. Of a finding without operations, it shows the period.
   * @param {string} finding @param {import("./range.js").TimeRange} period
   */
  showFinding(finding, period) {
    const proof = proofOf(this.operations, finding);
    if (proof) this.change({ view: proofRange(this.operations, proof), filter: { finding }, op: proof.wrong[0] ?? null });
    else this.change({ view: padRange(period.from, period.to, 0.1), filter: {}, op: null });
  }

  /** Selects the next or previous match, and pans to it if it is out of view. @param {1|-1} direction */
  step(direction) {
    const { matches, selected, range, operations: { start, end, index } } = this;
    if (matches.length === 0) return;
    const rank = rankOf(matches, selected < 0 ? this.#firstInView() : selected);
    const next = direction < 0 ? rank - 1 : rank + Number(matches[rank] === selected);
    const p = matches[(next + matches.length) % matches.length], span = range.to - range.from;
    const from = start[p] - Math.max(span - (end[p] - start[p]), span / 5) / 2;
    const isInView = start[p] >= range.from && (end[p] <= range.to || start[p] < range.from + span / 2);
    this.change({ op: index[p], view: isInView ? range : { from, to: from + span } }, "step");
  }

  redraw() {
    this.#frame ||= requestAnimationFrame(() => this.draw());
  }

  draw() {
    cancelAnimationFrame(this.#frame);
    this.#frame = 0;
    this.#tracks.drawWindow(this.range, this.runUs);
    if (!isCurrentView("timeline")) return;
    const { matches, range, selected, state: { lanes, op } } = this, before = this.#drawn;
    const width = Math.max(required(".explorer-head .plot", HTMLElement).clientWidth, 1), focused = document.activeElement;
    const now = this.#drawn = { view: `${range.from} ${range.to} ${width}`, filter: this.#query.filter, lanes, op };
    if (now.view !== before.view) {
      this.#tracks.draw(range, this.runUs, width);
      this.charts.draw(range, this.runUs);
    }
    const hasMoved = now.view !== before.view || now.filter !== before.filter || lanes !== before.lanes;
    if (hasMoved) this.#drawCounts(this.lanes.layOut(matches, range, lanes, this.proof));
    if (op !== before.op) drawDetail(this.operations, op, this.#tracks);
    document.getElementById("detail-link")?.setAttribute("href", formatState(this.state));
    if (hasMoved || op !== before.op) {
      const { start, end } = this.operations;
      const follows = selected >= 0 && (op !== before.op || (start[selected] <= range.to && end[selected] >= range.from));
      if (follows) this.lanes.reveal(selected);
      this.#table.draw(matches, selected, follows ? selected : this.#firstInView());
    }
    this.lanes.draw(width, selected);
    // The keys must go on working when the focused element has been replaced, or has left the range.
    if (focused?.getClientRects().length === 0) required("#lanes", HTMLElement).focus({ preventScroll: true });
  }

  /** The first match that begins in or after the range, else the first of all. */
  #firstInView() {
    const { matches, range: { from }, operations: { start } } = this;
    for (let i = 0; i < matches.length; i++) if (start[matches[i]] >= from) return matches[i];
    return 0;
  }

  /** @param {import("./layout.js").LaneLayout} layout */
  #drawCounts({ inView, lanes, isByFirstKey }) {
    const status = required("#matches", HTMLElement), { length } = this.matches, { count } = this.operations;
    status.dataset.count = String(length);
    setText(status, `${formatCount(length)} of ${formatCount(count)} operations match`);
    const where = `${formatCount(inView)} in view, in ${formatCount(lanes.length)} ${lanes.length === 1 ? "lane" : "lanes"}`;
    setText(required("#in-view", HTMLElement), isByFirstKey ? `${where}, each under its first key` : where);
  }
}
