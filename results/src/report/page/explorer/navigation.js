// Shows one view and one finding at a time: those that the address names.

import { elements, required } from "./dom.js";

/** Makes a view or a finding the current one of its kind. @param {Element} part */
function makeCurrent(part) {
  const isView = part.matches(".view");
  document.querySelector(isView ? ".view.current" : "article.finding.current")?.classList.remove("current");
  part.classList.add("current");
  const menu = required(isView ? ".navigator nav" : ".finding-list", HTMLElement);
  menu.querySelector("[aria-current]")?.removeAttribute("aria-current");
  const link = required(isView ? `[data-view=${part.id}]` : `[href="#${part.id}"]`, HTMLElement, menu);
  link.setAttribute("aria-current", "true");
  link.closest("details")?.setAttribute("open", "");
  // Scrolls only the menu: scrollIntoView would move the page too.
  const inner = link.getBoundingClientRect(), outer = menu.getBoundingClientRect();
  if (inner.top < outer.top || inner.bottom > outer.bottom) menu.scrollTop += inner.top - outer.top - outer.height / 2;
}

/** Marks the current finding on the whole run. */
function markPeriod() {
  const { at, width } = elements(".view.current article.finding.current")[0]?.dataset ?? {};
  const mark = required("#selected-period", HTMLElement);
  mark.hidden = at === undefined;
  Object.assign(mark.style, { left: `${at}%`, width: `${width}%` });
}

/** Opens the view, the finding and the folds around an element. @param {Element} target */
export function reveal(target) {
  const view = target.closest(".view"), finding = target.closest("article.finding") ?? view?.querySelector("article.current");
  for (const part of [view, finding]) if (part) makeCurrent(part);
  for (let fold = target.closest("details"); fold; fold = fold.parentElement?.closest("details") ?? null) fold.open = true;
  markPeriod();
}

/** Reveals an element, and scrolls only if its top is not well in sight. @param {Element} target */
export function goTo(target) {
  reveal(target);
  const { top } = target.getBoundingClientRect(), { bottom } = required(".navigator", HTMLElement).getBoundingClientRect();
  if (top < bottom - 1 || top > window.innerHeight * 0.75) target.scrollIntoView();
}

/** What the page opens on. @type {Element|undefined} */
let firstPart;

/** Shows the element that the address names, or else what the page opens on. */
export function revealTarget() {
  firstPart ??= elements(".view.current article.current")[0] ?? required(".view.current", HTMLElement);
  const target = document.getElementById(location.hash.slice(1));
  if (target) goTo(target); else reveal(firstPart);
}

/** @param {string} name */
export function isCurrentView(name) {
  return document.querySelector(`#view-${name}.current`) !== null;
}
