// Moving between the views and the findings of a report.

import assert from "node:assert/strict";
import { test } from "node:test";

import { buildPage, buildRun, eventually, isOnScreen, openReport, ready, scrollsSideways, shows, visibleParts } from "./support.mjs";

const started = "2026-11-21T23:59:58.5Z";
const faults = [{ fault: "partition", targets: ["n1"], from: 2000, to: 4000 }];

/** A write of each of 60 keys, ten in a second, and a read that returns `result(n)`. */
const history = result => Array.from({ length: 60 }, (_, n) => [
  { client: 0, from: n * 100, to: n * 100 + 10, f: "write", key: `k${n}`, value: n + 1, node: "n1" },
  { client: 1, from: n * 100 + 20, to: n * 100 + 30, f: "read", key: `k${n}`, result: result(n), node: "n2" },
]).flat();

const pass = buildRun({ operations: history(n => n + 1), faults, started });
// 59 stale reads, and one value that nobody wrote.
const violation = buildRun({ operations: history(n => n === 30 ? 999 : null), faults, started });
const keys = violation.results.findings.map(finding => finding.key);
// They form incidents, so each entry names its anomaly.
const labels = violation.results.findings.map(finding => `${finding.type} ${finding.key}`);

const showsOnly = (page, parts) => eventually(() => visibleParts(page), parts);

test("a pass opens on the run over time, and every other view is one click away", async t => {
  const page = await openReport(t, pass);
  await showsOnly(page, "view-timeline");
  assert.ok(await isOnScreen(page, "#tracks .chart >> nth=0"));
  const tabs = await page.locator(".navigator nav a").allTextContents();
  assert.deepEqual(tabs, ["Timeline", "Checks", "Performance", "Faults", "Run"]);
  for (const tab of tabs.reverse()) {
    await page.mouse.wheel(0, 5000);
    assert.ok(await isOnScreen(page, ".navigator nav"));
    await page.click(`.navigator a:text("${tab}")`);
    await showsOnly(page, `view-${tab.toLowerCase()}`);
    await shows(page, ".navigator [aria-current]", tab);
    await eventually(() => isOnScreen(page, ".view.current"), true);
  }
  await page.goBack();
  await showsOnly(page, "view-checks");
});

test("a violation opens on its first finding, beside the list and below the faults", async t => {
  const page = await openReport(t, violation);
  await showsOnly(page, "view-findings finding-1");
  const [list, finding] = await Promise.all([".finding-list", "#finding-1"].map(part => page.locator(part).boundingBox()));
  assert.ok(list.x + list.width <= finding.x && finding.y < 450);
  await page.click(".finding-list [href='#finding-3']");
  await showsOnly(page, "view-findings finding-3");
  // Playwright scrolls further in Firefox, until the footer pushes the list up.
  await page.locator("#finding-3 .command").evaluate(command => command.scrollIntoView({ block: "end" }));
  for (const part of [".finding-list", "#overview >> text=partition n1", "#selected-period"]) assert.ok(await isOnScreen(page, part), part);
  for (const [key, number] of [["n", 4], ["p", 3]]) {
    await page.keyboard.press(key);
    await showsOnly(page, `view-findings finding-${number}`);
    assert.ok(await isOnScreen(page, `#finding-${number}`));
  }
  await page.reload();
  await ready(page);
  await showsOnly(page, "view-findings finding-3");
  for (const number of [4, 3, 1]) {
    await page.goBack();
    await showsOnly(page, `view-findings finding-${number}`);
  }
});

test("every finding has a link, which also selects it in the list", async t => {
  const page = await openReport(t, violation, { fragment: "#finding-60" });
  assert.equal(keys.length, 60);
  for (let number = 60; number > 0; number--) {
    await page.evaluate(number => { location.hash = `finding-${number}`; }, number);
    await showsOnly(page, `view-findings finding-${number}`);
    await shows(page, ".finding-list [aria-current] .entry", labels[number - 1]);
    assert.ok(await isOnScreen(page, `#finding-${number}`) && await isOnScreen(page, ".finding-list [aria-current]"));
  }
  await page.click("#overview [href='#finding-50']");
  await showsOnly(page, "view-findings finding-50");
  await page.click("#finding-50 .operations a >> nth=0");
  await showsOnly(page, "view-timeline");
  await page.click("#detail >> text=finding 50");
  await showsOnly(page, "view-findings finding-50");
});

