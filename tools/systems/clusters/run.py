#!/usr/bin/env python3
"""Tests real systems with growler, and checks that it passes the sound ones and finds the known faults of the others.

Run it as an ordinary user, on a machine where `growler doctor` finds namespaces, clocks and disks. It needs Debian's
etcd-server, etcd-client, redis-server, python3-redis, postgresql, python3-psycopg, zookeeper and python3-kazoo, and nats-server 2.11
or later (see examples/clusters/nats.toml). The variables DYNALITE and ELASTICKV name those programs. A row whose program is missing is
skipped, or is an error if --rows names it. No run is repeated. Exits with 1 if a row misses its expectation.
"""
import argparse
import glob
import json
import math
import os
import shlex
import shutil
import subprocess
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from fractions import Fraction
from pathlib import Path
from typing import Any

# Growler runs here, so rows name files as the examples' headers do.
ROOT = Path(__file__).resolve().parents[3]
PYTHON = "/usr/bin/python3"  # the one that sees Debian's modules
ZOOKEEPER_JAR = Path("/usr/share/java/zookeeper.jar")  # the one that zookeeper.toml loads
THROUGHPUT = "throughput"
LEAST_RATIO = 0.5
PROGRAM_VARIABLES = ("DYNALITE", "ELASTICKV")


@dataclass(frozen=True)
class Row:
    cluster: str
    options: str
    # A run must find one of these anomalies; if there are none, it must pass.
    finds: tuple[str, ...] = ()
    # The fraction of runs that must.
    fraction: Fraction = Fraction(1)
    client: str = ""
    env: dict[str, str] = field(default_factory=dict)


# Each client is a Python process, and the machine may have two cores.
LIGHT = "--concurrency 9 --rate 300"
LOG = "--workload log --concurrency 6 --rate 100 --recovery 30s"
# A rate would leave too few concurrent writes.
TRANSACTIONS = "--workload list-append --promise serializable --faults none --time 20s --concurrency 6 --keys 8"
# The keys must outlive the kill: a new key has no fence to forget. Many keys keep each search short.
FENCED_LOG = ("--workload custom --model-command examples/models/fenced_log.py --plan examples/plans/fenced-log.json "
              "--time 10s --concurrency 4 --rate 100 --keys 32 --ops-per-key 1000 --key-popularity uniform --check-time 60s")
MMAP = "--workload set --plan examples/plans/one-power-loss.json --time 6s --rate 300 --concurrency 4"
ZOOKEEPER = ("--workload register --plan examples/plans/isolate-each-node.json --time 30s --rate 100 --concurrency 6 --keys 4 "
             "--timeout 1s --recovery 60s")
ROWS = {
    "elastickv": Row("elastickv", "--workload register --time 120s --allow stale-image", ("stale-read",), Fraction(2, 3)),
    "etcd": Row("etcd", "--workload cas-register --faults partition,kill,pause,clock,power-loss --time 40s --concurrency 9 "
                "--keys 4 --timeout 1s --recovery 30s"),
    "etcd-membership": Row("etcd", "--workload cas-register --faults membership --time 40s --concurrency 9 --keys 4 "
                           "--timeout 1s --recovery 30s"),
    "etcd-serializable": Row("etcd", "--workload register --faults partition --time 20s --concurrency 9 --keys 4 --timeout 1s "
                             "--recovery 30s", ("stale-read",), client="etcd_client.py --serializable"),
    "etcd-no-fsync": Row("etcd", f"--workload set --plan power-loss-all --time 20s {LIGHT} --recovery 20s",
                         ("lost-element", "not-recovered", "node-crashed"), env={"ETCD_UNSAFE_NO_FSYNC": "true"}),
    "etcd-watch": Row("etcd", f"{LOG} --faults partition,kill --time 30s --timeout 1s", client="etcd_watch_client.py"),
    # Most acquires find the lock busy, so a shorter run may not reach --min-ok.
    "etcd-lock": Row("etcd", "--workload mutex --plan examples/plans/pause-each-node.json --time 60s --concurrency 9 --rate 100 "
                     "--timeout 1s --recovery 30s", client="etcd_lock_client.py"),
    "nats": Row("nats", f"{LOG} --plan power-loss-all --time 20s", ("lost-record",)),
    "nats-sync-always": Row("nats", f"{LOG} --plan power-loss-all --time 20s --var sync_interval=always"),
    # One partition, and then time for Sentinel to demote the old primary.
    "sentinel": Row("sentinel", f"--workload set --plan leader-isolated --time 25s {LIGHT} --recovery 30s", ("lost-element",)),
    "sentinel-lock": Row("sentinel", f"--workload mutex --plan leader-isolated --time 25s {LIGHT} --recovery 30s", ("lock-held-twice",)),
    "postgres-read-committed": Row("postgres", TRANSACTIONS, ("G-single", "G-nonadjacent", "G2-item", "fractured-read", "lost-update", "internal"),
                                   client="postgres_client.py read-committed", env={"PGUSER": "postgres"}),
    "postgres-serializable": Row("postgres", TRANSACTIONS),
    "mmap": Row("mmap", MMAP, ("lost-element",)),
    "mmap-msync": Row("mmap", f"{MMAP} --var sync=msync"),
    "fenced-log": Row("fenced-log", FENCED_LOG),
    "fenced-log-forgetful": Row("fenced-log", f"{FENCED_LOG} --var forgets_fences=true", ("nonlinearizable",)),
    "zookeeper": Row("zookeeper", ZOOKEEPER, ("stale-read",)),
    "zookeeper-sequential": Row("zookeeper", f"{ZOOKEEPER} --promise sequential"),
    "dynalite": Row("dynalite", f"--workload set --faults power-loss --time 20s {LIGHT}", ("lost-element",)),
    "store": Row("growler-namespaces", "--workload register --time 40s --concurrency 12 --recovery 30s "
                 "--faults partition,packet,kill,pause,clock,power-loss,disk-error,corrupt"),
    # The store preallocates its log, so a full disk needs longer to touch it.
    "store-disk-full": Row("growler-namespaces", "--workload register --time 45s --concurrency 12 --recovery 30s "
                           "--faults disk-full,power-loss --fault-window 6s"),
    "store-lease-on-wall-clock": Row("growler-namespaces", "--workload register --faults partition,clock --time 30s --timeout 300ms",
                                     ("stale-read",),
                                     env={"STORE_FLAGS": "--bug lease-on-wall-clock --set reads=lease --set partitions=1"}),
    "store-no-fsync": Row("growler-namespaces", "--workload register --plan power-loss-all --time 20s --concurrency 12",
                          ("lost-write", "lost-update", "resurrected", "stale-read"), env={"STORE_FLAGS": "--bug no-fsync"}),
}


