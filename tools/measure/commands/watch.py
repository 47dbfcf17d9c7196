#!/usr/bin/env python3
"""Measures `growler watch`: how soon it raises an alarm, and whether memory and disk stay bounded.

    tools/measure/commands/watch.py alarms GROWLER
    tools/measure/commands/watch.py soak GROWLER

Prints its figures, and exits with 1 if one misses its target.
"""

import argparse
import contextlib
import http.client
import json
import math
import os
import shlex
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import NamedTuple

LIMITS = {"stale read": 2.0, "lost write": 60.0}
GROWTH_MAX = 1.2
NOT_ANOMALIES = ("endpoint-", "window-", "watch-")


class Response(NamedTuple):
    status: int
    headers: list[tuple[str, str]]
    body: bytes


@contextlib.contextmanager
def started(command: list[str], log: Path, tmp: Path) -> Iterator["subprocess.Popen[bytes]"]:
    """Runs a command until the block ends, with all of its output in `log`."""
    with log.open("wb") as file:
        process = subprocess.Popen(command, stdout=file, stderr=file, env={**os.environ, "TMPDIR": str(tmp)})
    try:
        yield process
    finally:
        process.terminate()
        try:
            process.wait(120)
        except subprocess.TimeoutExpired:
            process.kill()
            raise


def wait_for(condition: Callable[[], object], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.01)
    return True


def read_of(item: object, write: Response) -> Response:
    """The response to a read of this item, with the version that its write returned."""
    body = json.dumps({"Item": item}).encode()
    headers = [(name, value) for name, value in write.headers if name.lower() not in ("content-length", "x-amz-crc32")]
    return Response(200, [*headers, ("content-length", str(len(body)))], body)


def findings(received: Path) -> list[dict[str, str]]:
    """The alarms for anomalies that the command has received."""
    alarms = [json.loads(line) for line in received.read_text().split("\n")[:-1]]
    return [alarm for alarm in alarms if not alarm["type"].startswith(NOT_ANOMALIES)]


class Proxy(ThreadingHTTPServer):
    """Forwards to the store, and causes one anomaly once it is armed."""

    request_queue_size = 128

    def __init__(self, store: int, anomaly: str) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.store, self.anomaly = store, anomaly
        self.lock = threading.Lock()
        self.is_armed = False
        self.caused_at: float | None = None
        # By partition key: a read of the first acknowledged write, and the keys that were overwritten after it.
        self.old_reads: dict[str, Response] = {}
        self.overwritten: set[str] = set()
        # When each key's last write was acknowledged. Only a write before `earlier_than` may be lost.
        self.written: dict[str, float] = {}
        self.earlier_than = 0.0

    def forward(self, headers: dict[str, str], body: bytes) -> Response:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.store, timeout=30)) as store:
            store.request("POST", "/", body, headers)
            response = store.getresponse()
            return Response(response.status, response.getheaders(), response.read())

    def respond(self, headers: dict[str, str], body: bytes) -> Response:
        operation, request = headers["x-amz-target"].split(".")[1], json.loads(body)
        key = (request.get("Key") or request.get("Item") or {}).get("pk", {}).get("S", "")
        if not key or "probe" in key or "canary" in request["TableName"]:
            return self.forward(headers, body)
        was_written, was_overwritten = key in self.old_reads, key in self.overwritten
        response = self.forward(headers, body)
        if response.status != 200:
            return response
        with self.lock:
            if operation == "PutItem":
                self.written[key] = time.monotonic()
                self.old_reads.setdefault(key, read_of(request["Item"], response))
                if was_written:
                    self.overwritten.add(key)
            if operation != "GetItem" or not request.get("ConsistentRead"):
                return response
            if not self.is_armed or self.caused_at is not None:
                return response
            if self.anomaly == "stale read" and was_overwritten:
                self.caused_at = time.monotonic()
                return self.old_reads[key]
            if self.anomaly == "lost write" and "carried-" in key and self.written.get(key, math.inf) < self.earlier_than:
                # Just after a read is the worst case: the next one is furthest away.
                self.delete(headers, {"TableName": request["TableName"], "Key": request["Key"]})
        return response

    def delete(self, headers: dict[str, str], request: dict[str, object]) -> None:
        headers = {**headers, "x-amz-target": "DynamoDB_20120810.DeleteItem"}
        began = time.monotonic()
        if self.forward(headers, json.dumps(request).encode()).status == 200:
            self.caused_at = began


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def do_POST(self) -> None:
        headers = {name.lower(): value for name, value in self.headers.items()}
        response = self.server.respond(headers, self.rfile.read(int(headers.pop("content-length"))))
        self.send_response_only(response.status)
        for name, value in response.headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.body)

    def log_message(self, format: str, *args: object) -> None:
        pass


