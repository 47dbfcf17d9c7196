#!/usr/bin/env python3
"""Tests `growler agent` over real SSH and under podman: that its faults find known bugs, and that each ends by itself.

Run it as root. It needs Debian's openssh-server, nftables and etcd-server, and for the podman rows podman, runc, netavark and
iptables. The cluster files of Patroni and Sentinel name their packages.

Each run has its own hosts, from hosts.sh. No run is repeated. Exits with 1 if any misses its expectation.
"""
import argparse
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path

from lease import DEATHS, SYMPTOMS

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
# The bundled store accepts any key.
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "AWS_REGION": "us-east-1"}


@dataclass(frozen=True)
class Row:
    cluster: str
    # Each of these must be installed at least once.
    faults: str
    options: str
    # The anomaly that a run must find; without one, it must pass.
    finds: str = ""
    # Without one, the seed draws a plan from `faults`.
    plan: str = ""


CLIENT = "/usr/bin/python3 examples/clients/etcd_client.py"
ETCD = "--concurrency 6 --rate 60 --keys 2 --timeout 1s"
LINEARIZABLE = f"{ETCD} --workload cas-register --time 60s --client '{CLIENT}'"
SERIALIZABLE = f"{ETCD} --workload register --time 30s --client '{CLIENT} --serializable'"
STORE = "--workload register --time 60s --concurrency 12 --rate 100 --keys 2 --timeout 300ms"
SET = "--workload set --concurrency 4 --rate 30"
ROWS = {
    "patroni-synchronous": Row("examples/clusters/patroni.toml", "kill,pause,partition", f"{SET} --time 160s",
                               plan="examples/plans/three-failovers.json"),
    "patroni-asynchronous": Row("examples/clusters/patroni.toml", "partition", f"{SET} --time 45s --var synchronous=false",
                                "lost-element", plan="examples/plans/one-failover.json"),
    "sentinel": Row("examples/clusters/sentinel-ssh.toml", "partition", f"{SET} --time 35s", "lost-element", plan="leader-isolated"),
    "ssh-etcd": Row("examples/clusters/ssh.toml", "partition,kill,pause,clock", LINEARIZABLE),
    "ssh-etcd-serializable": Row("examples/clusters/ssh.toml", "partition", SERIALIZABLE, "stale-read"),
    "ssh-store": Row("tools/systems/remote/ssh-store.toml", "partition,clock", STORE),
    "ssh-store-lease-on-wall-clock": Row("tools/systems/remote/ssh-store.toml", "partition,clock",
                                         f"{STORE} --var 'flags=--bug lease-on-wall-clock'", "stale-read"),
    "podman-etcd": Row("tools/systems/remote/podman-etcd.toml", "partition,kill,pause", LINEARIZABLE),
    "podman-etcd-serializable": Row("tools/systems/remote/podman-etcd.toml", "partition", SERIALIZABLE, "stale-read"),
}
# The order of deaths matters only to a fault on several hosts.
LEASE_ROWS = {f"lease-{fault}-{death}": (fault, death) for death in DEATHS for fault in SYMPTOMS
              if death != "agents-in-turn" or fault in ("partition", "packet")}

started: list[subprocess.Popen[bytes]] = []


def run_on_hosts(growler: str, command: list[str], log: Path) -> int:
    command = [str(HERE / "hosts.sh"), growler, *command]
    with log.open("w") as output, tempfile.TemporaryDirectory() as temporary:
        print(shlex.join(command), file=output, flush=True)
        env = os.environ | CREDENTIALS | {"TMPDIR": temporary}
        # Linux may divide the CPU by session. The hosts have many, which would starve growlers that shared one.
        process = subprocess.Popen(command, cwd=ROOT, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
        started.append(process)
        return process.wait()


def interrupt_runs() -> None:
    for process in started:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGINT)


def copy_cluster(cluster: Path, out: Path) -> Path:
    """A cluster file is for one run at a time. The copy finds the examples' scripts by the same relative paths."""
    for name in ("clients", "deploy"):
        (out / name).symlink_to(ROOT / "examples" / name)

    (out / "clusters").mkdir()
    return Path(shutil.copy(cluster, out / "clusters"))


