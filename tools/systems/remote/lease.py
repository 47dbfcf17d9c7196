#!/usr/bin/env python3
"""Takes control away from growler during one fault, and checks that the hosts heal by themselves. Run it under hosts.sh.

It observes the hosts without growler's code. No command can reach a host between its loss and its heal.
"""
import argparse
import json
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from email.utils import parsedate_to_datetime
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any

CLUSTER = Path(__file__).resolve().parents[3] / "examples/clusters/ssh.toml"
HOSTS = ("n1", "n2", "n3")
# What each fault looks like from outside.
SYMPTOMS = {"partition": "cut", "packet": "rules", "kill": "down", "shutdown": "down", "pause": "silent", "clock": "skewed"}
DEATHS = ("growler", "agent", "agents-in-turn", "connection")
KILL_AGENT = "kill -KILL $(cat /run/sshd.pid /run/growler/*.lock)"
LEASE_S = 5
HEAL_LIMIT_S = LEASE_S + 5
PROBE_ROUND_S = 4  # how late a symptom may be seen
FAULT_END_S = 28
SKEW_S = 600
SECOND_NS = 10**9
PEER_PORT = 2380  # etcd responds here even without a quorum


def on(host: str, script: str) -> str:
    return subprocess.run(["on", host, "sh", "-ec", script], check=True, stdout=subprocess.PIPE, text=True).stdout


def drop_port(table: str, hook: str, match: str) -> str:
    return f"table inet {table} {{ chain {hook} {{ type filter hook {hook} priority 0; tcp {match} drop; }}; }}"


def add_bystanders(host: str) -> None:
    """A firewall rule, a running process, and a process that someone else has paused."""
    on(host, f"nft '{drop_port('bystander', 'input', 'dport 9')}'")
    on(host, "for _ in 1 2; do setsid sleep 1000 >/dev/null 2>&1 & echo $! >>/srv/bystanders; done; sleep 1; kill -STOP $!")


def bystanders(host: str) -> str:
    return on(host, "nft --handle list table inet bystander; ps -o pid,state $(cat /srv/bystanders)")


def process_symptoms(host: str) -> set[str]:
    connection = HTTPConnection(host, PEER_PORT, timeout=2)
    try:
        connection.request("GET", "/version")
        date = parsedate_to_datetime(connection.getresponse().headers["Date"])
    except TimeoutError:
        return {"silent"}
    except (OSError, HTTPException):
        return {"down"}
    finally:
        connection.close()

    return {"skewed"} if abs(date.timestamp() - time.time()) > SKEW_S / 2 else set()


def symptoms(host: str) -> set[str]:
    found = process_symptoms(host)
    if on(host, "nft list tables") != "table inet bystander\n":
        found.add("rules")

    peer = HOSTS[HOSTS.index(host) - 1]
    if on(host, f"timeout 1 bash -c ': </dev/tcp/{peer}/{PEER_PORT}' 2>/dev/null || echo $?") == "124\n":
        found.add("cut")

    return found


def is_healthy() -> bool:
    return not any(map(symptoms, HOSTS))


def require(condition: bool, failure: str) -> None:
    if not condition:
        sys.exit(f"{failure}; symptoms: { {host: sorted(symptoms(host)) for host in HOSTS} }")


def wait_until(condition: Callable[[], bool], failure: str) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        require(time.monotonic() < deadline, failure)
        time.sleep(0.5)


def plan(fault: str, target: str) -> dict[str, Any]:
    peers = [host for host in HOSTS if host != target]
    links = {target: peers} | {peer: [target] for peer in peers}
    details = {
        "partition": {"grudge": links},
        "packet": {"links": links, "loss": 0.5},
        "clock": {"clocks": {target: {"offset_ns": SKEW_S * SECOND_NS, "drift_ppm": 0}}},
    }
    planned = [SECOND_NS, FAULT_END_S * SECOND_NS]

    return {"main_start_ns": 0, "faults": [{"fault": fault, "targets": [target], "detail": details.get(fault, {}), "planned": planned}]}


def start_cluster() -> None:
    """Like staging, the cluster is up before growler comes, and so must be up after it."""
    command = CLUSTER.read_text().split('"""')[1]
    for host in HOSTS:
        on(host, f"export HOME=/srv; {command.replace('{{ node }}', host)}")
        add_bystanders(host)

    wait_until(is_healthy, "etcd did not start")