@dataclass(frozen=True)
class Run:
    verdict: str
    anomalies: Counter[str]
    ok: int
    faults: Counter[str]

    def shows(self, finds: tuple[str, ...]) -> bool:
        if not finds:
            return self.verdict == "pass"
        return self.verdict == "violation" and any(name in self.anomalies for name in finds)


def missing(cluster: str) -> str | None:
    """What this cluster file needs and the machine lacks."""
    programs, module = {
        "etcd": (["etcd", "etcdctl", PYTHON], None),
        "nats": (["nats-server", PYTHON], None),
        "sentinel": (["redis-server", "redis-cli", PYTHON], "redis"),
        "postgres": (["initdb", PYTHON], "psycopg"),
        "zookeeper": (["java", PYTHON], "kazoo"),
        "dynalite": ([os.environ.get("DYNALITE", "dynalite")], None),
        "elastickv": ([os.environ.get("ELASTICKV", "elastickv")], None),
    }.get(cluster, ([], None))
    path = os.pathsep.join([*os.get_exec_path(), *glob.glob("/usr/lib/postgresql/*/bin")])
    for program in programs:
        if not shutil.which(program, path=path):
            return program
    if cluster == "zookeeper" and not ZOOKEEPER_JAR.exists():
        return str(ZOOKEEPER_JAR)
    if module and subprocess.run([PYTHON, "-c", f"import {module}"], capture_output=True).returncode:
        return f"Python's {module}"
    return None


def read(path: Path) -> Any:
    return json.loads(path.read_text()) if path.exists() else {}


def listed(counts: Counter[str]) -> str:
    return ", ".join(f"{count} {name}" for name, count in sorted(counts.items())) or "none"


def test(growler: str, out: Path, name: str, seed: int, options: list[str], env: dict[str, str]) -> Run:
    """Runs growler once, in a directory of its own, and prints the outcome."""
    out = out / f"{name}-{seed}"
    out.mkdir()
    command = [growler, "test", *options, "--seed", str(seed), "--out", str(out)]
    with (out / "growler.log").open("w") as log:
        print(shlex.join(["env", "-C", str(ROOT), *map("=".join, env.items()), *command]), file=log, flush=True)
        code = subprocess.run(command, cwd=ROOT, env=os.environ | env, stdin=subprocess.DEVNULL, stdout=log, stderr=log).returncode
    results, plan = read(out / "latest/results.json"), read(out / "latest/plan.json")
    stats = results.get("stats", {})
    run = Run(
        results.get("verdict", f"no verdict (exit code {code})"),
        Counter(anomaly["type"] for check in results.get("checks", {}).values() for anomaly in check.get("anomalies", [])),
        stats.get("ok", 0),
        Counter(fault["fault"] for fault in plan.get("faults", []) if fault.get("outcome") == "installed"),
    )
    line = (f"{name}, seed {seed}: {run.verdict}; anomalies: {listed(run.anomalies)}; "
            f"operations: {run.ok} ok of {stats.get('ops', 0)}; faults: {listed(run.faults)}")
    if run.verdict not in ("pass", "violation"):
        line += f"; see {log.name}"
    print(line + "\n", end="", flush=True)  # one write, since runs end in several threads
    return run


