// Moves what tracks.html drew for the whole run (phases, findings, faults, leaders, availability) to the range in view.

import { create, elements, required, setText } from "./dom.js";
import { formatDuration, formatTime } from "./format.js";
import { rangeTicks } from "./range.js";

export class Tracks {
  #spans = elements("#tracks [data-from]").map(element =>
    ({ element, from: Number(element.dataset.from), to: Number(element.dataset.to) }));
  #axis = required(".axis .plot", HTMLElement);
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
    const { step, moments } = rangeTicks(range, width);
    this.#axis.replaceChildren(...moments.map(us => {
      const tick = create("span", "", formatTime(us, step));
      tick.style.left = `${percent(us)}%`;
      return tick;
    }));
    this.#window.style.left = `${range.from / runUs * 100}%`;
    this.#window.style.width = `${span / runUs * 100}%`;
    const [from, to] = [range.from, range.to].map(us => formatTime(us, span / 100));
    setText(this.#label, `${from} to ${to} (${span < runUs ? formatDuration(span) : "the whole run"})`);
  }

  /** The elements of a kind that overlap an interval. @param {string} selector @param {number} from @param {number} to */
  during(selector, from, to) {
    return this.#spans.filter(span => span.from <= to && span.to >= from && span.element.matches(selector))
      .map(span => span.element);
  }
}
