#!/usr/bin/env python3
"""Measures `growler check` on every data model, in five shapes of history, at a usual size and at ten times that.

    bench/models.py [--growler BINARY] [--only MODEL] [--promise MODEL] [--shape SHAPE] [--keep DIR] [--write]

Exits with 1 if a cell misses a target:

- The verdict is right. It may be `unknown` only where the row says that the search is exponential.
- Ten times the operations cost at most 15 times the CPU time and the memory.
- A history with anomalies costs at most twice the CPU time of the valid one.
- A consistency model costs at most three times the CPU time of a stronger one that passes the same history.
"""

from __future__ import annotations

import argparse
import multiprocessing
import signal
import statistics
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import objects
import replicated
import transactional
from programs import build, run, write
from simulator import SHAPES, Object, record

GROWTH, FINDINGS, WEAKER = 15, 2, 3
VERDICTS = {0: "valid", 1: "invalid", 2: "unknown", -signal.SIGXCPU: "stopped"}


class Row(NamedTuple):
    model: str
    promise: str
    subject: type[Object]
    note: str = ""
    # The object for the shapes with anomalies, if the fault of `subject` is legal under this promise.
    faulty: type[Object] | None = None
    # The shapes in which the search is inherently exponential.
    exponential: tuple[str, ...] = ()

    @property
    def title(self) -> str:
        return f"`{self.model}`{', ' * bool(self.note)}{self.note}"


# Rows of one model and subject go from the strongest promise to the weakest.
ROWS = [
    Row("register", "linearizable", objects.Register),
    *(Row("register", promise, objects.ManyRegisters, "many keys") for promise in ("linearizable", "sequential", "causal", "sessions", "eventual")),
    Row("cas-register", "linearizable", objects.CasRegister),
    Row("multi-register", "linearizable", transactional.MultiRegister),
    Row("kv", "linearizable", objects.Kv),
    Row("counter", "linearizable", objects.Counter),
    Row("counter", "linearizable", objects.MixedCounter, "adds of 1 to 5", exponential=("valid", "timeouts", "clients")),
    Row("counter", "bounded", objects.MixedCounter, "adds of 1 to 5"),
    *(Row("set", promise, objects.Set) for promise in ("linearizable", "eventual")),
    *(Row("set", promise, objects.SetWithRemoves, "with removes") for promise in ("linearizable", "causal", "eventual")),
    Row("cart", "eventual", objects.SetWithRemoves),
    Row("queue", "linearizable", objects.Queue),
    Row("unordered-queue", "linearizable", objects.UnorderedQueue),
    Row("log", "append-only", objects.Log),
    Row("unique-ids", "linearizable", objects.UniqueIds),
    Row("mutex", "linearizable", objects.Mutex),
    Row("leased-mutex", "linearizable", objects.LeasedMutex),
    Row("bank", "strict-serializable", transactional.Bank, exponential=("clients",)),
    Row("bank", "dynamodb-region", transactional.Bank, exponential=("clients",)),
    Row("bank", "serializable", transactional.Bank, faulty=transactional.TornBank, exponential=("clients",)),
    Row("list-append", "strict-serializable", transactional.Lists),
    Row("list-append", "serializable", transactional.Lists, faulty=transactional.LossyLists),
    Row("list-append", "snapshot-isolation", transactional.Lists, faulty=transactional.LossyLists),
    Row("list-append", "read-committed", transactional.Lists, faulty=transactional.DirtyLists),
    Row("rw-register", "strict-serializable", transactional.Registers),
    Row("rw-register", "serializable", transactional.Registers, faulty=transactional.LossyRegisters),
    Row("rw-register", "snapshot-isolation", transactional.Registers, faulty=transactional.LossyRegisters),
    Row("stream", "dynamodb-region", replicated.Stream),
    Row("global-table", "dynamodb-global", replicated.GlobalTable),
    Row("global-table", "dynamodb-global", replicated.GlobalItem, "one key"),
    Row("restore", "dynamodb-region", replicated.Restores),
    Row("api", "dynamodb-region", objects.OwnTables),
    Row("api-concurrent", "linearizable", objects.Items, exponential=("clients",)),
]


class Cost(NamedTuple):
    verdict: str
    cpu_s: float
    megabytes: float


class Cell(NamedTuple):
    small: Cost
    large: Cost

    def __str__(self) -> str:
        small, large = self
        if large.verdict == "stopped":
            return f"over {large.cpu_s:.0f} s"
        text = f"{large.cpu_s:.2f} s ×{large.cpu_s / small.cpu_s:.0f}, {large.megabytes:.0f} MB"
        return text + " ?" * ("unknown" in (small.verdict, large.verdict))


Cells = dict[tuple[Row, str], Cell]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--growler", type=Path, help="the binary (default: a release build of this checkout)")
    parser.add_argument("--only", action="append", choices=sorted({row.model for row in ROWS}), metavar="MODEL", help="measure only this data model")
    parser.add_argument("--promise", action="append", choices=sorted({row.promise for row in ROWS}), metavar="MODEL", help="measure only this consistency model")
    parser.add_argument("--shape", action="append", choices=list(SHAPES), help="measure only this shape")
    parser.add_argument("--size", type=int, default=10_000, help="the usual number of operations, at least 1,000 (default 10,000)")
    parser.add_argument("--seconds", type=int, default=10, help="the most CPU time of one check (default 10)")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the histories here, and reuse them")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--passes", type=int, default=1, help="checks of each history, whose median counts (default 1)")
    parser.add_argument("--write", action="store_true", help="rewrite the section of bench/README.md")
    options = parser.parse_args()
    if options.size < 1000:
        parser.error("--size must be at least 1000, to leave room for the anomalies")
    return options


