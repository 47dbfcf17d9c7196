// Connects the buttons, the keys and the pointer to the explorer.

import { parseState } from "./address.js";
import { elements, required, setText, targetOf } from "./dom.js";
import { formatDuration, formatMoment } from "./format.js";
import { enableGestures, plotFraction } from "./gestures.js";
import { goTo, isCurrentView, reveal } from "./navigation.js";
import { padRange, panRange, zoomRange } from "./range.js";

/** The command of each key. @type {Record<string, string>} */
const SHORTCUTS = {
  "+": "in", "=": "in", w: "in", "-": "out", s: "out", 0: "all", a: "earlier", ArrowLeft: "earlier", d: "later",
  ArrowRight: "later", n: "next", p: "previous", f: "fit", "/": "search", Escape: "deselect",
};

/**
 * Brings the lanes onto the screen, with the filters if both fit. A proof begins at its heading instead.
 * @param {import("./explorer.js").Explorer} explorer
 */
export function showOperations(explorer) {
  const part = required("#explorer", HTMLElement);
  const lanes = required("#lanes", HTMLElement);
  reveal(part);
  // Drawing decides the heights of the lanes and of the axis above them.
  explorer.draw();
  scrollBelowAxis(explorer.proof ? required("#proof-heading", HTMLElement) : part);
  if (lanes.getBoundingClientRect().bottom > window.innerHeight) lanes.scrollIntoView({ block: "end" });
  lanes.focus({ preventScroll: true });
}

/** The axis sticks to the top of the window, and its height depends on the window's width. @param {Element} target */
function scrollBelowAxis(target) {
  target.scrollIntoView();
  const covers = elements(".navigator, .explorer-head").map(cover => cover.getBoundingClientRect().bottom);
  window.scrollBy(0, target.getBoundingClientRect().top - Math.max(...covers) - 4);
}

/** @param {import("./explorer.js").Explorer} explorer */
export function enableControls(explorer) {
  enableCommands(explorer);
  enablePointer(explorer);
  enableOverview(explorer);
  for (const radio of elements("[name=lanes]")) {
    radio.addEventListener("change", () => explorer.change({ lanes: parseState(`lanes=${radio.getAttribute("value")}`).lanes }));
  }
  required("#match-rows", HTMLElement).addEventListener("click", event => {
    explorer.zoomTo(Number(targetOf(event, "tr")?.dataset.position ?? -1));
  });
  required("#detail", HTMLElement).addEventListener("click", event => {
    const { only, value } = targetOf(event, "[data-only]")?.dataset ?? {};
    if (only) explorer.change({ filter: { [only]: value } });
  });
  for (const button of elements("[data-show-from]")) {
    button.hidden = false;
    button.addEventListener("click", () => {
      const { showFrom, showTo, finding = "" } = button.dataset;
      explorer.showFinding(finding, { from: Number(showFrom), to: Number(showTo) });
      // A crash or a slow recovery is on the tracks above the lanes.
      if (explorer.proof) showOperations(explorer); else goTo(required("#view-timeline", HTMLElement));
    });
  }
  for (const button of elements("[data-show-key]")) {
    button.hidden = false;
    button.addEventListener("click", () => {
      explorer.change({ view: null, filter: { key: button.dataset.showKey }, op: null });
      showOperations(explorer);
    });
  }
  const redraw = () => explorer.redraw();
  required("#lanes", HTMLElement).addEventListener("scroll", redraw, { passive: true });
  new ResizeObserver(redraw).observe(required("#lanes", HTMLElement));
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", redraw);
}

