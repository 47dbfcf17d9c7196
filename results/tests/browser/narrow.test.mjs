// At 390 px, no diagram is cropped or shrunk, and each still marks its contradiction.

import assert from "node:assert/strict";
import { test } from "node:test";

import { buildPage, buildRun, openReport, scrollsSideways } from "./support.mjs";

const viewport = { width: 390, height: 800 };
const SMALLEST_TEXT_PX = 11;

/** The page of operations that follow one another. Each is its completion, with the invocation's value in `asks`. */
function serial(operations, options) {
  const events = operations.flatMap(({ asks, ...completion }, n) => {
    const { f, key, node, value, process = n } = completion;
    const argument = asks ?? (["write", "add", "transfer"].includes(f) ? value : null);
    return [{ process, type: "invoke", f, key, node, value: argument }, { process, type: "ok", ...completion }];
  });
  return buildPage(events.map((event, index) => ({ ...event, index, time: index * 1e8 })), options);
}

const put = (key, value) => ({ api: "PutItem", f: "write", key, value, node: "n1" });
const get = (key, value) => ({ api: "GetItem", f: "read", key, value, node: "n2" });

function skew() {
  const txn = (client, reads, writes) => ({
    client, from: 10 + client, to: 30, f: "txn", api: "TransactWriteItems", node: "n1",
    value: [["r", `customer-${reads}`, null], ["append", `customer-${writes}`, 1000 + client]],
  });
  const reads = [0, 1, 2].map(n => ["r", `customer-${n}`, [1000 + (n + 2) % 3]]);
  const final = { client: 3, from: 50, to: 51, f: "txn", value: reads.map(([f, key]) => [f, key, null]), result: reads };
  return buildRun({ model: "list-append", promise: "serializable", operations: [txn(0, 0, 1), txn(1, 1, 2), txn(2, 2, 0), final] });
}

function skippedItem() {
  const call = (keys, request, response) =>
    ({ api: "Query", request: { Limit: 2, ...request }, response: { Items: keys.map(n => ["g0", `0${n}`, n]), Count: 2, ScannedCount: 2, ...response } });
  const list = [call([3, 4], {}, { LastEvaluatedKey: ["g0", "04"] }), call([6, 7], { ExclusiveStartKey: ["g0", "04"] }, {})];
  return serial([put("g0/05", 5), { ...get("g0/05", null), api: "Query", calls: { table: { layout: "composite" }, list } }]);
}

function reorderedRecords() {
  const record = (value, n) =>
    ({ key: "s0", sequence: `10000000000000000000${n}`, event: value === 1 ? "INSERT" : "MODIFY", old: value - 1 || null, new: value });
  const poll = { api: "GetRecords", f: "poll", key: "stream", value: [1, 3, 2, 4].map(record) };
  return serial([...[1, 2, 3, 4].map(value => put("s0", value)), poll], ["--model", "stream"]);
}

function staleIndex() {
  const read = { api: "Query", f: "index-read", key: "lsi", via: "lsi", value: [[["g0/01", 1]]] };
  return serial([put("g0/01", 1), read, put("g0/01", 5), get("g0/01", 5), read], ["--model", "register"]);
}

function wrongItem() {
  const key = { pk: { N: "1" } };
  const step = (f, call, value = {}) => ({ process: 0, f, asks: { request: { call } }, value });
  return serial([
    step("CreateTable", { create_table: { name: "theirs", key: { partition: { name: "pk", type: "N" } } } }),
    step("PutItem", { write: { table: "theirs", key, change: { put: { text: { S: "a".repeat(80) } } } } }),
    step("GetItem", { get: { table: "theirs", key } }, { Item: { ...key, text: { S: "b".repeat(80) } } }),
  ], ["--model", "api"]);
}

function tornTransfer() {
  const read = (checking, savings) => ({ f: "read", value: { checking, savings, pension: 5000 } });
  const transfer = { f: "transfer", value: { from: "checking", to: "savings", amount: 1250 } };
  return serial([read(5000, 5000), transfer, read(3750, 5000)], ["--model", "bank"]);
}

function divergedReplicas() {
  const version = n => ({ version: `n1/1:${n}`, context: { "n1/1": n } });
  const held = (node, n) => ({ f: "replica-read", key: "k", node, value: 4300 + n, ...version(n) });
  const writes = [1, 2].map(n => ({ ...put("k", 4300 + n), ...version(n) }));
  return serial([...writes, held("n1", 2), held("n2", 2), held("n3", 1)], ["--promise", "eventual"]);
}

