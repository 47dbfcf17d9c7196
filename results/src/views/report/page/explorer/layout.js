// Which operations are in view, and in which row of the canvas each lies.

/**
 * An entry is an operation in a lane: by key, a transaction has one for each of its keys.
 * @typedef {object} LaneLayout
 * @property {number} inView Matching operations that overlap the range.
 * @property {Uint32Array} positions The operation of each entry.
 * @property {Uint32Array} rows The row of each entry.
 * @property {boolean} isDense Whether there are too many for bars. A lane is then one row.
 * @property {boolean} isByFirstKey Whether there are too many to list under all of their keys.
 * @property {number[]} lanes Those that have entries, as indexes into the names.
 * @property {number[]} firstRows The first row of each of these, and then the number of rows.
 */

const BARS_MAX = 1500;
const ALL_KEYS_MAX = 10000;
export const ROWS_PER_LANE_MAX = 64;

/** Reused, since a frame of a long history would otherwise allocate megabytes. */
let layoutScratch = { positions: new Uint32Array(0), rows: new Uint32Array(0) };

/**
 * The result is valid until the next call.
 * @param {import("../history.js").Operations} operations @param {Uint32Array} matches
 * @param {import("./range.js").TimeRange} range @param {import("./address.js").LaneField} field
 * @param {boolean} isSpread Whether each operation gets a row to itself.
 * @returns {LaneLayout}
 */
export function layOutLanes(operations, matches, { from, to }, field, isSpread) {
  const { start, end, count } = operations, column = operations[field];
  if (layoutScratch.rows.length < count) layoutScratch = { positions: new Uint32Array(count), rows: new Uint32Array(count) };
  // `rows` holds each entry's lane until the lanes have their places.
  let { positions, rows } = layoutScratch, inView = 0;
  for (let i = 0; i < matches.length; i++) {
    const p = matches[i];
    if (start[p] > to || end[p] < from) continue;
    positions[inView] = p;
    rows[inView++] = column[p];
  }
  [positions, rows] = [positions.subarray(0, inView), rows.subarray(0, inView)];
  const byAllKeys = field === "key" && inView <= ALL_KEYS_MAX ? entriesByKey(operations, positions) : null;
  if (byAllKeys) ({ positions, rows } = byAllKeys);

  const isDense = positions.length > BARS_MAX, depths = new Uint32Array(operations.names[field].length);
  const levels = new Uint8Array(isDense ? 0 : positions.length);
  if (isDense) for (let i = 0; i < rows.length; i++) depths[rows[i]] = 1;
  /** When each row of a lane becomes free: concurrent operations are stacked. @type {Map<number, number[]>} */
  const busyUntil = new Map();
  for (let i = 0; i < levels.length; i++) {
    const ends = busyUntil.get(rows[i]) ?? [], free = ends.findIndex(until => !isSpread && until <= start[positions[i]]);
    levels[i] = free >= 0 ? free : Math.min(ends.length, ROWS_PER_LANE_MAX - 1);
    ends[levels[i]] = end[positions[i]];
    busyUntil.set(rows[i], ends);
    depths[rows[i]] = ends.length;
  }

  const lanes = [], firstRows = [0], firstRowOf = new Uint32Array(depths.length);
  for (let lane = 0, row = 0; lane < depths.length; lane++) {
    if (depths[lane] === 0) continue;
    firstRowOf[lane] = row;
    lanes.push(lane);
    firstRows.push(row += depths[lane]);
  }
  for (let i = 0; i < rows.length; i++) rows[i] = firstRowOf[rows[i]] + (isDense ? 0 : levels[i]);
  return { inView, positions, rows, isDense, isByFirstKey: field === "key" && !byAllKeys, lanes, firstRows };
}

/** Null if there are too many. @param {import("../history.js").Operations} operations @param {Uint32Array} inView */
function entriesByKey(operations, inView) {
  const positions = [], lanes = [];
  for (const p of inView) {
    const keys = operations.keysOf(p);
    for (const key of keys.length ? keys : [operations.key[p]]) {
      positions.push(p);
      lanes.push(key);
    }
    if (positions.length > ALL_KEYS_MAX * 10) return null;
  }
  return { positions: Uint32Array.from(positions), rows: Uint32Array.from(lanes) };
}
