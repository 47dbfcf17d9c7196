#!/usr/bin/env python3
"""Runs `growler check` and another checker in turn, on a grid of histories of one compare-and-set register.

    grid.py --peer Porcupine=DRIVER [--growler BINARY] [--operations N ...] [--keep DIR] [--write]

With --kv, the histories are those of the model `kv`, and with --generator and --shape those of other models.

Both are whole processes on one core. Exits with 1 if the verdicts differ, if a valid history is refuted, or if growler does
not decide a history that the peer decides. README.md describes the driver and the generator.
"""

from __future__ import annotations

import argparse
import heapq
import itertools
import json
import os
import random
import shlex
import signal
import statistics
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple, TextIO

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "bench"))
import objects  # noqa: E402
import programs  # noqa: E402
import simulator  # noqa: E402

OPERATIONS = (1_000, 10_000, 100_000)
CLIENTS = (5, 10, 20, 50)
# 0 stands for unique values.
VALUES = (5, 20, 0)
INDETERMINATE = (0.0, 0.01, 0.05)
KV_OPERATIONS = (10_000, 100_000)
KV_CLIENTS = (5, 20)
KV_KEYS = (10, 100)
KV_INDETERMINATE = (0.0, 0.01)
# The grid of each shape.
SHAPE_OPERATIONS = (2_000,)
SHAPE_CLIENTS = (5, 10, 15)
SHAPE_INDETERMINATE = (0.0, 0.02)
# Growler aims at this share of the peer's CPU time, at most.
TARGET_RATIO = 0.5
VERDICTS = {0: "valid", 1: "invalid"}
# Unknown, or killed at the CPU limit.
UNDECIDED = (2, 128 + signal.SIGKILL, 128 + signal.SIGXCPU)
# Below this CPU time, starting a process costs more than checking.
TRIVIAL_S = 0.05
# A pair of runs that takes less than this is repeated, since noise matters there.
REPEAT_BELOW_S = 1.0


class Cell(NamedTuple):
    operations: int
    clients: int
    values: int
    indeterminate: float
    has_stale_read: bool

    def __str__(self) -> str:
        return (
            f"{self.operations:,} operations, {self.clients} clients, {self.values or 'unique'} values, "
            f"{self.indeterminate * 100:g} % indeterminate" + ", one stale read" * self.has_stale_read
        )

    def row(self) -> str:
        return f"{self.operations:,}" + ", one stale read" * self.has_stale_read

    def record(self, options: argparse.Namespace, file: TextIO) -> None:
        record_register(self, options.seed, file)

    def commands(self, options: argparse.Namespace) -> list[list[str]]:
        return [[str(options.growler), "check", "--model", "cas-register"], [options.driver]]


class KvCell(NamedTuple):
    operations: int
    clients: int
    keys: int
    indeterminate: float
    has_stale_read: bool

    def __str__(self) -> str:
        return (
            f"{self.operations:,} operations, {self.clients} clients, {self.keys} keys, "
            f"{self.indeterminate * 100:g} % indeterminate" + ", one stale read" * self.has_stale_read
        )

    def row(self) -> str:
        return f"{self.operations:,}" + ", one stale read" * self.has_stale_read

    def record(self, options: argparse.Namespace, file: TextIO) -> None:
        shape = simulator.Shape("kv", self.clients, self.indeterminate, has_one_anomaly=self.has_stale_read)
        simulator.record(objects.Kv(self.operations, options.seed, shape, self.keys), Path(file.name))

    def commands(self, options: argparse.Namespace) -> list[list[str]]:
        return [[str(options.growler), "check", "--model", "kv"], [options.driver]]


class ShapeCell(NamedTuple):
    """A history that the generator writes."""

    shape: str
    operations: int
    clients: int
    indeterminate: float
    has_stale_read: bool

    def __str__(self) -> str:
        return (
            f"{self.operations:,} operations of {self.row()}, {self.clients} clients, "
            f"{self.indeterminate * 100:g} % indeterminate" + ", one stale response" * self.has_stale_read
        )

    def row(self) -> str:
        return f"`{self.shape}`"

    def record(self, options: argparse.Namespace, file: TextIO) -> None:
        settings = {"clients": self.clients, "timeouts": self.indeterminate, "stale": int(self.has_stale_read), "seed": options.seed}
        command = [*options.generator, self.shape, str(self.operations), *(f"{name}={value}" for name, value in settings.items())]
        subprocess.run(command, stdout=file, check=True)

    def commands(self, options: argparse.Namespace) -> list[list[str]]:
        model, *flags = options.shapes[self.shape]
        return [[str(options.growler), "check", "--model", model, *flags], [options.driver, model]]


class Measurement(NamedTuple):
    verdict: str | None
    cpu_s: float
    peak_mb: float


class Result(NamedTuple):
    cell: Cell | KvCell | ShapeCell
    ours: Measurement
    theirs: Measurement


@dataclass
class Operation:
    process: int
    f: str
    value: Any
    call: float
    ret: float
    outcome: str

    def written(self) -> int | None:
        if self.f == "read" or self.outcome == "fail":
            return None
        return int(self.value[1] if self.f == "cas" else self.value)


