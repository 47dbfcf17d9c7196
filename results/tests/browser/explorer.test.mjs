// The history explorer, as a user works it.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { buildRun, chromiumOnly, eventually, isOnScreen, openReport, ready, scrollsSideways, shows } from "./support.mjs";

// 4,000 operations in 8 s: a write and a read of each of 2,000 keys. One read is stale.
const operations = Array.from({ length: 4000 }, (_, n) => {
  const k = n >> 1, common = { client: n % 4, from: n * 2, to: n * 2 + 1, key: `k${k}`, node: `n${n % 3 + 1}`, partition: "p0" };
  if (n % 2 === 0) return { ...common, f: "write", value: 50_000 + k, api: "PutItem" };
  const read = { ...common, f: "read", api: "GetItem" };
  if (n % 100 === 51) return { ...read, type: "fail", error: "throttled" };
  return n % 1000 === 7 ? { ...read, type: "info", error: "timeout" } : { ...read, result: n === 2501 ? null : 50_000 + k };
});
const run = buildRun({
  operations,
  faults: [{ fault: "kill", targets: ["n3"], from: 1000, to: 2000 }, { fault: "pause", targets: ["n1"], from: 4000, to: 6000 }],
  leaders: [[0, "n1"], [4500, "n1", "n2"], [4800, "n2"]].map(([at, ...nodes]) =>
    ({ at, leaders: nodes.map(node => ({ partition: "p0", node })) })),
});
const stale = run.indexes[2501];

const openTimeline = (t, report, options) => openReport(t, report, { fragment: "#view-timeline", ...options });

/** Expects the count, and the table's first page, of the operations that pass a test. */
async function matches(page, passes) {
  const indexes = run.indexes.filter((_, n) => passes(operations[n])).map(String);
  await eventually(() => page.locator("#matches").getAttribute("data-count"), String(indexes.length));
  await eventually(() => page.locator("#match-rows button").allTextContents(), indexes.slice(0, 12));
}

const laneNames = page => page.locator("#lane-names span").allTextContents();

/** Whether the canvas has a pixel in the colour of a CSS variable. */
const paints = (page, variable) => page.locator("#timeline").evaluate((canvas, variable) => {
  const colour = parseInt(getComputedStyle(canvas).getPropertyValue(variable).slice(1), 16);
  const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
  return data.some((red, at) => at % 4 === 0 && (red << 16 | data[at + 1] << 8 | data[at + 2]) === colour);
}, variable);

test("search finds keys, values, errors, indexes and anomalies", async t => {
  const page = await openTimeline(t, run);
  await shows(page, "#matches", "4\u202f000 of 4\u202f000 operations match");
  for (const [text, passes] of [
    ["k17", op => op.key === "k17"],
    ["51999", op => op.key === "k1999"],
    ["thrott n2", op => op.error === "throttled" && op.node === "n2"],
    [`#${stale}`, op => op === operations[2501]],
    ["stale-read", op => op.key === "k1250"],
    ["STALE n2", op => op.key === "k1250" && op.node === "n2"],
    ["read", op => op.f === "read"],
    ["no such thing", () => false],
  ]) {
    await page.fill("#search", text);
    await matches(page, passes);
  }
  await shows(page, "#match-page", "No operation matches.");
});

test("each filter narrows the matches, and they combine", async t => {
  const page = await openTimeline(t, run);
  for (const [name, value, passes] of [
    ["key", "k12", op => op.key === "k12"],
    ["value", "50300", op => op.key === "k300"],
    ["client", "client 2", op => op.client === 2],
    ["node", "n3", op => op.node === "n3"],
    ["api", "GetItem", op => op.api === "GetItem"],
    ["f", "write", op => op.f === "write"],
    ["outcome", "info", op => op.type === "info"],
    ["outcome", "fail,info", op => op.type !== undefined],
    ["from", "7.5", op => op.to >= 7500],
    ["to", "0.25", op => op.from <= 250],
  ]) {
    const control = page.locator(`#filters [name=${name}]`);
    const set = ["key", "value", "from", "to"].includes(name) ? text => control.fill(text) : text => control.selectOption(text);
    await set(value);
    await matches(page, passes);
    await set("");
  }
  await page.selectOption("[name=node]", "n1");
  await page.selectOption("[name=outcome]", "fail");
  await matches(page, op => op.node === "n1" && op.type === "fail");
  await page.click("text=Clear filters");
  await matches(page, () => true);
  await page.click("text=Next page");
  await shows(page, "#match-page", /^13 to 24 of/);
});