def test_row(growler: str, out: Path, name: str, seed: int) -> Run:
    row = ROWS[name]
    options = ["--cluster", f"examples/clusters/{row.cluster}.toml", *row.options.split()]
    if row.client:
        options += ["--client", f"{PYTHON} examples/clients/{row.client}"]
    return test(growler, out, name, seed, options, row.env)


def judge(row: Row, runs: list[Run]) -> tuple[bool, str]:
    # A finding counts for the row's fault only if one was installed.
    faultless = "--faults none" in row.options
    shown = sum(run.shows(row.finds) and (faultless or bool(run.faults)) for run in runs)
    needed = math.ceil(row.fraction * len(runs))
    return shown >= needed, f"{' or '.join(row.finds) or 'pass'} in {shown} of {len(runs)} runs, {needed} needed"


def throughput(growler: str, out: Path, seeds: list[int]) -> tuple[bool, str]:
    """Alternates between two cluster files that differ only in their network."""
    proxies = ROOT / "examples/clusters/growler.toml"
    namespaces, plan = out / "namespaces.toml", out / "negligible-plan.json"
    namespaces.write_text(f'network = "namespaces"\n{proxies.read_text()}')
    # Without any fault, growler would start no proxies.
    pause = {"fault": "pause", "targets": ["n3"], "detail": {}, "planned": [2_000_000_000, 2_050_000_000]}
    plan.write_text(json.dumps({"schema": 1, "seed": 0, "faults": [pause]}))
    ok: Counter[str] = Counter()
    passed = True
    for seed in seeds:
        for name, cluster in (("proxies", proxies), ("namespaces", namespaces)):
            options = ["--cluster", str(cluster), "--workload", "register", "--plan", str(plan), "--time", "10s"]
            run = test(growler, out, f"{THROUGHPUT}-{name}", seed, options, {})
            ok[name] += run.ok
            passed &= run.verdict == "pass"
    if not passed:
        return False, "a run did not pass"
    ratio = ok["namespaces"] / ok["proxies"]
    return ratio >= LEAST_RATIO, f"namespaces reach {ratio:.2f} times the throughput of proxies, {LEAST_RATIO} needed"


def main() -> int:
    names = [*ROWS, THROUGHPUT]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("growler", metavar="GROWLER", help="the growler binary")
    parser.add_argument("--rows", nargs="+", choices=names, metavar="ROW", help=f"default: {' '.join(names)}")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], metavar="N", help="default: 1 2 3")
    parser.add_argument("--jobs", type=int, default=2, help="concurrent runs; throughput runs alone (default: 2)")
    parser.add_argument("--out", type=Path, default=Path("runs/systems"), help="output directory (default: runs/systems)")
    args = parser.parse_args()
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    growler = shutil.which(args.growler)
    if not growler:
        parser.error(f"{args.growler} is not an executable")
    growler = os.path.abspath(growler)
    for variable in PROGRAM_VARIABLES:  # nodes start in the cluster file's directory
        if os.sep in os.environ.get(variable, ""):
            os.environ[variable] = os.path.abspath(os.environ[variable])
    rows = args.rows or names
    chosen = [name for name in ROWS if name in rows]
    skipped = {name: lack for name in chosen if (lack := missing(ROWS[name].cluster))}
    if args.rows and skipped:
        parser.error("; ".join(f"{name} needs {lack}" for name, lack in skipped.items()))
    out = args.out.resolve() / time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    try:
        out.mkdir(parents=True)
    except OSError as error:
        parser.error(f"--out: {error}")
    seeds = list(dict.fromkeys(args.seeds))

    pool = ThreadPoolExecutor(args.jobs)
    try:
        runs = {name: [pool.submit(test_row, growler, out, name, seed) for seed in seeds] for name in chosen if name not in skipped}
        outcomes = {name: judge(ROWS[name], [run.result() for run in row]) for name, row in runs.items()}
        if THROUGHPUT in rows:
            outcomes[THROUGHPUT] = throughput(growler, out, seeds)
    except KeyboardInterrupt:  # the running growlers got the signal too, and clean up
        return 130
    finally:
        pool.shutdown(cancel_futures=True)

    print()
    for name, (met, text) in outcomes.items():
        print(f"{'ok' if met else 'FAILED':8}{name}: {text}")
    for name, lack in skipped.items():
        print(f"skipped {name}: {lack} is missing")
    print(out)
    return 0 if all(met for met, _ in outcomes.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
