// The search box and the filters.

import { FILTER_NAMES, parseSeconds } from "./address.js";
import { required } from "./dom.js";

/** A longer menu is of no use; the search box finds the rest. */
const OPTIONS_MAX = 1000;

/** @param {import("./address.js").FilterFields} fields @returns {import("../history.js").OperationFilter} */
export function toOperationFilter(fields) {
  return { ...fields, from: parseSeconds(fields.from), to: parseSeconds(fields.to) };
}

export class FilterForm {
  #form = required("#filters", HTMLElement);

  /**
   * @param {import("../history.js").Operations["names"]} names
   * @param {(fields: import("./address.js").FilterFields, gesture: string) => void} onChange
   */
  constructor(names, onChange) {
    for (const field of /** @type {const} */ (["client", "node", "api", "f"])) {
      const menu = this.#control(field), known = names[field].filter(name => name).slice(0, OPTIONS_MAX);
      menu.append(...known.map(name => new Option(name, name)));
      if (menu.parentElement) menu.parentElement.hidden = known.length === 0;
    }
    for (const name of FILTER_NAMES) {
      const control = this.#control(name);
      control.addEventListener("input", () => {
        const fields = Object.fromEntries(FILTER_NAMES.map(each => [each, this.#control(each).value]));
        onChange(fields, control instanceof HTMLInputElement ? `typing ${name}` : "");
      });
    }
  }

  /** @param {import("./address.js").FilterFields} fields */
  show(fields) {
    for (const name of FILTER_NAMES) {
      const control = this.#control(name), value = fields[name] ?? "";
      if (control.value === value) continue;
      // A filter from the address that no option names must still be seen to be in force.
      if (control instanceof HTMLSelectElement && ![...control.options].some(option => option.value === value)) {
        control.append(new Option(value, value));
        control.parentElement?.removeAttribute("hidden");
      }
      control.value = value;
    }
  }

  /** @param {string} name */
  #control(name) {
    return /** @type {HTMLInputElement|HTMLSelectElement} */ (required(`[name=${name}]`, HTMLElement, this.#form));
  }
}
