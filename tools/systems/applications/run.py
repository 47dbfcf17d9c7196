#!/usr/bin/env python3
"""Tries `growler app` on suites of real test runners, and checks its findings.

Run it with a Python that has botocore, pytest, pytest-xdist and pytest-randomly. For Jest, first run
`npm install jest @aws-sdk/client-dynamodb` in DIRECTORY. Results stay there, and so does the baseline: delete
legacy.json to record it again.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

Result = dict[str, Any]

PYTEST = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider"]
JUNIT = ["--junit", "report.xml"]
JEST_CONFIG = json.dumps({"transform": {}, "roots": ["tests"]})

# Growler's arguments for each runner of the forum's tests. Without JUnit, findings must come from the output.
FORUMS = {
    "parallel": [*JUNIT, "--", *PYTEST, "-p", "xdist", "-n", "2", "--junitxml", "report.xml", "tests/test_forum.py"],
    "random": ["--", *PYTEST, "-p", "randomly", "tests/test_forum.py"],
    "jest": ["--", "node_modules/.bin/jest", "--config", JEST_CONFIG],
}
LEGACY = ["--baseline", "legacy.json", *JUNIT, "--", *PYTEST, "--tb", "native", "--junitxml", "report.xml", "tests/test_legacy.py"]

PLANTED = ["confirmed ambiguous-write UpdateItem", "confirmed short-page Query"]
KNOWN = ["confirmed ambiguous-write PutItem"] * 30
RUNS_MAX = 15


def children_cpu_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def cause(finding: Result) -> str:
    return " ".join([finding["status"], *(f"{one['kind']} {one['operation']}" for one in finding["deviations"])])


def names_its_test(finding: Result) -> bool:
    failures = finding["result"]["failures"]
    return any(one["test"] and one["message"] and "tests/" in "".join(one["frames"]) for one in failures)


def check(label: str, command: list[str], has_bugs: bool, expected: list[str]) -> bool:
    """Runs growler, and prints whether it gave the expected findings. Its progress goes to LABEL.log."""
    environment = {**os.environ, "BUGS": str(int(has_bugs)), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    # Otherwise pytest compiles the tests in each run.
    environment.pop("PYTHONDONTWRITEBYTECODE", None)

    cpu_before = children_cpu_seconds()
    with open(f"{label}.log", "w") as log:
        done = subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=log, check=False)
    if not done.stdout:
        sys.exit(f"growler exited with {done.returncode}: see {label}.log")

    result = json.loads(done.stdout)
    findings = result["findings"]
    is_met = done.returncode == int(has_bugs) and sorted(map(cause, findings)) == expected and all(map(names_its_test, findings))

    cost = f"{result['runs']} runs, {result['took_ms'] / 1000:.0f} s, {children_cpu_seconds() - cpu_before:.0f} s of CPU"
    print("ok  " if is_met else "MISS", f"{label}: exit {done.returncode}, {len(findings)} findings, {cost}, {result['directory']}", flush=True)
    return is_met


def forum_trial(name: str, label: str, app: list[str]) -> bool:
    finds_bugs = check(f"{label}-planted", app + FORUMS[name], True, PLANTED)
    passes = check(f"{label}-corrected", app + FORUMS[name], False, [])
    return finds_bugs and passes


def baseline_trial(label: str, app: list[str]) -> bool:
    if not Path("legacy.json").exists() and not check(f"{label}-recorded", [*app, "--baseline-update", *LEGACY], False, KNOWN):
        return False
    if not check(f"{label}-new", app + LEGACY, True, PLANTED[:1]):
        return False

    # The last run that failed with only the new bug's rule confirmed it.
    progress = Path(f"{label}-new.log").read_text().splitlines()
    last = [line for line in progress if "ambiguous-write on UpdateItem" in line and "exited with" in line][-1]
    runs = int(last.split()[1].rstrip(":"))
    print("ok  " if runs <= RUNS_MAX else "MISS", f"{label}-new: confirmed after {runs} runs", flush=True)
    return runs <= RUNS_MAX


def main() -> int:
    trials = [*FORUMS, "baseline"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("growler", type=Path, help="the growler binary")
    parser.add_argument("directory", type=Path, help="a scratch directory")
    parser.add_argument("--trials", nargs="+", choices=trials, default=trials)
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3, 4, 5])
    options = parser.parse_args()

    growler = str(options.growler.resolve())
    shutil.copytree(Path(__file__).parent / "tests", options.directory / "tests", dirs_exist_ok=True)
    os.chdir(options.directory)

    results = []
    for name in options.trials:
        for seed in options.seeds:
            label = f"{name}-{seed}"
            app = [growler, "app", "--json", "--seed", str(seed), "--time", "1h"]
            results.append(baseline_trial(label, app) if name == "baseline" else forum_trial(name, label, app))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
