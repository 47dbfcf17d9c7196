#!/usr/bin/env python3
"""Shrinks three planted bugs that need faults, each from a minute of mixed faults, to at most three faults."""

import argparse
import json
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

BUGS = ["split-brain", "ack-before-quorum", "no-fsync"]
FAULTS_MAX = 3


def shrink(bug: str, options: argparse.Namespace) -> tuple[bool, str]:
    """Returns whether the bug was shrunk far enough, and a line of figures."""
    with tempfile.TemporaryDirectory(prefix="growler-gate-shrink-") as out:
        test = [options.growler, "test", "--quiet", "--bug", bug, "--set", "partitions=1", "--seed", "1"]
        test += ["--plan", "random", "--faults", "partition,kill,pause,clock", "--time", options.time, "--rate", options.rate]
        first = subprocess.run([*test, "--out", out], capture_output=True, text=True, check=False)
        if first.returncode != 1:
            return False, f"{bug}: the original run exited with {first.returncode}\n{first.stdout}{first.stderr}"
        command = [options.growler, "shrink", f"{out}/latest", "--budget", options.budget, "--out", out, "--json"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        return False, f"{bug}: shrink exited with {done.returncode}\n{done.stdout}{done.stderr}"
    result = json.loads(done.stdout)
    before, after = result["original"], result["smallest"]
    sizes = ", ".join(f"{name} {before[name]:g} -> {after[name]:g}" for name in ["faults", "seconds", "clients", "keys"])
    line = f"{bug}: {sizes}; {result['outcome']}; {result['runs']} runs in {result['seconds']} s"
    # With no fault left, the bug would not be one that needs faults.
    met = 1 <= after["faults"] <= FAULTS_MAX < before["faults"]
    return met, f"{line}\n{done.stderr}" if options.verbose or not met else line


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("growler", help="the growler binary")
    parser.add_argument("--bug", action="append", help=f"default: {', '.join(BUGS)}")
    parser.add_argument("--time", default="60s", help="length of each original run")
    parser.add_argument("--rate", default="150", help="operations per second")
    parser.add_argument("--budget", default="5m", help="time for each search")
    parser.add_argument("--verbose", action="store_true", help="print every candidate")
    options = parser.parse_args()
    with ThreadPoolExecutor() as pool:
        results = list(pool.map(lambda bug: shrink(bug, options), options.bug or BUGS))
    for met, line in results:
        print("ok  " if met else "MISS", line)
    return 0 if all(met for met, _ in results) else 1


if __name__ == "__main__":
    sys.exit(main())
