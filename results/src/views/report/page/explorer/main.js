// Starts the page's scripts, and follows its address. The page is complete without them.

import { loadHistory } from "../history.js";
import { parseState } from "./address.js";
import { enableControls, showOperations } from "./controls.js";
import { elements, required, targetOf } from "./dom.js";
import { Explorer } from "./explorer.js";
import { enableCopyButtons, enableFindingList } from "./findings.js";
import { goTo, isCurrentView, rememberFinding, rememberScrollPositions, revealTarget } from "./navigation.js";

/** Shows what the fragment names: an operation, an element such as a finding, or a state. @param {Explorer} explorer */
function followAddress(explorer) {
  explorer.address.reset();
  const fragment = location.hash.slice(1), index = /^op-(\d+)$/.exec(fragment)?.[1];
  if (index) {
    const position = explorer.operations.positionOf(Number(index));
    explorer.restore({ ...parseState(`op=${index}`), view: position < 0 ? null : explorer.rangeAround(position) });
    showOperations(explorer);
  } else if (fragment.includes("=")) {
    const state = parseState(fragment);
    explorer.restore(state);
    if (isCurrentView("timeline")) return;
    if (state.op !== null || Object.keys(state.filter).length) showOperations(explorer); else goTo(required("#view-timeline", HTMLElement));
  } else {
    revealTarget();
    if (fragment === "" || fragment === "view-timeline") explorer.restore(parseState(""));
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
  if (explorer.state.op !== null) showOperations(explorer);
  rememberFinding(explorer.proof?.finding);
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

/** The link `latest` lies one directory above its run's, and a browser does not resolve it. */
function correctParentLink() {
  if (!/\/latest\/[^/]*$/.test(location.pathname)) return;
  for (const link of elements("a.parent")) link.setAttribute("href", link.getAttribute("href")?.replace("../", "") ?? "");
}

// The script comes first in the page, so that the browser never lays out the views that are hidden.
document.documentElement.classList.add("scripted");
document.addEventListener("DOMContentLoaded", async () => {
  correctParentLink();
  enableCopyButtons();
  enableFindingList();
  rememberScrollPositions();
  window.addEventListener("hashchange", revealTarget);
  revealTarget();
  const ready = await startExplorer().then(() => "true", reportFailure);
  requestAnimationFrame(() => setTimeout(() => { document.documentElement.dataset.ready = ready; }));
});
