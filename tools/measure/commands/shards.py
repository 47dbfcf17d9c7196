#!/usr/bin/env python3
"""Runs a suite whole and as three shards, one of them killed with SIGKILL and resumed, and compares the merged rows.

One row has a planted bug. Exits with 1 if the rows, seeds or verdicts differ, or the killed shard lost a finished run.
"""

from __future__ import annotations

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

SUITE = """
name = "shards"
seeds = {seeds}
[defaults]
time = "{seconds}s"
rate = 200
keys = 2
nodes = 1
faults = "none"
min-ok = 50
min-exposure = 0
min-sensitivity = 0
[[test]]
name = "healthy"
matrix.workload = ["register", "counter"]
[[test]]
name = "planted"
options = {{ workload = "cas-register", bug = "condition-ignored" }}
"""


def read(directory: Path) -> dict[str, Any]:
    """The newest suite.json in an output directory, or nothing before there is one."""
    path = directory / "latest" / "suite.json"
    return json.loads(path.read_text()) if path.exists() else {}


def runs(suite: dict[str, Any]) -> list[dict[str, Any]]:
    return [run for row in suite.get("rows", []) for run in row["runs"]]


def rows(suite: dict[str, Any]) -> list[tuple[Any, ...]]:
    """What must not depend on sharding."""
    return [
        (row["name"], row["verdict"], [(run["seed"], run["verdict"]) for run in row["runs"]], row["options"])
        for row in suite["rows"]
    ]


def kill_in_second_run(process: subprocess.Popen[bytes], out: Path) -> None:
    """Kills a shard once its second run has recorded operations."""
    while process.poll() is None:
        if sum(path.stat().st_size > 0 for path in out.glob("shards/*/runs/*/*/history.jsonl")) >= 2:
            process.kill()
            process.wait()
        time.sleep(0.05)


def check(growler: Path, work: Path) -> dict[str, bool]:
    def start(*arguments: str) -> subprocess.Popen[bytes]:
        return subprocess.Popen([growler, "--quiet", *arguments], cwd=work, stdout=subprocess.DEVNULL)

    def shard(index: int) -> subprocess.Popen[bytes]:
        return start("suite", "suite.toml", "--shard", f"{index}/3", "--out", f"shards/{index}", "--resume")

    whole_code = start("suite", "suite.toml", "--parallel", "3", "--out", "whole").wait()
    shards = [shard(index) for index in (1, 2, 3)]
    kill_in_second_run(shards[1], work / "shards/2")
    codes = [process.wait() for process in shards]
    finished = [run for run in runs(read(work / "shards/2")) if run["verdict"]]
    start("merge", "shards", "--out", "early").wait()
    shard(2).wait()
    resumed = runs(read(work / "shards/2"))
    merged_code = start("merge", "shards", "--out", "merged").wait()
    shutil.rmtree(work / "shards")

    whole, merged = read(work / "whole"), read(work / "merged")
    for name, suite in (("whole", whole), ("merged", merged)):
        for row in rows(suite):
            print(f"{name:7} {row[0]:26} {row[2]}")
    print(f"shard 2/3 was killed with {len(finished)} of {len(resumed)} runs finished")
    return {
        "the shard was killed midway": codes[1] == -9 and 0 < len(finished) < len(resumed),
        "a merge before resuming names it": "shard 2/3 is unfinished" in str(read(work / "early")["reasons"]),
        "its finished runs were kept": all(run in resumed for run in finished),
        "the rows, seeds and verdicts are equal": rows(merged) == rows(whole),
        "only the planted bug is red": [row["verdict"] for row in merged["rows"]] == ["pass", "pass", "violation"],
        "both exit with 1": whole_code == merged_code == 1,
        "every run has its report": all((work / "merged/latest" / run["run"] / "index.html").is_file() for run in runs(merged)),
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("growler", type=Path)
    parser.add_argument("--seeds", type=int, default=3, help="at least 2")
    parser.add_argument("--seconds", type=int, default=5, help="the load time of each run")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        Path(work, "suite.toml").write_text(SUITE.format(seeds=options.seeds, seconds=options.seconds))
        results = check(options.growler.resolve(), Path(work))
    for claim, holds in results.items():
        print(f"{'ok  ' if holds else 'MISS'} {claim}")
    return 0 if all(results.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
