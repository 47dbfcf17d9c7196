// The explorer's state in the URL's fragment: `#view=1.5,2&lanes=key&node=n1&op=17`. Times there are seconds.

/** @typedef {"text"|"key"|"value"|"client"|"node"|"api"|"f"|"outcome"|"from"|"to"} FilterName */
/**
 * As typed: `from` and `to` are seconds. `finding` is a number, and keeps that finding's proof. The form has no field for it,
 * so a new search covers all operations.
 * @typedef {Partial<Record<FilterName|"finding", string>>} FilterFields
 */
/** @typedef {"client"|"node"|"key"} LaneField */
/**
 * @typedef {object} ExplorerState
 * @property {import("./range.js").TimeRange|null} view Null for the whole run.
 * @property {LaneField} lanes
 * @property {FilterFields} filter
 * @property {number|null} op The history index of the selected operation.
 */

/** @type {FilterName[]} */
export const FILTER_NAMES = ["text", "key", "value", "client", "node", "api", "f", "outcome", "from", "to"];

/** @param {string|null|undefined} seconds @returns {number|undefined} */
export function parseSeconds(seconds) {
  const us = seconds?.trim() ? Math.round(Number(seconds) * 1e6) : NaN;
  return Number.isFinite(us) ? us : undefined;
}

/** Whatever is malformed gets its default. @param {string} fragment Without the `#`. @returns {ExplorerState} */
export function parseState(fragment) {
  const fields = new URLSearchParams(fragment), lanes = fields.get("lanes"), op = fields.get("op") ?? "";
  const [from, to] = (fields.get("view") ?? "").split(",").map(parseSeconds);
  /** @type {FilterFields} */
  const filter = {};
  for (const name of FILTER_NAMES) {
    const value = fields.get(name)?.slice(0, 4096), isTime = name === "from" || name === "to";
    if (value && !(isTime && parseSeconds(value) === undefined)) filter[name] = value;
  }
  const finding = fields.get("finding") ?? "";
  if (/^\d+$/.test(finding)) filter.finding = finding;
  return {
    view: from !== undefined && to !== undefined && from < to ? { from, to } : null,
    lanes: lanes === "node" || lanes === "key" ? lanes : "client",
    filter,
    op: /^\d+$/.test(op) ? Number(op) : null,
  };
}

/** @param {ExplorerState} state @returns {string} */
export function formatState({ view, lanes, filter, op }) {
  const fields = new URLSearchParams();
  if (view) fields.set("view", [view.from, view.to].map(us => Math.round(us) / 1e6).join(","));
  // Always present: an empty fragment would name the top of the page.
  fields.set("lanes", lanes);
  for (const name of FILTER_NAMES) if (filter[name]) fields.set(name, filter[name]);
  if (filter.finding) fields.set("finding", filter.finding);
  if (op !== null) fields.set("op", String(op));
  return `#${String(fields).replaceAll("%2C", ",")}`;
}

/** Writes states to the browser's history. A gesture, such as typing or scrolling, gets one entry. */
export class AddressBar {
  #gesture = "";
  #timer = 0;
  /** @type {string|null} */
  #pending = null;

  /** @param {ExplorerState} state @param {string} gesture Empty for a single step. */
  record(state, gesture) {
    const fragment = formatState(state);
    if (gesture && gesture === this.#gesture) {
      // Browsers limit how often the address may change.
      this.#pending = fragment;
      this.#timer ||= window.setTimeout(() => this.flush(), 350);
      return;
    }
    this.flush();
    if (fragment === location.hash) return;
    this.#gesture = gesture;
    this.#write("pushState", fragment);
  }

  flush() {
    if (this.#pending !== null) this.#write("replaceState", this.#pending);
    this.#cancel();
  }

  /** Call when the address has changed by other means. */
  reset() {
    this.#cancel();
    this.#gesture = "";
  }

  #cancel() {
    clearTimeout(this.#timer);
    this.#timer = 0;
    this.#pending = null;
  }

  /** @param {"pushState"|"replaceState"} method @param {string} fragment */
  #write(method, fragment) {
    try {
      history[method](null, "", fragment);
    } catch {
      // A sandboxed frame may refuse. The explorer works without an address.
    }
  }
}
