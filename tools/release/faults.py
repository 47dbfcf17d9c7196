"""Record what a release stores about faults: the plans of runs, and the journal of a run that was killed."""

import json
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path

from recording import FLOORS, TESTS, expect
from store_data import Json, wait_for

# By name, the options that a plan needs again, and those that choose its faults.
PLANS = {
    "default": ("--time 12s", "--plan random --faults partition,kill,pause,clock"),
    "links": ("--time 20s", "--plan random --faults delay,connection,request,restart,stutter,shutdown"),
    "shape": ("--time 20s --zones 3 --spare-nodes 1", "--plan random --faults zone,split,membership,replace"),
    "regions": ("--time 20s --workload global-table --nodes 1", "--plan random --faults region,region-partition,region-delay,region-clock"),
    "scenarios": ("--time 60s", "--plan scenarios"),
}
# A node is a file with its state, so the fixture holds the whole broken cluster. Each is named after what happens to it.
CLUSTER = """\
client = "exec python3 file_client.py data"
max-unavailable = 5

[vars]
port = 0
token = "only-an-example"

[node]
endpoint = "files://127.0.0.1:{{ vars.port }}"
start = "echo running >nodes/{{ node }}; rm -f active/{{ node }}"
upgrade = "echo running >nodes/{{ node }}; touch active/{{ node }}"
kill = "echo exited >nodes/{{ node }}"
shutdown = "echo exited >nodes/{{ node }}"
pause = "echo paused >nodes/{{ node }}"
resume = "echo running >nodes/{{ node }}"
status = "cat nodes/{{ node }}"
ready = "true"

[nodes.kill]
[nodes.pause]
[nodes.shutdown]
[nodes.upgrade]
[nodes.start]

[faults.whole]
begin = "touch active/whole"
end = "rm -f active/whole # {{ vars.token }}"
proof = "test -e active/whole"

[faults.each]
begin = "touch active/each-{{ node }}"
end = "rm -f active/each-{{ node }}"
proof = "test -e active/each-{{ node }}"

# The journal records that this proof held before the fault.
[faults.lasting]
begin = "echo broken >nodes/lasting"
end = "echo running >nodes/lasting"
proof = "test -e nodes/lasting"
still-active = "grep -q broken nodes/lasting"
"""
STATES_UNDER_FAULTS = {"kill": "exited", "pause": "paused", "shutdown": "exited", "upgrade": "running"}


def record_plans(binary: Path, out: Path) -> None:
    """Record NAME/plan.json of a run for each of PLANS, and NAME/options."""
    for name, (target, faults) in PLANS.items():
        options = f"{target} --rate 50 --recovery 60s"
        (out / name).mkdir()
        (out / name / "options").write_text(options)

        with tempfile.TemporaryDirectory() as work:
            expect(0, binary, Path(work), f"test {options} {FLOORS} {faults}")
            shutil.copy(Path(work, "runs/latest/plan.json"), out / name)


def write_cluster(out: Path) -> None:
    """Write the healthy cluster, and a plan with every fault that is journaled."""
    shutil.copy(TESTS / "support/file_client.py", out)
    (out / "cluster.toml").write_text(CLUSTER)
    for directory in ("nodes", "active", "data"):
        (out / directory).mkdir()
    for node in STATES_UNDER_FAULTS:
        (out / "nodes" / node).write_text("running\n")
    (out / "nodes/start").write_text("exited\n")
    (out / "nodes/lasting").write_text("running\n")

    faults: list[Json] = [{"fault": name, "targets": [name]} for name in STATES_UNDER_FAULTS]
    faults += [{"fault": "custom", "targets": ["start"], "detail": {"name": name}} for name in ("whole", "each", "lasting")]
    plan = {"main_start_ns": 0, "faults": [fault | {"planned": [0, 50 * 10**9]} for fault in faults]}
    (out / "plan.json").write_text(json.dumps(plan))


def are_all_active(out: Path) -> bool:
    """Whether every planned fault has taken effect."""
    states = {node: (out / "nodes" / node).read_text().strip() for node in STATES_UNDER_FAULTS}
    has_lasting_begun = (out / "nodes/lasting").read_text() == "broken\n"
    return states == STATES_UNDER_FAULTS and has_lasting_begun and len(list(out.glob("active/*"))) == 3


def record_journal(binary: Path, out: Path) -> None:
    """Record a cluster with cluster.broken.json, by killing a run while its faults are active."""
    write_cluster(out)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        test = f"test -q --cluster cluster.toml --var port={listener.getsockname()[1]} --plan plan.json"
        load = "--workload set --time 60s --rate 10 --concurrency 1"
        with subprocess.Popen([str(binary), *test.split(), *load.split()], cwd=out) as run:
            try:
                wait_for("the faults", lambda: are_all_active(out))
            finally:
                run.kill()

    for directory in ("runs", "data"):
        shutil.rmtree(out / directory)
