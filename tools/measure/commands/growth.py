#!/usr/bin/env python3
"""Measures the CPU time and the peak memory of commands, at a usual size and at ten times that.

    tools/measure/commands/growth.py GROWLER [--only merge] [--inputs DIR]

Only growler's own process counts, without the tests, checks and nodes that it starts. It needs Linux and `tar`.
Exits with 1 if ten times the input costs over 15 times the CPU or the memory.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

GROWTH_MAX = 15
SHARDS = 4
SECOND = 10**9
FIXTURE = Path(__file__).resolve().parents[3] / "harness/tests/releases/fixtures/c2280ab/baselines.tar.zst"
LIGHT = "--workload=cas-register --nodes=1 --keys=2 --concurrency=4 --min-ok=1 --min-exposure=0 --min-sensitivity=0".split()
SUITE = """
name = "growth"
[[test]]
name = "planted"
[test.options]
workload = "cas-register"
bug = "condition-ignored"
faults = "none"
time = "2s"
rate = 200
nodes = 1
keys = 2
min-ok = 1
min-sensitivity = 0
"""


class Case(NamedTuple):
    name: str
    usual: int
    unit: str
    # Writes the input of a size into a new directory. Its first argument is the binary.
    prepare: Callable[[str, Path, int], object]
    # The arguments, run in that directory.
    command: str
    # The exit codes of a command that did its work.
    codes: tuple[int, ...]


def read(path: Path) -> Any:
    return json.loads(path.read_text())


def write(path: Path, value: object) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(value))


def record(command: list[str], home: Path, codes: tuple[int, ...]) -> None:
    done = subprocess.run(command, cwd=home, capture_output=True, text=True, check=False)
    if done.returncode not in codes:
        sys.exit(f"{command} exited with {done.returncode}\n{done.stdout}{done.stderr}")


def failing_shard(growler: str, home: Path) -> Path:
    """A shard of one short run that fails its baseline. It is recorded once."""
    shard = home / "recorded/latest"
    if not shard.exists():
        (home / "suite.toml").write_text(SUITE)
        update = ["--time=2s", "--rate=200", "--faults=none", "--baseline=known.json", "--baseline-update"]
        record([growler, "test", *LIGHT, *update, "--out=healthy"], home, (0,))
        record([growler, "suite", "suite.toml", "--shard=1/1", "--baseline=known.json", "--out=recorded"], home, (1,))
    return shard


def suites(growler: str, home: Path, runs: int, shards: int, has_many_rows: bool) -> None:
    """Writes shards whose runs are links to one recorded run. Each run has a note of its own, as those with numbers are."""
    source = failing_shard(growler, home.parent)
    template = read(source / "suite.json")
    row, (comparison,) = template["rows"][0], template["baselines"]["planted"]
    rows, seeds = (runs // SHARDS, SHARDS) if has_many_rows else (1, runs)
    for index in range(shards):
        folder = home / f"shard-{index + 1}"
        shutil.copytree(source / row["runs"][0]["run"], folder / "runs/recorded")
        suite = {**template, "seeds": list(range(seeds)), "shard": {"index": index + 1, "count": shards}}
        suite.update(rows=[], notes={}, minor_notes={}, not_tested={}, baselines={})
        own = range(index, seeds, shards)
        for name in (f"row-{number}" for number in range(rows)):
            copies = [{**row["runs"][0], "seed": seed, "run": f"runs/{name}-{seed}", "log": None} for seed in own]
            for run in copies:
                (folder / str(run["run"])).symlink_to("recorded")
            suite["rows"].append({**row, "name": name, "runs": copies})
            suite["notes"][name] = [f"other processes took {seed} ms of CPU in the run of {name}" for seed in own]
            suite["baselines"][name] = [{**comparison, "seed": seed} for seed in own]
        write(folder / "suite.json", suite)


def audit(_growler: str, home: Path, kinds: int) -> None:
    """Writes an audit whose workload `api` found this many kinds of wrong result, each in ten new cases."""
    record(["tar", "-xf", str(FIXTURE), "./audit"], home, (0,))
    (stored,) = home.glob("audit/runs/*/*/diagnostics.json")
    whole, (diagnostic,) = read(home / "audit/audit.json"), read(stored)["diagnostics"]
    (finding,) = whole["causes"][0]["findings"]
    findings, diagnostics, new = [], [], []
    for kind in range(kinds):
        example = f"{finding['example']} ({kind})"
        findings.append({**finding, "status": "new", "features": [*finding["features"], str(kind)], "example": example})
        diagnostics.append({**diagnostic, "title": f"{diagnostic['title']}, {kind}", "explanation": example})
        new.append({"name": finding["anomaly"], "case": f"{kind}/0", "cause": f"Kind {kind} is wrong"})
        new += [{"name": finding["anomaly"], "case": f"{kind}/{n}", "same_cause_as": f"{kind}/0"} for n in range(1, 10)]
    whole["causes"][0]["findings"] = findings
    write(home / "audit/audit.json", {**whole, "changes": [{"workload": "api", "recorded": True, "new": new}]})
    write(stored, {"diagnostics": diagnostics})


def plan(_growler: str, home: Path, faults: int) -> None:
    """Writes a run with a planted bug and this many needless faults, one every two seconds."""
    command = ["test", *LIGHT, "--bug=condition-ignored", "--rate=200", "--faults=pause", f"--time={2 * faults + 5}s"]
    windows = ([(2 * n + 1) * SECOND, (4 * n + 3) * SECOND // 2] for n in range(faults))
    write(home / "run/test.json", {"command": command, "seed": 1})
    write(home / "run/plan.json", {"faults": [{"fault": "pause", "targets": ["n1"], "planned": at} for at in windows]})


def workloads(growler: str, home: Path, seconds: int) -> None:
    """Records the default workloads under faults, with a planted bug."""
    options = ["--rate=500", "--seed=1", "--plan=random", "--bug=condition-ignored", f"--time={seconds}s", "--out=runs"]
    record([growler, "test", *options], home, (1,))


WATCH = f"watch {' '.join(LIGHT)} --faults=none --rate=50 --window=1s --time={{size}}s --no-metrics --out=out"
CASES = [
    Case("merge, many seeds", 100, "runs", partial(suites, shards=SHARDS, has_many_rows=False), "merge . --out=out", (1,)),
    Case("merge, many rows", 100, "runs", partial(suites, shards=SHARDS, has_many_rows=True), "merge . --out=out", (1,)),
    *(
        Case(name, 100, "runs", partial(suites, shards=1, has_many_rows=rows), "compare shard-1 shard-1 --html=a.html", (0,))
        for name, rows in [("compare, many seeds", False), ("compare, many rows", True)]
    ),
    Case("report of an audit", 50, "kinds", audit, "report audit", (0,)),
    Case("shrink", 30, "faults", plan, "shrink run --anomaly=nonlinearizable --tries=1 --repeat=1 --out=out", (0, 2)),
    Case("watch", 10, "windows", lambda *_: None, WATCH, (0, 3)),
    Case("check of five workloads", 5, "s", workloads, "check runs/latest", (1,)),
    Case("report of five workloads", 5, "s", workloads, "report runs/latest", (0,)),
]


def cost(command: list[str], home: Path, codes: tuple[int, ...]) -> tuple[float, float]:
    """The CPU seconds and the peak MB of one process. Its `rusage` would include its children."""
    shutil.rmtree(home / "out", ignore_errors=True)
    with (home / "log").open("wb") as log:
        process = subprocess.Popen(command, cwd=home, stdout=log, stderr=log)
    began, peak = time.monotonic(), 0.0
    while not os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT | os.WNOHANG):
        if found := re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text()):
            peak = int(found[1]) / 1024
        time.sleep((time.monotonic() - began) / 100)
    # The clock that `clock_getcpuclockid` returns, which Python lacks.
    seconds = time.clock_gettime(~process.pid << 3 | 2)
    if process.wait() not in codes:
        sys.exit(f"{command} exited with {process.returncode}\n{(home / 'log').read_text()[-2000:]}")
    shutil.rmtree(home / "out", ignore_errors=True)
    return seconds, peak


def measure(growler: str, inputs: Path, case: Case, size: int) -> tuple[float, float]:
    # Cases with one function share their input.
    owner = next(other for other in CASES if other.prepare is case.prepare)
    home = inputs / re.sub(r"\W+", "-", f"{owner.name} {size}")
    if not (home / "ready").exists():
        shutil.rmtree(home, ignore_errors=True)
        home.mkdir(parents=True)
        case.prepare(growler, home, size)
        (home / "ready").touch()
    return cost([growler, *case.command.format(size=size).split()], home, case.codes)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("growler", type=Path, help="the growler binary")
    parser.add_argument("--only", action="append", help="a part of the name of a case")
    parser.add_argument("--scale", type=int, default=1, help="multiplies both sizes")
    parser.add_argument("--inputs", type=Path, help="keeps the inputs here, so that another binary gets the same")
    options = parser.parse_args()
    growler, missed = str(options.growler.resolve()), False
    print("| command | usual size | CPU, s | at ten times | peak, MB | at ten times |\n|---|---|---|---|---|---|")
    with tempfile.TemporaryDirectory(prefix="growler-growth-") as scratch:
        inputs = (options.inputs or Path(scratch)).resolve()
        for case in (case for case in CASES if any(part in case.name for part in options.only or [""])):
            size = case.usual * options.scale
            (cpu, peak), (more_cpu, more_peak) = (measure(growler, inputs, case, times * size) for times in (1, 10))
            missed |= max(more_cpu / cpu, more_peak / peak) > GROWTH_MAX
            times = f"{cpu:.3f} | {more_cpu:.3f} (×{more_cpu / cpu:.1f})"
            peaks = f"{peak:.0f} | {more_peak:.0f} (×{more_peak / peak:.1f})"
            print(f"| {case.name} | {size} {case.unit} | {times} | {peaks} |", flush=True)
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
