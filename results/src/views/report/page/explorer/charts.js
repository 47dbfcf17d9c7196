// The rate and latency charts. Zoomed in, they are computed again from the operations, in finer buckets.

import { create, elements, required } from "./dom.js";
import { formatCount, formatDuration } from "./format.js";
import { roundUp } from "./range.js";

/** @typedef {import("../history.js").RunSeries & {first_us: number}} RangeSeries */

/** With more operations in view, the run's own buckets are fine enough, and sorting latencies would drop frames. */
const RECOMPUTED_MAX = 60000;
/** With fewer, each gets a dot in the latency chart. */
const DOTS_MAX = 1500;

export class Charts {
  #operations;
  #charts = elements("#tracks .chart").map(track => {
    const levels = required(".levels", HTMLElement, track), grid = required(".explorer-grid", HTMLElement, track);
    const paths = [...track.querySelectorAll("path")];
    const original = { levels: [...levels.children], grid: [...grid.children], paths: paths.map(p => p.getAttribute("d")) };
    return { svg: required("svg", SVGSVGElement, track), levels, grid, paths, original };
  });
  /** @type {RangeSeries} */
  #series;
  /** @type {Map<number, boolean>} */
  #conditionFailed = new Map();

  /** @param {import("../history.js").Operations} operations */
  constructor(operations) {
    this.#operations = operations;
    this.#series = { ...operations.series, first_us: 0 };
  }

  /** @param {import("./range.js").TimeRange} range @param {number} runUs */
  draw(range, runUs) {
    const { omitted, series } = this.#operations, span = range.to - range.from;
    // Rates computed from part of the history would be wrong.
    const count = span < runUs && omitted.count === 0 ? this.#completed(range.from, range.to, RECOMPUTED_MAX).length : Infinity;
    if (count <= RECOMPUTED_MAX) return this.#recompute(range, count);
    this.#series = { ...series, first_us: 0 };
    for (const { svg, levels, grid, paths, original } of this.#charts) {
      svg.setAttribute("viewBox", `${range.from / runUs * 1000} 0 ${span / runUs * 1000} 100`);
      levels.replaceChildren(...original.levels);
      grid.replaceChildren(...original.grid);
      paths.forEach((path, at) => path.setAttribute("d", original.paths[at] ?? ""));
    }
  }

  /** The charts' values at a moment. @param {number} us @returns {string} */
  describe(us) {
    const { first_us, bucket_us, ok, fail, info, p50, p99 } = this.#series;
    const at = Math.min(Math.floor((us - first_us) / bucket_us), ok.length - 1);
    if (!(at >= 0)) return "";
    const [good, failed, unknown] = [ok, fail, info].map(counts => formatCount(counts[at] * 1e6 / bucket_us));
    const latency = p50[at] === null ? "" : `; p50 ${formatDuration(p50[at])}, p99 ${formatDuration(p99[at] ?? 0)}`;
    return `${good} ok, ${failed} fail, ${unknown} info per second${latency}`;
  }

  /** The operations that end in an interval; stops after `most`. @param {number} from @param {number} to @param {number} most */
  #completed(from, to, most) {
    const { count, end, completion } = this.#operations, found = [];
    // As in series.rs, an operation counts where it ends, and one without a response nowhere.
    for (let p = 0; p < count && found.length <= most; p++) if (end[p] >= from && end[p] < to && completion[p] >= 0) found.push(p);
    return found;
  }

  /** A failed condition is a response too, so its latency counts. @param {number} p */
  #isServed(p) {
    const outcome = this.#operations.outcome[p];
    if (outcome !== 1) return outcome === 0;
    if (!this.#conditionFailed.has(p)) {
      const { observed, error } = this.#operations.operation(p);
      this.#conditionFailed.set(p, observed !== "" || /^"?condition-failed"?$/.test(error));
    }
    return this.#conditionFailed.get(p);
  }

  /** @param {import("./range.js").TimeRange} range @param {number} count Operations that end in the range. */
  #recompute(range, count) {
    const { start, end, outcome, series } = this.#operations, span = range.to - range.from;
    // Buckets of a few operations each, at round moments, so that panning does not change them.
    const bucket_us = roundUp(span / Math.min(Math.max(count / 6, 4), 200));
    const first_us = Math.floor(range.from / bucket_us) * bucket_us;
    const length = Math.floor((range.to - first_us) / bucket_us) + 1;
    const counts = [0, 1, 2].map(() => Array.from({ length }, () => 0));
    const latencies = Array.from({ length }, () => /** @type {number[]} */ ([]));
    const completed = this.#completed(first_us, first_us + length * bucket_us, Infinity);
    for (const p of completed) {
      const at = Math.min(Math.floor((end[p] - first_us) / bucket_us), length - 1);
      counts[outcome[p]][at]++;
      if (this.#isServed(p)) latencies[at].push(end[p] - start[p]);
    }
    const sorted = latencies.map(bucket => Float64Array.from(bucket).sort());
    const [p50, p99] = [0.5, 0.99].map(q => sorted.map(bucket => bucket[Math.ceil(bucket.length * q) - 1] ?? null));
    const [ok, fail, info] = counts;
    this.#series = { run_us: series.run_us, first_us, bucket_us, ok, fail, info, p50, p99 };

    /** @param {number} us */
    const x = us => ((us - range.from) / span * 1000).toFixed(1);
    const edges = Array.from({ length: length + 1 }, (_, at) => x(first_us + at * bucket_us));
    [[ok], [fail, info]].forEach((curves, chart) => {
      const perSecond = 1e6 / bucket_us, top = roundUp(Math.max(...curves.flat()) * perSecond);
      const paths = curves.map(curve => stepPath(edges, curve.map(n => n * perSecond / top)));
      if (chart === 0) paths[0] += `V100H${edges[0]}Z`;
      this.#show(chart, paths, [0, top / 2, top].map(n => n % 1 ? n.toFixed(1) : formatCount(n)));
    });

    const dots = count > DOTS_MAX ? [] : completed.filter(p => this.#isServed(p));
    const shown = [...p50, ...p99, ...dots.map(p => end[p] - start[p])].filter(us => us !== null);
    const decades = shown.length ? shown.map(us => Math.floor(Math.log10(Math.max(us, 1)))) : [3];
    const low = decades.reduce((a, b) => Math.min(a, b)), high = decades.reduce((a, b) => Math.max(a, b)) + 1;
    /** @param {number} us */
    const height = us => (Math.log10(Math.max(us, 1)) - low) / (high - low);
    const curves = [p99, p50].map(curve => stepPath(edges, curve.map(us => us === null ? null : height(us))));
    const points = dots.map(p => `M${x(end[p])} ${(100 - height(end[p] - start[p]) * 100).toFixed(1)}h.01`).join("");
    this.#show(2, [...curves, points], Array.from({ length: high - low + 1 }, (_, n) => formatDuration(10 ** (low + n))));
  }

  /** @param {number} chart @param {string[]} outlines @param {string[]} labels Evenly spaced, from the bottom. */
  #show(chart, outlines, labels) {
    const { svg, paths, levels, grid } = this.#charts[chart];
    svg.setAttribute("viewBox", "0 0 1000 100");
    paths.forEach((path, at) => path.setAttribute("d", outlines[at] ?? ""));
    /** @param {HTMLElement} element @param {number} at */
    const raise = (element, at) => {
      element.style.bottom = `${at / (labels.length - 1) * 100}%`;
      return element;
    };
    levels.replaceChildren(...labels.map(label => create("span", "", label)).map(raise));
    grid.replaceChildren(...labels.map(() => create("i", "level")).map(raise));
  }
}

/** A stepped line that breaks where a height (0 to 1) is null. @param {string[]} edges @param {(number|null)[]} heights */
function stepPath(edges, heights) {
  return heights.map((height, at) => {
    if (height === null) return "";
    const y = (100 - height * 100).toFixed(1);
    return `${(heights[at - 1] ?? null) === null ? `M${edges[at]} ${y}` : `V${y}`}H${edges[at + 1]}`;
  }).join("");
}
