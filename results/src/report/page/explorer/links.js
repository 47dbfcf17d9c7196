// What the page does outside the explorer: links to folded parts, and the buttons that copy commands.

import { elements } from "./dom.js";

/** Opens the `<details>` around the element that the address names. @returns {boolean} Whether there is one. */
export function revealTarget() {
  const target = document.getElementById(location.hash.slice(1));
  for (let part = target; part; part = part.parentElement) if (part instanceof HTMLDetailsElement) part.open = true;
  target?.scrollIntoView();
  return target !== null;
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
