#!/usr/bin/env python3
"""Finds anomalies in broken servers, and runs the script of each type of finding there and on the healthy store.

Needs `pip install boto3 'moto[server]'` and `cargo build --release --workspace`. A case is SERVER:WORKLOAD, where
SERVER is `moto`, `bug=NAME` (a planted bug) or `proxy=NAME` (a behaviour of the fault-injecting proxy).
Exits with 1 if a script does not exit with 0 on the healthy store, or if no script of a case reproduces its finding.
"""

from __future__ import annotations

import argparse
import json
import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

CASES = [
    "bug=condition-ignored:cas-register",
    "bug=page-skips-one:scan",
    "bug=stream-record-lost:stream",
    "bug=add-not-atomic:counter",
    "bug=update-in-halves:item",
    "bug=torn-read:bank",
    "bug=token-seen-late:list-append",
    "bug=check-not-held:list-append",
    "bug=index-entry-stays:index",
    "bug=local-index-apart:index",
    "bug=expires-renewed:ttl",
    "bug=update-reads-own-writes:api",
    "bug=parentheses-ignored:api",
    "bug=filter-before-limit:api",
    "bug=negative-keys-reversed:api",
    "proxy=put-returns-new:register",
    "proxy=batch-drops-one:batch",
    "proxy=cancelled-leaks:cancel",
    "proxy=expires-early:ttl",
    "moto:list-append",
    "moto:stream",
]


@contextmanager
def serve(*command: str | Path) -> Iterator[str]:
    """Starts a server on a free loopback port, and yields its URL."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    quiet = subprocess.DEVNULL
    with subprocess.Popen([*command, "--port", str(port)], stdin=subprocess.PIPE, stdout=quiet, stderr=quiet) as server:
        try:
            while server.poll() is None:
                with socket.socket() as client:
                    if client.connect_ex(("127.0.0.1", port)) == 0:
                        break
                time.sleep(0.1)
            else:
                sys.exit(f"this server did not start: {command}")
            yield f"http://127.0.0.1:{port}"
        finally:
            server.terminate()


def run_script(script: Path, url: str, seconds: float, label: str) -> tuple[int, str]:
    """Runs a script, keeps its output beside it, and returns its exit code and the start of its last line."""
    command = [sys.executable, str(script), url, "--seconds", str(seconds), "--settle", "5"]
    ran = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    script.with_suffix(f".{label}.log").write_text(ran.stdout)
    return ran.returncode, ran.stdout.splitlines()[-1].split(":")[0]


def run_case(case: str, healthy: str, options: argparse.Namespace) -> bool:
    """Prints a line for each distinct finding, and returns whether the case passed."""
    server, workload = case.split(":")
    kind, _, name = server.partition("=")
    growler, out = options.bin / "growler", options.out / case.replace(":", "-")
    commands = {
        "moto": [sys.executable, "-m", "moto.server", "--host", "127.0.0.1"],
        "bug": [growler, "store", "--nodes", "1", "--bug", name],
        "proxy": [options.bin / "growler-zoo", "--upstream", healthy, "--breaks", name, "--one-in", "10"],
    }
    with serve(*commands[kind]) as broken:
        test = ["test", "--endpoint", broken, "--wait", "60s", "--workload", workload, "--time", options.time]
        subprocess.run([growler, *test, "--recovery", "5s", "--out", out], capture_output=True, check=False)
        run = out / "latest"
        if not (run / "exchanges.json").exists():
            print(f"{case}: growler found nothing", flush=True)
            return False
        findings = json.loads((run / "exchanges.json").read_text())["findings"]
        first = {finding["type"]: finding["number"] for finding in reversed(findings)}
        # Each finding of the check `api` has another cause.
        chosen = [one for one in findings if one["check"] == "api" or one["number"] == first[one["type"]]]
        reproduced, sound = False, True
        for anomaly, number in sorted((finding["type"], finding["number"]) for finding in chosen):
            subprocess.run([growler, "repro", run, "--finding", str(number)], capture_output=True, check=True)
            script = run / "repro" / f"finding-{number}.py"
            if not script.exists():
                print(f"{case} #{number} {anomaly}: no script", flush=True)
                continue
            there = run_script(script, broken, options.seconds, "broken")
            control = run_script(script, healthy, options.healthy_seconds, "healthy")
            print(f"{case} #{number} {anomaly}: broken {there}, healthy {control}", flush=True)
            reproduced, sound = reproduced or there[0] == 1, sound and control[0] == 0
    return reproduced and sound


def main() -> int:
    """Runs the cases one after the other."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", default=CASES)
    parser.add_argument("--bin", type=Path, default=Path("target/release"), help="the directory of the binaries")
    parser.add_argument("--out", type=Path, default=Path("runs/repro"), help="where runs, scripts and logs are kept")
    parser.add_argument("--time", default="10s", help="the length of each test")
    parser.add_argument("--seconds", type=float, default=60, help="each script's time on the broken server")
    parser.add_argument("--healthy-seconds", type=float, default=10, help="each script's time on the healthy store")
    options = parser.parse_args()
    os.environ.update(AWS_ACCESS_KEY_ID="growler", AWS_SECRET_ACCESS_KEY="growler", AWS_EC2_METADATA_DISABLED="true")
    with serve(options.bin / "growler", "store", "--nodes", "1") as healthy:
        passed = [run_case(case, healthy, options) for case in options.cases]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
