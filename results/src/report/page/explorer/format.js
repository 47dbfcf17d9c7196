// Numbers and times as text. Times are microseconds.

/** An outcome's sign, as in the diagrams of findings. @type {Record<string, string>} */
export const OUTCOME_SIGNS = { ok: "✓", fail: "✕", info: "?" };

/** @param {number} n @returns {string} */
export function formatCount(n) {
  return String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, "\u202f");
}

/** A moment, with enough digits to tell it from one `resolution` later. @param {number} us @param {number} [resolution] */
export function formatTime(us, resolution = 1) {
  const digits = Math.min(6, Math.max(0, 6 - Math.floor(Math.log10(resolution))));
  return `${(us / 1e6).toFixed(digits)} s`;
}

/** @param {number} us @returns {string} */
export function formatDuration(us) {
  if (us < 999.5) return `${Math.round(us)} µs`;
  return us < 999500 ? `${Number((us / 1e3).toPrecision(3))} ms` : `${Number((us / 1e6).toPrecision(3))} s`;
}
