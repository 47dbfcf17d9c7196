#!/usr/bin/env python3
"""Measures the false and missed alarms of `growler compare`.

A small suite runs against a one-node `growler store` behind the test proxy (`cargo build --release -p growler-zoo`), which
adds latency. Each pair is two fresh suites, the second after the first; several pairs run side by side. In a changed pair,
the second suite gets a delay that raises the median latency measured in the first by 55 %, or doubles it.
Exits with 1 if more than one unchanged pair is not green, if a slower pair is green, if a doubling is no regression, or if a
changed pair could not be compared.
"""

from __future__ import annotations

import argparse
import json
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

DELAY_MS = (30, 50)
# The added latency of each kind of pair, as a fraction of the median.
ADDED = {"unchanged": 0.0, "slower": 0.55, "doubled": 1.0}
SUITE = """
name = "gate"
seeds = 3
parallel = 2
[defaults]
endpoint = "{endpoint}"
time = "3s"
rate = 120
faults = "none"
min-ok = 100
min-exposure = 0
min-sensitivity = 0
[[test]]
name = "register"
options = {{ workload = "register" }}
[[test]]
name = "cas-register"
options = {{ workload = "cas-register" }}
"""
# A free port stays free only until the next server starts.
STARTING = threading.Lock()


@contextmanager
def server(command: list[str]) -> Iterator[str]:
    """Runs a server on a free port until the block ends, and gives its URL."""
    process = None
    try:
        with STARTING:
            with socket.socket() as listener:
                listener.bind(("127.0.0.1", 0))
                port = listener.getsockname()[1]
            quiet = subprocess.DEVNULL
            # The proxy runs until its standard input is closed.
            process = subprocess.Popen([*command, "--port", str(port)], stdin=subprocess.PIPE, stdout=quiet, stderr=quiet)
            deadline = time.monotonic() + 60
            while True:
                with socket.socket() as probe:
                    if probe.connect_ex(("127.0.0.1", port)) == 0:
                        break
                if process.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"did not start: {' '.join(command)}")
                time.sleep(0.05)
        yield f"http://127.0.0.1:{port}"
    finally:
        if process:
            process.terminate()
            process.communicate()


def median_ms(suite: Path) -> float:
    """The geometric mean of the runs' median latencies."""
    results = [json.loads(path.read_text()) for path in suite.glob("runs/*/2*/results.json")]
    medians = [run["performance"]["figures"]["p50"]["value"] for run in results if "performance" in run]
    if not any(medians):
        sys.exit(f"no run of {suite} measured a latency")
    return statistics.geometric_mean(filter(None, medians)) / 1e6


@dataclass
class Bench:
    growler: str
    proxy: str
    store: str
    scratch: Path
    threshold: str

    def suite(self, name: str, extra_ms: int) -> Path:
        low, high = (delay + extra_ms for delay in DELAY_MS)
        with server([self.proxy, "--upstream", self.store, "--mode", f"latency={low}-{high}"]) as endpoint:
            file = self.scratch / f"{name}.toml"
            file.write_text(SUITE.format(endpoint=endpoint))
            command = [self.growler, "suite", str(file), "--out", str(self.scratch / name)]
            ended = subprocess.run(command, capture_output=True, text=True, check=False)
        if ended.returncode not in (0, 3):
            sys.exit(f"suite {name} ended with {ended.returncode}:\n{ended.stdout}{ended.stderr}")
        return Path(ended.stdout.splitlines()[-1])

    def pair(self, number: int, kind: str) -> int:
        """The exit code of one comparison."""
        a = self.suite(f"{number}a", 0)
        before = median_ms(a)
        b = self.suite(f"{number}b", round(before * ADDED[kind]))
        after = median_ms(b)
        command = [self.growler, "compare", str(a), str(b), "--threshold", self.threshold, "--json"]
        ended = subprocess.run(command, capture_output=True, text=True, check=False)
        if not ended.stdout:
            sys.exit(ended.stderr)
        found = json.loads(ended.stdout)
        print(
            f"{kind:9}  p50 {before:.1f} -> {after:.1f} ms (x{after / before:.2f})"
            f"  {found['compared']} figures  {found['verdict']}  {'; '.join(found['reasons'])}",
            flush=True,
        )
        return ended.returncode


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("growler")
    parser.add_argument("--proxy", help="the test proxy (default: growler-zoo beside GROWLER)")
    parser.add_argument("--unchanged", type=int, default=10, help="unchanged pairs")
    parser.add_argument("--slower", type=int, default=5, help="pairs with 55 %% more latency")
    parser.add_argument("--threshold", default="20%", help="that of `growler compare`")
    parser.add_argument("--slow", type=int, default=5, help="pairs with a doubled latency")
    parser.add_argument("--jobs", type=int, default=2, help="pairs side by side")
    parser.add_argument("--keep", type=Path, help="keep the suites in this directory")
    args = parser.parse_args()
    proxy = args.proxy or str(Path(args.growler).with_name("growler-zoo"))
    if not Path(proxy).is_file():
        parser.error(f"there is no {proxy}: build it, or pass --proxy")
    kinds = ["unchanged"] * args.unchanged + ["slower"] * args.slower + ["doubled"] * args.slow
    with tempfile.TemporaryDirectory() as temporary, server([args.growler, "store", "--nodes", "1"]) as store:
        bench = Bench(args.growler, proxy, store, args.keep or Path(temporary), args.threshold)
        bench.scratch.mkdir(parents=True, exist_ok=True)
        with ThreadPoolExecutor(args.jobs) as pool:
            codes = list(pool.map(bench.pair, range(len(kinds)), kinds))
    ended = list(zip(kinds, codes, strict=True))
    alarms = args.unchanged - ended.count(("unchanged", 0))
    noticed = ended.count(("slower", 1)) + ended.count(("slower", 2))
    caught = ended.count(("doubled", 1))
    print(f"unchanged pairs that are not green: {alarms} of {args.unchanged}")
    print(f"55 % more latency is a regression or inconclusive: {noticed} of {args.slower}")
    print(f"doubled latency is a regression: {caught} of {args.slow}")
    return int(alarms > 1 or noticed < args.slower or caught < args.slow)


if __name__ == "__main__":
    sys.exit(main())