test("everything shares the zoom, from the whole run down to one operation", async t => {
  const page = await openTimeline(t, run);
  await page.locator("#lanes").scrollIntoViewIfNeeded();
  const box = await page.locator("#timeline").boundingBox(), y = box.y + 10;
  await page.mouse.move(Math.round(box.x + box.width * 0.55), y);
  await page.mouse.down();
  await page.mouse.move(Math.round(box.x + box.width * 0.7), y);
  await page.mouse.up();
  await shows(page, "#explorer-range", /^4\.40 s to 5\.60 s/);
  assert.equal(await page.locator(".fault[title^=kill]").isVisible(), false);
  assert.equal(Math.round((await page.locator(".fault[title^=pause]").boundingBox()).width), Math.round(box.width));
  const leader = await page.locator("[data-partition]", { hasText: "n2" }).boundingBox();
  assert.ok(Math.abs(leader.x - box.x - box.width / 12) < 8, "n2 leads from 4.5 s");
  await page.mouse.move(box.x + box.width * 0.45, box.y + 150);
  await shows(page, "#readout", /: 500 ok, 0 fail, 0 info per second; p50 1 ms, p99 1 ms$/);

  await page.keyboard.down("Control");
  await page.mouse.wheel(0, -200);
  await page.keyboard.up("Control");
  await shows(page, "#explorer-range", /\(44\d ms\)/);
  await page.fill("#search", `#${stale}`);
  await matches(page, op => op === operations[2501]);
  await page.click("#match-rows button");
  await page.click("text=Clear filters");
  await shows(page, "#in-view", "3 in view, in 3 lanes");
  await page.click("[aria-label='zoom in']");
  await shows(page, "#in-view", "1 in view, in 1 lane");
  await page.keyboard.press("Escape");
  await shows(page, "#detail", /^Select an operation/);
  await page.click("#timeline", { position: { x: box.width / 2, y: 10 } });
  await shows(page, "#detail h3", `Operation ${stale}: read nothing`);
  await page.click("button:text('Whole run')");
  await shows(page, "#in-view", "4\u202f000 in view, in 4 lanes");
});

test("lanes are clients, nodes or keys, and only those with matches", async t => {
  const page = await openTimeline(t, run);
  assert.deepEqual(await laneNames(page), ["client 0", "client 1", "client 2", "client 3"]);
  await page.check("[name=lanes][value=node]");
  await eventually(() => laneNames(page), ["n1", "n2", "n3"]);
  await page.check("[name=lanes][value=key]");
  await shows(page, "#in-view", /in 2\u202f000 lanes$/);
  await page.locator("#lanes").evaluate(box => { box.scrollTop = box.scrollHeight; });
  await eventually(async () => (await laneNames(page)).at(-1), "k1999");
  await page.selectOption("[name=outcome]", "info");
  await eventually(() => laneNames(page), ["k3", "k503", "k1003", "k1503"]);
});

test("a link shows an operation with its finding, faults and leader", async t => {
  const page = await openReport(t, run, { fragment: `#op-${stale}` });
  assert.ok(await isOnScreen(page, "#detail h3") && await isOnScreen(page, "#lanes"));
  const detail = await page.locator("#detail").textContent();
  for (const text of ["finding 1: stale-read", "client 1", "GetItem", "k1250", "pause of n1", "n2 led p0 from 4.500 s"]) assert.ok(detail.includes(text), text);
  for (const text of ["kill", "n1 led"]) assert.ok(!detail.includes(text), text);
  assert.ok(await paints(page, "--bad"));
  await page.click("text=Only this key");
  await matches(page, op => op.key === "k1250");
  await page.click("text=Only this client");
  await shows(page, "#matches", /^1\u202f000 of/);
  await page.click("#detail >> text=finding 1");
  await eventually(() => isOnScreen(page, "#finding-1"), true);
  await page.click("#finding-1 [data-show-from]");
  await shows(page, "#explorer-range", /^(4\.99|5\.00)\d* s to 5\.00\d* s/);
  assert.ok(await isOnScreen(page, "#lanes"));
  await page.evaluate(() => { location.hash = "#op-999999"; });
  await shows(page, "#detail", /^No operation on this page has index 999999/);
});

