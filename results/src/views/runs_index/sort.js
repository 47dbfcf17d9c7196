// Turns the headers of the index of runs into buttons that sort it.
"use strict";

(() => {
  const table = document.querySelector("table");
  if (!table?.tHead) return;
  const headers = [...table.tHead.rows[0].cells];
  const body = table.tBodies[0];
  // Newest first, which also breaks ties.
  const rows = [...body.rows];
  // Compares digits as numbers of any length, so 64-bit seeds sort exactly.
  const collator = new Intl.Collator("en", { numeric: true });

  /**
   * Sorts the rows. Empty cells come last in both directions.
   * @param {number} column
   * @param {boolean} ascending
   */
  function sort(column, ascending) {
    const keyed = rows.map((row) => {
      const cell = row.cells[column];
      return { row, key: (cell.dataset.key ?? cell.textContent ?? "").trim() };
    });
    // Runs can start within one second, which the cell does not show.
    if (column === 0 && ascending) keyed.reverse();
    const direction = ascending ? 1 : -1;
    keyed.sort((a, b) => Number(!a.key) - Number(!b.key) || direction * collator.compare(a.key, b.key));
    for (const { row } of keyed) body.append(row);
    for (const header of headers) header.removeAttribute("aria-sort");
    headers[column].setAttribute("aria-sort", ascending ? "ascending" : "descending");
  }

  headers.forEach((header, column) => {
    const button = document.createElement("button");
    button.type = "button";
    button.append(...header.childNodes);
    header.append(button);
    header.addEventListener("click", () => sort(column, header.getAttribute("aria-sort") !== "ascending"));
  });
  document.documentElement.dataset.ready = "";
})();