def alarm_delay(options: argparse.Namespace, store: int, root: Path, anomaly: str, seed: int) -> bool:
    name = f"{anomaly}, seed {seed}"
    folder = root / f"{anomaly.split()[0]}-{seed}"
    folder.mkdir()
    log, received = folder / "log", folder / "alarms.jsonl"
    received.touch()
    proxy = Proxy(store, anomaly)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    command = [options.growler, "watch", "--endpoint", f"http://127.0.0.1:{proxy.server_port}", "--rate", "10"]
    command += ["--seed", str(seed), "--window", f"{options.window}s", "--out", str(folder), "--no-metrics"]
    command += ["--on-alarm", f"cat >> {shlex.quote(str(received))}"]
    proxy.earlier_than = time.monotonic() + options.window
    with started(command, log, folder):
        if anomaly == "lost write":
            proxy.is_armed = wait_for(lambda: "window 1:" in log.read_text(), options.window + 60)
        else:
            time.sleep(options.window * seed / (options.seeds + 2))
            proxy.is_armed = True
        wait_for(lambda: proxy.caused_at or findings(received), 3 * options.window + 60)
        caused_at = proxy.caused_at
        has_alarm = caused_at and wait_for(lambda: findings(received), 2 * options.window + 60)
        alarmed_at = time.monotonic()
    proxy.shutdown()
    if caused_at is None or not has_alarm:
        print(f"MISS {name}: {'no alarm' if caused_at else 'it was never caused'}\n{log.read_text()}")
        return False
    alarm, delay = findings(received)[0], alarmed_at - caused_at
    is_met = delay <= LIMITS[anomaly]
    print(
        f"{'ok  ' if is_met else 'MISS'} {name}: {delay:.2f} s (at most {LIMITS[anomaly]:.0f} s), "
        f"{alarm['type']} in window {alarm['window']}: {alarm['explanation']}"
    )
    return is_met


def alarms(options: argparse.Namespace, root: Path) -> bool:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    log = root / "store.log"
    with started([options.growler, "store", "--nodes", "1", "--port", str(port)], log, root):
        if not wait_for(lambda: f"http://127.0.0.1:{port}" in log.read_text(), 60):
            sys.exit(f"the store did not start:\n{log.read_text()}")
        cases = [(anomaly, seed) for anomaly in LIMITS for seed in range(1, options.seeds + 1)]
        with ThreadPoolExecutor(len(cases)) as pool:
            return all(list(pool.map(lambda case: alarm_delay(options, port, root, *case), cases)))


def resident(pid: int) -> tuple[int, int]:
    """The RSS of a process and its descendants: growler's own, and the store's nodes'."""
    own = nodes = 0
    with contextlib.suppress(OSError):
        size = int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
        if b"\0store\0node\0" in Path(f"/proc/{pid}/cmdline").read_bytes():
            return 0, size
        own = size
    for child in children(pid):
        more = resident(child)
        own, nodes = own + more[0], nodes + more[1]
    return own, nodes


def children(parent: int) -> Iterator[int]:
    for entry in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError):
            if int(Path(f"/proc/{entry}/stat").read_bytes().rsplit(b")", 1)[1].split()[1]) == parent:
                yield int(entry)


def disk(root: Path) -> int:
    total = 0
    for folder, _, names in os.walk(root):
        for name in names:
            with contextlib.suppress(OSError):
                total += os.lstat(os.path.join(folder, name)).st_blocks * 512
    return total


def soak(options: argparse.Namespace, root: Path) -> bool:
    out, data, log = root / "out", root / "data", root / "log"
    data.mkdir()
    seconds, early, span = 60 * options.minutes, 60 * options.baseline, 30 * options.baseline
    command = [options.growler, "watch", "--window", f"{options.window}s", "--seed", "1", "--no-metrics"]
    samples, shown = [], 0
    with started([*command, "--out", str(out)], log, data) as watch:
        began = time.monotonic()
        while (now := time.monotonic() - began) < seconds and watch.poll() is None:
            samples.append((now, (*resident(watch.pid), disk(out), disk(data))))
            text = log.read_text()
            print(text[shown:], end="", flush=True)
            shown = len(text)
            time.sleep(0.2)
    print(log.read_text()[shown:], end="")
    if now < seconds:
        print(f"MISS the watch ended after {now:.0f} s with exit code {watch.returncode}")
        return False
    verdicts = [line.split()[2] for line in log.read_text().splitlines() if line.startswith("window ")]
    # A watch that checks nothing would stay bounded too. Only the window that SIGTERM cut short may not pass.
    results = [len(verdicts) > 1 and set(verdicts[:-1]) == {"pass"} and watch.returncode == 0]
    print(f"{'ok  ' if results[0] else 'MISS'} verdicts: {' '.join(verdicts)}; exit code {watch.returncode}")
    for column, name in enumerate(["growler's memory", "nodes' memory", "growler's disk", "nodes' disk"]):
        first = max(sizes[column] for at, sizes in samples if abs(at - early) <= span / 2)
        last = max(sizes[column] for at, sizes in samples if at >= seconds - span)
        results.append(0 < last <= GROWTH_MAX * first)
        print(
            f"{'ok  ' if results[-1] else 'MISS'} {name}: peak {first / 1e6:.1f} MB around {early:.0f} s, "
            f"{last / 1e6:.1f} MB in the last {span:.0f} s: {last / max(first, 1):.2f} times (at most {GROWTH_MAX})"
        )
    return all(results)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(required=True)
    delays = commands.add_parser("alarms", help="the delay from an anomaly to the alarm command, at 10 ops/s")
    delays.add_argument("--seeds", type=int, default=3)
    growth = commands.add_parser("soak", help="memory and disk at full rate, with faults on the bundled store")
    growth.add_argument("--minutes", type=float, default=20)
    growth.add_argument("--baseline", type=float, default=2, help="the minute that the end is compared with")
    # The soak's windows are short, so that old ones are already being removed at the baseline.
    for command, measure, window in [(delays, alarms, 60), (growth, soak, 20)]:
        command.add_argument("growler")
        command.add_argument("--window", type=int, default=window, help="seconds (default: %(default)s)")
        command.set_defaults(measure=measure)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="watch-gate-") as root:
        sys.exit(0 if options.measure(options, Path(root)) else 1)


if __name__ == "__main__":
    main()