function missedObjective() {
  const read = n => ({ client: n % 10, from: n * 5, to: n * 5 + (n >= 1000 && n < 1500 ? 40 : 1), f: "read", key: "k" });
  return buildRun({ operations: Array.from({ length: 2000 }, (_, n) => read(n)), options: ["--slo", "read.p99<10ms"] });
}

const added = values => values.map(value => ({ f: "add", key: "k", value }));

/** Each kind of diagram: a page whose first finding has it, and the words of its contradiction. */
const DIAGRAMS = {
  picture: [() => serial([put("k", 4136), put("k", 4301), get("k", 4136), get("k", 4301)]), /returned 4136, but PutItem 4301/],
  cycle: [skew, /rw[^]*rw[^]*rw/],
  counter: [() => serial([...added([1000, 2000]), get("k", 9000)], ["--model", "counter"]), /✗[^]*9.?000/],
  accounts: [tornTransfer, /✗[^]*savings/],
  elements: [() => serial([...added([1, 2, 3]), get("k", [1, 3])], ["--model", "set"]), /✗/],
  pagination: [skippedItem, /✗ g0\/05 skipped/],
  stream: [reorderedRecords, /✗ too early/],
  index: [staleIndex, /✗ 1 under p1/],
  api: [wrongItem, /Expected[^]*Actual/],
  replicas: [divergedReplicas, /≠ 4301/],
  charts: [missedObjective, /missed/],
};

/** Runs in the page. The visible texts of a finding's figures and their tables, and those that cannot be read. */
function survey(finding, smallest) {
  const shown = [];
  const unreadable = [];
  for (const part of finding.querySelectorAll("figure, .replicas, .missing-writes")) {
    const frame = (part.matches("table") ? finding : part).getBoundingClientRect();
    const walker = document.createTreeWalker(part, NodeFilter.SHOW_TEXT);
    while (walker.nextNode()) {
      const { data, parentElement } = walker.currentNode;
      const range = document.createRange();
      range.selectNode(walker.currentNode);
      const { left, right, width } = range.getBoundingClientRect();
      if (!data.trim() || width === 0 || !parentElement.checkVisibility({ visibilityProperty: true })) continue;
      const size = parseFloat(getComputedStyle(parentElement).fontSize) * (parentElement.getScreenCTM?.().a ?? 1);
      const box = parentElement.closest("svg")?.getBoundingClientRect() ?? frame;
      const isCropped = left < Math.max(box.left, frame.left) - 1 || right > Math.min(box.right, frame.right) + 1;
      (isCropped || size < smallest - 0.25 ? unreadable : shown).push(data.trim());
    }
  }
  return { text: shown.join(" "), unreadable };
}

for (const [kind, [build, contradiction]] of Object.entries(DIAGRAMS)) {
  test(`${kind}: the whole diagram is readable at 390 px`, async t => {
    const page = await openReport(t, build(), { viewport });
    const finding = page.locator("#finding-1");
    await finding.locator("details.folded").evaluateAll(folds => folds.forEach(fold => { fold.open = true; }));
    const { text, unreadable } = await finding.evaluate(survey, SMALLEST_TEXT_PX);
    assert.deepEqual(unreadable, []);
    assert.match(text, contradiction);
    assert.equal(await scrollsSideways(page), false);
  });
}

test("at 390 px, the lines of two operations overlap only if the operations did", async t => {
  const run = buildRun({
    model: "cas-register",
    operations: [
      { client: 0, from: 10, to: 20, f: "write", key: "k", value: 1 },
      { client: 1, from: 30, to: 60, f: "cas", key: "k", value: [1, 2] },
      { client: 2, from: 40, to: 70, f: "cas", key: "k", value: [1, 3] },
    ],
  });
  const page = await openReport(t, run, { viewport, javaScriptEnabled: false });
  const lines = await page.locator("#finding-1 .upright > i").all();
  const [write, one, other] = await Promise.all(lines.map(line => line.boundingBox()));
  assert.ok(write.y + write.height < one.y);
  assert.ok(one.y < other.y && other.y < one.y + one.height && one.y + one.height < other.y + other.height);
  assert.ok(one.x + one.width < other.x);
});