def history(row: Row, shape: str, size: int, directory: Path, seed: int) -> Path:
    subject = row.subject if SHAPES[shape].is_valid else row.faulty or row.subject
    path = directory / f"{subject.__name__}-{shape}-{size}-{seed}.jsonl"
    if not path.exists():
        # This process must stay small, since the peak memory of a child is at least that of its parent at the fork.
        partial = path.with_suffix(".partial")
        writer = multiprocessing.Process(target=record, args=(subject(size, seed, SHAPES[shape]), partial))
        writer.start()
        writer.join()
        if writer.exitcode != 0:
            sys.exit(f"could not write {path}")
        partial.rename(path)
    return path


def measure(row: Row, path: Path, options: argparse.Namespace) -> Cost:
    command = [options.growler, "check", path, "--model", row.model, "--promise", row.promise]
    passes = [run(command, cpu_s=options.seconds)]
    verdict = VERDICTS.get(passes[0].code, f"exit {passes[0].code}")
    if verdict != "stopped":
        passes += [run(command, cpu_s=options.seconds) for _ in range(options.passes - 1)]
    return Cost(verdict, statistics.median(ended.cpu_s for ended in passes), statistics.median(ended.peak for ended in passes) / 1e6)


def measure_cell(row: Row, shape: str, directory: Path, options: argparse.Namespace) -> Cell:
    small = measure(row, history(row, shape, options.size, directory, options.seed), options)
    if small.verdict == "stopped":
        return Cell(small, small)
    return Cell(small, measure(row, history(row, shape, 10 * options.size, directory, options.seed), options))


def misses(row: Row, shape: str, cells: Cells) -> list[str]:
    """The targets that a cell misses. Those that compare it with a cell that was not measured are left out."""
    small, large = cell = cells[row, shape]
    if large.verdict == "stopped":
        return [f"stopped at {large.cpu_s:.0f} s"]
    right = ["valid" if SHAPES[shape].is_valid else "invalid"] + ["unknown"] * (shape in row.exponential)
    found = [f"the verdict is {verdict}" for verdict in sorted({cost.verdict for cost in cell}) if verdict not in right]
    ratios = [(large.cpu_s / small.cpu_s, GROWTH, "the CPU of the usual size"), (large.megabytes / small.megabytes, GROWTH, "the memory of the usual size")]
    if SHAPES[shape].is_valid:
        rivals = (other for other in ROWS[: ROWS.index(row)] if (other.model, other.subject) == (row.model, row.subject))
        passed = ((other, cells[other, shape].large) for other in rivals if (other, shape) in cells)
        ratios += [(large.cpu_s / cost.cpu_s, WEAKER, f"the CPU of `{other.promise}`") for other, cost in passed if cost.verdict == "valid"]
    elif (row, "valid") in cells:
        ratios.append((large.cpu_s / cells[row, "valid"].large.cpu_s, FINDINGS, "the CPU of the valid history"))
    return found + [f"{ratio:.1f} times {what}" for ratio, limit, what in ratios if ratio > limit]


def line(row: Row, shapes: list[str], cells: Cells) -> str:
    texts = (f"**{cells[row, shape]}**" if misses(row, shape, cells) else str(cells[row, shape]) for shape in shapes)
    return f"| {row.title} | `{row.promise}` | {' | '.join(texts)} |"


def lists(cells: Cells) -> str:
    """The cells that miss a target, and those that are exponential."""
    missed, undecided = [], []
    for (row, shape), cell in cells.items():
        name = f"- {row.title}, `{row.promise}`, {SHAPES[shape].title}"
        if found := misses(row, shape, cells):
            missed.append(f"{name}: {'; '.join(found)}")
        if shape in row.exponential and any(cost.verdict == "unknown" for cost in cell):
            undecided.append(name)
    sections = (("These cells miss a target:", missed), ("These searches are exponential, and end as `unknown`:", undecided))
    return "\n\n".join("\n".join([title, "", *items]) for title, items in sections if items)


def main() -> int:
    options = arguments()
    options.growler = options.growler or build("growler") / "growler"
    rows = [row for row in ROWS if row.model in (options.only or [row.model]) and row.promise in (options.promise or [row.promise])]
    shapes = [shape for shape in SHAPES if shape in (options.shape or SHAPES)]
    if not rows:
        sys.exit("no row has such a data model and such a consistency model")

    lines = [f"| data model | consistency model | {' | '.join(SHAPES[shape].title for shape in shapes)} |", "|---" * (2 + len(shapes)) + "|"]
    print(*lines, sep="\n")
    cells: Cells = {}
    with tempfile.TemporaryDirectory() as scratch:
        directory = options.keep or Path(scratch)
        directory.mkdir(parents=True, exist_ok=True)
        for at, row in enumerate(rows):
            cells.update({(row, shape): measure_cell(row, shape, directory, options) for shape in shapes})
            lines.append(line(row, shapes, cells))
            print(lines[-1], flush=True)
            if not options.keep and all(later.subject != row.subject for later in rows[at + 1:]):
                for path in directory.iterdir():
                    path.unlink()
    print(f"\n{lists(cells)}")
    if options.write:
        write("models", "\n".join([*lines, "", lists(cells)]).rstrip())
    return int(any(misses(row, shape, cells) for row, shape in cells))


if __name__ == "__main__":
    sys.exit(main())
