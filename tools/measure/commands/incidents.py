#!/usr/bin/env python3
"""Takes one `growler watch` through a series of incidents and their recoveries.

    tools/measure/commands/incidents.py GROWLER

The incidents are a dead endpoint of three, during which data is lost; denied writes; heavy throttling; a persistent bug;
and a full disk. Each must give one firing and one resolution, and nothing else may raise an alarm. A firing may be
sent again only with a finding of a new type. Exits with 1 otherwise.
Needs user namespaces, for a small file system of its own.
"""

import argparse
import contextlib
import http.client
import json
import os
import random
import socket
import subprocess
import sys
import tempfile
import threading
import traceback
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from watch import Response, started, wait_for

# Only stops a hang.
PATIENCE = 180
WRITES = ("PutItem", "UpdateItem", "DeleteItem", "BatchWriteItem")

# Given an operation's name, the response that replaces the store's.
Defect = Callable[[str], Response | None]


def reply(status: int, body: dict[str, str]) -> Response:
    text = json.dumps(body).encode()
    return Response(status, [("content-type", "application/x-amz-json-1.0"), ("content-length", str(len(text)))], text)


def error(name: str) -> Response:
    return reply(400, {"__type": f"com.amazonaws.dynamodb.v20120810#{name}", "message": "scripted"})


def deny_writes(operation: str) -> Response | None:
    return error("AccessDeniedException") if operation in WRITES else None


def throttle(operation: str) -> Response | None:
    return error("ThrottlingException") if operation in (*WRITES, "GetItem") and random.random() < 0.8 else None


def miss_items(operation: str) -> Response | None:
    return reply(200, {}) if operation == "GetItem" and random.random() < 0.3 else None