/** @param {import("./explorer.js").Explorer} explorer */
function enableCommands(explorer) {
  const search = required("#search", HTMLInputElement);
  /** @type {Record<string, () => void>} */
  const commands = {
    in: () => explorer.setRange(zoomRange(explorer.range, 2), "zoom"),
    out: () => explorer.setRange(zoomRange(explorer.range, 0.5), "zoom"),
    all: () => explorer.change({ view: null }),
    earlier: () => explorer.setRange(panRange(explorer.range, -0.25), "pan"),
    later: () => explorer.setRange(panRange(explorer.range, 0.25), "pan"),
    next: () => explorer.step(1),
    previous: () => explorer.step(-1),
    fit: () => explorer.zoomTo(explorer.selected),
    search: () => search.focus(),
    deselect: () => explorer.change({ op: null }),
    clear: () => explorer.change({ filter: {} }),
    limit: () => {
      const [from, to] = [explorer.range.from, explorer.range.to].map(us => String(Math.round(us) / 1e6));
      explorer.change({ filter: { ...explorer.state.filter, from, to } });
    },
  };
  for (const button of elements("[data-command]")) button.addEventListener("click", commands[button.dataset.command ?? ""]);
  document.addEventListener("keydown", event => {
    if (!isCurrentView("timeline") || event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
    let command = SHORTCUTS[event.key];
    if (targetOf(event, "select, input:not([type=radio])")) {
      command = event.key !== "Enter" || targetOf(event, "select") ? "" : event.shiftKey ? "previous" : "next";
    } else if (event.key.startsWith("Arrow") && targetOf(event, "input, .scroll")) {
      return;
    }
    if (!command) return;
    event.preventDefault();
    commands[command]();
  });
}

/** @param {import("./explorer.js").Explorer} explorer */
function enablePointer(explorer) {
  const { operations, lanes } = explorer, readout = required("#readout", HTMLElement), hint = readout.textContent ?? "";
  const cursors = elements(".explorer-cursor");
  /** @param {MouseEvent} event */
  const pointedAt = event => targetOf(event, "#timeline") ? lanes.operationAt(event) : -1;
  const tracks = required("#tracks", HTMLElement);
  /** @param {PointerEvent} event */
  const describe = event => {
    const fraction = plotFraction(tracks, event.clientX), { from, to } = explorer.range, us = from + fraction * (to - from);
    const isInside = event.type !== "pointerleave" && fraction >= 0 && fraction <= 1;
    for (const cursor of cursors) {
      cursor.hidden = !isInside;
      cursor.style.left = `${fraction * 100}%`;
    }
    // A finger cannot hover, so what it tapped stays.
    if (!isInside) return setText(readout, event.pointerType === "touch" ? readout.textContent ?? "" : hint);
    const p = event.buttons ? -1 : pointedAt(event);
    let text = targetOf(event, "[title]")?.title ?? explorer.charts.describe(us);
    if (p >= 0) {
      const [client, key, node, outcome] = /** @type {const} */ (["client", "key", "node", "outcome"])
        .map(field => operations.names[field][operations[field][p]]);
      const took = operations.completion[p] < 0 ? "no response" : formatDuration(operations.end[p] - operations.start[p]);
      text = [client, operations.label(p), key, node, outcome, took].filter(part => part).join(" · ");
    }
    setText(readout, `${formatMoment(us, (to - from) / 1000)}: ${text}`);
  };
  for (const surface of elements("#tracks, #explorer-lanes")) {
    enableGestures(surface, explorer, false, event => {
      describe(event);
      const fault = faultRange(event);
      if (fault) explorer.setRange(fault);
      if (targetOf(event, "#timeline")) explorer.change({ op: operations.index[pointedAt(event)] ?? null });
    });
    surface.addEventListener("pointermove", describe);
    surface.addEventListener("pointerleave", describe);
  }
  required("#timeline", HTMLElement).addEventListener("dblclick", event => explorer.zoomTo(pointedAt(event)));
}

/** A range around the fault, or the label of faults, that was clicked. Null for any other click. @param {Event} event */
function faultRange(event) {
  const bar = targetOf(event, ".fault, .bands > span");
  return bar && padRange(Number(bar.dataset.from), Number(bar.dataset.to), 0.1);
}

/** From any view, a range that is chosen on the whole run opens the timeline. @param {import("./explorer.js").Explorer} explorer */
function enableOverview(explorer) {
  const surface = required("#explorer-overview", HTMLElement);
  const viewport = {
    runUs: explorer.runUs,
    get range() { return explorer.range; },
    /** @param {import("./range.js").TimeRange} range @param {string} [gesture] */
    setRange(range, gesture) {
      explorer.setRange(range, gesture);
      if (!isCurrentView("timeline")) goTo(required("#view-timeline", HTMLElement));
    },
  };
  enableGestures(surface, viewport, true, event => {
    if (targetOf(event, "a")) return;
    const { from, to } = explorer.range, centre = plotFraction(surface, event.clientX) * explorer.runUs;
    viewport.setRange(faultRange(event) ?? { from: centre - (to - from) / 2, to: centre + (to - from) / 2 });
  });
  // A drag that begins on a finding's mark must select a range, not drag the link.
  surface.addEventListener("dragstart", event => event.preventDefault());
}