def simulate(cell: Cell, dice: random.Random) -> list[Operation]:
    """Closed-loop clients on a linearizable register. Half of the indeterminate operations take effect."""
    unique = itertools.count(1)
    processes = itertools.count(cell.clients)
    ready = sorted((dice.random(), process) for process in range(cell.clients))
    operations, effects = [], []
    for _ in range(cell.operations):
        call, process = heapq.heappop(ready)
        effect = call + dice.expovariate(1)
        ret = effect + dice.expovariate(1)
        is_lost = dice.random() < cell.indeterminate
        new = dice.randrange(cell.values) if cell.values else next(unique)
        f = dice.choice(["read", "read", "write", "cas" if cell.values else "write"])
        value = None if f == "read" else [dice.randrange(cell.values), new] if f == "cas" else new
        operations.append(Operation(process, f, value, call, ret, "info" if is_lost else "ok"))
        if not is_lost or dice.random() < 0.5:
            effects.append((effect, operations[-1]))
        heapq.heappush(ready, (ret + 0.01, next(processes) if is_lost else process))
    state = None
    for _, operation in sorted(effects, key=lambda effect: effect[0]):
        if operation.f == "read":
            operation.value = state if operation.outcome == "ok" else None
        elif operation.f == "write" or operation.value[0] == state:
            state = operation.written()
        elif operation.outcome == "ok":
            operation.outcome = "fail"
    return operations


