#!/usr/bin/env python3
"""Record the compatibility fixtures of a release, using that release's binary.

    tools/release/fixtures.py COMMIT BINARY [runs] [data] [archive] [app] [baselines] [plans] [journal]

Writes harness/tests/releases/fixtures/COMMIT/, which the tests beside it read. Needs tar, zstd and FUSE.
"""

import argparse
import json
import re
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

from baselines import record_baselines
from external_runs import record_cluster_runs, record_eventual_run, record_serializable_run
from faults import record_journal, record_plans
from recording import APP_OPTIONS, APPLICATION, JUNIT_OPTIONS, ROOT, SUITE, TESTS, expect, growler, keep_latest
from store_archive import record_archive
from store_data import record_data

FIXTURES = TESTS / "releases/fixtures"
SMALL = {
    "--time": "2s",
    "--rate": "100",
    "--concurrency": "4",
    "--keys": "4",
    "--faults": "none",
    "--min-ok": "10",
    "--min-exposure": "0",
    "--min-sensitivity": "0",
}
CONTENDED = {"--concurrency": "16", "--rate": "400", "--time": "3s"}
PARTITIONED = {"--faults": "partition", "--time": "10s", "--rate": "30"}
SCENARIOS = {"--workload": "register", "--plan": "scenarios", "--faults": "partition,kill", "--time": "20s", "--rate": "30"}
QUORUM = {"--store": "quorum", "--nodes": "3"}
NO_REPAIR = "anti-entropy=off read-repair=off"
SESSIONS = {
    "--set": "quorum=strict r=2",
    "--promise": "sessions",
    "--allow": "monotonic-reads-violated monotonic-writes-violated writes-follow-reads-violated",
}
# Workload, planted bug, and options that differ from SMALL; a flag is repeated for each word of its value.
# A workload's first entry gives a passing run, and each entry with a bug a failing one.
RUNS: list[tuple[str, str | None, dict[str, str]]] = [
    ("register", None, {"--faults": "kill", "--time": "8s", "--rate": "30"}),
    ("cas-register", "condition-ignored", {}),
    ("set", None, {}),
    ("set", "ack-before-quorum", PARTITIONED | {"--concurrency": "8", "--set": "partitions=1"}),
    ("cart", "siblings-collapsed", QUORUM | {"--keys": "1"}),
    ("session", "acknowledged-before-w", QUORUM | SESSIONS),
    ("register", "hint-dropped", QUORUM | PARTITIONED | {"--nodes": "5", "--recovery": "5s", "--set": NO_REPAIR}),
    ("bank", "torn-transaction", {}),
    ("scan", "page-skips-one", {"--keys": "8"}),
    ("index", "local-index-apart", {}),
    ("index", "index-entry-stays", {}),
    ("stream", "stream-record-lost", {}),
    ("ttl", None, {"--time": "6s", "--keys": "16"}),
    ("ttl", "expires-renewed", {"--time": "15s", "--keys": "32"}),
    ("batch", None, {}),
    ("batch", "throttled-applied", {"--set": "capacity=100"}),
    ("list-append", "token-seen-late", {}),
    ("list-append", "torn-read", CONTENDED),
    ("long-fork", "torn-read", CONTENDED),
    ("counter", "add-not-atomic", {"--keys": "1", "--rate": "200"}),
    ("mutex", "condition-ignored", {}),
    ("global-table", "regions-break-ties-differently", {}),
    ("restore", "restore-skips-index", {"--time": "6s", "--rate": "30"}),
    ("api", None, {}),
    ("api", "update-reads-own-writes", {"--rate": "400", "--time": "3s"}),
    ("api-concurrent", None, {}),
    ("api-concurrent", "nested-update-not-atomic", CONTENDED),
]
# The workloads of external clients, each with a bug of the tests' object_client.py.
EXTERNAL_RUNS = {
    "log": "skips",
    "queue": "reorders",
    "unordered-queue": "loses",
    "mutex": "repeats-token",
    "unique-ids": "repeats-id",
}


def commands(binary: Path, command: str = "") -> dict[str, list[str]]:
    """The flags of a command and its subcommands. A flag that takes a value ends in `=`."""
    text = growler(binary, *command.split(), "--help").stdout
    flags = re.findall(r"^  (?:(-\w), |    )(--[\w-]+)( <)?", text, re.MULTILINE)
    found = {command: [name + ("=" if value else "") for *names, value in flags for name in names if name]}
    # The top-level help lists its commands under several headings.
    start, end = ("\nCommands:\n", "\n\n") if command else ("\nUsage:", "\nOptions:")
    section = text.partition(start)[2].partition(end)[0]
    for name in re.findall(r"^  (\w+)", section, re.MULTILINE):
        if name != "help":
            found |= commands(binary, f"{command} {name}".strip())
    return found


