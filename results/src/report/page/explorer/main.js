// Starts the page's scripts, and follows its address. The page is complete without them.

import { loadHistory } from "../history.js";
import { parseState } from "./address.js";
import { enableControls, showOperations } from "./controls.js";
import { elements, required, targetOf } from "./dom.js";
import { Explorer } from "./explorer.js";
import { enableCopyButtons, revealTarget } from "./links.js";

/** Shows what the fragment names: an operation, an element such as a finding, or a state. @param {Explorer} explorer */
function followAddress(explorer) {
  explorer.address.reset();
  const fragment = location.hash.slice(1), index = /^op-(\d+)$/.exec(fragment)?.[1];
  if (index) {
    const position = explorer.operations.positionOf(Number(index));
    explorer.restore({ ...parseState(`op=${index}`), view: position < 0 ? null : explorer.rangeAround(position) });
    showOperations();
  } else if (!revealTarget()) {
    explorer.restore(parseState(fragment));
    const { top, bottom } = required(".over-time", HTMLElement).getBoundingClientRect();
    if (fragment.includes("=") && (top > window.innerHeight / 2 || bottom < 0)) showOperations();
  }
}

async function startExplorer() {
  const operations = await loadHistory();
  // Without scripts, `#op-N` leads to a row of a finding's table; with them, to the explorer.
  for (const row of elements("tr[id^=op-]")) row.removeAttribute("id");
  for (const part of elements("[data-explorer]")) part.hidden = false;
  const explorer = new Explorer(operations);
  enableControls(explorer);
  window.removeEventListener("hashchange", revealTarget);
  window.addEventListener("hashchange", () => followAddress(explorer));
  document.addEventListener("click", event => {
    const href = targetOf(event, "a[href^='#']")?.getAttribute("href");
    if (!href) return;
    explorer.address.flush();
    // A link to the current address fires no event.
    if (href === location.hash) followAddress(explorer);
  });
  followAddress(explorer);
  explorer.draw();
}

/** @param {unknown} error */
function reportFailure(error) {
  for (const part of elements("[data-explorer]")) part.hidden = true;
  const note = required("#explorer-error", HTMLElement);
  note.textContent = `This browser cannot decode the operations in this page (${error}). Zoom and search need Chrome 103, ` +
    "Firefox 113, Safari 16.4 or later, and an undamaged file. The rest of the report is complete.";
  note.hidden = false;
  return "failed";
}

enableCopyButtons();
window.addEventListener("hashchange", revealTarget);
revealTarget();
startExplorer().then(() => "true", reportFailure).then(ready => {
  requestAnimationFrame(() => setTimeout(() => { document.documentElement.dataset.ready = ready; }));
});
