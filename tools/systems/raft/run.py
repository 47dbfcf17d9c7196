#!/usr/bin/env python3
"""Tests the Raft server with growler, once for each bug and seed. The bug `none` is the correct server.

Options after `--` go to `growler test`. Exits with 1 unless the correct server always passes, and nine in ten of the other runs
find a violation.
"""
import argparse
import json
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

from bugs import Bug

CLUSTER = Path(__file__).resolve().with_name("cluster.toml")
MIN_FOUND = Fraction(9, 10)
ROW = "{:20}  {:>4}  {:11}  {:40}  {:>7}"


@dataclass(frozen=True)
class Run:
    bug: Bug
    seed: int
    verdict: str
    anomalies: set[str]
    seconds: float

    def __str__(self) -> str:
        return ROW.format(self.bug, self.seed, self.verdict, ", ".join(sorted(self.anomalies)) or "-", round(self.seconds))


def test(command: list[str], out: Path, bug: Bug, seed: int) -> Run:
    out = out / f"{bug}-{seed}"
    out.mkdir()
    command = [*command, "--var", f"bug={bug}", "--seed", str(seed), "--out", str(out)]

    start = time.monotonic()
    with (out / "growler.log").open("w") as log:
        print(shlex.join(command), file=log, flush=True)
        code = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log).returncode
    seconds = time.monotonic() - start

    path = out / "latest/results.json"
    results = json.loads(path.read_text()) if path.exists() else {}
    anomalies = {anomaly["type"] for check in results.get("checks", {}).values() for anomaly in check.get("anomalies", [])}
    return Run(bug, seed, results.get("verdict", f"exit {code}"), anomalies, seconds)


def summarize(runs: list[Run]) -> int:
    print("", ROW.format("bug", "seed", "verdict", "anomalies", "seconds"), *runs, sep="\n")

    passed = [run.verdict == "pass" for run in runs if run.bug is Bug.NONE]
    found = [run.verdict == "violation" for run in runs if run.bug is not Bug.NONE]
    print(f"\nbugs found: {sum(found)} of {len(found)} runs; correct server passed: {sum(passed)} of {len(passed)} runs")
    return 0 if all(passed) and sum(found) >= MIN_FOUND * len(found) else 1


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("growler", metavar="GROWLER", help="the growler binary")
    parser.add_argument("--bugs", nargs="+", type=Bug, default=list(Bug), metavar="BUG", help=f"default: {' '.join(Bug)}")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1], metavar="N", help="default: 1")
    parser.add_argument("--rate", type=int, default=100, help="operations a second (default: 100)")
    parser.add_argument("--parallel", type=int, default=2, help="concurrent runs (default: 2)")
    parser.add_argument("--out", type=Path, default=Path("runs/raft"), help="output directory (default: runs/raft)")

    end = sys.argv.index("--") if "--" in sys.argv else len(sys.argv)
    args = parser.parse_args(sys.argv[1:end])
    args.options = sys.argv[end + 1:]
    if args.parallel < 1:
        parser.error("--parallel must be at least 1")
    if not shutil.which(args.growler):
        parser.error(f"{args.growler} is not an executable")
    return args


def main() -> int:
    args = parse_arguments()
    command = [args.growler, "test", "--cluster", str(CLUSTER), "--rate", str(args.rate), *args.options]
    args.out.mkdir(parents=True, exist_ok=True)
    out = Path(tempfile.mkdtemp(prefix=time.strftime("%Y%m%dT%H%M%SZ-", time.gmtime()), dir=args.out))
    print(out, flush=True)

    pool = ThreadPoolExecutor(args.parallel)
    try:
        runs = [pool.submit(test, command, out, bug, seed) for bug in dict.fromkeys(args.bugs) for seed in dict.fromkeys(args.seeds)]
        for run in as_completed(runs):
            print(run.result(), flush=True)
    except KeyboardInterrupt:  # the running growlers got the signal too, and clean up
        return 130
    finally:
        pool.shutdown(cancel_futures=True)
    return summarize([run.result() for run in runs])


if __name__ == "__main__":
    sys.exit(main())
