"""Record the baselines of a release, with the commands that pass only because of them."""

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from recording import APP_OPTIONS, APPLICATION, FLOORS, JUNIT_OPTIONS, SUITE, TESTS, expect, keep_latest
from store_data import running

# These strike every time.
BUGS = ["--bug=update-reads-own-writes", "--bug=parentheses-ignored"]
# A short run by itself reaches no case that shows them.
FAILING_CASES = "--case connective/or-in-and/*/put/expression"
LIMITS = f"--timeout 30s {FLOORS}"
UPDATE = "--baseline baseline.json --baseline-update"


def record_crash(binary: Path, out: Path, port: int) -> None:
    """Update crashes.json against a server that goes away, which adds suspects to a user's `skip`."""
    skip = ["comparison/{ge,le}/empty-S/put/expression"]
    (out / "crashes.json").write_text(json.dumps({"workloads": {"api": {"skip": skip}}}))

    command = [sys.executable, str(TESTS / "support/crashing_relay.py"), str(port)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as relay:
        try:
            assert relay.stdout
            test = f"test --endpoint http://127.0.0.1:{int(relay.stdout.readline())} --workload api --recovery 1s {FLOORS}"
            expect(4, binary, out, f"{test} --baseline crashes.json --baseline-update")
        finally:
            relay.kill()


def record_sweep(binary: Path, out: Path) -> None:
    """Record sweep.json, which names every case of `api`."""
    test = f"test --workload api --nodes 1 --faults none --timeout 30s {FLOORS}"
    expect(0, binary, out, f"{test} --baseline sweep.json --baseline-update")


def record_suite(binary: Path, out: Path) -> list[str]:
    """Record junit.json, of a suite that stops at its first failure. Returns the arguments of its gate."""
    options = f"{JUNIT_OPTIONS} --baseline junit.json"
    command = ["--", *SUITE, "bail"]
    expect(0, binary, out, f"app {options} --deviations all --time 20m --baseline-update", *command)
    shutil.rmtree(out / "results")

    return [*options.split(), "--deviations", "ambiguous-write", *command]


def add_note(file: Path) -> None:
    """Annotate a failure, as a maintainer may."""
    baseline = json.loads(file.read_text())
    baseline["workloads"]["api"]["failures"][0]["note"] = "reported upstream"
    file.write_text(json.dumps(baseline))


def record_baselines(binary: Path, out: Path) -> None:
    """Record the baseline files, a gated `run/`, an `audit/`, and commands.json, which says how to use them."""
    record_sweep(binary, out)

    with tempfile.TemporaryDirectory() as data, running(binary, Path(data), *BUGS) as store:
        record_crash(binary, out, store.port)

        target = f"--endpoint http://127.0.0.1:{store.port} {LIMITS} --max-requests 1200"
        expect(0, binary, out, f"test {target} --workload api {FAILING_CASES} {UPDATE}")
        add_note(out / "baseline.json")
        expect(0, binary, out, f"test {target} --time 5m --workload scan {UPDATE}")
        expect(1, binary, out, f"audit {target} --time 5m --only api {FAILING_CASES}")
        keep_latest(out, out / "audit")

    shutil.copy(TESTS / "runs/applications/programs.py", out)
    expect(0, binary, out, f"app {APP_OPTIONS} {UPDATE} --", *APPLICATION)
    junit = record_suite(binary, out)

    # With one client, both runs find the same anomalies.
    test = f"test --workload cas-register --bug condition-ignored --nodes 1 --faults none --concurrency 1 --time 5m {LIMITS} --max-requests 200"
    expect(0, binary, out, f"{test} {UPDATE}")
    expect(0, binary, out, f"{test} --baseline baseline.json")
    keep_latest(out, out / "run")

    app = [*APP_OPTIONS.split(), "--baseline", "baseline.json", "--", *APPLICATION]
    (out / "commands.json").write_text(json.dumps({"store": ["--nodes=1", *BUGS], "app": app, "junit": junit}))
