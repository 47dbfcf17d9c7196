#!/usr/bin/env python3
"""Stands in for docker, kubectl or ssh, by the name under which it is called. Any command that it does not know fails.

Its state is files in the current directory, so that tests can set and inspect it. A node without a file is running.
"""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path


def read(name, default):
    return Path(name).read_text() if Path(name).exists() else default


def docker(command):
    if Path("daemon-down").exists():
        sys.exit("Cannot connect to the Docker daemon")
    states = {"start": "running", "kill": "exited", "pause": "paused", "unpause": "running"}
    if command in ("compose up -d --wait", "compose down -v"):
        pass
    elif found := re.fullmatch(r"compose (start|kill|pause|unpause) (n\d)", command):
        Path(found[2]).write_text(states[found[1]])
    elif found := re.fullmatch(r"compose stop --timeout \d+ (n\d)", command):
        Path(found[1]).write_text("exited")
    elif found := re.fullmatch(r"compose ps -aq (n\d)", command):
        print(f"id-{found[1]}")
    elif found := re.fullmatch(r"inspect -f {{.State.Status}} id-(n\d)", command):
        print(read(found[1], "running"))
    elif command == "inspect -f {{json .NetworkSettings.Networks}} id-n1":
        # The default network's entry mentions the word too.
        peers = {} if Path("cut").exists() else {"peers": {}}
        print(json.dumps({"peers_default": {"Aliases": ["peers"]}, **peers}, separators=(",", ":")))
    elif command == "network disconnect peers id-n1":
        Path("cut").touch(exist_ok=False)
    elif found := re.fullmatch(r"network connect ((?:--alias \S+ )*)peers id-n1", command):
        Path("cut").unlink()
        Path("aliases").write_text(found[1].replace("--alias ", "").strip())
    else:
        sys.exit(f"unknown: docker {command}")


def kubectl(command):
    condition = r"""-o jsonpath={\.status\.conditions\[\?\(@\.type==["'](\w+)["']\)\]\.status}"""
    if found := re.fullmatch(r"delete pod (store-\d) --grace-period=1", command):
        Path(found[1]).write_text("false")
    elif re.fullmatch(r"wait pod/store-\d --for=create --timeout=\d+s", command):
        pass
    elif found := re.fullmatch(r"wait pod/(store-\d) --for=condition=Ready --timeout=\d+s", command):
        Path(found[1]).write_text("true")
    elif found := re.fullmatch(r"get pod (store-\d) --ignore-not-found -o jsonpath={.status.containerStatuses\[0\].started}", command):
        print(read(found[1], "true"), end="")
    elif (found := re.fullmatch(rf"get pod (store-\d) {condition}", command)) and found[2] == "Ready":
        print(read(found[1], "true").title(), end="")
    elif command == "apply -f -" and re.search(r"(?s)kind: NetworkChaos.*duration: [1-9]\d*s\n", sys.stdin.read()):
        Path("chaos").touch()
    elif command == "delete networkchaos growler-partition --ignore-not-found":
        Path("chaos").unlink(missing_ok=True)
    elif found := re.fullmatch(rf"get networkchaos growler-partition --ignore-not-found {condition}", command):
        print(read(found[1], "True") if Path("chaos").exists() else "", end="")
    else:
        sys.exit(f"unknown: kubectl {command}")


def ssh(command):
    """Controls a real server, since this recipe has no status command. The file NODE.port names its port."""
    node, script = re.fullmatch(r"-o BatchMode=yes (n\d)\.test\.internal (.*)", command).groups()
    for line in script.split("; "):
        if line == "sudo systemctl start my-server":
            server = [sys.executable, "-m", "http.server", "--bind", "127.0.0.1", read(f"{node}.port", "")]
            quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
            Path(f"{node}.pid").write_text(str(subprocess.Popen(server, start_new_session=True, **quiet).pid))
        elif found := re.fullmatch(r"sudo systemctl kill -s (KILL|STOP|CONT) my-server", line):
            os.kill(int(read(f"{node}.pid", "")), signal.Signals[f"SIG{found[1]}"])
        elif line == "sudo systemctl stop my-server":
            os.kill(int(read(f"{node}.pid", "")), signal.SIGTERM)
        elif line != "sudo systemctl reset-failed my-server":
            sys.exit(f"unknown: ssh {command}")


{"docker": docker, "kubectl": kubectl, "ssh": ssh}[Path(sys.argv[0]).name](" ".join(sys.argv[1:]))
