// The matching operations as a paged table: the canvas's equivalent for keyboards and screen readers.

import { create, elements, required, setText } from "./dom.js";
import { OUTCOME_SIGNS, formatCount, formatDuration, formatTime } from "./format.js";

const PAGE_ROWS = 12;

/** How many of the ascending positions lie before one. @param {Uint32Array} matches @param {number} position */
export function rankOf(matches, position) {
  let low = 0, high = matches.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (matches[middle] < position) low = middle + 1; else high = middle;
  }
  return low;
}

export class MatchTable {
  #operations;
  #body = required("#match-rows", HTMLElement);
  #label = required("#match-page", HTMLElement);
  /** @type {Uint32Array} */
  #matches = new Uint32Array(0);
  #page = -1;
  #selected = -1;

  /** @param {import("../history.js").Operations} operations */
  constructor(operations) {
    this.#operations = operations;
    for (const button of elements("[data-page]")) {
      button.addEventListener("click", () => this.#turnTo(this.#page + Number(button.dataset.page)));
    }
  }

  /** @param {Uint32Array} matches @param {number} selected @param {number} shown The position whose page to show. */
  draw(matches, selected, shown) {
    if (matches !== this.#matches) this.#page = -1;
    [this.#matches, this.#selected] = [matches, selected];
    this.#turnTo(Math.floor(rankOf(matches, shown) / PAGE_ROWS));
  }

  /** @param {number} wanted */
  #turnTo(wanted) {
    const { length } = this.#matches, page = Math.max(Math.min(wanted, Math.ceil(length / PAGE_ROWS) - 1), 0);
    if (page !== this.#page) {
      const first = page * PAGE_ROWS, positions = [...this.#matches.subarray(first, first + PAGE_ROWS)];
      this.#body.replaceChildren(...positions.map(position => this.#row(position)));
      const [from, to, all] = [first + 1, first + positions.length, length].map(formatCount);
      setText(this.#label, length ? `${from} to ${to} of ${all}` : "No operation matches.");
      this.#page = page;
    }
    for (const row of elements("tr", this.#body)) {
      row.setAttribute("aria-current", String(Number(row.dataset.position) === this.#selected));
    }
  }

  /** @param {number} p */
  #row(p) {
    const { index, start, end, completion, names, findings } = this.#operations;
    /** @param {"client"|"node"|"key"|"api"|"outcome"} field */
    const name = field => names[field][this.#operations[field][p]];
    /** @param {string} text */
    const cell = text => Object.assign(create("td", "", text), { title: text });
    const button = create("button", "", String(index[p])), outcome = name("outcome");
    button.setAttribute("aria-label", `show operation ${index[p]}`);
    const others = this.#operations.keysOf(p).length - 1;
    const row = create("tr", "",
      create("td", "", button, findings.has(p) ? create("b", "explorer-cited", " ! finding") : ""),
      create("td", "number", formatTime(start[p])),
      create("td", "number", completion[p] < 0 ? "no response" : formatDuration(end[p] - start[p])),
      ...[name("client"), name("node"), name("key") + (others > 0 ? ` +${others}` : ""), this.#operations.label(p)].map(cell),
      create("td", `explorer-${outcome}`, `${OUTCOME_SIGNS[outcome]} ${outcome}`));
    row.dataset.position = String(p);
    return row;
  }
}
