// Zooming and panning with a mouse, a touchpad or fingers.

import { required } from "./dom.js";
import { panRange, zoomRange } from "./range.js";

/**
 * @typedef {object} Viewport
 * @property {number} runUs
 * @property {import("./range.js").TimeRange} range
 * @property {(range: import("./range.js").TimeRange, gesture?: string) => void} setRange
 */

/** Pixels that a pointer may move in a click. */
const CLICK_SLOP = 4;

/** Where a pixel of the window lies in a surface's plots, from 0 to 1. @param {HTMLElement} surface @param {number} clientX */
export function plotFraction(surface, clientX) {
  const { left, width } = required(".explorer-overlay", HTMLElement, surface).getBoundingClientRect();
  return (clientX - left) / width;
}

/**
 * A drag selects a range; with Shift or a finger it pans. In the overview, it also pans if it begins in the window.
 * @param {HTMLElement} surface @param {Viewport} viewport @param {boolean} isOverview
 * @param {(event: PointerEvent) => void} onClick
 */
export function enableGestures(surface, viewport, isOverview, onClick) {
  const brush = required(".explorer-brush", HTMLElement, surface);
  /** @type {Map<number, number>} */
  const pointers = new Map();
  /** @type {{start: number, clientX: number, pans: boolean, moved: boolean}|null} */
  let drag = null;
  /** @param {number} fraction */
  const within = fraction => Math.min(Math.max(fraction, 0), 1);
  /** @param {number} fraction */
  const moment = fraction => {
    const { from, to } = isOverview ? { from: 0, to: viewport.runUs } : viewport.range;
    return from + within(fraction) * (to - from);
  };

  surface.addEventListener("pointerdown", event => {
    const start = plotFraction(surface, event.clientX), { from, to } = viewport.range;
    if (event.button !== 0 || start < 0 || start > 1) return;
    pointers.set(event.pointerId, start);
    // A window of a few pixels must still be easy to grab.
    const slack = viewport.runUs / 100;
    const isInWindow = to - from < viewport.runUs && moment(start) > from - slack && moment(start) < to + slack;
    const pans = isOverview ? isInWindow : event.shiftKey || event.pointerType === "touch";
    drag = { start, clientX: event.clientX, pans, moved: pointers.size > 1 };
  });

  window.addEventListener("pointermove", event => {
    const before = pointers.get(event.pointerId), now = plotFraction(surface, event.clientX);
    if (!drag || before === undefined) return;
    drag.moved ||= Math.abs(event.clientX - drag.clientX) > CLICK_SLOP;
    if (!drag.moved) return;
    pointers.set(event.pointerId, now);
    const other = [...pointers].find(([id]) => id !== event.pointerId)?.[1], { range, runUs } = viewport;
    if (other !== undefined) {
      const factor = Math.max(Math.abs(now - other), 0.02) / Math.max(Math.abs(before - other), 0.02);
      viewport.setRange(zoomRange(range, factor, other), "zoom");
    } else if (drag.pans) {
      viewport.setRange(panRange(range, isOverview ? (now - before) * runUs / (range.to - range.from) : before - now), "pan");
    } else {
      brush.hidden = false;
      brush.style.left = `${Math.min(drag.start, within(now)) * 100}%`;
      brush.style.width = `${Math.abs(within(now) - drag.start) * 100}%`;
    }
  });

  /** @param {PointerEvent} event */
  const release = event => {
    if (!pointers.delete(event.pointerId) || !drag || pointers.size > 0) return;
    const { start, pans, moved } = drag, ends = [moment(start), moment(plotFraction(surface, event.clientX))];
    drag = null;
    brush.hidden = true;
    if (event.type === "pointercancel") return;
    if (!moved) onClick(event);
    else if (!pans) viewport.setRange({ from: Math.min(...ends), to: Math.max(...ends) });
  };
  window.addEventListener("pointerup", release);
  window.addEventListener("pointercancel", release);

  // A touchpad's pinch arrives as a wheel event with Ctrl. The plain wheel is left to scroll the page.
  surface.addEventListener("wheel", event => {
    const unit = event.deltaMode === WheelEvent.DOM_DELTA_PIXEL ? 1 : 30;
    const sideways = event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY);
    if (event.ctrlKey || event.metaKey) {
      const anchor = isOverview ? 0.5 : within(plotFraction(surface, event.clientX));
      viewport.setRange(zoomRange(viewport.range, Math.exp(-Math.max(-400, Math.min(event.deltaY * unit, 400)) / 200), anchor), "zoom");
    } else if (sideways) {
      viewport.setRange(panRange(viewport.range, (event.deltaX || event.deltaY) * unit / surface.clientWidth), "pan");
    } else {
      return;
    }
    event.preventDefault();
  }, { passive: false });
}