def test_detection(growler: str, row: Row, seed: int, out: Path) -> tuple[bool, str]:
    cluster = copy_cluster(ROOT / row.cluster, out)
    schedule = f"--plan {row.plan}" if row.plan else f"--faults {row.faults}"
    wrapper = [str(HERE / "podman.sh")] if "podman" in row.cluster else []
    options = shlex.split(f"--allow-remote --recovery 60s --seed {seed} {schedule} {row.options}")
    code = run_on_hosts(growler, [*wrapper, "growler", "test", "--cluster", str(cluster), "--out", str(out), *options], out / "log")
    if not (out / "latest/results.json").exists() or code not in (0, 1):
        return False, f"exit code {code}"

    results = json.loads((out / "latest/results.json").read_text())
    faults = json.loads((out / "latest/plan.json").read_text())["faults"]
    anomalies = {anomaly["type"] for check in results["checks"].values() for anomaly in check.get("anomalies", [])}
    installed = {fault["fault"] for fault in faults if fault.get("outcome") == "installed"}

    is_expected = code == 1 and row.finds in anomalies if row.finds else code == 0
    text = f"{' '.join([results['verdict'], *sorted(anomalies)])}; {results['stats']['ok']} ok; faults: {' '.join(sorted(installed))}"
    return is_expected and installed >= set(row.faults.split(",")), text


def test_lease(growler: str, fault: str, death: str, seed: int, out: Path) -> tuple[bool, str]:
    code = run_on_hosts(growler, [sys.executable, str(HERE / "lease.py"), fault, death, str(seed), str(out)], out / "log")
    return code == 0, (out / "log").read_text().splitlines()[-1]


def test(growler: str, name: str, seed: int, out: Path) -> bool:
    out = out / f"{name}-{seed}"
    out.mkdir(parents=True)
    if name in ROWS:
        is_met, text = test_detection(growler, ROWS[name], seed, out)
    else:
        is_met, text = test_lease(growler, *LEASE_ROWS[name], seed, out)

    # One write, since runs end in several threads.
    print(f"{'ok' if is_met else 'FAILED':8}{name}, seed {seed}: {text}\n", end="", flush=True)
    return is_met


def main() -> int:
    names = [*ROWS, *LEASE_ROWS]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("growler", metavar="GROWLER", help="the growler binary")
    parser.add_argument("--rows", nargs="+", default=["*"], metavar="PATTERN", help=f"such as 'ssh-*'; the rows: {' '.join(names)}")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], metavar="N", help="default: 1 2 3")
    parser.add_argument("--jobs", type=int, default=6, help="concurrent runs (default: 6)")
    parser.add_argument("--out", type=Path, default=Path("runs/remote"), help="output directory (default: runs/remote)")
    args = parser.parse_args()

    growler = shutil.which(args.growler)
    if not growler:
        parser.error(f"{args.growler} is not an executable")
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    for pattern in args.rows:
        if not any(fnmatch(name, pattern) for name in names):
            parser.error(f"no row matches {pattern}")
    if subprocess.run([HERE / "hosts.sh", growler, "ssh", "n1", "nft list tables && etcd --version >/dev/null"]).returncode:
        parser.error("the hosts do not work on this machine")

    chosen = [name for name in names if any(fnmatch(name, pattern) for pattern in args.rows)]
    out = args.out.resolve() / time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    pool = ThreadPoolExecutor(args.jobs)
    try:
        runs = [pool.submit(test, os.path.abspath(growler), name, seed, out) for seed in dict.fromkeys(args.seeds) for name in chosen]
        outcomes = [run.result() for run in runs]
    except KeyboardInterrupt:
        pool.shutdown(wait=False, cancel_futures=True)
        interrupt_runs()
        return 130
    finally:
        pool.shutdown(cancel_futures=True)

    print(f"\n{sum(outcomes)} of {len(outcomes)} runs as expected, in {out}")
    return 0 if all(outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
