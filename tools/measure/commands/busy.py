#!/usr/bin/env python3
"""Shows that a busy machine is not blamed on the store, and that a real metastable failure is still found.

The healthy store runs under `surge` and under the default faults, while CPU hogs start and stop beside it at times that the
seed chooses. Then the planted bug `rejections-charged` runs without hogs, so keep the machine quiet.
Exits with 1 if a healthy run is neither a pass nor vacuous, if no hog was measured in one, if the bug is missed, or if
`growler check` comes to another verdict than its run.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

BUG = "rejections-charged"
# A hog also ends when this script is killed.
HOG = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): sum(range(100_000))"
QUIET_SECONDS = (2, 10)
BUSY_SECONDS = (3, 20)


@contextmanager
def hogs(seed: int) -> Iterator[None]:
    """Starts and stops one to three hogs per core until the block ends."""
    done = threading.Event()

    def alternate() -> None:
        draw = random.Random(seed)
        cores = len(os.sched_getaffinity(0))
        while not done.wait(draw.uniform(*QUIET_SECONDS)):
            command = [sys.executable, "-c", HOG, str(os.getpid())]
            running = [subprocess.Popen(command) for _ in range(cores * draw.randint(1, 3))]
            done.wait(draw.uniform(*BUSY_SECONDS))
            for hog in running:
                hog.kill()
                hog.wait()

    thread = threading.Thread(target=alternate)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@dataclass
class Run:
    name: str
    folder: Path
    verdict: str
    reasons: list[str]
    anomalies: set[str]
    busy_seconds: float


@dataclass
class Bench:
    growler: str
    time: str
    out: Path

    def output(self, *arguments: str) -> str:
        ended = subprocess.run([self.growler, *arguments, "--json"], capture_output=True, text=True, check=False)
        if not ended.stdout:
            sys.exit(ended.stderr)
        return ended.stdout

    def test(self, name: str, seed: int, options: list[str]) -> Run:
        common = ["--seed", str(seed), "--time", self.time, "--out", str(self.out)]
        results = json.loads(self.output("test", *common, *options))
        folder = Path(results["run"])
        busy = json.loads((folder / "test.json").read_text()).get("outside_cpu", {}).get("busy", [])
        seconds = sum(period["end_ns"] - period["start_ns"] for period in busy) / 1e9
        anomalies = {anomaly["type"] for check in results["checks"].values() for anomaly in check["anomalies"]}
        return Run(f"{name}, seed {seed}", folder, results["verdict"], results["reasons"], anomalies, seconds)

    def report(self, run: Run, is_right: bool) -> bool:
        """Prints a run, and says whether it ended as it should and checks again to the same verdict."""
        again = json.loads(self.output("check", str(run.folder)))["verdict"]
        is_good = is_right and again == run.verdict
        print(
            f"{'ok' if is_good else 'WRONG':5}  {run.name}: busy for {run.busy_seconds:.0f} s, {run.verdict},"
            f" checked again {again}  {'; '.join(run.reasons)}",
            flush=True,
        )
        return is_good


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("growler")
    parser.add_argument("--seeds", type=int, default=5, help="runs with hogs, for each kind of faults")
    parser.add_argument("--bug-seeds", type=int, default=3, help=f"runs with {BUG}")
    parser.add_argument("--time", default="20s", help="the length of each run")
    parser.add_argument("--keep", type=Path, help="keep the runs in this directory")
    args = parser.parse_args()
    good = []
    with tempfile.TemporaryDirectory() as temporary:
        bench = Bench(args.growler, args.time, args.keep or Path(temporary))
        for name, options in (("surge", ["--faults", "surge"]), ("default faults", [])):
            for seed in range(1, args.seeds + 1):
                with hogs(seed):
                    run = bench.test(name, seed, options)
                good.append(bench.report(run, run.verdict in ("pass", "vacuous") and run.busy_seconds > 0))
        bug = next(bug for bug in json.loads(bench.output("list", "bugs")) if bug["name"] == BUG)
        for seed in range(1, args.bug_seeds + 1):
            run = bench.test(BUG, seed, ["--bug", BUG, *bug["options"]])
            good.append(bench.report(run, run.verdict == "violation" and "metastable-failure" in run.anomalies))
    print(f"runs that ended as they should: {sum(good)} of {len(good)}")
    return int(not all(good))


if __name__ == "__main__":
    sys.exit(main())
