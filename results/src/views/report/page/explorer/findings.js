// The search and the keys of the list of findings, and the buttons that copy commands.

import { elements, required, setText, targetOf } from "./dom.js";
import { formatCount } from "./format.js";
import { isCurrentView } from "./navigation.js";

/**
 * What a search looks for, or in. A fault is its kind and one of its targets: `partition n2`. All is in lower case.
 * @typedef {{faults: string[], text: string}} Searched
 */

export function enableFindingList() {
  const links = elements(".finding-list a");
  if (links.length < 2) return;
  const search = required("#finding-search", HTMLInputElement);
  search.hidden = false;
  /** @type {Searched[]|undefined} */
  let searched;
  search.addEventListener("input", () => filterFindings(links, searched ??= links.map(searchedPart), searchTerms(search)));
  document.addEventListener("keydown", event => {
    if (!isCurrentView("findings") || event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
    const isTyping = targetOf(event, "input") !== null;
    const direction = isTyping ? Number(event.key === "Enter") * (event.shiftKey ? -1 : 1) : { n: 1, p: -1 }[event.key];
    if (direction) {
      const shown = links.filter(link => !link.parentElement?.hidden), at = shown.findIndex(link => link.hasAttribute("aria-current"));
      shown.at((at < 0 ? Math.min(direction, 0) : at + direction) % shown.length)?.click();
      if (isTyping) search.focus({ preventScroll: true });
    } else if (event.key === "/" && !isTyping) {
      event.preventDefault();
      search.focus();
    }
  });
}

/** The faults, heading and explanation of a link's finding. @param {HTMLElement} link @returns {Searched} */
function searchedPart(link) {
  const finding = document.getElementById(link.getAttribute("href")?.slice(1) ?? "");
  const parts = [...finding?.children ?? []].filter(part => part.matches("h3, .explanation, .reasons"));
  return { faults: finding?.dataset.faults?.split("|") ?? [], text: [link, ...parts].map(part => part.textContent).join(" ").toLowerCase() };
}

/** Splits a query into faults and other words. @param {HTMLInputElement} search @returns {Searched} */
function searchTerms(search) {
  const known = search.dataset.faults?.split("|") ?? [], words = search.value.toLowerCase().split(/\s+/).filter(word => word);
  const [kinds, targets] = [0, 1].map(part => known.map(fault => fault.split(" ")[part]));
  const faults = [], others = [];
  for (let at = 0; at < words.length; at++) {
    if (kinds.includes(words[at]) && targets.includes(words[at + 1])) faults.push(`${words[at]} ${words[++at]}`);
    else others.push(words[at]);
  }
  return { faults, text: others.join(" ") };
}

/** Keeps the findings that have all the faults and words. @param {HTMLElement[]} links @param {Searched[]} searched @param {Searched} query */
function filterFindings(links, searched, query) {
  const words = query.text.split(" "), isSearching = query.text !== "" || query.faults.length > 0;
  let count = 0;
  links.forEach((link, at) => {
    const { faults, text } = searched[at];
    const isMatch = query.faults.every(fault => faults.includes(fault)) && words.every(word => text.includes(word));
    link.parentElement?.toggleAttribute("hidden", !isMatch);
    count += Number(isMatch);
  });
  required(".finding-list", HTMLElement).classList.toggle("searching", isSearching);
  for (const kind of elements(".kind")) kind.hidden = !kind.querySelector("li:not([hidden])");
  for (const fold of document.querySelectorAll(".kind details")) {
    fold.toggleAttribute("open", isSearching || fold.querySelector("[aria-current]") !== null);
  }
  setText(required("#finding-matches", HTMLElement), isSearching ? `${formatCount(count)} of ${formatCount(links.length)} match` : "");
}

export function enableCopyButtons() {
  if (!navigator.clipboard) return;
  for (const button of elements("[data-copy]")) {
    button.hidden = false;
    button.addEventListener("click", async () => {
      const command = button.parentElement?.querySelector("code")?.textContent ?? "";
      button.textContent = await navigator.clipboard.writeText(command).then(() => "Copied", () => "Not allowed");
      setTimeout(() => { button.textContent = "Copy"; }, 1500);
    });
  }
}
