"""Runs growler once on a release, or reads the result of an earlier run."""
import json
import os
import re
import shlex
import shutil
import subprocess
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bugs import Test
from releases import Release

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
PYTHON = "/usr/bin/python3"  # the one that sees Debian's modules
# Pass, violation, unknown and vacuous. Any other run did not test the release, so the next invocation repeats it.
FINISHED = (0, 1, 2, 3)
NODE_TABLE = re.compile(r"^\[nodes\.n(\d+)\]\n(?:\w.*\n)*", re.MULTILINE)


@dataclass(frozen=True)
class Outcome:
    verdict: str
    anomalies: frozenset[str]
    faults: frozenset[str]
    # From the start of the main phase until --fail-fast stopped it, or else until its end.
    seconds: float
    stopped_early: bool
    directory: Path

    def has_error(self, text: str) -> bool:
        # The history does not count: a healthy system also returns such an error now and then.
        files = [self.directory / "results.json", *self.directory.glob("nodes/*/node.log")]
        return any(text in file.read_text(errors="replace") for file in files)

    def __str__(self) -> str:
        names = ", ".join(sorted(self.anomalies))
        return f"{self.verdict} ({names})" if names else self.verdict


@dataclass(frozen=True)
class Trial:
    row: str
    test: Test
    release: Release
    seed: int
    seconds: int
    fails_fast: bool

    @property
    def name(self) -> str:
        # With the duration, a short trial never stands in for a full one.
        return f"{self.row}-{self.release.name}-seed{self.seed}-{self.seconds}s"


def read_json(path: Path) -> Any:
    return json.loads(path.read_text()) if path.exists() else {}


def read_outcome(directory: Path, exit_code: int) -> Outcome:
    results = read_json(directory / "latest/results.json")
    plan = read_json(directory / "latest/plan.json")
    timings = read_json(directory / "latest/test.json").get("timings", {})

    verdict = results.get("verdict", f"exit code {exit_code}")
    anomalies = frozenset(finding["type"] for finding in results.get("findings", []))
    faults = frozenset(fault["fault"] for fault in plan.get("faults", []) if fault.get("outcome") == "installed")

    phases = {phase["name"]: phase for phase in timings.get("phases", [])}
    main = phases.get("main", {"start_ns": 0, "end_ns": 0})
    stop = timings.get("stopped_early")
    end_ns = stop["at_ns"] if stop else main["end_ns"]
    seconds = max(0, end_ns - main["start_ns"]) / 1e9
    return Outcome(verdict, anomalies, faults, seconds, bool(stop), directory / "latest")


def earlier_outcome(trial: Trial, out: Path) -> Outcome | None:
    exit_code = read_json(out / trial.name / "finished.json").get("exit_code")
    return None if exit_code is None else read_outcome(out / trial.name, exit_code)


def with_fewer_nodes(cluster: Path, nodes: int, directory: Path) -> Path:
    """Copies a cluster file without its later nodes. The copy stays with the run, since `growler replay` needs it."""

    def keep_if_wanted(table: re.Match[str]) -> str:
        return table[0] if int(table[1]) <= nodes else ""

    # The file's commands name these by relative paths.
    for sibling in ("clients", "servers"):
        (directory / sibling).symlink_to(EXAMPLES / sibling)

    copy = directory / "clusters" / cluster.name
    copy.parent.mkdir()
    copy.write_text(NODE_TABLE.sub(keep_if_wanted, cluster.read_text()))
    return copy


def fault_kinds(cluster: Path, corrupts: bool) -> list[str]:
    """The default faults, except those that cannot apply: growler rejects them if they are named."""
    settings = tomllib.loads(cluster.read_text())
    applies = {
        "partition": len(settings["nodes"]) > 1,
        "kill": True,
        "pause": True,
        "clock": settings.get("clocks", False),
        "power-loss": settings.get("disks", False),
        "corrupt": corrupts,
    }
    return [kind for kind in applies if applies[kind]]


def options(trial: Trial, cluster: Path, prefix: Path) -> list[str]:
    test = trial.test
    faults = ",".join(fault_kinds(cluster, test.corrupts))
    words = ["--cluster", str(cluster), "--workload", test.workload, "--faults", faults, *test.system.load.split()]
    words += ["--time", f"{trial.seconds}s", "--seed", str(trial.seed)]

    if trial.fails_fast:
        words.append("--fail-fast")
    if test.promise:
        words += ["--promise", test.promise]
    if test.client:
        words += ["--client", shlex.join(["exec", PYTHON, str(EXAMPLES / "clients" / test.client)])]
    if test.variable:
        words += ["--var", test.variable]
    if test.system.is_java:
        words += ["--var", f"classpath={prefix}/lib/*"]
    return words


def run_trial(trial: Trial, growler: str, prefix: Path, out: Path) -> Outcome:
    directory = out / trial.name
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)

    cluster = EXAMPLES / "clusters" / f"{trial.test.system.cluster}.toml"
    if trial.test.nodes:
        cluster = with_fewer_nodes(cluster, trial.test.nodes, directory)

    command = [growler, "test", *options(trial, cluster, prefix), "--out", str(directory)]
    programs = str(prefix / "bin")
    env = os.environ | {"PATH": os.pathsep.join([programs, *os.get_exec_path()])}
    with (directory / "growler.log").open("w") as log:
        print(f"PATH={shlex.quote(programs)}:$PATH {shlex.join(command)}", file=log, flush=True)
        exit_code = subprocess.run(command, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log).returncode

    if exit_code in FINISHED:
        (directory / "finished.json").write_text(json.dumps({"exit_code": exit_code}))
    return read_outcome(directory, exit_code)
