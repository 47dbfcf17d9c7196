// Shows one view and one finding at a time: those that the address names.

import { elements, required, setText, targetOf } from "./dom.js";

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
  if (isView) return;
  required("[data-view=view-findings]", HTMLElement).setAttribute("href", `#${part.id}`);
  scrollToEvidence(part);
}

/** Scrolls a wide picture to its contradiction, and a long log to the finding's operations. @param {Element} finding */
function scrollToEvidence(finding) {
  for (const selector of [".picture-callout, .bar.picture-marked", ".cause-operation, .cause-fatal"]) {
    const parts = [...finding.querySelectorAll(selector)], box = parts[0]?.closest(".scroll");
    if (!box || box.scrollTop || box.scrollLeft) continue;
    const outer = box.getBoundingClientRect(), inner = parts.map(part => part.getBoundingClientRect());
    if (box.matches(".tall")) box.scrollTop = inner[0].top - outer.top - outer.height / 4;
    else box.scrollLeft = Math.max(...inner.map(part => part.right)) - outer.right + 16;
  }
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
  const id = location.hash.slice(1), target = document.getElementById(id), savedScroll = history.state?.scrollY;
  if (target && savedScroll === undefined) goTo(target); else reveal(target ?? firstPart);
  if (savedScroll !== undefined) {
    window.scrollTo(0, savedScroll);
    history.replaceState(null, "");
  }
  const note = document.getElementById("missing-finding"), isMissing = !target && /^finding-\d+$/.test(id);
  if (!note) return;
  setText(note, isMissing ? `Finding ${id.slice("finding-".length)} is not on this page.` : "");
  note.hidden = !isMissing;
  if (isMissing) reveal(note);
}

/** Keeps the scroll position at a click on a link, for Back. The browser would restore it before its view is shown again. */
export function rememberScrollPositions() {
  document.addEventListener("click", event => {
    const link = targetOf(event, "a[href^='#'], [data-show-from], [data-show-key]");
    try {
      if (link) history.replaceState(link.getAttribute("href") === location.hash ? null : { scrollY }, "");
    } catch {
      // A sandboxed frame may refuse.
    }
  }, { capture: true });
}

/**
 * Keeps the finding to which the tab "Findings" leads through a reload. The address names it only in that view.
 * @param {string|undefined} shown The number of the finding whose counterexample is on the timeline.
 */
export function rememberFinding(shown) {
  const tab = document.querySelector("[data-view=view-findings]"), key = `finding of ${location.pathname}`;
  if (!tab) return;
  let id = shown && `finding-${shown}`;
  try {
    id ||= sessionStorage.getItem(key) ?? "";
    window.addEventListener("pagehide", () => sessionStorage.setItem(key, tab.getAttribute("href")?.slice(1) ?? ""));
  } catch {
    // A sandboxed frame may refuse.
  }
  if (id && !isCurrentView("findings") && document.getElementById(id)) tab.setAttribute("href", `#${id}`);
}

/** @param {string} name */
export function isCurrentView(name) {
  return document.querySelector(`#view-${name}.current`) !== null;
}
