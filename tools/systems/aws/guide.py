#!/usr/bin/env python3
"""Runs the commands of docs/guides/aws-and-alternator.md against the bundled store behind the test proxy.

Each `growler` command runs as written, with only its addresses replaced, against a store and proxies of its own. For Amazon
DynamoDB the proxies allow only the actions that the command's `--dry-run` prints; `clean` gets those of a default test. The
profile `staging` has made-up keys, and no AWS CLI is in PATH. The two commands that start the model are run too, with the
given binaries. Exits with 1 if a command fails, warns that its plan is too small, or leaves a table behind.

Everything runs in a network namespace that has only a loopback interface, so no request can leave. That needs `unshare` and `ip`.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import re
import shlex
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
GUIDE = ROOT / "docs/guides/aws-and-alternator.md"
AWS_MODES = "latency,slow-table,slow-index=900,slow-recovery,slow-replica,conflicts,throttle,describe-limit,empty-pages"
AWS_URL = re.compile(r"https://dynamodb\.([a-z0-9-]+)\.amazonaws\.com")
URL = re.compile(r"https?://[^\s\"]+")
# The regions of `growler store --regions 3`, in the order of their ports.
REGIONS = ("us-east-1", "us-west-2", "eu-west-1")
# Below the ports of outgoing connections.
PORTS = itertools.count(10_000, 20)
# Growler takes this address for a remote one, and Linux connects it to loopback.
REMOTE = "0.0.0.0"
# In seconds, for one command.
DEADLINE = 3600
START_PROXY = "cargo run --release -p growler-zoo --"
COMPLAINTS = ("warning: this run may not", "warning: this audit may", "LEFT BEHIND", "AccessDenied")


def guide_commands() -> list[str]:
    """The lines of the shell blocks on Amazon DynamoDB, Alternator and its model, without comments and with variables expanded."""
    _, sections = GUIDE.read_text().split("\n## Amazon DynamoDB\n")
    _, model = (ROOT / "tools/README.md").read_text().split("\n### The model of Alternator\n")
    variables: dict[str, str] = {}
    commands = []
    for block in re.findall(r"```sh\n(.*?)```", sections + model, re.DOTALL):
        for line in block.replace("\\\n", "").splitlines():
            line = re.sub(r"\$(\w+)", lambda name: variables[name[1]], line)
            if assignment := re.fullmatch(r'(\w+)="(.*)"', line):
                variables[assignment[1]] = assignment[2]
            elif words := shlex.split(line.removesuffix("&"), comments=True):
                commands.append(shlex.join(words))
    return commands


def isolate() -> None:
    """Starts this script again in a network namespace of its own, unless it is there."""
    if os.environ.get("GROWLER_GUIDE_PID") != str(os.getpid()):
        command = ["unshare", "--user", "--map-root-user", "--net", sys.executable, *sys.argv]
        os.execvpe(command[0], command, {**os.environ, "GROWLER_GUIDE_PID": str(os.getpid())})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def tables(url: str) -> list[str]:
    headers = {
        "X-Amz-Target": "DynamoDB_20120810.ListTables",
        "Content-Type": "application/x-amz-json-1.0",
        # The store requires a signature, but does not verify it.
        "Authorization": "AWS4-HMAC-SHA256 Credential=x/20260101/us-east-1/dynamodb/aws4_request, SignedHeaders=host, Signature=0",
        "X-Amz-Date": "20260101T000000Z",
    }
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(urllib.request.Request(url, b"{}", headers), timeout=30) as response:
        return list(json.load(response)["TableNames"])


@dataclass
class Bench:
    """The servers of one command. They end with `stack`."""

    growler: str
    proxy: str
    home: Path
    stack: ExitStack

    def start(self, command: list[str], log: Path) -> subprocess.Popen[bytes]:
        output = self.stack.enter_context(log.open("w"))
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=output, cwd=self.home)
        self.stack.enter_context(process)
        self.stack.callback(process.terminate)
        return process

    def start_store(self, options: list[str], count: int) -> list[str]:
        """The URLs of the store's nodes."""
        log, port = self.home / "store.log", next(PORTS)
        process = self.start([self.growler, *options, "--port", str(port)], log)
        urls = [f"http://127.0.0.1:{port + node}" for node in range(count)]
        deadline = time.monotonic() + 120
        while process.poll() is None and time.monotonic() < deadline:
            try:
                if not any(tables(url) for url in urls):
                    return urls
            except OSError:
                pass
            time.sleep(0.2)
        raise RuntimeError(f"the store did not start: {log.read_text()}")

    def start_proxy(self, upstream: str, modes: str, host: str) -> str:
        port = next(PORTS)
        log = self.home / f"proxy-{port}.log"
        process = self.start([self.proxy, "--upstream", upstream, "--port", str(port), "--mode", modes], log)
        while process.poll() is None:
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", port)) == 0:
                    return f"http://{host}:{port}"
            time.sleep(0.05)
        raise RuntimeError(f"the proxy did not start: {log.read_text()}")

    def run(self, command: str) -> subprocess.CompletedProcess[str]:
        if not all(url.startswith(("http://127.0.0.1:", f"http://{REMOTE}:")) for url in URL.findall(command)):
            raise RuntimeError(f"an address was not replaced: {command}")
        environment = {"HOME": str(self.home), "PATH": "", "AWS_EC2_METADATA_DISABLED": "true"}
        words = [self.growler, *shlex.split(command)[1:]]
        return subprocess.run(words, env=environment, cwd=self.home, capture_output=True, text=True, check=False, timeout=DEADLINE)

    def policy(self, command: str) -> str:
        """The actions that the command's dry run prints, as the proxy takes them."""
        command = "growler test --endpoint http://127.0.0.1:1" if " clean " in command else command
        said = self.run(AWS_URL.sub(f"http://{REMOTE}:1", command.replace(" --dry-run", "")) + " --dry-run -v").stdout
        return "+".join(sorted(set(re.findall(r'"dynamodb:(\w+)"', said))))

    def as_aws(self, command: str) -> tuple[str, list[str]]:
        """The command with the addresses of new proxies, and the nodes behind them."""
        regions = list(dict.fromkeys(AWS_URL.findall(command)))
        options = ["store", "--nodes", "1", "--set", "ttl-delay=48h"]
        if len(regions) > 1:
            nodes = dict(zip(REGIONS, self.start_store([*options, "--regions", "3"], 3), strict=True))
        else:
            nodes = {regions[0]: self.start_store(options, 1)[0]}
        modes = f"{AWS_MODES},iam={self.policy(command)}"
        proxies = {region: self.start_proxy(nodes[region], modes, REMOTE) for region in regions}
        return AWS_URL.sub(lambda url: proxies[url[1]], command), list(nodes.values())

    def as_alternator(self, command: str, commands: list[str]) -> tuple[str, list[str]]:
        """The same behind the model of Alternator. One proxy stands for all nodes, since a mode's state is not shared."""
        store = next(one for one in commands if one.startswith("growler store"))
        modes = next(one for one in commands if one.startswith(START_PROXY)).split("--mode ")[1]
        nodes = self.start_store(shlex.split(store.replace("--port 8000", ""))[1:], 1)
        host = REMOTE if "--allow-remote" in command else "127.0.0.1"
        return URL.sub(self.start_proxy(nodes[0], modes, host), command), nodes


