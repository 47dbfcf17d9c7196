// The search and the keys of the list of findings, and the buttons that copy commands.

import { elements, required, setText, targetOf } from "./dom.js";
import { formatCount } from "./format.js";
import { isCurrentView } from "./navigation.js";

export function enableFindingList() {
  const links = elements(".finding-list a");
  if (links.length < 2) return;
  const search = required("#finding-search", HTMLInputElement);
  search.hidden = false;
  /** @type {string[]|undefined} */
  let texts;
  search.addEventListener("input", () => filterFindings(links, texts ??= links.map(searchedText), search.value));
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

/** The heading and explanation of a link's finding, in lower case. @param {HTMLElement} link */
function searchedText(link) {
  const finding = document.getElementById(link.getAttribute("href")?.slice(1) ?? "");
  const parts = [...finding?.children ?? []].filter(part => part.matches("h3, .explanation, .reasons"));
  return [link, ...parts].map(part => part.textContent).join(" ").toLowerCase();
}

/** Keeps the findings whose texts have all the words. @param {HTMLElement[]} links @param {string[]} texts @param {string} query */
function filterFindings(links, texts, query) {
  const words = query.toLowerCase().split(/\s+/).filter(word => word);
  let count = 0;
  links.forEach((link, at) => {
    const isMatch = words.every(word => texts[at].includes(word));
    link.parentElement?.toggleAttribute("hidden", !isMatch);
    count += Number(isMatch);
  });
  required(".finding-list", HTMLElement).classList.toggle("searching", words.length > 0);
  for (const kind of elements(".kind")) kind.hidden = !kind.querySelector("li:not([hidden])");
  for (const fold of document.querySelectorAll(".kind details")) {
    fold.toggleAttribute("open", words.length > 0 || fold.querySelector("[aria-current]") !== null);
  }
  setText(required("#finding-matches", HTMLElement), words.length ? `${formatCount(count)} of ${formatCount(links.length)} match` : "");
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
