// Builds a run's report with the real growler, and opens it in a headless browser.
//
// GROWLER names the binary. GROWLER_BROWSER is `chromium`, the default, or `firefox`. CHROMIUM or FIREFOX is its path, if it is
// not on PATH. `.ci/lint` installs playwright-core.
//
//     GROWLER=target/debug/growler node --test results/tests/browser/*.test.mjs

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { after } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { isDeepStrictEqual } from "node:util";

const { chromium, firefox } = createRequire(new URL("../../../.ci/package.json", import.meta.url))("playwright-core");
/** Only a failing test waits this long. */
const PATIENCE_MS = 60_000;
const FLAGS = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
  "--disable-component-update", "--disable-sync"];
/** As on a phone, and in headless Chromium, scroll bars take no room. */
const firefoxUserPrefs = { "ui.useOverlayScrollbars": 1, "widget.gtk.overlay-scrollbars.enabled": true };

const scratch = mkdtempSync(join(tmpdir(), "growler-browser-"));
let browser;
after(async () => {
  rmSync(scratch, { recursive: true, force: true });
  await (await browser)?.close();
});

const BROWSERS = {
  chromium: () => chromium.launch({ executablePath: find("CHROMIUM", ["chromium", "chromium-browser", "google-chrome"]), args: FLAGS }),
  // This channel drives a stock Firefox through WebDriver BiDi. From 1.65, playwright-core sends a command that Firefox 153 lacks.
  firefox: () => firefox.launch({ executablePath: find("FIREFOX", ["firefox-esr", "firefox"]), channel: "moz-firefox", firefoxUserPrefs }),
};
const browserName = process.env.GROWLER_BROWSER ?? "chromium";

/** The options of a test that emulates a colour scheme or touches, which Playwright cannot do in a stock Firefox. */
export const chromiumOnly = { skip: browserName !== "chromium" && "needs Chromium's emulation" };

function find(variable, names) {
  const paths = names.flatMap(name => process.env.PATH.split(delimiter).map(folder => join(folder, name)));
  return process.env[variable] ?? paths.find(existsSync) ?? assert.fail(`install ${names[0]}, or name it in ${variable}`);
}

function growler(args, exitCodes) {
  const binary = process.env.GROWLER ?? assert.fail("GROWLER must name the growler binary");
  const { error, status, stdout, stderr } = spawnSync(binary, args, { encoding: "utf8", maxBuffer: 1 << 28 });
  assert.ifError(error);
  assert.ok(exitCodes.includes(status), `growler ${args.join(" ")} exited with ${status}: ${stderr}`);
  return stdout;
}

const ns = ms => Math.round(ms * 1e6);
const lines = records => records.map(record => `${JSON.stringify(record)}\n`).join("");

/**
 * Writes a run directory, checks it, and builds its report. Times are milliseconds.
 *
 * - operations: {client, from, to, f, key, value, result, type, error, node, api, partition}. `type` is "ok" and `result`
 *   is `value` unless given. Without `to` there is no response.
 * - faults: {fault, targets, from, to}
 * - leaders: {at, leaders: [{partition, node}]}
 * - logs: {NODE: [[at, line], ...]}
 * - exchanges: {op, request, response}, for the first finding. `op` is a position in `operations`
 * - model, promise, started, outages: as in test.json
 * - options: more arguments for `growler check`
 *
 * Returns the page's path, the results, and `indexes`: each operation's history index.
 */