def record_run(binary: Path, options: dict[str, str], target: Path, *more: str) -> None:
    """Record one run, which must fail if its name is WORKLOAD+BUG.

    Such a short run can miss the bug, so a failing run may take several seeds.
    """
    wanted = 1 if "+" in target.name else 0
    arguments = [word for flag, values in options.items() for value in values.split() for word in (flag, value)]
    for seed in range(1, 9 if wanted else 2):
        with tempfile.TemporaryDirectory() as work:
            shutil.copy(TESTS / "support/object_client.py", work)
            output = growler(binary, "test", "--seed", str(seed), *arguments, *more, cwd=Path(work))
            print(f"{target.name}, seed {seed}: exit code {output.returncode}", flush=True)
            if output.returncode == wanted:
                keep_latest(Path(work), target)
                (target / "check.json").write_text(growler(binary, "check", ".", "--json", cwd=target).stdout)
                return
    sys.exit(f"{target.name}: expected exit code {wanted}\n{output.stdout}{output.stderr}")


def record_runs(binary: Path, out: Path) -> None:
    """Record the runs of RUNS and EXTERNAL_RUNS that the release supports."""
    listed = json.loads(growler(binary, "list", "workloads", "--json").stdout)
    stores, flags = {row["name"]: row["stores"] for row in listed}, commands(binary)["test"]
    small = {flag: value for flag, value in SMALL.items() if f"{flag}=" in flags}
    for workload, bug, changed in RUNS:
        if changed.get("--store", "leader") not in stores.get(workload, []):
            continue
        options = small | changed | {"--workload": workload}
        if not (out / workload).exists():
            record_run(binary, options, out / workload)
        if bug:
            record_run(binary, options | {"--bug": bug}, out / f"{workload}+{bug}")
    if EXTERNAL_RUNS.keys() <= stores.keys():
        record_external_runs(binary, out)
    if "--maintenance=" in flags:
        record_cluster_runs(binary, out)
        record_eventual_run(binary, out)
        record_serializable_run(binary, out)
        record_run(binary, small | SCENARIOS, out / "register-scenarios")


def record_external_runs(binary: Path, out: Path) -> None:
    """Record a passing and a failing run of each of EXTERNAL_RUNS."""
    # The client keeps its data in files, but growler waits for the endpoint to listen.
    with socket.create_server(("127.0.0.1", 0)) as listener:
        endpoint = f"files://127.0.0.1:{listener.getsockname()[1]}"
        client = "python3 object_client.py ."
        for workload, bug in EXTERNAL_RUNS.items():
            options = SMALL | {"--workload": workload, "--endpoint": endpoint}
            record_run(binary, options, out / f"external-{workload}", "--client", f"{client} honest")
            record_run(binary, options, out / f"external-{workload}+{bug}", "--client", f"{client} {bug}")


def record_app(binary: Path, out: Path) -> None:
    """Record `results/` with one finding of `growler app`, and `suite/` with those of --junit, beside the program that they tested."""
    shutil.copy(TESTS / "runs/applications/programs.py", out)
    expect(1, binary, out, f"app {APP_OPTIONS} --", *APPLICATION)
    keep_latest(out, out / "results")

    with tempfile.TemporaryDirectory() as work:
        shutil.copy(out / "programs.py", work)
        expect(1, binary, Path(work), f"app {JUNIT_OPTIONS} --deviations ambiguous-write --", *SUITE, "orders")
        keep_latest(Path(work), out / "suite")


def reject_local_paths(binary: Path, directory: Path) -> None:
    """Give up if a recorded file names a directory of this machine."""
    paths = [str(binary), f"{ROOT}/", f"{Path.home()}/", f"{tempfile.gettempdir()}/"]
    for file in filter(Path.is_file, directory.rglob("*")):
        content = subprocess.check_output(["zstd", "-dc", file]) if file.suffix == ".zst" else file.read_bytes()
        if found := re.search("|".join(f"{re.escape(path)}.{{0,80}}" for path in paths).encode(), content):
            sys.exit(f"{file.relative_to(directory)} holds a local path: {found[0]!r}")


RECORDERS = {
    "runs": record_runs,
    "data": record_data,
    "archive": record_archive,
    "app": record_app,
    "baselines": record_baselines,
    "plans": record_plans,
    "journal": record_journal,
}


def main() -> None:
    """Record the parts named on the command line, or all of them."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("commit")
    parser.add_argument("binary", type=Path)
    parser.add_argument("parts", nargs="*", default=list(RECORDERS))
    arguments = parser.parse_args()
    binary, out = arguments.binary.resolve(), FIXTURES / arguments.commit
    if unknown := set(arguments.parts) - set(RECORDERS):
        parser.error(f"unknown part: {', '.join(unknown)}")
    out.mkdir(parents=True, exist_ok=True)
    for part in arguments.parts:
        if part == "archive" and "--archive=" not in commands(binary, "store")["store"]:
            continue
        if part == "baselines" and "--baseline=" not in commands(binary, "test")["test"]:
            continue
        if part == "app" and "app" not in commands(binary):
            continue
        with tempfile.TemporaryDirectory() as work:
            RECORDERS[part](binary, Path(work))
            reject_local_paths(binary, Path(work))
            tar = ["tar", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0", "-I", "zstd -19"]
            subprocess.run([*tar, "-cf", out / f"{part}.tar.zst", "-C", work, "."], check=True)


if __name__ == "__main__":
    main()
