// "Show on the timeline" brings a finding's proof into view.

import assert from "node:assert/strict";
import { test } from "node:test";

import { buildRun, eventually, openReport, ready, shows, visibleParts } from "./support.mjs";

const WINDOWS = [{ width: 1280, height: 800 }, { width: 390, height: 800 }];

// Thirty clients read one key. The proof's operations are short, seconds apart, and in the last lanes.
const bystanders = Array.from({ length: 600 }, (_, n) =>
  ({ client: n % 30, from: 200 + n * 10, to: 201 + n * 10, f: "read", key: "k", result: n < 200 ? 4136 : 4301 }));
const run = buildRun({
  started: "2026-11-21T23:59:58.5Z",
  faults: [{ fault: "partition", targets: ["n1"], from: 1000, to: 7000 }],
  operations: [
    { client: 31, from: 100, to: 101, f: "write", key: "k", value: 4136 },
    { client: 32, from: 2195, to: 2196, f: "write", key: "k", value: 4301 },
    { client: 33, from: 6500, to: 6501, f: "read", key: "k", result: 4136 },
    ...bystanders,
    { client: 33, from: 7500, to: 7501, f: "read", key: "k", result: 4301 },
  ],
});

/** Keeps the texts of the canvas's latest frame in `canvas.texts`, each with its box on the canvas. */
function recordTexts(page) {
  return page.locator("#timeline").evaluate(canvas => {
    const pen = canvas.getContext("2d");
    const { fillText, setTransform } = pen;
    pen.setTransform = (...matrix) => {
      canvas.texts = [];
      setTransform.apply(pen, matrix);
    };
    pen.fillText = (text, x, y) => {
      canvas.texts.push({ text, left: x, right: x + pen.measureText(text).width, y: y + pen.getTransform().f });
      fillText.call(pen, text, x, y);
    };
  });
}

/** The labels that are whole, in the window, and not under anything that sticks to its top. */
function labelsInSight(page) {
  return page.locator("#timeline").evaluate(canvas => {
    const box = canvas.getBoundingClientRect();
    const isCanvasAt = (x, y) => document.elementFromPoint(box.left + x, box.top + y) === canvas;
    const isInSight = ({ left, right, y }) => isCanvasAt(left + 1, y - 5) && isCanvasAt(right - 1, y + 5);
    return (canvas.texts ?? []).filter(label => label.text !== "!" && isInSight(label)).map(label => label.text).sort();
  });
}

for (const viewport of WINDOWS) {
  test(`at ${viewport.width} px, each operation of the proof is in sight with its label, and the wrong one is marked`, async t => {
    const page = await openReport(t, run, { viewport });
    await recordTexts(page);
    await page.click("#finding-1 >> text=Show on the timeline");
    await eventually(() => labelsInSight(page), ["read 4301 · k", "write 4136 · k", "write 4301 · k", "✗ read 4136 · k"]);
    await shows(page, "#detail h3", `Operation ${run.indexes[2]}: read 4136`);
    const axis = await page.locator(".explorer-head").boundingBox();
    const heading = await page.locator("#proof-heading").boundingBox();
    assert.ok(heading.y >= axis.y + axis.height, "the axis does not cover the finding's name");
  });
}

test("the proof has an address, and leads to the other operations and back to its finding", async t => {
  const page = await openReport(t, run);
  await page.click("#finding-1 >> text=Show on the timeline");
  await page.reload();
  await ready(page);
  await shows(page, "#matches", "4 of 604 operations match");
  const range = await page.locator("#explorer-range").textContent();
  await page.click("text=Show all operations");
  await shows(page, "#matches", "604 of 604 operations match");
  await shows(page, "#explorer-range", range);
  assert.equal(await page.locator("#proof-heading").isVisible(), false);
  await page.goBack();
  await page.click("text=Finding 1: stale-read >> nth=0");
  await eventually(() => visibleParts(page), "view-findings finding-1");
});

test("a search covers all operations again, and an unknown finding hides none", async t => {
  const page = await openReport(t, run, { fragment: "#lanes=client&finding=1" });
  await page.fill("#search", "read");
  await shows(page, "#matches", "602 of 604 operations match");
  await page.evaluate(() => { location.hash = "lanes=client&finding=99"; });
  await shows(page, "#matches", "604 of 604 operations match");
});
