// The index page of `growler runs`: sorting, links, and reading it without scripts.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";

import { buildRun, openReport, scrollsSideways } from "./support.mjs";

const HOSTILE = "b <img src=x onerror=alert(1)>";
const directory = mkdtempSync(join(tmpdir(), "growler-runs-"));
after(() => rmSync(directory, { recursive: true, force: true }));

// Oldest first. As text, operations and lengths would sort differently; as doubles, two seeds would be equal.
[
  { name: "c", folder: "c", ops: 10_000, ms: 900, seed: "18446744073709551615" },
  { name: HOSTILE, folder: "javascript:b #?%", ops: 9, ms: 200_000, seed: "9" },
  { name: "d", folder: "d", seed: "10" },
  { name: "a", folder: "a", ops: 200, ms: 30_000, seed: "18446744073709551614" },
].forEach(({ name, folder, ops, ms, seed }, second) => {
  const write = (file, text) => writeFileSync(join(directory, folder, file), text);
  mkdirSync(join(directory, folder));
  const phases = ms ? [{ name: "main", start_ns: 0, end_ns: ms * 1e6 }] : [];
  const timings = { started: `2026-11-21T03:04:0${second}Z`, phases };
  write("test.json", JSON.stringify({ name, seed: "SEED", timings }).replace('"SEED"', seed));
  if (!ops) return;
  write("results.json", JSON.stringify({ verdict: "pass", valid: true, checks: {}, stats: { ops, ok: ops, fail: 0, info: 0 } }));
  write("index.html", folder);
});
execFileSync(process.env.GROWLER, ["runs", directory], { stdio: "ignore" });
const index = { file: join(directory, "index.html") };

/** The first letters of the names, and the sorted column. */
async function order(page) {
  const names = await page.locator("tbody th").allTextContents(), sorted = page.locator("th[aria-sort]");
  return `${names.map(name => name[0]).join("")} ${await sorted.textContent()} ${await sorted.getAttribute("aria-sort")}`;
}

test("columns sort by mouse and keyboard, with empty cells last", async t => {
  const page = await openReport(t, index), header = name => page.getByRole("button", { name });
  assert.equal(await order(page), "adbc Start (UTC) descending");
  for (const [column, expected] of [
    ["Start (UTC)", "cbda Start (UTC) ascending"],
    ["Name", "abcd Name ascending"],
    ["Operations", "bacd Operations ascending"],
    ["Operations", "cabd Operations descending"],
    ["Seed", "bdac Seed ascending"],
  ]) {
    await header(column).click();
    assert.equal(await order(page), expected);
  }
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  assert.equal(await order(page), "cabd Length ascending");
  await page.keyboard.press("Space");
  assert.equal(await order(page), "bacd Length descending");
});

test("without scripts and at 390 px, names stay text and links lead to their reports", async t => {
  const page = await openReport(t, index, { javaScriptEnabled: false, viewport: { width: 390, height: 800 } });
  assert.deepEqual(await page.locator("tbody th").allTextContents(), ["a", "d", HOSTILE, "c"]);
  assert.equal(await page.locator("button").count(), 0);
  assert.equal(await scrollsSideways(page), false);
  const link = await page.getByRole("link", { name: HOSTILE }).getAttribute("href");
  assert.equal(readFileSync(new URL(link, page.url()), "utf8"), "javascript:b #?%");
});

test("a report links to the index, also through the link `latest`", async t => {
  const out = mkdtempSync(join(tmpdir(), "growler-runs-")), run = join(out, "name", "run");
  t.after(() => rmSync(out, { recursive: true, force: true }));
  const { file } = buildRun({ operations: [{ client: 0, from: 0, to: 1, key: "k", f: "write", value: 1 }] });
  cpSync(dirname(file), run, { recursive: true });
  symlinkSync("name/run", join(out, "latest"));
  for (const words of [["runs", out], ["report", run]]) execFileSync(process.env.GROWLER, words, { stdio: "ignore" });

  for (const path of [run, join(out, "latest")]) {
    const page = await openReport(t, { file: join(path, "index.html") });
    assert.equal(await page.locator("a.parent").evaluate(link => link.href), pathToFileURL(join(out, "index.html")).href);
  }
});