class Store:
    """The store behind all endpoints."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.defect: Defect | None = None
        # The last request that read a carried key: its headers, and the table and key.
        self.carried: tuple[dict[str, str], dict[str, object]] | None = None

    def forward(self, headers: dict[str, str], body: bytes) -> Response:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)) as store:
            store.request("POST", "/", body, headers)
            response = store.getresponse()
            return Response(response.status, response.getheaders(), response.read())

    def respond(self, headers: dict[str, str], body: bytes) -> Response:
        operation, request, defect = headers["x-amz-target"].split(".")[1], json.loads(body), self.defect
        response = (defect(operation) if defect else None) or self.forward(headers, body)
        if operation == "GetItem" and b"carried-" in body and b'"Item"' in response.body:
            self.carried = headers, {"TableName": request["TableName"], "Key": request["Key"]}
        return response

    def lose_carried_key(self) -> None:
        self.carried = None
        if not wait_for(lambda: self.carried, PATIENCE) or self.carried is None:
            raise TimeoutError("no carried key was read")
        headers, key = self.carried
        self.forward({**headers, "x-amz-target": "DynamoDB_20120810.DeleteItem"}, json.dumps(key).encode())


class Endpoint(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, store: Store, port: int = 0) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.store, self.is_dead = store, False
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: object, client_address: object) -> None:
        # The watch hangs up on probes that it no longer needs.
        if not isinstance(sys.exception(), ConnectionError):
            traceback.print_exc()

    def die(self) -> None:
        self.is_dead = True
        self.shutdown()
        self.socket.close()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Endpoint

    def do_POST(self) -> None:
        if self.server.is_dead:
            self.close_connection = True
            return
        headers = {name.lower(): value for name, value in self.headers.items()}
        response = self.server.store.respond(headers, self.rfile.read(int(headers.pop("content-length"))))
        self.send_response_only(response.status)
        for name, value in response.headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.body)

    def log_message(self, format: str, *args: object) -> None:
        pass


class Watch:
    """What the watch has printed, and what its commands have received."""

    def __init__(self, process: "subprocess.Popen[bytes]", root: Path) -> None:
        self.process, self.root, self.reported = process, root, 0

    def verdicts(self) -> list[str]:
        lines = (self.root / "log").read_text().split("\n")[:-1]
        return [line.split()[2] for line in lines if line.startswith("window ")]

    def alarms(self) -> list[dict[str, Any]]:
        """Those since the last report."""
        return [json.loads(line) for line in (self.root / "alarms").read_text().split("\n")[self.reported : -1]]

    def until(self, what: str, condition: Callable[[], object]) -> None:
        if not wait_for(lambda: condition() or self.process.poll() is not None, PATIENCE) or not condition():
            raise TimeoutError(f"waited in vain for {what}")

    def await_alarm(self, key: str, status: str) -> None:
        self.until(f"{key} {status}", lambda: any((one["key"], one["status"]) == (key, status) for one in self.alarms()))

    def persist(self) -> None:
        """Lets the incident last, so that an alarm that flaps or floods would show."""
        wait_for(lambda: self.process.poll() is not None, 12)

    def await_passes(self) -> None:
        before = len(self.verdicts())
        self.until("two passing windows", lambda: self.verdicts()[before:][-2:] == ["pass", "pass"])

    def report(self, name: str, keys: list[str], cause: str = "") -> bool:
        """Waits for the recovery, and compares the alarms with one firing and one resolution of each key."""
        for key in keys:
            self.await_alarm(key, "resolved")
        self.await_passes()
        alarms = self.alarms()
        self.reported += len(alarms)
        changes = [one for one in alarms if one["status"] == "resolved" or one["repeat"] == 0]
        expected = sorted((key, status) for key in keys for status in ("firing", "resolved"))
        findings = [one for one in alarms if one["status"] == "firing" and one["anomaly"]]
        is_met = sorted((one["key"], one["status"]) for one in changes) == expected
        is_met &= all(one in changes or one in findings for one in alarms)
        is_met &= len({one["type"] for one in findings}) == len(findings)
        is_met &= any(cause in one["explanation"] for one in alarms) or not keys
        seen = ", ".join(f"{one['key']} {one['status']} ({one['type']})" for one in changes)
        print(f"{'ok  ' if is_met else 'MISS'} {name}: {seen}; {len(alarms) - len(changes)} updates", flush=True)
        return is_met


def dead_endpoint(watch: Watch, endpoint: Endpoint) -> bool:
    key = f"outage:{endpoint.url}"
    endpoint.die()
    watch.await_alarm(key, "firing")
    watch.persist()
    endpoint.store.lose_carried_key()
    watch.await_alarm("violation", "firing")
    Endpoint(endpoint.store, endpoint.server_port)
    return watch.report("a dead endpoint of three, and data lost meanwhile", [key, "violation"], "carried-")


def defective_store(watch: Watch, store: Store, name: str, defect: Defect, key: str, cause: str = "") -> bool:
    store.defect = defect
    watch.await_alarm(key, "firing")
    watch.persist()
    store.defect = None
    return watch.report(name, [key], cause)


def full_disk(watch: Watch, disk: Path) -> bool:
    def fill() -> bool:
        with contextlib.suppress(OSError), (disk / "filler").open("ab", buffering=0) as filler:
            while filler.write(bytes(4096)):
                pass
        return False

    # The watch frees space when it removes old windows, so the disk is filled again and again.
    watch.until("window firing", lambda: fill() or any(one["key"] == "window" for one in watch.alarms()))
    wait_for(fill, 12)
    (disk / "filler").unlink()
    return watch.report("a full disk", ["window"], "No space left")


def incidents(growler: str, seed: int, store: Store, root: Path) -> bool:
    endpoints = [Endpoint(store) for _ in range(3)]
    (root / "alarms").touch()
    command = [growler, "watch", "--window", "4s", "--rate", "40", "--seed", str(seed), "--no-metrics", "--out", "disk/runs"]
    command += ["--min-sensitivity", "0", "--on-alarm", "cat >> alarms", "--on-resolve", "cat >> alarms"]
    command += [word for endpoint in endpoints for word in ("--endpoint", endpoint.url)]
    with contextlib.chdir(root), started(command, root / "log", root) as process:
        watch = Watch(process, root)
        try:
            results = [
                watch.report("a healthy start", []),
                dead_endpoint(watch, endpoints[0]),
                defective_store(watch, store, "denied writes", deny_writes, "outage", "AccessDeniedException"),
                defective_store(watch, store, "heavy throttling", throttle, "outage", "ThrottlingException"),
                defective_store(watch, store, "a persistent bug", miss_items, "violation"),
                full_disk(watch, root / "disk"),
            ]
        except TimeoutError as why:
            print(f"MISS {why}")
            results = [False]
    results.append(process.returncode == 1)
    print(f"{'ok  ' if results[-1] else 'MISS'} exit code {process.returncode}")
    if not all(results):
        print((root / "log").read_text())
    return all(results)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("growler", type=os.path.abspath)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if not options.in_namespace:
        again = [sys.executable, __file__, *sys.argv[1:], "--in-namespace"]
        os.execvp("unshare", ["unshare", "--user", "--map-root-user", "--mount", *again])
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    with tempfile.TemporaryDirectory(prefix="watch-incidents-") as folder, contextlib.ExitStack() as stack:
        root = Path(folder)
        disk, log = root / "disk", root / "store.log"
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", disk], check=True)
        stack.callback(lambda: subprocess.run(["umount", "--lazy", disk], check=True))
        stack.enter_context(started([options.growler, "store", "--nodes", "1", "--port", str(port)], log, root))
        if not wait_for(lambda: f"http://127.0.0.1:{port}" in log.read_text(), PATIENCE):
            sys.exit(f"the store did not start:\n{log.read_text()}")
        sys.exit(0 if incidents(options.growler, options.seed, Store(port), root) else 1)


if __name__ == "__main__":
    main()