test("the address keeps the state through reload, back and forward", async t => {
  const page = await openReport(t, run, { fragment: "#view=1,2&lanes=node" });
  await page.selectOption("[name=api]", "PutItem");
  await page.locator("#search").pressSequentially("k300");
  await eventually(() => page.url(), /text=k300/);
  await page.click("#match-rows button");
  const isSelected = async () => {
    await shows(page, "#detail", /write 50300/);
    await shows(page, "#explorer-range", /^1\.19800 s to 1\.20300 s/);
    assert.deepEqual([await page.inputValue("#search"), await page.inputValue("[name=api]")], ["k300", "PutItem"]);
    assert.deepEqual(await laneNames(page), ["n1"]);
  };
  await isSelected();
  await page.reload();
  await ready(page);
  await isSelected();
  await page.goBack();
  await shows(page, "#explorer-range", /^1\.00 s to 2\.00 s/);
  await shows(page, "#detail", /^Select an operation/);
  await page.goBack();
  await shows(page, "#matches", /^2\u202f000 of/);
  assert.equal(await page.inputValue("#search"), "", "typing is one step");
  await page.goForward();
  await page.goForward();
  await isSelected();
});

test("a malformed fragment does no harm", async t => {
  const page = await openReport(t, run, { fragment: "#view=NaN,1e999&lanes=__proto__&op=-1&from=x&%E0%A4%A=%" });
  await matches(page, () => true);
  await shows(page, "#explorer-range", /the whole run/);
  for (const [fragment, range] of [["view=1e300,1e301", /the whole run/], ["view=3,3.000001", /10 µs/], ["view=5,1&text=(%5B*", /the whole run/]]) {
    await page.evaluate(fragment => { location.hash = fragment; }, fragment);
    await shows(page, "#explorer-range", range);
  }
  await page.evaluate(() => { location.hash = "node=n9"; });
  await eventually(() => page.inputValue("[name=node]"), "n9");
  await matches(page, () => false);
});

test("the keyboard alone searches, steps and zooms", async t => {
  const page = await openTimeline(t, run), { keyboard } = page;
  const isInExplorer = () => page.evaluate(() => document.activeElement.closest(".over-time") !== null);
  for (let tabs = 0; !await isInExplorer(); tabs++) {
    assert.ok(tabs < 200, "Tab reaches the explorer");
    await keyboard.press("Tab");
  }
  await keyboard.press("/");
  await keyboard.type("timeout");
  await keyboard.press("Enter");
  await shows(page, "#detail h3", new RegExp(`^Operation ${run.indexes[7]}:`));
  await keyboard.press("Shift+Tab");
  for (const [key, n] of [["n", 1007], ["p", 7], ["p", 3007]]) {
    await keyboard.press(key);
    await shows(page, "#match-rows [aria-current=true] button", String(run.indexes[n]));
  }
  for (const [key, range] of [["f", /^6\.01200 s.*\(5 ms\)/], ["-", /^6\.0095 s.*\(10 ms\)/], ["ArrowRight", /^6\.0120 s/], ["0", /whole run/]]) {
    await keyboard.press(key);
    await shows(page, "#explorer-range", range);
  }
});

test("hostile text stays text", async t => {
  const evil = "</script><img src=x onerror=alert(1)>\"'&amp;\u202e\u001b[2J";
  const hostile = buildRun({
    operations: [
      { client: 0, from: 1, to: 2, f: "write", key: evil, value: evil, node: evil, api: evil, partition: evil },
      { client: 1, from: 3, to: 4, f: "read", key: evil, result: `${evil}!`, node: evil },
      { client: 2, from: 5, to: 6, f: "read", key: evil.repeat(20), type: "fail", error: evil, node: evil },
      { client: 3, from: 5, f: "write", key: "k", value: 1, node: evil },
    ],
    faults: [{ fault: evil, targets: [evil], from: 0, to: 6 }],
    leaders: [{ at: 0, leaders: [{ partition: evil, node: evil }] }],
  });
  const page = await openReport(t, hostile, { viewport: { width: 390, height: 800 }, fragment: "#lanes=key" });
  await page.fill("#search", "onerror");
  await shows(page, "#matches", /^4 of/);
  for (const index of hostile.indexes) {
    await page.press("#search", "Enter");
    await shows(page, "#detail", new RegExp(`^Operation ${index}:.*</script><img src=x onerror=alert\\(1\\)>.*\\\\u202e`));
    const text = await page.locator(".over-time").textContent();
    assert.ok(!text.includes("\u202e") && !text.includes("\u001b"));
    assert.equal(await page.locator("img").count(), 0);
    assert.equal(await scrollsSideways(page), false);
  }
  await page.evaluate(index => { location.hash = `op-${index}`; }, hostile.indexes[0]);
  await shows(page, "#detail h3", /^Operation 0:/);
  await page.click("text=Only this key");
  await shows(page, "#matches", /^2 of/);
});