export function buildRun({ operations, faults = [], leaders = [], logs = {}, exchanges = [], options = [], ...test }) {
  const { model = "register", promise = "linearizable", started = "", outages = [] } = test;
  const directory = mkdtempSync(join(scratch, "run-")), events = [], retired = new Map();
  const write = (name, text) => {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  };
  const invocations = operations.map(({ client, from, to, f, key, value = null, result = value, type = "ok", node, ...rest }) => {
    // A client continues as a new process after an indeterminate operation.
    const process = client + 1000 * (retired.get(client) ?? 0), shared = { process, client, f, key, node };
    if (type === "info" || to === undefined) retired.set(client, (retired.get(client) ?? 0) + 1);
    const invocation = { ...shared, time: ns(from), type: "invoke", value };
    events.push(invocation, ...to === undefined ? [] : [{ ...shared, time: ns(to), type, value: result, ...rest }]);
    return invocation;
  });
  events.sort((a, b) => a.time - b.time).forEach((event, index) => { event.index = index; });
  write("history.jsonl", lines(events));

  const nodes = [...new Set([...operations.map(op => op.node), ...Object.keys(logs)])].filter(Boolean);
  const timings = { started, phases: [{ name: "main", start_ns: 0, end_ns: events.at(-1)?.time ?? 0 }] };
  write("test.json", JSON.stringify({ schema: 1, name: "browser", workload: model, model, promise, nodes, timings, outages, end: {} }));
  write("plan.json", JSON.stringify({ schema: 1, faults: faults.map(({ from, to, ...fault }) =>
    ({ planned: [ns(from), ns(to)], actual: [ns(from), ns(to)], outcome: "installed", ...fault })) }));
  if (leaders.length) write("leaders.jsonl", lines(leaders.map(({ at, leaders }) => ({ time: ns(at), leaders }))));
  for (const [node, log] of Object.entries(logs)) {
    let bytes = 0;
    write(`nodes/${node}/node.log`, log.map(([, line]) => `${line}\n`).join(""));
    write(`nodes/${node}/node.times`, log.map(([at, line]) => `${ns(at)} ${bytes += Buffer.byteLength(line) + 1}\n`).join(""));
  }
  // Pass, violation, unknown or vacuous.
  const results = growler(["check", directory, "--json", ...options], [0, 1, 2, 3]);
  write("results.json", results);
  if (exchanges.length) {
    const { check, type, ops } = JSON.parse(results).findings[0];
    const recorded = exchanges.map(({ op, ...bodies }) =>
      ({ api: "GetItem", role: "proof", op: invocations[op].index, node: "n1", sent_ns: 0, received_ns: 0, status: 200, ...bodies }));
    write("exchanges.json", JSON.stringify({ schema: 1, set_up: [], findings: [{ number: 1, check, type, ops, exchanges: recorded }] }));
  }
  growler(["report", directory], [0]);
  return { file: join(directory, "index.html"), results: JSON.parse(results), indexes: invocations.map(event => event.index) };
}

/** The page of `growler check --html` for these events, with more arguments. */
export function buildPage(events, options = []) {
  const history = join(mkdtempSync(join(scratch, "history-")), "history.jsonl"), file = `${history}.html`;
  writeFileSync(history, lines(events));
  growler(["check", history, "--html", file, ...options], [0, 1]);
  return { file };
}

/**
 * Opens a report for the test `t`, which then fails on any console error, page error, dialog or network request.
 * `options` are those of a Playwright context, and the `fragment` to open.
 */
export async function openReport(t, { file }, { fragment = "", ...options } = {}) {
  browser ??= BROWSERS[browserName]();
  const context = await (await browser).newContext({ viewport: { width: 1280, height: 900 }, ...options });
  context.setDefaultTimeout(PATIENCE_MS);
  const isStripped = options.javaScriptEnabled === false && browserName === "firefox";
  const page = await context.newPage(), url = pathToFileURL(isStripped ? withoutScripts(file) : file).href, problems = [];
  // A request that the page's policy blocks is a console error.
  page.on("console", message => { if (message.type() === "error") problems.push(`console: ${message.text()}`); });
  page.on("pageerror", error => problems.push(`page: ${error.stack}`));
  page.on("dialog", dialog => { problems.push(`dialog: ${dialog.message()}`); dialog.dismiss(); });
  page.on("request", request => { if (request.url().split("#")[0] !== url) problems.push(`request: ${request.url()}`); });
  t.after(async () => {
    await context.close();
    assert.deepEqual(problems, []);
  });
  await page.goto(url + fragment);
  if (options.javaScriptEnabled !== false) await ready(page);
  return page;
}

/** A copy of a page without its scripts, since Playwright cannot turn them off in a stock Firefox. */
function withoutScripts(file) {
  const copy = `${file}.static.html`;
  writeFileSync(copy, readFileSync(file, "utf8").replace(/<script[^]*?<\/script>/g, ""));
  return copy;
}

export function ready(page) {
  return page.locator("html[data-ready]").waitFor({ state: "attached" });
}

/** Waits until `read` returns the expected value, or text that matches a pattern. The page draws on its next frame. */
export async function eventually(read, expected) {
  const isPattern = expected instanceof RegExp, deadline = Date.now() + PATIENCE_MS;
  let actual = await read();
  while (!(isPattern ? expected.test(actual) : isDeepStrictEqual(actual, expected)) && Date.now() < deadline) {
    await sleep(15);
    actual = await read();
  }
  if (isPattern) assert.match(actual, expected); else assert.deepEqual(actual, expected);
}

/** Waits for the text of an element. */
export function shows(page, selector, expected) {
  return eventually(() => page.locator(selector).textContent(), expected);
}

/** Whether the top of an element is in the window. */
export function isOnScreen(page, selector) {
  return page.locator(selector).evaluate(element => {
    const { top, height } = element.getBoundingClientRect();
    return height > 0 && top > -1 && top < window.innerHeight;
  });
}

/** The ids of the visible views and findings. */
export function visibleParts(page) {
  return page.locator(".view:visible, article.finding:visible").evaluateAll(all => all.map(part => part.id).join(" "));
}

export function scrollsSideways(page) {
  return page.evaluate(() => document.documentElement.scrollWidth > document.documentElement.clientWidth);
}