def check(options: argparse.Namespace, commands: list[str], command: str) -> bool:
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as scratch, ExitStack() as stack:
        bench = Bench(str(options.growler.resolve()), str(options.proxy.resolve()), Path(scratch), stack)
        keys = "aws_access_key_id = made-up\naws_secret_access_key = made-up\n"
        (bench.home / ".aws").mkdir()
        (bench.home / ".aws/credentials").write_text(f"[default]\n{keys}[staging]\n{keys}")
        local, nodes = bench.as_aws(command) if AWS_URL.search(command) else bench.as_alternator(command, commands)
        ended = bench.run(local)
        said = ended.stderr + ended.stdout
        problems = [f"exit code {ended.returncode}"] if ended.returncode else []
        problems += [complaint for complaint in COMPLAINTS if complaint in said]
        problems += [f"{table} is left" for node in nodes for table in tables(node)]
    outcome = f"FAILED ({', '.join(problems)})" if problems else "ok"
    details = f"\n{said}" if problems or options.verbose else ""
    print(f"{outcome} after {time.monotonic() - began:.0f} s: {command}{details}", flush=True)
    return not problems


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("growler", type=Path, help="the growler binary")
    parser.add_argument("proxy", type=Path, help="the growler-zoo binary")
    parser.add_argument("--only", default="", metavar="REGEX", help="run only the commands that match")
    parser.add_argument("--parallel", type=int, default=3, metavar="N", help="commands at a time (default: 3)")
    parser.add_argument("--verbose", action="store_true", help="also print the output of commands that pass")
    options = parser.parse_args()
    isolate()
    commands = guide_commands()
    chosen = [one for one in commands if not one.startswith(("growler store", START_PROXY)) and re.search(options.only, one)]
    if not chosen or not all(one.startswith("growler ") for one in chosen):
        sys.exit(f"expected commands of growler, but found: {chosen}")
    with ThreadPoolExecutor(options.parallel) as pool:
        results = list(pool.map(lambda command: check(options, commands, command), chosen))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
