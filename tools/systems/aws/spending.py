#!/usr/bin/env python3
"""Checks each workload's IAM policy, cost estimate and caps against a proxy that models AWS.

Each workload runs three times on a one-node store: at a fixed rate under exactly the policy that `--dry-run` prints,
with a cap on write units, and with a cap on read units. The proxy needs the modes `iam` and `meter`. It meters only
requests that succeed, so the estimate for failed conditions is left out of the comparison.
Exits with 1 if a request is denied, an estimate is off by more than 1.5 times, or spending exceeds 1.05 times a cap.
"""

from __future__ import annotations

import argparse
import ast
import json
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

FIGURES = ("requests", "write units", "read units")
ESTIMATE = re.compile(r"requests: about (\d+).*about (\d+) read units, (\d+) write units", re.DOTALL)
# Below this a figure is only the canary and the probes, and its ratio says nothing.
NEGLIGIBLE = 20
# The proxy drops growler's version headers, which DynamoDB does not have either.
NOT_ON_AWS = {"cart"}
# These need several regions or an archive, which the store that is metered here lacks.
OPT_IN = ("global-table", "global-table-strong", "restore")


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


@contextmanager
def server(command: list[str], port: int, output: Path) -> Iterator[None]:
    """Runs a server from the time that it accepts connections until the block ends."""
    with output.open("w") as log, subprocess.Popen(command, stdout=log, stderr=subprocess.DEVNULL) as process:
        try:
            deadline = time.monotonic() + 60
            while True:
                with socket.socket() as probe:
                    if probe.connect_ex(("127.0.0.1", port)) == 0:
                        break
                if process.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"did not start: {' '.join(command)}")
                time.sleep(0.05)
            yield
        finally:
            process.terminate()


@dataclass
class Bench:
    growler: str
    proxy: str
    backend: int
    scratch: Path
    load: list[str]

    def command(self, workload: str, port: int) -> list[str]:
        endpoint = f"http://127.0.0.1:{port}"
        return [self.growler, "test", "--endpoint", endpoint, "--workload", workload, "--seed", "1", *self.load]

    def plan(self, workload: str) -> tuple[list[str], dict[str, float]]:
        """The actions of the printed policy, and the estimate."""
        said = subprocess.check_output([*self.command(workload, self.backend), "--dry-run", "-v"], text=True)
        policy = json.loads(said[said.index("{") : said.rindex("}") + 1])
        actions = [action.removeprefix("dynamodb:") for one in policy["Statement"] for action in one["Action"]]
        found = ESTIMATE.search(said)
        if not found:
            sys.exit(f"no estimate in:\n{said}")
        requests, reads, writes = map(float, found.groups())
        return actions, dict(zip(FIGURES, (requests, writes, reads), strict=True))

    def run(self, workload: str, actions: list[str], options: list[str]) -> tuple[str | None, dict[str, float]]:
        """What went wrong, if anything, and the meter's totals."""
        port, log = free_port(), self.scratch / "meter.txt"
        proxy = [sys.executable, self.proxy, "--listen", str(port), "--backend", f"127.0.0.1:{self.backend}"]
        with server([*proxy, "--mode", f"meter,iam={'+'.join(actions)}"], port, log):
            command = [*self.command(workload, port), "--out", str(self.scratch / "runs"), "--verbose", *options]
            ended = subprocess.run(command, capture_output=True, text=True, check=False)
        said, totals = ended.stdout + ended.stderr, log.read_text().splitlines()
        problem = None
        if "AccessDenied" in said or "no policy allows" in said:
            problem = "DENIED"
        # A run this short may be inconclusive.
        elif ended.returncode not in (0, 2, 3) or not totals:
            problem = f"EXIT {ended.returncode}"
        if problem:
            print(said, file=sys.stderr)
        metered = ast.literal_eval(totals[-1]) if totals else {}
        return problem, {figure: metered.get(figure, 0) for figure in FIGURES}

    def check(self, workload: str, with_caps: bool) -> bool:
        actions, estimate = self.plan(workload)
        problem, metered = self.run(workload, actions, [])
        cells, is_good = [problem or "ok"], problem is None
        for figure in FIGURES:
            ratio = estimate[figure] / max(metered[figure], 1)
            holds = 1 / 1.5 <= ratio <= 1.5 or max(estimate[figure], metered[figure]) < NEGLIGIBLE
            cells.append(f"{estimate[figure]:.0f}/{metered[figure]:.0f} = {ratio:.2f}{'' if holds else ' OFF'}")
            is_good &= holds
        for figure in FIGURES[1:]:
            if not with_caps or metered[figure] < NEGLIGIBLE:
                cells.append("-")
                continue
            # `scan` skips its large items under a cap, so the cap also has to be below what the load alone spends.
            cap = int(min(metered[figure], metered["requests"]) * 0.4)
            problem, capped = self.run(workload, actions, [f"--max-{figure.replace(' ', '-')}", str(cap)])
            problem = problem or (None if capped[figure] <= 1.05 * cap else "OVER")
            cells.append(f"{capped[figure]:.0f}/{cap} = {capped[figure] / cap:.2f} {problem or ''}")
            is_good &= problem is None
        row(workload, cells)
        return is_good


def row(name: str, cells: list[str]) -> None:
    print(f"{name:<13}{cells[0]:<9}" + "".join(f"{cell:<22}" for cell in cells[1:]).rstrip(), flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("growler", help="the growler binary")
    parser.add_argument("proxy", help="the proxy's script")
    parser.add_argument("workloads", nargs="*", help="default: all")
    parser.add_argument("--time", default="6s")
    parser.add_argument("--rate", default="50")
    parser.add_argument("--no-caps", action="store_true", help="skip the two capped runs")
    options = parser.parse_args()
    listed = json.loads(subprocess.check_output([options.growler, "list", "workloads", "--json"]))
    workloads = options.workloads or [one["name"] for one in listed if one["name"] not in (*NOT_ON_AWS, *OPT_IN)]
    port = free_port()
    with tempfile.TemporaryDirectory() as scratch:
        bench = Bench(options.growler, options.proxy, port, Path(scratch), ["--time", options.time, "--rate", options.rate])
        with server([options.growler, "store", "--nodes", "1", "--port", str(port)], port, Path(scratch, "store.txt")):
            row("", ["", "estimated/metered", "", "", "metered/cap"])
            row("workload", ["policy", *FIGURES, *FIGURES[1:]])
            results = [bench.check(workload, not options.no_caps) for workload in workloads]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
