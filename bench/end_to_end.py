#!/usr/bin/env python3
"""Measures `growler check` end to end: a history file of a million operations, from the command line to the verdict.

    bench/end_to_end.py [--write]

Builds growler and the program `histories`, writes a simulated run's history.jsonl (of items, and of transactions), and
checks each some times over, on all cores and on one. The medians of wall-clock time and processor time, and the
greatest peak of memory, are printed, and with --write put into docs/benchmarks.md.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from programs import build, run, write

NAME = "end to end"
ITEMS = ["--format", "jsonl"]
LISTS = ["--transactions", "lists", "--unanswered", "0"]
REGISTERS = ["--model", "cas-register"]
TRANSACTIONS = ["--model", "list-append", "--promise", "strict-serializable"]
# Name, arguments of `histories` and of `growler check`, how often at most, and the exit code.
CASES = [
    ("1 M ops, one key", ITEMS, REGISTERS, 5, 0),
    ("1 M ops over 10,000 keys", [*ITEMS, "--keys", "10000"], REGISTERS, 5, 0),
    ("1 M ops, one key, one stale read", [*ITEMS, "--stale"], REGISTERS, 5, 1),
    ("1 M transactions on lists", LISTS, TRANSACTIONS, 5, 0),
    ("10 M transactions on lists", [*LISTS, "--operations", "10000000"], TRANSACTIONS, 1, 0),
]


def arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--passes", type=int, default=5, help="checks of each history (default 5)")
    parser.add_argument("--growler", type=Path, help="the program; it is built if not given")
    parser.add_argument("--histories", type=Path, help="the program; it is built if not given")
    parser.add_argument("--write", action="store_true", help="rewrite the section of docs/benchmarks.md")
    return parser.parse_args()


def check(growler, history, held, cores, expected):
    """One check: what it came to, if that is what was expected."""
    ended = run([growler, "check", history, *held], cores)
    if ended.code != expected:
        told = (ended.out + ended.errors)[-2000:]
        sys.exit(f"growler check {history}: code {ended.code}, expected {expected}:\n{told}")
    return ended


def measure(options):
    growler = options.growler or build("growler") / "growler"
    histories = options.histories or build() / "histories"
    rows = ["| history | file | cores | wall | CPU | peak memory |", "|---|---|---|---|---|---|"]
    with tempfile.TemporaryDirectory() as folder:
        for name, wanted, held, most, expected in CASES:
            history = Path(folder) / "history.jsonl"
            subprocess.run([histories, *wanted, history], check=True)
            for cores in (os.sched_getaffinity(0), {min(os.sched_getaffinity(0))}):
                passes = [check(growler, history, held, cores, expected) for _ in range(min(options.passes, most))]
                wall, spent = (statistics.median(getattr(ended, name) for ended in passes) for name in ("wall_s", "cpu_s"))
                peak = max(ended.peak for ended in passes)
                row = f"{name} | {history.stat().st_size / 1e6:.0f} MB | {len(cores)} | {wall:.2f} s | {spent:.2f} s"
                rows.append(f"| {row} | {peak / 1e6:.0f} MB |")
                print(rows[-1], file=sys.stderr, flush=True)
    load, cores = os.getloadavg()[0], os.cpu_count()
    busy = f"The load average was {load:.0f} on {cores} cores" + (": wall-clock times count others' work too." if load > cores else ".")
    return "\n".join(rows) + f"\n\n{busy}"


if __name__ == "__main__":
    OPTIONS = arguments()
    TABLE = measure(OPTIONS)
    print(TABLE)
    if OPTIONS.write:
        write(NAME, TABLE)