def make_one_read_stale(operations: list[Operation], dice: random.Random) -> None:
    """Lets a read in the second half return an overwritten value, preferably one that no other write explains."""
    reads = [read for read in operations[len(operations) // 2:] if read.f == "read" and read.outcome == "ok"]
    writes = [write for write in operations if write.written() is not None]
    choices = []
    for read in dice.sample(reads, 20):
        overwritten = max(write.call for write in writes if write.outcome == "ok" and write.ret < read.call)
        last_return: dict[int | None, float] = {}
        indeterminate = set()
        for earlier in (write for write in writes if write.call < read.ret):
            if earlier.outcome == "ok":
                last_return[earlier.written()] = max(earlier.ret, last_return.get(earlier.written(), 0.0))
            else:
                indeterminate.add(earlier.written())
        for value, ret in last_return.items():
            if value != read.value:
                choices.append(((ret > overwritten, value in indeterminate, abs(overwritten - ret)), read, value))
    _, read, value = min(choices, key=lambda choice: choice[0])
    read.value = value


def record_register(cell: Cell, seed: int, file: TextIO) -> None:
    dice = random.Random(f"{cell._replace(has_stale_read=False)} {seed}")
    operations = simulate(cell, dice)
    if cell.has_stale_read:
        make_one_read_stale(operations, dice)
    events = [(op.call, "invoke", op) for op in operations] + [(op.ret, op.outcome, op) for op in operations]
    for _, kind, op in sorted(events, key=lambda event: event[0]):
        value = None if op.f == "read" and kind == "invoke" else op.value
        event = {"process": op.process, "type": kind, "f": op.f, "value": value}
        print(json.dumps(event, separators=(",", ":")), file=file)


def measure(command: list[str], seconds: int) -> Measurement:
    """Runs a checker. GNU time reports the memory, since a child of this script would inherit its peak."""
    limits = ["prlimit", f"--cpu={seconds}", "--core=0", "taskset", "--cpu-list", str(max(os.sched_getaffinity(0)))]
    with tempfile.NamedTemporaryFile("r") as report:
        timed = [*limits, "time", "--quiet", "--format=%M", f"--output={report.name}", *command]
        process = subprocess.Popen(timed, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        peak = report.read().strip()
    if not peak or process.returncode not in (*VERDICTS, *UNDECIDED):
        raise SystemExit(f"{' '.join(timed)} exited with {process.returncode}")
    return Measurement(VERDICTS.get(process.returncode), usage.ru_utime + usage.ru_stime, int(peak) / 1000)


def compare(cell: Cell | KvCell | ShapeCell, options: argparse.Namespace) -> Result:
    path = options.keep / f"{type(cell).__name__}-{'-'.join(map(str, cell))}-{options.seed}.jsonl"
    if not path.exists():
        partial = path.with_suffix(".tmp")
        with partial.open("w") as file:
            cell.record(options, file)
        partial.rename(path)

    commands = [[*command, str(path)] for command in cell.commands(options)]
    pairs = [[measure(command, options.seconds) for command in commands]]
    if sum(run.cpu_s for run in pairs[0]) < REPEAT_BELOW_S:
        pairs += [[measure(command, options.seconds) for command in commands] for _ in range(2)]
    ours, theirs = (sorted(runs, key=lambda run: run.cpu_s)[len(runs) // 2] for runs in zip(*pairs, strict=True))
    print(f"{cell}: growler {describe(ours)}; {options.name} {describe(theirs)}", file=sys.stderr, flush=True)
    return Result(cell, ours, theirs)


def describe(run: Measurement) -> str:
    return f"{run.verdict or 'undecided'}, {run.cpu_s:.3f} s, {run.peak_mb:.0f} MB"


def is_wrong(result: Result) -> bool:
    differs = result.theirs.verdict is not None and result.ours.verdict != result.theirs.verdict
    return differs or (result.ours.verdict == "invalid" and not result.cell.has_stale_read)


def cpu_ratio(result: Result) -> float:
    return result.ours.cpu_s / result.theirs.cpu_s


def memory_ratio(result: Result) -> float:
    return result.ours.peak_mb / result.theirs.peak_mb


def comparable(results: list[Result]) -> list[Result]:
    return [result for result in results if result.theirs.verdict and result.theirs.cpu_s > TRIVIAL_S]


def summary(results: list[Result], name: str, heading: str) -> str:
    lines = [
        f"| {heading} | histories | invalid | growler decides | {name} decides | CPU ratio, median | worst | memory ratio, worst |",
        "|---|---|---|---|---|---|---|---|",
    ]
    for label, group in itertools.groupby(results, lambda result: result.cell.row()):
        row = list(group)
        ratios = [cpu_ratio(result) for result in comparable(row)]
        decided = [sum(result.ours.verdict is not None for result in row), sum(r.theirs.verdict is not None for r in row)]
        figures = [statistics.median(ratios), max(ratios), max(map(memory_ratio, comparable(row)))] if ratios else []
        invalid = sum(result.ours.verdict == "invalid" for result in row)
        cells = [label, len(row), invalid, *decided, *(f"{x:.2f}" for x in figures)]
        lines.append(f"| {' | '.join(map(str, cells))} |")
    if worst := max(comparable(results), key=cpu_ratio, default=None):
        lines += ["", f"The worst cell has {worst.cell}: {worst.ours.cpu_s * 1e3:.0f} ms against {worst.theirs.cpu_s * 1e3:.0f} ms."]
    if misses := [result for result in comparable(results) if cpu_ratio(result) > TARGET_RATIO]:
        lines += ["", f"The CPU ratio is above {TARGET_RATIO} in {len(misses)} of {len(comparable(results))} cells:", ""]
        lines += [f"- {result.cell}: {cpu_ratio(result):.2f}" for result in misses]
    return "\n".join(lines)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--peer", required=True, metavar="NAME=DRIVER", help="the other checker")
    parser.add_argument("--growler", type=Path, help="the binary (default: a release build of this checkout)")
    parser.add_argument("--operations", type=int, nargs="+", metavar="N", help="only these sizes")
    parser.add_argument("--kv", action="store_true", help="histories of the model kv")
    parser.add_argument("--generator", type=shlex.split, metavar="COMMAND", help="writes the histories of the shapes")
    parser.add_argument("--shape", action="append", default=[], metavar="NAME=MODEL", help="more flags of `growler check` may follow MODEL")
    parser.add_argument("--seconds", type=int, default=10, help="CPU limit of a check (default 10)")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the histories here, and reuse them")
    parser.add_argument("--write", action="store_true", help="rewrite the section of bench/README.md")
    options = parser.parse_args()
    options.name, _, options.driver = options.peer.partition("=")
    if not options.driver:
        parser.error("--peer takes NAME=DRIVER")
    options.shapes = {name: shlex.split(model) for name, _, model in (shape.partition("=") for shape in options.shape)}
    if bool(options.generator) != bool(options.shapes) or not all(options.shapes.values()):
        parser.error("--generator and --shape NAME=MODEL need each other")
    if options.kv and options.shapes:
        parser.error("--kv excludes --shape")
    if options.write and options.operations:
        parser.error("--write needs the whole grid")
    return options


def grid(options: argparse.Namespace) -> list[Cell | KvCell | ShapeCell]:
    if options.shapes:
        sizes = options.operations or SHAPE_OPERATIONS
        return [ShapeCell(*cell) for cell in itertools.product(options.shapes, sizes, SHAPE_CLIENTS, SHAPE_INDETERMINATE, (False, True))]

    if options.kv:
        kv_axes = itertools.product(options.operations or KV_OPERATIONS, (False, True), KV_CLIENTS, KV_KEYS, KV_INDETERMINATE)
        return [KvCell(size, clients, keys, share, is_stale) for size, is_stale, clients, keys, share in kv_axes]

    axes = itertools.product(options.operations or OPERATIONS, (False, True), CLIENTS, VALUES, INDETERMINATE)
    return [Cell(size, clients, values, share, is_stale) for size, is_stale, clients, values, share in axes]


def main() -> int:
    options = arguments()
    options.growler = options.growler or programs.build("growler") / "growler"
    cells = grid(options)
    with tempfile.TemporaryDirectory() as directory:
        options.keep = options.keep or Path(directory)
        options.keep.mkdir(parents=True, exist_ok=True)
        results = [compare(cell, options) for cell in cells]
    text = summary(results, options.name, "shape" if options.shapes else "operations")
    print(text)
    for result in filter(is_wrong, results):
        print(f"wrong or undecided: {result.cell}", file=sys.stderr)
    if any(map(is_wrong, results)):
        return 1
    if options.write:
        programs.write("shapes" if options.shapes else "kv" if options.kv else "grid", text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
