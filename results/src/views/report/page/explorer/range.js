// The time range in view, in microseconds, and the ways to change it.

/** @typedef {{from: number, to: number}} TimeRange */

/** Moves a range into the run, and widens one that is too short to draw. @param {TimeRange} range @param {number} runUs */
export function clampRange({ from, to }, runUs) {
  const span = Math.min(Math.max(to - from, 10, runUs * 1e-12), runUs);
  const start = Math.min(Math.max((from + to - span) / 2, 0), runUs - span);
  return { from: start, to: start + span };
}

/** Keeps the moment at `anchor`, a fraction of the range, in place. @param {TimeRange} range @param {number} factor */
export function zoomRange({ from, to }, factor, anchor = 0.5) {
  const moment = from + (to - from) * anchor, span = (to - from) / factor;
  return { from: moment - span * anchor, to: moment + span * (1 - anchor) };
}

/** @param {TimeRange} range @param {number} fraction Of the range's length. */
export function panRange({ from, to }, fraction) {
  return { from: from + (to - from) * fraction, to: to + (to - from) * fraction };
}

/** @param {number} from @param {number} to @param {number} margin On each side, as a fraction of the length. */
export function padRange(from, to, margin) {
  const pad = Math.max((to - from) * margin, 20);
  return { from: from - pad, to: to + pad };
}

/** The next of 1, 2, 5, 10, 20 and so on. @param {number} least @returns {number} */
export function roundUp(least) {
  const power = 10 ** Math.floor(Math.log10(Math.max(least, 1)));
  return power * ([1, 2, 5].find(step => step * power >= least) ?? 10);
}

/** Round moments, far enough apart for their labels, which take `room` pixels. @param {TimeRange} range @param {number} width */
export function rangeTicks({ from, to }, width) {
  const room = to - from > 1e6 ? 80 : 110;
  const step = roundUp((to - from) / Math.max(width / room, 1)), first = Math.ceil(from / step);
  return { step, room, moments: Array.from({ length: Math.floor(to / step) - first + 1 }, (_, n) => (first + n) * step) };
}
