// The panel about the selected operation.

import { create, elements, required } from "./dom.js";
import { OUTCOME_SIGNS, formatDuration, formatMoment } from "./format.js";

/** @type {Record<string, string>} */
const OUTCOME_MEANINGS = { ok: "ok", fail: "fail: not applied", info: "info: may or may not have been applied" };
const KEY_BUTTONS_MAX = 6;

/**
 * @param {import("../history.js").Operations} operations @param {number|null} index A history index.
 * @param {import("./tracks.js").Tracks} tracks
 */
export function drawDetail(operations, index, tracks) {
  const panel = required("#detail", HTMLElement), position = index === null ? -1 : operations.positionOf(index);
  if (position < 0) {
    const missing = `No operation on this page has index ${index}. ${operations.omitted.count ? operations.omitted.sentence : ""}`;
    panel.replaceChildren(create("p", "small", index === null ? "Select an operation in the lanes or the table." : missing));
    return;
  }
  const op = operations.operation(position), isOpen = op.completion < 0;
  // An operation without a response overlaps the rest of the run, which says nothing about it.
  const until = isOpen ? op.start : op.end;
  const faults = tracks.during("[data-active]", op.start, until).map(fault => fault.title);
  const claims = tracks.during("[data-partition]", op.start, until);
  /** @param {HTMLElement} claim */
  const isOwn = claim => claim.dataset.partition === op.partition;
  // If the operation's partition has no track, any of the leaders may have served it.
  const hasTrack = tracks.during("[data-partition]", 0, Infinity).some(isOwn);
  const leaders = (hasTrack ? claims.filter(isOwn) : claims).map(claim => claim.title);
  /** @type {[string, ...(string|Node)[]][]} */
  const fields = [
    ["findings", ...op.findings.map(number => link(`#finding-${number}`, `finding ${number}: ${operations.anomalies[number - 1]}`))],
    ["outcome", create("span", `explorer-${op.outcome}`, `${OUTCOME_SIGNS[op.outcome]} ${OUTCOME_MEANINGS[op.outcome]}`)],
    ["error", op.error],
    ["client", op.client],
    ["node", op.node],
    ["call", [op.api, op.api ? `(${op.f})` : op.f, op.eventual ? "eventually consistent" : ""].join(" ").trim()],
    [op.keys.length > 1 ? "keys" : "key", op.keys.join(", ")],
    ["partition", op.partition],
    ["via", op.via],
    ["argument", op.argument],
    ["result", op.result],
    ["old image", op.observed],
    ["invoked", `${formatMoment(op.start)}, index ${op.index}`],
    ["completed", isOpen ? "no response" : `${formatMoment(op.end)}, index ${op.completion}, after ${formatDuration(op.end - op.start)}`],
    ["faults", ...faults.length || !document.querySelector(".track.faults") ? faults : ["none active"]],
    ["leader", ...leaders.length || !document.querySelector(".track.leaders") ? leaders : ["none known"]],
  ];
  const list = create("dl", "");
  for (const [name, ...values] of fields) {
    if (values[0]) list.append(create("dt", "", name), create("dd", "", ...values.slice(0, 50).map(value => create("div", "", value))));
  }
  const keys = op.keys.slice(0, KEY_BUTTONS_MAX);
  const actions = create("p", "explorer-actions",
    ...keys.map(key => filterButton("key", key, keys.length > 1 ? `Only key ${key}` : "Only this key")),
    op.client ? filterButton("client", op.client, "Only this client") : "", Object.assign(link("", "Link"), { id: "detail-link" }));
  panel.replaceChildren(create("h3", "", `Operation ${op.index}: ${op.label}`), actions, list, ...exchangesOf(op.index));
}

/** Copies of an operation's requests and responses, from the first finding that has them. @param {number} index */
function exchangesOf(index) {
  const all = elements(`article.finding .exchange[data-op="${index}"]`), finding = all[0]?.closest("article");
  if (!finding) {
    const hasAny = document.querySelector(".exchange[data-op]") !== null;
    return hasAny ? [create("p", "small", "Requests and responses are kept only for the operations of findings.")] : [];
  }
  return all.filter(exchange => finding.contains(exchange)).map((exchange, at) => {
    const copy = /** @type {HTMLElement} */ (exchange.cloneNode(true));
    copy.toggleAttribute("open", at === 0);
    return copy;
  });
}

/** @param {string} href @param {string} text */
function link(href, text) {
  return Object.assign(create("a", "", text), { href });
}

/** @param {string} field @param {string} value @param {string} text */
function filterButton(field, value, text) {
  const button = create("button", "", text);
  Object.assign(button.dataset, { only: field, value });
  return button;
}
