#!/usr/bin/env python3
"""Runs growler and Elle on the same simulated transactions, one after the other.

    elle.py --peer /path/to/driver [--write]

Every history is written once, as Jepsen's operations, and both read that file. README.md says what the driver is.
What is printed, and with --write put into docs/benchmarks.md: processor time, wall-clock time, the peak of the
process's memory, and the verdict.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from compare import build, duration, write
from programs import run

NAME = "elle"
MODEL = "strict-serializable"
VERDICTS = {0: "valid", 1: "invalid", 2: "unknown"}
# Name, kind, and arguments of `histories`.
CASES = [
    ("10 k transactions on lists", "list-append", "--transactions lists --operations 10000 --unanswered 0"),
    ("100 k", "list-append", "--transactions lists --operations 100000 --unanswered 0"),
    ("100 k, 10 % indeterminate", "list-append", "--transactions lists --operations 100000"),
    ("100 k, 1 % stale reads", "list-append", "--transactions lists --operations 100000 --unanswered 0 --stale"),
    ("1 M", "list-append", "--transactions lists --operations 1000000 --unanswered 0"),
    ("100 k on registers, read before write", "rw-register", "--transactions replaced --operations 100000 --unanswered 0"),
]


def arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--peer", required=True, metavar="PROGRAM", help="Elle's driver")
    parser.add_argument("--growler", type=Path, help="the binary (default: a release build of this checkout)")
    parser.add_argument("--histories", type=Path, help="the program; it is built if not given")
    parser.add_argument("--write", action="store_true", help="rewrite the section of docs/benchmarks.md")
    return parser.parse_args()


def cell(cpu_s, wall_s, peak, verdict):
    return f"{duration(cpu_s)} (wall {duration(wall_s)}) / {peak / 1e6:.0f} MB / {verdict}"


def compare(options):
    growler = options.growler or build("growler") / "growler"
    histories = options.histories or build() / "histories"
    rows = [["history", "growler", "Elle"], ["---"] * 3]
    with tempfile.TemporaryDirectory() as folder:
        lines, history = Path(folder) / "history.jsonl", Path(folder) / "history.edn"
        for name, kind, wanted in CASES:
            subprocess.run([histories, *wanted.split(), lines], check=True)
            subprocess.run([growler, "export", lines, "--format", "jepsen-edn", "--out", history], check=True)
            ours = run([growler, "check", history, "--model", kind, "--promise", MODEL])
            if ours.code not in VERDICTS:
                sys.exit(f"growler check ended with {ours.code} on {name}:\n{ours.errors}")
            theirs = run([options.peer, kind, MODEL, history])
            if theirs.code != 0:
                sys.exit(f"{options.peer} ended with {theirs.code} on {name}:\n{theirs.errors}")
            verdict, told = VERDICTS[ours.code], json.loads(theirs.out.splitlines()[-1])
            growlers = cell(ours.cpu_s, ours.wall_s, ours.peak, verdict)
            rows.append([name, growlers, cell(told["cpu_s"], told["wall_s"], theirs.peak, told["verdict"])])
            print("  ".join(rows[-1]), file=sys.stderr, flush=True)
            if len({verdict, told["verdict"]} - {"unknown"}) > 1:
                sys.exit(f"{name}: the two disagree")
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


if __name__ == "__main__":
    OPTIONS = arguments()
    TABLE = compare(OPTIONS)
    print(TABLE)
    if OPTIONS.write:
        write(NAME, TABLE)
