// Moves what tracks.html drew for the whole run (phases, findings, faults, leaders, availability) to the range in view.

import { create, elements, required, setText } from "./dom.js";
import { formatClock, formatDuration, formatTime } from "./format.js";
import { rangeTicks } from "./range.js";

export class Tracks {
  #spans = elements(".over-time [data-from]").map(element =>
    ({ element, from: Number(element.dataset.from), to: Number(element.dataset.to) }));
  #axis = required(".explorer-head .plot", HTMLElement);
  #window = required("#explorer-window", HTMLElement);
  #label = required("#explorer-range", HTMLElement);

  /** @param {import("./range.js").TimeRange} range @param {number} runUs @param {number} width Of a plot, in pixels. */
  draw(range, runUs, width) {
    const span = range.to - range.from;
    /** @param {number} us */
    const percent = us => Math.min(Math.max((us - range.from) / span, 0), 1) * 100;
    for (const { element, from, to } of this.#spans) {
      const isOutside = to < range.from || from > range.to;
      if (element.hidden !== isOutside) element.hidden = isOutside;
      if (isOutside) continue;
      element.classList.toggle("explorer-continued", from < range.from);
      element.style.left = `${percent(from)}%`;
      element.style.width = `${percent(to) - percent(from)}%`;
    }
    const { step, room, moments } = rangeTicks(range, width);
    /** A label that is cut off would read as another time. @param {number} us */
    const fits = us => (range.to - us) / span * width > room - 8;
    const fitting = moments.filter(fits), ticks = fitting.length ? fitting : [Math.ceil(range.from)];
    const resolution = fitting.length ? step : 1;
    this.#axis.replaceChildren(...ticks.map(us => {
      const tick = create("span", "", create("span", "", formatTime(us, resolution)), " ", create("span", "", formatClock(us, Math.min(resolution, 1e5))));
      tick.style.left = `${percent(us)}%`;
      return tick;
    }));
    const [from, to] = [range.from, range.to].map(us => formatTime(us, span / 100));
    setText(this.#label, `${from} to ${to} (${span < runUs ? formatDuration(span) : "the whole run"})`);
  }

  /** Marks the range on the whole run. @param {import("./range.js").TimeRange} range @param {number} runUs */
  drawWindow({ from, to }, runUs) {
    this.#window.hidden = to - from >= runUs;
    Object.assign(this.#window.style, { left: `${from / runUs * 100}%`, width: `${(to - from) / runUs * 100}%` });
  }

  /** The elements of a kind that overlap an interval. @param {string} selector @param {number} from @param {number} to */
  during(selector, from, to) {
    return this.#spans.filter(span => span.from <= to && span.to >= from && span.element.matches(selector))
      .map(span => span.element);
  }
}
