#!/usr/bin/env python3
"""Compares the memory and CPU time of two builds on long runs, from the history to the verdict and the report.

It repeats a tile of load with new keys, values, processes and times. The tile of registers is a recorded run, and that of
`list-append` and `bank` has simulated epochs. All final reads stay at the end. The longer run gets a wrong read at its start,
middle and end. Exits with 1 if a target is missed.
The default sizes need 7 GB in DIRECTORY, and release builds.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

import epochs
from epochs import Event

# Stands for the number of a tile, which becomes the leading digits of its numbers. Replacing it is far faster than JSON.
TILE = "987654321"
FIRST_TILE = 1
TIME_DIGITS = 10
MB_MAX = 500
REGISTERS = ("register", "cas-register")
REGISTER_RATIO_MAX = 1.3
TRANSACTION_RATIO_MAX = 1.5


class Usage(NamedTuple):
    mb: float
    seconds: float


class Tile(NamedTuple):
    """The events that a long history repeats."""

    load: list[Event]
    # The same with a wrong read.
    faulty_load: list[Event]
    final_reads: list[Event]


class Built(NamedTuple):
    operations: int
    events_per_tile: int
    # The positions of the tiles with an anomaly.
    planted: set[int]


def tiled(value: Any, digits: int) -> Any:
    if isinstance(value, list):
        return [tiled(part, digits) for part in value]
    return int(f"{TILE}{value:0{digits}}") if isinstance(value, int) else value


def template(events: list[Event]) -> str:
    """The lines of one tile. Readers number the events by their positions."""
    return "".join(json.dumps(event, separators=(",", ":")) + "\n" for event in events)


def tiled_event(event: Event, start_ns: int) -> Event:
    copy = {name: value for name, value in event.items() if name != "index"}
    copy["time"] = tiled(min(event["time"] - start_ns, 10**TIME_DIGITS - 1), TIME_DIGITS)
    copy["key"] = f"{event['key']}-{TILE}"
    copy.update({name: tiled(event[name], 5) for name in ("process", "value", "observed") if name in event})
    return copy


def with_phantom(events: list[Event]) -> list[Event]:
    read = next(event for event in reversed(events) if event["f"] == "read" and event["type"] == "ok")
    return [{**event, "value": "planted"} if event is read else event for event in events]


def recorded_tile(seed: Path) -> Tile:
    test = json.loads((seed / "test.json").read_text())
    final_ns = next(phase["start_ns"] for phase in test["timings"]["phases"] if phase["name"] == "final reads")
    recorded = [json.loads(line) for line in (seed / "history.jsonl").read_text().splitlines()]
    load_events = sum(event["time"] < final_ns for event in recorded)

    events = [tiled_event(event, recorded[0]["time"]) for event in recorded]
    return Tile(events[:load_events], with_phantom(events[:load_events]), events[load_events:])


def simulated_tile(workload: str) -> Tile:
    load, final_reads = epochs.simulate(workload, tiled)
    return Tile(load, epochs.with_anomaly(load), final_reads)


def build(seed: Path, tile: Tile, run: Path, operations: int, plants: bool) -> Built:
    """Writes a run of about so many operations."""
    events = len(tile.load) + len(tile.final_reads)
    count = max(3, round(2 * operations / events))
    planted = {0, count // 2, count - 1} if plants else set()
    end_ns = (FIRST_TILE + count) * 10**TIME_DIGITS

    run.mkdir(exist_ok=True)
    loads = [template(tile.load), template(tile.faulty_load)]
    final = template([{**event, "time": end_ns} for event in tile.final_reads])
    with (run / "history.jsonl").open("w") as file:
        file.writelines(loads[position in planted].replace(TILE, str(FIRST_TILE + position)) for position in range(count))
        file.writelines(final.replace(TILE, str(FIRST_TILE + position)) for position in range(count))

    test = json.loads((seed / "test.json").read_text())
    test["timings"]["phases"] = [{"name": "main", "start_ns": FIRST_TILE * 10**TIME_DIGITS, "end_ns": end_ns}]
    test.pop("outside_cpu", None)
    (run / "test.json").write_text(json.dumps(test))
    shutil.copy(seed / "plan.json", run)
    return Built(count * events // 2, len(tile.load), planted)


def measure(command: list[str | Path], output: Path, expected_code: int) -> Usage:
    with output.open("w") as file:
        _, status, usage = os.wait4(subprocess.Popen(command, stdout=file).pid, 0)
    if os.waitstatus_to_exitcode(status) != expected_code:
        sys.exit(f"{command} did not exit with {expected_code}: {output.read_text()[:2000]}")
    return Usage(usage.ru_maxrss * 1024 / 1e6, usage.ru_utime + usage.ru_stime)


def verdict_and_report(label: str, growler: Path, run: Path, built: Built, flags: list[str]) -> Usage:
    """Prints a row. Returns the peak memory, and the CPU seconds per million operations."""
    operations, events_per_tile, planted = built
    check = measure([growler, "check", run, "--json", *flags], run / "output", 1 if planted else 0)
    results = json.loads((run / "output").replace(run / "results.json").read_text())
    if undecided := [reason for result in results["checks"].values() for reason in result.get("unknown", [])]:
        sys.exit(f"the verdict is incomplete: {undecided}")

    found = {min(finding["ops"]) // events_per_tile for finding in results.get("findings", [])}
    if found != planted:
        sys.exit(f"anomalies were planted in the tiles {planted}, and found in {found}")

    report = measure([growler, "report", run], run / "output", 0)
    cells = " | ".join(f"{step.mb:.0f} | {step.seconds * 1e6 / operations:.2f}" for step in (check, report))
    print(f"| {label} | {operations} | {len(found)} | {cells} |", flush=True)
    return Usage(max(check.mb, report.mb), (check.seconds + report.seconds) * 1e6 / operations)


def compare(workload: str, directory: Path, options: argparse.Namespace) -> bool:
    record = f"test --workload {workload} --nodes 1 --faults none --time 3s --max-requests 10000"
    floors = "--min-ok 1 --min-exposure 0 --min-sensitivity 0"
    command = [options.old_growler, *record.split(), *floors.split(), "--out", directory]
    subprocess.run(command, check=True, capture_output=True)
    seed = directory / "latest"
    run = directory / "tiled"

    print(f"\n| {workload} | operations | anomalies | check, MB | check, µs each | report, MB | report, µs each |")
    print("|---" * 7 + "|")
    tile = recorded_tile(seed) if workload in REGISTERS else simulated_tile(workload)
    flags = ["--memory-limit", options.memory_limit] if options.memory_limit else []

    # The other build may be unable to read a bank's epochs.
    if workload == "bank":
        built = build(seed, tile, run, options.operations, plants=True)
        return verdict_and_report("new", options.growler, run, built, flags).mb <= MB_MAX

    built = build(seed, tile, run, options.operations, plants=False)
    old = verdict_and_report("old", options.old_growler, run, built, [])
    short = verdict_and_report("new", options.growler, run, built, flags)

    built = build(seed, tile, run, 10 * options.operations, plants=True)
    long = verdict_and_report("new", options.growler, run, built, flags)

    growth = long.mb / short.mb
    slowdowns = [short.seconds / old.seconds, long.seconds / old.seconds]
    print("\nmemory, long to short: {:.2f}; CPU per operation, to old: {:.2f} short, {:.2f} long".format(growth, *slowdowns))

    if workload in REGISTERS:
        return long.mb <= MB_MAX and max(growth, *slowdowns) <= REGISTER_RATIO_MAX
    # The table of connected keys grows with the run.
    return long.mb <= MB_MAX and max(slowdowns) <= TRANSACTION_RATIO_MAX


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("directory", "growler", "old_growler"):
        parser.add_argument(name, type=lambda text: Path(text).absolute())
    workloads = [*REGISTERS, *epochs.WORKLOADS]
    parser.add_argument("--workload", action="append", choices=workloads, help="may be repeated; by default all")
    parser.add_argument(
        "--operations", type=int, default=1_000_000, help="of the bank, and of the shorter run; the longer has ten times as many"
    )
    parser.add_argument("--memory-limit", help="for the new build's check, so that a small history is long too")
    options = parser.parse_args()

    options.directory.mkdir(parents=True, exist_ok=True)
    met = []
    for workload in options.workload or workloads:
        with tempfile.TemporaryDirectory(dir=options.directory) as directory:
            met.append(compare(workload, Path(directory), options))
    return int(not all(met))


if __name__ == "__main__":
    sys.exit(main())
