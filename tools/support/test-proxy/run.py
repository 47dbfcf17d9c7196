#!/usr/bin/env python3
"""What does growler find in a server that is not its own?

Tests the healthy bundled store through a proxy that injects one kind of error (a lie). Each run ends at its first violation.
Prints a Markdown table, which bench/README.md summarises, and each run on standard error.

Exits 1 if a run without a lie did not pass, if a lie was found in fewer than nine of ten runs or never under its expected name,
or if a rejected request shape was not reported as untested. A run that passed with fewer than three times ONE_IN attempts is
in the table, but is too short to count against its row.
"""

import argparse
import json
import queue
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter, namedtuple
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "bench"))
import programs  # noqa: E402

# The lies of src/lies.rs, the workloads that must find each, and the names that count as finding it.
NAMES = {
    ("lost-add", "counter"): "lost-increment",
    ("lost-append", "list-append"): "lost-write",
    ("lost-write", "register"): "lost-write",
    ("condition-ignored", "cas-register"): "condition-held-though-it-failed",
    ("condition-ignored", "upsert"): "condition-held-though-it-failed",
    ("condition-ignored", "mutex"): "lock-held-twice",
    ("condition-stripped", "upsert"): "condition-held-though-it-failed",
    ("put-returns-new", "register"): "wrong-return-values",
    ("half-update", "item"): "torn-item",
    ("page-skips", "scan"): "skipped-item",
    ("page-repeats", "scan"): "repeated-item",
    ("index-misses", "index"): "missing-index-entry",
    ("entry-never-true", "index"): "phantom-index-entry",
    ("unprocessed-written", "batch"): "unprocessed-write-applied",
    ("batch-drops-one", "batch"): "lost-batch-write",
    ("record-lost", "stream"): "lost-stream-record",
    ("record-twice", "stream"): "duplicate-stream-record",
    ("records-swapped", "stream"): "reordered-stream-record",
    ("token-ignored", "list-append"): "token-applied-twice",
    ("token-ignored", "ring"): "token-applied-twice",
    ("used-token-taken", "list-append"): "token-mismatch-accepted",
    ("torn-transaction", "bank"): "partial-transaction money-lost money-created wrong-total",
    ("torn-transaction", "rw-register"): "partial-transaction",
    ("checks-dropped", "list-append"): "condition-check-ignored",
    ("checks-dropped", "ring"): "condition-check-ignored",
    ("checks-dropped", "rw-register"): "condition-check-ignored",
    ("torn-read", "bank"): "torn-read",
    ("torn-read", "long-fork"): "G-nonadjacent",
    ("cancelled-leaks", "cancel"): "cancelled-write-applied",
    ("renewal-ignored", "ttl"): "wrong-ttl early-expiry",
    ("expires-early", "ttl"): "wrong-ttl early-expiry",
}
# Request shapes that the proxy always rejects. The run must pass, with a "not tested" note that has these words.
REJECTED = {
    ("no-local-indexes", "index"): "local",
    ("no-index-scan", "index"): "Scan",
    ("no-failure-values", "cas-register"): "ReturnValuesOnConditionCheckFailure",
    ("no-failure-values", "upsert"): "ReturnValuesOnConditionCheckFailure",
}
ROWS = [*NAMES, *REJECTED]
LIES = list(dict.fromkeys(lie for lie, _ in ROWS))
HEALTHY = [("nothing", workload) for workload in dict.fromkeys(workload for _, workload in ROWS)]

Run = namedtuple("Run", "code anomalies notes attempts broken")


@contextmanager
def server(command, port, **streams):
    """A process, from when it listens."""
    with subprocess.Popen([*command, "--port", str(port)], text=True, **streams) as process:
        try:
            while process.poll() is None:
                with socket.socket() as probe:
                    if probe.connect_ex(("127.0.0.1", port)) == 0:
                        break
                time.sleep(0.02)
            else:
                raise SystemExit(f"{command[0]} ended before it listened on port {port}: try another --port")
            yield process
        finally:
            process.terminate()