test("without scripts there are the verdict, the finding and the charts, and no dead controls", async t => {
  const page = await openReport(t, run, { javaScriptEnabled: false });
  assert.match(await page.locator("#verdict").innerText(), /Violation/);
  assert.match(await page.locator("#finding-1").innerText(), /k1250/);
  assert.equal(await page.locator(".track.chart svg:visible").count(), 3);
  assert.deepEqual(await page.locator("[data-partition]:visible").allTextContents(), ["n1", "n2"]);
  assert.equal(await page.locator("button:visible, .over-time input:visible").count(), 0);
});

test("data that cannot be decoded is reported", async t => {
  const file = `${run.file}.damaged.html`;
  writeFileSync(file, readFileSync(run.file, "utf8").replace('"history":"', '"history":"!'));
  const page = await openReport(t, { file }, { fragment: "#finding-1" });
  assert.ok(await isOnScreen(page, "#finding-1"));
  await page.click("[data-view=view-timeline]");
  await eventually(() => isOnScreen(page, "#explorer-error"), true);
  assert.match(await page.locator("#explorer-error").innerText(), /^This browser cannot decode the operations/);
  assert.equal(await page.locator("#search").isVisible(), false);
});

test("it fits 390 px, and follows the colour scheme", chromiumOnly, async t => {
  const page = await openReport(t, run, { viewport: { width: 390, height: 800 }, colorScheme: "dark", fragment: `#op-${stale}` });
  assert.equal(await scrollsSideways(page), false);
  assert.ok((await page.locator("#timeline").boundingBox()).width > 180);
  const fill = () => page.evaluate(() => getComputedStyle(document.body).getPropertyValue("--ok-fill"));
  const dark = await fill();
  assert.ok(await paints(page, "--ok-fill"));
  await page.emulateMedia({ colorScheme: "light" });
  assert.notEqual(await fill(), dark);
  await eventually(() => paints(page, "--ok-fill"), true);
});

test("the overview and Shift pan, and two fingers zoom", chromiumOnly, async t => {
  const page = await openReport(t, run, { hasTouch: true, fragment: "#view=1,2" });
  await page.locator("#lanes").scrollIntoViewIfNeeded();
  const [overview, lanes] = await Promise.all(["#explorer-overview .plot", "#timeline"].map(part => page.locator(part).boundingBox()));
  const point = (box, fraction) => ({ x: box.x + box.width * fraction, y: box.y + 10 });
  const drag = async (box, from, to) => {
    await page.mouse.move(...Object.values(point(box, from)));
    await page.mouse.down();
    await page.mouse.move(...Object.values(point(box, to)));
    await page.mouse.up();
  };
  await drag(overview, 0.2, 0.45);
  await shows(page, "#explorer-range", /^3\.00 s to 4\.00 s/);
  await page.keyboard.down("Shift");
  await drag(lanes, 0.75, 0.25);
  await page.keyboard.up("Shift");
  await shows(page, "#explorer-range", /^3\.50 s to 4\.50 s/);
  const devtools = await page.context().newCDPSession(page);
  for (const [type, ...fingers] of [["touchStart", 0.4, 0.6], ["touchMove", 0.3, 0.7], ["touchEnd"]]) {
    await devtools.send("Input.dispatchTouchEvent", { type, touchPoints: fingers.map(at => point(lanes, at)) });
  }
  await shows(page, "#explorer-range", /\((49\d|50\d) ms\)/);
});

test("a history without operations has an empty explorer", async t => {
  const page = await openReport(t, buildRun({ operations: [] }), { fragment: "#view=1,2&lanes=key" });
  await page.press("#search", "Enter");
  await shows(page, "#matches", "0 of 0 operations match");
});
