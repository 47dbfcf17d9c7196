"""Record runs of external clients with cluster files, and one under a weak promise."""

import json
import shutil
import socket
import sys
import tempfile
from pathlib import Path

from recording import FLOORS, ROOT, TESTS, expect, growler, keep_latest

SCRIPTS = [
    ROOT / "examples/clients/mmap_client.py",
    *(TESTS / "support" / name for name in ("file_client.py", "journal_server.py", "leader_client.py")),
]
LOAD = f"--concurrency 3 --rate 50 --timeout 20s {FLOORS}"

LEADER_ONLY = """\
client = "exec python3 -S leader_client.py"
leader-only = "requests"
set-up = "echo n2 >leader"
node.endpoint = "files://ADDRESS/{{ node }}"
nodes = { n1 = {}, n2 = {} }
faults.it = { begin = "echo n1 >leader", end = "true", proof = "grep n1 leader" }
"""
ONE_ENDPOINT = """\
client = "exec python3 -S leader_client.py"
endpoint = "files://ADDRESS"
set-up = "touch stale-n2"
nodes = { n1 = {}, n2 = {} }
faults.it = { begin = "touch active", end = "rm -f active", proof = "test -e active" }
"""
EARLY_ACK = """\
client = "exec python3 mmap_client.py"
disks = true
maintenance.touch = { run = "touch {{ node }}.touched", every = "200ms" }

[nodes.n1]
ports = ["client"]
run = "exec python3 journal_server.py {{ data }} {{ port.client }} early-ack"
"""
# The fault ends the server, and the loop restarts it.
SUPERVISED = """\
client = "exec python3 mmap_client.py"
faults.it = { begin = "kill $(cat {{ data }}/owner); touch active", end = "rm -f active", proof = "test -e active" }

[nodes.n1]
ports = ["client"]
run = "while true; do python3 journal_server.py {{ data }} {{ port.client }} durable; done"
"""
CUSTOM_FAULT = {"main_start_ns": 0, "faults": [{"fault": "custom", "detail": {"name": "it"}, "planned": [3 * 10**8, 13 * 10**8]}]}
BEFORE_SYNC = {"crash_point": {"moment": "before", "call": "sync", "path": "journal-*"}, "wait_ms": 60_000}
CRASH_POINTS = {"scenarios": [{"name": "before-sync", "repeat": 3, "steps": [{"inject": "power-loss", "detail": BEFORE_SYNC}]}]}

# By name, the cluster file, the plan, the options, and the anomaly that the run must find.
CLUSTER_RUNS = {
    "external-leader-only": (LEADER_ONLY, CUSTOM_FAULT, "--keys 4 --workload register --time 3s", None),
    "external-one-endpoint+stale": (ONE_ENDPOINT, CUSTOM_FAULT, "--keys 4 --workload register --time 2s --promise eventual", "diverged"),
    "external-crash-points+early-ack": (EARLY_ACK, CRASH_POINTS, "--keys 4 --workload set --recovery 60s", "lost-element"),
    "external-supervised": (SUPERVISED, CUSTOM_FAULT, "--keys 4 --workload set --time 4s --recovery 60s", None),
}


def record(binary: Path, work: Path, target: Path, anomaly: str | None, options: str, *more: str) -> None:
    """Record a run that finds this anomaly, or passes."""
    for script in SCRIPTS:
        shutil.copy(script, work)
    expect(1 if anomaly else 0, binary, work, f"test {LOAD} {options}", *more)
    keep_latest(work, target)

    checked = growler(binary, "check", ".", "--json", cwd=target).stdout
    (target / "check.json").write_text(checked)
    if anomaly and f'"{anomaly}"' not in checked:
        sys.exit(f"{target.name}: expected {anomaly}\n{checked}")


def record_cluster_runs(binary: Path, out: Path) -> None:
    """Record each of CLUSTER_RUNS, with the cluster file that its replay needs."""
    for name, (cluster, plan, options, anomaly) in CLUSTER_RUNS.items():
        with tempfile.TemporaryDirectory() as directory, socket.create_server(("127.0.0.1", 0)) as listener:
            work = Path(directory)
            address = f"127.0.0.1:{listener.getsockname()[1]}"
            (work / "cluster.toml").write_text(cluster.replace("ADDRESS", address))
            (work / "plan.json").write_text(json.dumps(plan))

            record(binary, work, out / name, anomaly, f"--cluster cluster.toml --plan plan.json {options}")
            shutil.copy(work / "cluster.toml", out / name)


def record_serializable_run(binary: Path, out: Path) -> None:
    """Record transactions under a level without real time."""
    with tempfile.TemporaryDirectory() as work, socket.create_server(("127.0.0.1", 0)) as listener:
        options = f"--endpoint files://127.0.0.1:{listener.getsockname()[1]} --faults none --workload list-append --time 2s"
        record(binary, Path(work), out / "external-serializable", None, options, "--client", "python3 file_client.py .")


def record_eventual_run(binary: Path, out: Path) -> None:
    """Record a loss that only the real-time order of writes proves: the client drops some overwrites, and returns no versions."""
    with tempfile.TemporaryDirectory() as work, socket.create_server(("127.0.0.1", 0)) as listener:
        endpoint = f"files://127.0.0.1:{listener.getsockname()[1]}"
        options = f"--endpoint {endpoint} --workload register --faults none --keys 16 --key-popularity uniform --time 6s --promise eventual --ordered-writes"
        client = ["--client", "python3 file_client.py . lie"]
        record(binary, Path(work), out / "external-eventual+lie", "lost-write", options, *client)
