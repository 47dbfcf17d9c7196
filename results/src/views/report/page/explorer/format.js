// Numbers and times as text. Times are microseconds.

/** An outcome's sign, as in the diagrams of findings. @type {Record<string, string>} */
export const OUTCOME_SIGNS = { ok: "✓", fail: "✕", info: "?" };

/** @param {number} n @returns {string} */
export function formatCount(n) {
  return String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, "\u202f");
}

/** The decimals of seconds that tell a moment from one `resolution` later. @param {number} resolution */
function decimals(resolution) {
  return Math.min(6, Math.max(0, 6 - Math.floor(Math.log10(resolution))));
}

/** A moment since the run began. @param {number} us @param {number} [resolution] */
export function formatTime(us, resolution = 1) {
  return `${(us / 1e6).toFixed(decimals(resolution))} s`;
}

/** A moment's time of day in UTC. Empty if the run's beginning is unknown. @param {number} us @param {number} [resolution] */
export function formatClock(us, resolution = 1) {
  const at = Number(document.body.dataset.started) + Math.round(us), seconds = Math.floor(at / 1e6);
  if (Number.isNaN(at)) return "";
  const fraction = String(at - seconds * 1e6).padStart(6, "0").slice(0, decimals(resolution));
  return new Date(seconds * 1000).toISOString().slice(-13, -5) + (fraction && `.${fraction}`);
}

/** `12.031 s (03:04:17.031 UTC)`. @param {number} us @param {number} [resolution] */
export function formatMoment(us, resolution = 1) {
  const clock = formatClock(us, resolution);
  return formatTime(us, resolution) + (clock && ` (${clock} UTC)`);
}

/** @param {number} us @returns {string} */
export function formatDuration(us) {
  if (us < 999.5) return `${Math.round(us)} µs`;
  return us < 999500 ? `${Number((us / 1e3).toPrecision(3))} ms` : `${Number((us / 1e6).toPrecision(3))} s`;
}
