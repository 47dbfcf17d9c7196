// A finding, from its picture to its cause.

import assert from "node:assert/strict";
import { test } from "node:test";

import { buildRun, eventually, isOnScreen, openReport, scrollsSideways, shows } from "./support.mjs";

const HOSTILE = `</pre></td><img src="http://127.0.0.1:9/x" onerror="alert(1)"><script>alert(2)</script>`;

// Write skew: each transaction misses the other's append. The key "other" plays no part.
const skew = (key = "y") => buildRun({
  model: "list-append",
  promise: "serializable",
  operations: [
    { client: 0, from: 10, to: 30, f: "txn", node: "n1", value: [["r", "x", null], ["append", key, 1], ["append", "other", 7]] },
    { client: 1, from: 12, to: 32, f: "txn", node: "n2", value: [["r", key, null], ["append", "x", 2]] },
    { client: 2, from: 50, to: 51, f: "txn", node: "n1", value: [["r", "x", null], ["r", key, null]], result: [["r", "x", [2]], ["r", key, [1]]] },
  ],
});

// Stale reads of two keys from a deposed leader.
const stale = buildRun({
  operations: ["a", "b"].flatMap((key, n) => [
    { client: n, from: 100 + n, to: 110, f: "write", key, value: 1, node: "n1" },
    { client: n, from: 2000 + n, to: 2010, f: "write", key, value: 2, node: "n2" },
    { client: n, from: 2500 + n, to: 2510, f: "read", key, result: 1, node: "n1" },
    { client: n, from: 4000 + n, to: 4010, f: "read", key, result: 2, node: "n2" },
  ]).map(operation => ({ ...operation, partition: "p0" })),
  faults: [{ fault: "partition", targets: ["n1"], from: 1000, to: 3000 }],
  leaders: [[0, "n1"], [1500, "n1", "n2"], [3100, "n2"]].map(([at, ...nodes]) =>
    ({ at, leaders: nodes.map(node => ({ partition: "p0", node })) })),
  logs: {
    n1: [[2400, `1999-01-01 serving a read ${HOSTILE}`], [60_000, "long afterwards"]],
    n2: [[1450, "2077-01-01 won the election"]],
  },
});

test("a cycle is a graph on the first screen, also without scripts", async t => {
  const page = await openReport(t, skew(), { javaScriptEnabled: false });
  const edges = page.locator("#finding-1 .cycle svg [data-edge]");
  assert.deepEqual(await edges.evaluateAll(all => all.map(edge => edge.dataset.edge)), ["rw", "rw"]);
  for (const edge of await edges.all()) {
    const { y, height } = await edge.boundingBox();
    assert.ok(height > 0 && y + height < 900);
    assert.match(await edge.textContent(), /rw/);
  }
  assert.doesNotMatch(await page.locator("#finding-1 .cycle svg").textContent(), /append[^\n]*other/);
});

test("a transaction of a cycle leads to its operation", async t => {
  const run = skew(HOSTILE), page = await openReport(t, run, { viewport: { width: 390, height: 800 } });
  assert.equal(await scrollsSideways(page), false);
  assert.equal(await page.locator("#finding-1 img").count(), 0);
  await page.locator(`#finding-1 .cycle a[href="#op-${run.indexes[1]}"]:visible`).first().press("Enter");
  await eventually(() => isOnScreen(page, "#timeline"), true);
  assert.match(page.url(), new RegExp(`op[-=]${run.indexes[1]}\\b`));
});

test("a finding shows the fault, the leaders and the log lines of its moment, in the order of capture", async t => {
  const page = await openReport(t, stale);
  await shows(page, "#finding-1 .situation", /partition n1.*n1 and n2 both claimed to lead p0/);
  await page.locator("#finding-1 .cause > summary").click();
  const log = await page.locator("#finding-1 .cause-log").innerText();
  assert.match(log, /2077-01-01 won the election[^]*1999-01-01 serving a read/);
  assert.ok(log.includes(HOSTILE) && !log.includes("long afterwards"));
  await page.locator('#finding-1 a[href="nodes/n2/node.log"]').first().waitFor();
});
