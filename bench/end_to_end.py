#!/usr/bin/env python3
"""Measures `growler check` end to end: a history file of a million operations, from the command line to the verdict.

    bench/end_to_end.py [--baseline BINARY] [--write]

Builds growler and the program `histories`, writes a simulated run's history.jsonl (of items, and of transactions), and
checks each some times over, on all cores (with --one-core, also on one). The medians of wall-clock time and CPU time, and the
greatest peak of memory, are printed, and with --write put into bench/README.md. With --baseline, another
growler checks the same files in turns, and the table has the ratios to it: below 1 is better.
"""

import argparse
import json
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


def python_style(event):
    """A line as json.dumps writes it by default, with the fields in another order and one that growler ignores."""
    return json.dumps({**event, "host": "client-1"}, sort_keys=True)


def edn(event):
    """A transaction's event as Jepsen writes it."""
    steps = json.dumps(event["value"]).replace('["', "[:").replace('"', "").replace(",", "").replace("null", "nil")
    return "{{:index {index}, :time {time}, :type :{type}, :process {process}, :f :txn, :value {0}}}".format(steps, **event)


# Name, arguments of `histories`, how the lines are rewritten, arguments of `growler check`, how often at most, and the exit code.
CASES = [
    ("1 M ops, one key", ITEMS, None, REGISTERS, 5, 0),
    ("1 M ops, one key, Python's JSON", ITEMS, python_style, REGISTERS, 5, 0),
    ("1 M ops over 10,000 keys", [*ITEMS, "--keys", "10000"], None, REGISTERS, 5, 0),
    ("1 M ops, one key, one stale read", [*ITEMS, "--stale"], None, REGISTERS, 5, 1),
    ("1 M transactions on lists", LISTS, None, TRANSACTIONS, 5, 0),
    ("1 M transactions on lists, Python's JSON", LISTS, python_style, TRANSACTIONS, 5, 0),
    ("1 M transactions on lists, EDN", LISTS, edn, TRANSACTIONS, 3, 0),
    ("10 M transactions on lists", [*LISTS, "--operations", "10000000"], None, TRANSACTIONS, 1, 0),
]


def arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--passes", type=int, default=5, help="checks of each history (default 5)")
    parser.add_argument("--growler", type=Path, help="the program; it is built if not given")
    parser.add_argument("--baseline", type=Path, help="another growler to compare with")
    parser.add_argument("--one-core", action="store_true", help="also check each history on one core")
    parser.add_argument("--only", default="", help="only the histories with this text in their names")
    parser.add_argument("--histories", type=Path, help="the program; it is built if not given")
    parser.add_argument("--write", action="store_true", help="rewrite the section of bench/README.md")
    return parser.parse_args()


def check(growler, history, held, cores, expected):
    """One check: what it came to, if that is what was expected."""
    ended = run([growler, "check", history, *held], cores)
    if ended.code != expected:
        told = (ended.out + ended.errors)[-2000:]
        sys.exit(f"growler check {history}: code {ended.code}, expected {expected}:\n{told}")
    return ended


def rewritten(history, style):
    """A copy of a history with its lines in another style."""
    copy = history.with_suffix(".rewritten")
    with history.open() as lines, copy.open("w") as out:
        out.writelines(style(json.loads(line)) + "\n" for line in lines)
    return copy


def figures(passes):
    """The median wall-clock time and processor time, and the greatest peak of memory."""
    wall, spent = (statistics.median(getattr(ended, name) for ended in passes) for name in ("wall_s", "cpu_s"))
    return wall, spent, max(ended.peak for ended in passes)


def measure(options):
    growler = options.growler or build("growler") / "growler"
    histories = options.histories or build() / "histories"
    programs = [growler, options.baseline] if options.baseline else [growler]
    available = os.sched_getaffinity(0)
    core_sets = [available, {min(available)}] if options.one_core else [available]
    columns = ["history", "file", "cores", "wall", "CPU", "peak memory"]
    columns += ["CPU / baseline", "memory / baseline"] if options.baseline else []
    rows = [f"| {' | '.join(columns)} |", "|---" * len(columns) + "|"]
    with tempfile.TemporaryDirectory() as folder:
        for name, wanted, style, held, most, expected in (case for case in CASES if options.only in case[0]):
            history = Path(folder) / "history.jsonl"
            subprocess.run([histories, *wanted, history], check=True)
            history = rewritten(history, style) if style else history
            for cores in core_sets:
                turns = [[check(program, history, held, cores, expected) for program in programs] for _ in range(min(options.passes, most))]
                (wall, spent, peak), *baseline = map(figures, zip(*turns))
                row = f"{name} | {history.stat().st_size / 1e6:.0f} MB | {len(cores)} | {wall:.2f} s | {spent:.2f} s"
                ratios = "".join(f" {spent / its_spent:.2f} | {peak / its_peak:.2f} |" for _, its_spent, its_peak in baseline)
                rows.append(f"| {row} | {peak / 1e6:.0f} MB |{ratios}")
                print(rows[-1], file=sys.stderr, flush=True)
    load, cores = os.getloadavg()[0], os.cpu_count()
    if load > cores:
        rows.append(f"\nThe load average was {load:.0f} on {cores} cores: wall-clock times count others' work too.")
    return "\n".join(rows)


if __name__ == "__main__":
    OPTIONS = arguments()
    TABLE = measure(OPTIONS)
    print(TABLE)
    if OPTIONS.write:
        write(NAME, TABLE)
