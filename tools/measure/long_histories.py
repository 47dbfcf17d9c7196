#!/usr/bin/env python3
"""Compares the memory and CPU time of two builds on long runs, from the history to the verdict and the report.

It records a short run of each workload, and repeats its load with new keys, values, processes and times. All final reads stay
at the end. The longer run gets a phantom read at its start, middle and end. Exits with 1 if a target is missed.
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

Event = dict[str, Any]
# Stands for the number of a tile, which becomes the leading digits of its numbers. Replacing it is far faster than JSON.
TILE = "987654321"
FIRST_TILE = 1
TIME_DIGITS = 10
MB_MAX = 500
RATIO_MAX = 1.3


class Usage(NamedTuple):
    mb: float
    seconds: float


def tiled(value: Any, digits: int) -> Any:
    if isinstance(value, list):
        return [tiled(part, digits) for part in value]
    return int(f"{TILE}{value:0{digits}}") if isinstance(value, int) else value


def template(events: list[Event], time_ns: int | None = None) -> str:
    """The lines of one tile. Readers number the events by their positions."""
    lines = []
    for event in events:
        copy = {name: value for name, value in event.items() if name != "index"}
        copy["time"] = time_ns or tiled(min(event["time"] - events[0]["time"], 10**TIME_DIGITS - 1), TIME_DIGITS)
        copy["key"] = f"{event['key']}-{TILE}"
        copy.update({name: tiled(event[name], 5) for name in ("process", "value", "observed") if name in event})
        lines.append(json.dumps(copy, separators=(",", ":")) + "\n")
    return "".join(lines)


def with_phantom(events: list[Event]) -> list[Event]:
    read = next(event for event in reversed(events) if event["f"] == "read" and event["type"] == "ok")
    return [{**event, "value": "planted"} if event is read else event for event in events]


def build(seed: Path, run: Path, operations: int, plants: bool) -> tuple[int, set[str]]:
    """Writes a run of about so many operations. Returns their number, and the tiles with an anomaly."""
    test = json.loads((seed / "test.json").read_text())
    final_ns = next(phase["start_ns"] for phase in test["timings"]["phases"] if phase["name"] == "final reads")
    events = [json.loads(line) for line in (seed / "history.jsonl").read_text().splitlines()]
    load = [event for event in events if event["time"] < final_ns]
    tiles = range(FIRST_TILE, FIRST_TILE + max(3, round(2 * operations / len(events))))
    planted = {tiles[0], tiles[len(tiles) // 2], tiles[-1]} if plants else set()
    end_ns = tiles.stop * 10**TIME_DIGITS

    run.mkdir(exist_ok=True)
    loads = [template(load), template(with_phantom(load))]
    final = template(events[len(load) :], end_ns)
    with (run / "history.jsonl").open("w") as file:
        file.writelines(loads[tile in planted].replace(TILE, str(tile)) for tile in tiles)
        file.writelines(final.replace(TILE, str(tile)) for tile in tiles)

    test["timings"]["phases"] = [{"name": "main", "start_ns": FIRST_TILE * 10**TIME_DIGITS, "end_ns": end_ns}]
    test.pop("outside_cpu", None)
    (run / "test.json").write_text(json.dumps(test))
    shutil.copy(seed / "plan.json", run)
    return len(tiles) * len(events) // 2, {str(tile) for tile in planted}


def measure(command: list[str | Path], output: Path, expected_code: int) -> Usage:
    with output.open("w") as file:
        _, status, usage = os.wait4(subprocess.Popen(command, stdout=file).pid, 0)
    if os.waitstatus_to_exitcode(status) != expected_code:
        sys.exit(f"{command} did not exit with {expected_code}: {output.read_text()[:2000]}")
    return Usage(usage.ru_maxrss * 1024 / 1e6, usage.ru_utime + usage.ru_stime)


def verdict_and_report(label: str, growler: Path, run: Path, operations: int, planted: set[str]) -> Usage:
    """Prints a row. Returns the peak memory, and the CPU seconds per million operations."""
    check = measure([growler, "check", run, "--json"], run / "output", 1 if planted else 0)
    results = json.loads((run / "output").replace(run / "results.json").read_text())
    found = {finding["key"].rsplit("-", 1)[1] for finding in results.get("findings", [])}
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
    size = build(seed, run, options.operations, plants=False)
    old = verdict_and_report("old", options.old_growler, run, *size)
    short = verdict_and_report("new", options.growler, run, *size)
    long = verdict_and_report("new", options.growler, run, *build(seed, run, 10 * options.operations, plants=True))

    ratios = [long.mb / short.mb, short.seconds / old.seconds, long.seconds / old.seconds]
    print("\nmemory, long to short: {:.2f}; CPU per operation, to old: {:.2f} short, {:.2f} long".format(*ratios))
    return long.mb <= MB_MAX and max(ratios) <= RATIO_MAX


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("directory", "growler", "old_growler"):
        parser.add_argument(name, type=lambda text: Path(text).absolute())
    parser.add_argument("--operations", type=int, default=1_000_000, help="of the shorter run; the longer has ten times as many")
    options = parser.parse_args()

    options.directory.mkdir(parents=True, exist_ok=True)
    met = []
    for workload in ("register", "cas-register"):
        with tempfile.TemporaryDirectory(dir=options.directory) as directory:
            met.append(compare(workload, Path(directory), options))
    return int(not all(met))


if __name__ == "__main__":
    sys.exit(main())