test("the place in a finding, and the finding itself, survive a visit to the timeline", async t => {
  const page = await openReport(t, violation, { fragment: "#finding-3", viewport: { width: 1024, height: 500 } });
  await page.locator("#finding-3 details:has(.steps) > summary").click();
  const link = page.locator("#finding-3 .steps a").last(), place = () => page.evaluate(() => window.scrollY);
  await link.scrollIntoViewIfNeeded();
  const before = await place();
  assert.ok(before > 200);
  await link.click();
  await showsOnly(page, "view-timeline");
  await page.goBack();
  await showsOnly(page, "view-findings finding-3");
  // Firefox scrolls by fractions of a pixel, and does not restore them exactly.
  await eventually(async () => Math.abs(await place() - before) < 1, true);
  await page.goForward();
  await showsOnly(page, "view-timeline");
  await page.click(".navigator a:text('Findings')");
  await eventually(() => page.url(), /#finding-3$/);
  const [callout, box] = await Promise.all([".picture-callout", ".picture .scroll"].map(part => page.locator(`#finding-3 ${part}`).boundingBox()));
  assert.ok(callout.x + callout.width <= box.x + box.width, "a wide picture shows its contradiction");
  await page.evaluate(() => { location.hash = "finding-99"; });
  await shows(page, "#missing-finding:visible", "Finding 99 is not on this page.");
});

/** A stale read during a partition, with an event every 100 ms. */
const bare = time => [
  [0, "invoke", "write", 1], [0, "ok", "write", 1], ["nemesis", "info", "start-partition", null], [1, "invoke", "read", null],
  [1, "ok", "read", null], ["nemesis", "info", "stop-partition", null], [1, "invoke", "read", null], [1, "ok", "read", 1],
].map(([process, type, f, value], n) => ({ process, type, f, value, key: process === "nemesis" ? undefined : "a\nb", time: time(n * 1e8) }));

test("a bare history has the faults of its nemesis, and times since 1970 are times of day", async t => {
  const page = await openReport(t, buildPage(bare(ns => 2 ** 60 + Math.round(ns / 256) * 256)));
  await shows(page, "#finding-1 .when", /^0\.000 s to 0\.400 s +2006-07-14 23:58:24\.606 /);
  await shows(page, "#finding-1 .situation", "During partition.");
  await shows(page, "#overview .bands > span", "partition");
  await page.click("#finding-1 [data-show-from]");
  await shows(page, "#matches", "3 of 3 operations match");
  await page.click("text=Only this key");
  await eventually(() => page.url(), /key=/);
  await shows(page, "#matches", "3 of 3 operations match");
});

test("a history without times shows none", async t => {
  const page = await openReport(t, buildPage(bare(() => undefined)));
  for (const tab of ["Findings", "Operations", "Faults"]) {
    await page.click(`.navigator a:text("${tab}")`);
    await shows(page, ".navigator [aria-current]", tab);
    assert.doesNotMatch(await page.locator("main").innerText(), /\b0(\.0+)? µ?s\b|per second|During/);
  }
  await shows(page, "#matches", "3 of 3 operations match");
});

test("the list is searched by anomaly and key", async t => {
  const page = await openReport(t, violation), number = keys.indexOf("k47") + 1;
  const entries = () => page.locator(".finding-list .entry:visible").allTextContents();
  await page.keyboard.press("/");
  await page.keyboard.type("Phantom");
  await eventually(entries, ["phantom-value k30"]);
  await page.fill("#finding-search", "stale k47");
  await eventually(entries, ["stale-read k47"]);
  await shows(page, "#finding-matches", "1 of 60 match");
  await page.keyboard.press("Enter");
  await showsOnly(page, `view-findings finding-${number}`);
});

test("a range on the whole run opens the timeline, which keeps it while another view is shown", async t => {
  const page = await openReport(t, violation), box = await page.locator("#explorer-overview .plot").boundingBox();
  await page.mouse.move(box.x + box.width * 0.25, box.y + 2);
  await page.mouse.down();
  await page.mouse.move(box.x + box.width * 0.5, box.y + 2);
  await page.mouse.up();
  await showsOnly(page, "view-timeline");
  await shows(page, "#explorer-range", /^1\.4\d s to 2\.9\d s/);
  // The partition begins at 2 s.
  const [band, lanes] = await Promise.all(["#explorer-lanes .shade", "#timeline"].map(part => page.locator(part).boundingBox()));
  assert.ok(Math.abs((band.x - lanes.x) / lanes.width - 0.35) < 0.02 && band.height >= lanes.height);
  for (const tab of ["Findings", "Timeline"]) await page.click(`.navigator a:text("${tab}")`);
  await showsOnly(page, "view-timeline");
  await shows(page, "#explorer-range", /^1\.4\d s to 2\.9\d s/);
});

test("findings, axes and operations have wall-clock times in UTC", async t => {
  const page = await openReport(t, violation, { fragment: `#finding-${keys.indexOf("k20") + 1}`, timezoneId: "Asia/Kolkata" });
  await shows(page, "article.current time", "2026-11-22 00:00:00.500 to 00:00:00.530 UTC");
  await shows(page, "#overview .axis .plot > span >> nth=1", "1 s 23:59:59.5");
  await page.evaluate(index => { location.hash = `view=2,2.5&op=${index}`; }, violation.indexes[41]);
  await shows(page, ".explorer-head .plot > span >> nth=1", "2.1 s 00:00:00.6");
  await shows(page, "#detail", /2\.020000 s \(00:00:00\.520000 UTC\)/);
});

test("a missed objective has a chart that marks when it was missed", async t => {
  const operations = Array.from({ length: 2000 }, (_, n) =>
    ({ client: n % 10, from: n * 5, to: n * 5 + (n >= 1000 && n < 1500 ? 40 : 1), f: "read", key: "k" }));
  const page = await openReport(t, buildRun({ operations, options: ["--slo", "read.p99<10ms"] }));
  const { x, width } = await page.locator("#finding-1 path.missed").evaluate(path => JSON.parse(JSON.stringify(path.getBBox(), ["x", "width"])));
  assert.ok(Math.abs(x - 500) < 20 && Math.abs(width - 250) < 40, `from 5 s to 7.5 s of 10: ${x} ${width}`);
  assert.ok(await isOnScreen(page, "#finding-1 .chart"));
});

test("an outage shows its whole length, and counters are folded", async t => {
  const outages = [{ start_ns: 0, end_ns: 2.965e9, length_ns: 42e9, is_over: true, explanation: "outage of 42.0 s: no write succeeded" }];
  const page = await openReport(t, buildRun({ operations: history(n => n + 1), outages }));
  await shows(page, ".outages .name", "outage of 42.0 s");
  const [bar, plot] = await Promise.all([".outages .outage", ".outages .plot"].map(part => page.locator(part).boundingBox()));
  assert.ok(Math.abs(bar.width / plot.width - 0.5) < 0.01);
  await page.click("[data-view=view-checks]");
  await showsOnly(page, "view-checks");
  assert.doesNotMatch(await page.locator(".checks-table").innerText(), /\d/);
  await page.click(".checks-table summary >> nth=0");
  assert.match(await page.locator(".checks-table").innerText(), /\d/);
});

test("at 390 px, every tab is in sight and no view scrolls sideways", async t => {
  const page = await openReport(t, violation, { viewport: { width: 390, height: 800 } });
  for (const tab of await page.locator(".navigator nav a").all()) {
    const { x, width } = await tab.boundingBox();
    assert.ok(x + width <= 390);
    await tab.click();
    await eventually(() => tab.getAttribute("aria-current"), "true");
    assert.equal(await scrollsSideways(page), false);
  }
});

test("without scripts, all views and findings are shown, and links lead to them", async t => {
  const page = await openReport(t, violation, { javaScriptEnabled: false });
  assert.equal((await visibleParts(page)).split(" ").length, 6 + 60);
  for (const [link, target] of [[".finding-list [href='#finding-4']", "#finding-4"], ["[data-view=view-faults]", "#faults"]]) {
    await page.click(link);
    assert.ok(await isOnScreen(page, target), target);
  }
});

test("a mark has its text beside it, also if it is only a moment", async t => {
  const mark = { fault: "told", detail: { text: "failover by hand" }, targets: [], from: 3000, to: 3000 };
  const page = await openReport(t, buildRun({ operations: history(n => n + 1), faults: [...faults, mark] }));
  await shows(page, ".marks .name", "mark failover by hand");
  assert.ok((await page.locator(".annotation").boundingBox()).width >= 10);
  assert.doesNotMatch(await page.locator("#view-timeline").innerText(), /told/);
});
