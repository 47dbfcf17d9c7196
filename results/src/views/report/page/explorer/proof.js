// The proof of one finding on the timeline: its operations, their range, and the line that names it.

import { required, setText } from "./dom.js";
import { padRange } from "./range.js";

/**
 * @typedef {object} Proof
 * @property {string} finding Its number.
 * @property {Set<number>} positions
 * @property {number[]} wrong The history indexes of the wrong responses. The finding's text is about the first.
 */

/**
 * Null unless the page has that finding and some of its operations.
 * @param {import("../history.js").Operations} operations @param {string|undefined} finding @returns {Proof|null}
 */
export function proofOf(operations, finding) {
  const button = document.getElementById(`finding-${finding}`)?.querySelector("[data-proof]");
  if (!finding || !(button instanceof HTMLElement)) return null;
  const [proof, wrong] = [button.dataset.proof, button.dataset.wrong].map(list => list?.match(/\d+/g)?.map(Number) ?? []);
  const indexes = new Set(proof);
  const cited = [...operations.findings.keys()];
  const positions = new Set(cited.filter(p => indexes.has(operations.index[p])));
  return positions.size ? { finding, positions, wrong } : null;
}

/** @param {import("../history.js").Operations} operations @param {Proof} proof */
export function proofRange({ start, end, completion }, { positions }) {
  let from = Infinity;
  let to = 0;
  for (const p of positions) {
    from = Math.min(from, start[p]);
    // An operation without a response lasts to the end of the run, which would shrink the others to nothing.
    to = Math.max(to, completion[p] < 0 ? start[p] : end[p]);
  }
  return padRange(from, to, 0.1);
}

/** Says whose operations the lanes show, and leads back there. @param {Proof|null} proof @param {string[]} anomalies */
export function drawProofHeading(proof, anomalies) {
  required("#explorer", HTMLElement).classList.toggle("explorer-proof", proof !== null);
  if (!proof) return;
  const link = required("#proof-heading a", HTMLAnchorElement);
  link.href = `#finding-${proof.finding}`;
  setText(link, `Finding ${proof.finding}: ${anomalies[Number(proof.finding) - 1]}`);
}