def start_growler(out: Path, seed: int) -> subprocess.Popen[bytes]:
    options = (f"--allow-remote --seed {seed} --time {FAULT_END_S + 2}s --workload register --rate 10 --concurrency 3 --keys 2 "
               "--timeout 1s --recovery 60s --min-ok 1 --min-exposure 0 --min-sensitivity 0")
    # A cluster file is for one run at a time.
    cluster = out / CLUSTER.name
    cluster.write_text(CLUSTER.read_text().replace("../clients", f"'{CLUSTER.parent}'/../clients"))

    command = ["growler", "test", "--cluster", str(cluster), "--plan", str(out / "fault.json"), "--out", str(out), *options.split()]
    with (out / "growler.log").open("w") as log:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def kill_agents(growler: subprocess.Popen[bytes]) -> None:
    """Growler must heal neither through an agent that is killed later, nor through a new one."""
    growler.send_signal(signal.SIGSTOP)
    kills = [subprocess.Popen(["on", host, "sh", "-c", KILL_AGENT]) for host in HOSTS]
    codes = [kill.wait() for kill in kills]
    growler.send_signal(signal.SIGCONT)

    require(not any(codes), "an agent could not be killed")


def kill_agents_in_turn() -> None:
    """After the first death, growler heals the other hosts through agents that die before it can record the fault's end."""
    for host in HOSTS:
        on(host, KILL_AGENT)
        time.sleep(1)


def take_control_away(death: str, growler: subprocess.Popen[bytes]) -> None:
    if death == "growler":
        growler.kill()
    elif death == "agent":
        kill_agents(growler)
    elif death == "agents-in-turn":
        kill_agents_in_turn()
    else:
        for hook, match in (("input", "sport 22"), ("output", "dport 22")):
            subprocess.run(["nft", drop_port("silence", hook, match)], check=True)


def give_control_back(death: str) -> None:
    if death != "connection":
        for host in HOSTS:
            on(host, f"{shutil.which('sshd')} -f /run/hosts/sshd_config")
    else:
        subprocess.run(["nft", "delete table inet silence"], check=True)


def check_rest_of_run(growler: subprocess.Popen[bytes], out: Path, longest_s: float) -> None:
    for _ in range(3):
        time.sleep(2)
        require(is_healthy(), "the fault came back with the connection")

    code = growler.wait(timeout=300)
    require(code == 0, f"growler exited with {code}")

    require('"ended_ns"' in (out / "latest/history.jsonl").read_text(), "the history does not say when the fault ended")
    begin_ns, end_ns = json.loads((out / "latest/plan.json").read_text())["faults"][0]["actual"]
    recorded_s = (end_ns - begin_ns) / SECOND_NS
    require(recorded_s <= longest_s, f"the fault lasted at most {longest_s:.1f} s, but is recorded with {recorded_s:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fault", choices=SYMPTOMS)
    parser.add_argument("death", choices=DEATHS)
    parser.add_argument("seed", type=int, help="selects the target, and how long the fault lasts before the death")
    parser.add_argument("out", type=Path, help="an empty directory")
    args = parser.parse_args()
    if not Path("/run/hosts/n1.pid").exists():
        parser.error("run it under hosts.sh")

    start_cluster()
    before = list(map(bystanders, HOSTS))
    target = HOSTS[(args.seed - 1) % 3]
    symptom = SYMPTOMS[args.fault]
    (args.out / "fault.json").write_text(json.dumps(plan(args.fault, target)))

    growler = start_growler(args.out, args.seed)
    wait_until(lambda: "main" in (args.out / "growler.log").read_text().splitlines(), "the run did not start")
    wait_until(lambda: symptom in symptoms(target), "the fault did not begin")
    seen_at = time.monotonic()

    # The longest wait outlasts the lease, which growler must therefore renew.
    time.sleep((1, 3, LEASE_S + 1)[(args.seed - 1) % 3])
    require(symptom in symptoms(target), "the fault ended while growler had control")
    require(list(map(bystanders, HOSTS)) == before, "the fault hit a bystander")

    died_at = time.monotonic()
    take_control_away(args.death, growler)
    wait_until(is_healthy, "the hosts did not heal")
    healed_at = time.monotonic()
    require(healed_at - died_at <= HEAL_LIMIT_S, f"the hosts healed only after {healed_at - died_at:.1f} s")

    if args.death != "growler":
        # So that the time of the reconnection cannot pass for the fault's end.
        time.sleep(PROBE_ROUND_S + 1)
        give_control_back(args.death)
        check_rest_of_run(growler, args.out, longest_s=healed_at - seen_at + PROBE_ROUND_S)

    require(is_healthy(), "the hosts did not stay healthy")
    require(list(map(bystanders, HOSTS)) == before, "the heal hit a bystander")
    print(f"healed within {healed_at - died_at:.1f} s")


if __name__ == "__main__":
    main()
