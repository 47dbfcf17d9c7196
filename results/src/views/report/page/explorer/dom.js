// Finding and making elements. Text is only ever set as text.

/**
 * @template {Element} T
 * @param {string} selector @param {new () => T} type @param {ParentNode} [within] @returns {T}
 */
export function required(selector, type, within = document) {
  const found = within.querySelector(selector);
  if (!(found instanceof type)) throw new Error(`the page has no ${selector}`);
  return found;
}

/** @param {string} selector @param {ParentNode} [within] @returns {HTMLElement[]} */
export function elements(selector, within = document) {
  return [...within.querySelectorAll(selector)].filter(found => found instanceof HTMLElement);
}

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag @param {string} className @param {...(string|Node)} children @returns {HTMLElementTagNameMap[K]}
 */
export function create(tag, className, ...children) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...children);
  return element;
}

/** The nearest ancestor of an event's target that matches. @param {Event} event @param {string} selector */
export function targetOf(event, selector) {
  const found = event.target instanceof Element ? event.target.closest(selector) : null;
  return /** @type {HTMLElement|null} */ (found);
}

/** Leaves equal text alone, so that a live region does not announce it again. @param {Element} element @param {string} text */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}
