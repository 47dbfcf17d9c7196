#!/usr/bin/env python3
"""Times `growler check` on every data model, at two sizes, on valid histories and on histories with one fault.

    bench/models.py [--growler BINARY] [--only MODEL] [--keep DIR] [--max-growth FACTOR] [--write]

Exits with 1 if a verdict is wrong, or is unknown where the row does not allow it, or if ten times the history costs more
than --max-growth times the CPU.
"""

from __future__ import annotations

import argparse
import math
import statistics
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import simulator
from programs import build, run, write

SIZES = (20_000, 200_000)
VERDICTS = {0: "valid", 1: "invalid", 2: "unknown"}


class Row(NamedTuple):
    model: str
    promise: str
    subject: type[simulator.Object]
    note: str = ""
    # Whether docs/reference/checks.md names it as a hard case.
    is_hard: bool = False


ROWS = [
    Row("register", "linearizable", simulator.Register),
    Row("cas-register", "linearizable", simulator.CasRegister),
    Row("multi-register", "linearizable", simulator.MultiRegister),
    Row("kv", "linearizable", simulator.Kv),
    Row("counter", "linearizable", simulator.Counter),
    Row("counter", "linearizable", simulator.MixedCounter, ", adds of 1 to 5", is_hard=True),
    Row("counter", "bounded", simulator.MixedCounter, ", adds of 1 to 5"),
    Row("set", "linearizable", simulator.Set),
    Row("set", "eventual", simulator.Set),
    Row("cart", "eventual", simulator.Set),
    Row("queue", "linearizable", simulator.Queue),
    Row("unordered-queue", "linearizable", simulator.UnorderedQueue),
    Row("log", "append-only", simulator.Log),
    Row("unique-ids", "linearizable", simulator.UniqueIds),
    Row("mutex", "linearizable", simulator.Mutex),
    Row("bank", "dynamodb-region", simulator.Bank),
    Row("list-append", "strict-serializable", simulator.Lists),
    Row("rw-register", "strict-serializable", simulator.Registers),
    Row("stream", "dynamodb-region", simulator.Stream),
]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--growler", type=Path, help="the binary (default: a release build of this checkout)")
    parser.add_argument("--only", action="append", metavar="MODEL", help="measure only this model")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the histories here, and reuse them")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--passes", type=int, default=3, help="checks of each history (default 3)")
    parser.add_argument("--max-growth", type=float, default=math.inf, metavar="FACTOR", help="default: no limit")
    parser.add_argument("--write", action="store_true", help="rewrite the section of bench/README.md")
    return parser.parse_args()


def measure(row: Row, size: int, is_faulty: bool, options: argparse.Namespace) -> tuple[str, float]:
    """The verdict and the median CPU time."""
    path = options.keep / f"{row.subject.__name__}-{size}-{options.seed}-{'faulty' if is_faulty else 'valid'}.jsonl"
    if not path.exists():
        simulator.record(row.subject(size, options.seed), is_faulty, path)
    command = [options.growler, "check", path, "--model", row.model, "--promise", row.promise]
    passes = [run(command) for _ in range(options.passes)]
    verdict = VERDICTS.get(passes[0].code, f"exit {passes[0].code}")
    return verdict, statistics.median(ended.cpu_s for ended in passes)


def table(options: argparse.Namespace) -> tuple[str, bool]:
    """The table, and whether every verdict is right and every growth within the limit."""
    lines = ["| model | promise | valid: CPU | growth | one fault: CPU | growth |", "|---|---|---|---|---|---|"]
    is_right = True
    for row in (row for row in ROWS if not options.only or row.model in options.only):
        cells = [f"`{row.model}`{row.note}", f"`{row.promise}`"]
        for is_faulty, expected in ((False, "valid"), (True, "invalid")):
            results = [measure(row, size, is_faulty, options) for size in SIZES]
            allowed = {expected, "unknown"} if row.is_hard and not is_faulty else {expected}
            is_right &= all(verdict in allowed for verdict, _ in results)
            times = (f"{cpu:.2f} s" + f" ({verdict})" * (verdict != expected) for verdict, cpu in results)
            growth = results[1][1] / results[0][1]
            is_right &= growth <= options.max_growth
            cells += [", ".join(times), f"{growth:.1f}"]
        lines.append(f"| {' | '.join(cells)} |")
        print(lines[-1], file=sys.stderr, flush=True)
    return "\n".join(lines), is_right


def main() -> int:
    options = arguments()
    options.growler = options.growler or build("growler") / "growler"
    with tempfile.TemporaryDirectory() as directory:
        options.keep = options.keep or Path(directory)
        options.keep.mkdir(parents=True, exist_ok=True)
        text, is_right = table(options)
    if options.write:
        write("models", text)
    return 0 if is_right else 1


if __name__ == "__main__":
    sys.exit(main())
