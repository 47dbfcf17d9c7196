// Measures a report beside Porcupine's visualization in headless Chromium: file size, time to open, time to search.
//
//   npm install --prefix .ci
//   node tools/measure/report/benchmark.mjs RUN/index.html porcupine.html [QUERY...]
//
// The report is meant to hold 250,000 register operations (results/examples/long_history.rs writes such a history),
// and Porcupine's page 20,000 (its VisualizePath writes one). A page is open once it has painted its operations. A search
// lasts from the input event to the first paint after the match count changes, so it includes any debouncing. Porcupine's
// page has no search. The pages take turns, and each figure is the median of ROUNDS (default 3). CHROMIUM names the browser.
// The report of a longer history holds only an excerpt, and is rejected.

import { readFileSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

/** @type {typeof import("../../../.ci/node_modules/playwright-core/index.js")} */
const { chromium } = createRequire(new URL("../../../.ci/package.json", import.meta.url))("playwright-core");

const TIMEOUT_MS = 300_000;
const [report, porcupine, ...given] = process.argv.slice(2);
const rounds = Number(process.env.ROUNDS ?? 3);
if (!porcupine || !(rounds >= 1)) {
  console.error("usage: [ROUNDS=3] [CHROMIUM=PATH] node tools/measure/report/benchmark.mjs REPORT.html PORCUPINE.html [QUERY...]");
  process.exit(2);
}
if (!readFileSync(report, "utf8").includes("This report holds all ")) {
  console.error(`${report} holds only some of its operations: use a history of fewer than 300,000`);
  process.exit(2);
}
const queries = given.length ? given : ["k7", "50001", "cas fail", "timeout"];
const sizes = [report, porcupine].map(file => statSync(file).size / 1e6);

/**
 * Runs in the page: waits for a paint.
 * @returns {Promise<number>} Milliseconds since navigation began.
 */
async function painted() {
  await new Promise(done => requestAnimationFrame(() => setTimeout(done)));
  return performance.now();
}

/**
 * Runs in the page: replaces the search text.
 * @param {string} query @returns {Promise<{ms: number, matches: string}>}
 */
async function search(query) {
  const box = document.getElementById("search"), matches = document.getElementById("matches");
  if (!(box instanceof HTMLInputElement) || !matches) throw new Error("the report has no #search or #matches");
  const before = matches.textContent, began = performance.now();
  box.value = query;
  box.dispatchEvent(new Event("input", { bubbles: true }));
  do {
    if (performance.now() - began > 30_000) throw new Error(`the match count did not change for "${query}"`);
    await new Promise(requestAnimationFrame);
  } while (matches.textContent === before);
  await new Promise(done => setTimeout(done));
  return { ms: performance.now() - began, matches: matches.textContent?.trim() ?? "" };
}

/** @param {number[]} samples @returns {number} */
function median(samples) {
  return [...samples].sort((a, b) => a - b)[samples.length >> 1];
}

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" });
/** @type {[number[], number[]]} */
const opening = [[], []];
const searches = queries.map(query => ({ query, matches: "", samples: /** @type {number[]} */ ([]) }));

/** @param {string} file @param {string} ready A selector that matches once the page has drawn. */
async function open(file, ready) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 900 }, offline: true });
  page.on("pageerror", error => { throw error; });
  await page.goto(pathToFileURL(file).href, { timeout: TIMEOUT_MS });
  await page.waitForSelector(ready, { state: "attached", timeout: TIMEOUT_MS });
  return { page, ms: await page.evaluate(painted) };
}

try {
  for (let round = 0; round < rounds; round++) {
    const ours = await open(report, "html[data-ready]");
    opening[0].push(ours.ms);
    for (const one of searches) {
      const { ms, matches } = await ours.page.evaluate(search, one.query);
      one.samples.push(ms);
      one.matches = matches;
      await ours.page.evaluate(search, "");
    }
    await ours.page.close();
    const theirs = await open(porcupine, "svg rect");
    opening[1].push(theirs.ms);
    await theirs.page.close();
  }
} finally {
  await browser.close();
}

const seconds = opening.map(samples => median(samples) / 1000);
console.log("| | growler | Porcupine | ratio |\n|---|---|---|---|");
for (const [name, [ours, theirs]] of Object.entries({ "size, MB": sizes, "open, s": seconds })) {
  console.log(`| ${name} | ${ours.toFixed(2)} | ${theirs.toFixed(2)} | ${(ours / theirs).toFixed(2)} |`);
}
for (const { query, matches, samples } of searches) {
  console.log(`| search "${query}", ms | ${median(samples).toFixed(0)} (${matches}) | no search | |`);
}