def run(options, port, lie, workload, one_in, seed):
    """One test, with a store and a proxy of its own."""
    store = [options.growler, "store", "--nodes", "1"]
    proxy = [options.zoo, "--upstream", f"http://127.0.0.1:{port}", "--breaks", lie, "--one-in", str(one_in)]
    test = [options.growler, "test", "--endpoint", f"http://127.0.0.1:{port + 1}", "--wait", "30s", "--workload", workload]
    test += ["--rate", options.rate] if options.rate else []
    with (
        server(store, port, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL),
        server(proxy, port + 1, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as liar,
        tempfile.TemporaryDirectory() as out,
    ):
        ended = programs.run([*test, "--time", options.time, "--seed", seed, "--fail-fast", "--json", "--out", options.keep or out])
        told = json.loads(liar.communicate()[0])
    results = json.loads(ended.out or "{}")
    anomalies = {found["type"] for check in results.get("checks", {}).values() for found in check["anomalies"]}
    said = sorted(anomalies) or results.get("reasons", ended.errors)
    print(f"{lie} 1 in {one_in}, {workload}, seed {seed}: exit {ended.code} after {ended.wall_s:.0f} s, {told} {said}", file=sys.stderr)
    return Run(ended.code, anomalies, results.get("notes", []), **told)


def cell(runs, one_in):
    """What the table says of the runs of one row at one rate, and whether that is good enough."""
    found = sum(one.code == 1 and bool(one.anomalies) for one in runs)
    counted = sum(one.code != 0 or one.attempts >= 3 * one_in for one in runs)
    is_good = all(one.code == 0 for one in runs if not one.broken) and 10 * found >= 9 * counted
    attempts = [one.attempts for one in runs]
    lies = statistics.median_low(one.broken for one in runs)
    return f"{found}/{len(runs)} | {min(attempts):,} to {max(attempts):,} | {lies}", is_good


def complaint(row: tuple[str, str], runs: list[Run]) -> str | None:
    """What is wrong with how the runs of a row reported the proxy's behaviour, if anything."""
    if words := REJECTED.get(row):
        noted = all(any(note.startswith("not tested: ") and words in note for note in one.notes) for one in runs)
        return None if noted else f'no "not tested" note mentions {words}'
    # A run stops at its first anomaly, which may be too early to tell the cause, so one run with the name is enough.
    expected, found = NAMES.get(row, "").split(), {name for one in runs for name in one.anomalies}
    return f"never found as {' or '.join(expected)}" if expected and found and found.isdisjoint(expected) else None


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("lies", nargs="*", help="only these; `nothing` is the healthy proxy (default: all the others)")
    parser.add_argument("--one-in", type=int, default=1000, help="one in so many attempts is broken (default 1000)")
    parser.add_argument("--time", default="60s", help="the longest that a run takes (default 60s)")
    parser.add_argument("--rate", help="maximum operations per second (default: unlimited)")
    parser.add_argument("--seeds", type=int, default=10, help="runs of each row (default 10)")
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--parallel", type=int, default=1, help="runs side by side")
    parser.add_argument("--port", type=int, default=8600, help="the first of two ports on loopback for each run side by side")
    parser.add_argument("--keep", help="a folder for the runs (default: they are removed)")
    parser.add_argument("--growler", help="the program (default: a release build of this checkout)")
    parser.add_argument("--zoo", help="the proxy (default: the same)")
    options = parser.parse_args()
    if unknown := set(options.lies) - {"nothing", *LIES}:
        parser.error(f"no lie is called {', '.join(sorted(unknown))}; there are: {', '.join(LIES)}")
    options.growler = options.growler or programs.build("growler") / "growler"
    options.zoo = options.zoo or programs.build("growler-zoo") / "growler-zoo"
    rows = [row for row in HEALTHY + ROWS if row[0] in (options.lies or LIES)]
    ports = queue.SimpleQueue()
    for lane in range(options.parallel):
        ports.put(options.port + 2 * lane)

    def on_a_port(job):
        port = ports.get()
        try:
            return run(options, port, *job)
        finally:
            ports.put(port)

    seeds, all_good = range(options.first, options.first + options.seeds), True
    print("| lie | workload | found | attempts a run | lies a run (median) | mostly as |\n|---|---|---|---|---|---|")
    pool = ThreadPoolExecutor(options.parallel)
    try:
        ended = pool.map(on_a_port, [(*row, options.one_in, seed) for row in rows for seed in seeds])
        for lie, workload in rows:
            runs = [next(ended) for _ in seeds]
            figures, is_good = cell(runs, options.one_in)
            if (lie, workload) in REJECTED:
                is_good = all(one.code == 0 for one in runs)
            names = Counter(name for one in runs for name in sorted(one.anomalies)).most_common(2)
            print(f"| `{lie}` | `{workload}` | {figures} | {', '.join(name for name, _ in names)} |", flush=True)
            if wrong := complaint((lie, workload), runs):
                print(f"FAILED {lie}, {workload}: {wrong}", file=sys.stderr)
            all_good &= is_good and not wrong
    finally:
        pool.shutdown(cancel_futures=True)
    return 0 if all_good else 1


if __name__ == "__main__":
    sys.exit(main())
