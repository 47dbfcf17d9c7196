// Labels, and the links between faults, findings, operations and their requests.

import assert from "node:assert/strict";
import { test } from "node:test";

import { buildRun, chromiumOnly, eventually, openReport, ready, shows, visibleParts } from "./support.mjs";

const HOSTILE = "</pre><img src=x onerror=alert(1)>";

// A stale read of key `kN` through n2 in second N, after a write through n1. A later read finds the write.
const operations = Array.from({ length: 10 }, (_, n) => [
  { client: 0, from: n * 1000 + 100, to: n * 1000 + 110, f: "write", key: `k${n}`, value: 1, node: "n1" },
  { client: 1, from: n * 1000 + 120, to: n * 1000 + 130, f: "read", key: `k${n}`, result: null, node: "n2" },
  { client: 1, from: n * 1000 + 140, to: n * 1000 + 150, f: "read", key: `k${n}`, result: 1, node: "n2" },
  { client: 2, from: n * 1000 + 900, to: n * 1000 + 910, f: "read", key: `k${n}`, result: 1, node: "n3" },
]).flat();
const run = buildRun({
  operations,
  faults: [
    { fault: "partition", targets: ["n1"], from: 1000, to: 3900 },
    { fault: "kill", targets: ["n2"], from: 3000, to: 5000 },
    { fault: "partition", targets: ["n3", "n2"], from: 9000, to: 9200 },
  ],
  exchanges: [{ op: 1, request: `{"Key":"${HOSTILE}"}`, response: '{"ConsumedCapacity":7}' }],
});

/** Whether each of these labels is whole in its bar, or out of sight. Any other state is `cut`. */
const fits = (page, selector) => page.locator(selector).evaluateAll(labels => labels.map(label => {
  const inner = label.getBoundingClientRect(), outer = label.parentElement.getBoundingClientRect();
  if (inner.top >= outer.bottom - 0.5) return "hidden";
  return inner.right <= outer.right + 0.5 && label.scrollWidth <= Math.ceil(inner.width) ? "whole" : "cut";
}));

test("a label shows only where it fits whole, and a click on a fault zooms to it", async t => {
  const page = await openReport(t, run, { fragment: "#view-timeline" });
  assert.deepEqual(await fits(page, "#overview .bands > span > span"), ["whole", "whole", "whole", "hidden"]);
  assert.deepEqual(await fits(page, ".fault > span"), ["whole", "hidden", "whole"]);
  await page.click(".fault[title*='n3 and n2']");
  await shows(page, "#explorer-range", /^8\.980 s to 9\.220 s/);
  assert.deepEqual(await fits(page, ".fault:visible > span"), ["whole"]);
  await page.click("[data-view=view-faults]");
  await page.click(".faults-table button >> nth=1");
  await eventually(() => visibleParts(page), "view-timeline");
  await shows(page, "#explorer-range", /^2\.80 s to 5\.20 s/);
});

test("the band above the lanes names the fault under the pointer", async t => {
  const page = await openReport(t, run, { fragment: "#view-timeline" });
  await page.locator("#lanes").scrollIntoViewIfNeeded();
  const { x, y, width } = await page.locator("#explorer-lanes .bands").boundingBox();
  await page.mouse.move(x + width * 0.48, y + 8);
  await shows(page, "#readout", /^4\.\d+ s: kill n2: 3\.000 s to 5\.000 s$/);
});

test("a finding leads to its counterexample, and to the whole history of its key", async t => {
  const page = await openReport(t, run);
  await page.click("#finding-1 >> text=Show on the timeline");
  await shows(page, "#matches", "3 of 40 operations match");
  await page.click("[data-view=view-findings]");
  await page.click("#finding-1 >> text=History of this key");
  await shows(page, "#matches", "4 of 40 operations match");
  await page.fill("#filters [name=key]", " k7 ");
  await eventually(() => page.locator("#match-rows button").allTextContents(), run.indexes.slice(28, 32).map(String));
});

test("an operation's panel has its request and response, and its link keeps the filters", async t => {
  const page = await openReport(t, run, { fragment: `#lanes=node&node=n2&op=${run.indexes[1]}` });
  const [request, response] = await page.locator("#detail pre:visible").allTextContents();
  assert.ok(request.includes(HOSTILE) && response.includes("ConsumedCapacity"));
  await page.fill("#search", "k0");
  await eventually(() => page.locator("#detail-link").getAttribute("href"), `#lanes=node&text=k0&node=n2&op=${run.indexes[1]}`);
  await page.click("#match-rows button >> nth=1");
  await shows(page, "#detail", /kept only for the operations of findings/);
});

test("the tab of findings keeps its finding through a reload", async t => {
  const page = await openReport(t, run, { fragment: "#finding-4" });
  for (const leave of ["[data-view=view-faults]", "#finding-4 [data-show-from]"]) {
    await page.click(leave);
    await page.reload();
    await ready(page);
    await page.click("[data-view=view-findings]");
    await eventually(() => visibleParts(page), "view-findings finding-4");
  }
});

test("a search takes a fault and its target as one term", async t => {
  const page = await openReport(t, run);
  const entries = () => page.locator(".finding-list .entry:visible").allTextContents();
  for (const [query, keys] of [["partition n2", ["k9"]], ["Partition n1", ["k1", "k2", "k3"]], ["k3 kill n2", ["k3"]]]) {
    await page.fill("#finding-search", query);
    await eventually(entries, keys);
  }
});

test("in dark mode, the text of a faint operation has a contrast of 4.5 or more", chromiumOnly, async t => {
  const page = await openReport(t, run, { colorScheme: "dark" });
  const { text, paper, opacity } = await page.locator("#finding-1 .bar.context text.label").evaluate(label => ({
    text: getComputedStyle(label).fill,
    paper: getComputedStyle(label.closest("figure")).backgroundColor,
    opacity: getComputedStyle(label).opacity * getComputedStyle(label.parentElement).opacity,
  }));
  const luminance = colour => colour.match(/\d+/g).map(part => ((part / 255 + 0.055) / 1.055) ** 2.4)
    .reduce((sum, part, at) => sum + part * [0.2126, 0.7152, 0.0722][at], 0);
  assert.ok(opacity === 1 && (luminance(text) + 0.05) / (luminance(paper) + 0.05) >= 4.5);
});
