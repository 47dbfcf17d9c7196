#!/usr/bin/env python3
"""Measures whether the memory of the bundled store follows the bytes written.

Each case overwrites the same items in a fresh `growler store`, and reads each node's peak resident memory after a tenth of the
writes and after all of them. Exits with 1 if that of any node has grown more than 1.3 times.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from itertools import product
from pathlib import Path
from typing import Any

RATIO_MAX = 1.3
CLIENTS = 8
# The store wants a signature, but does not verify it.
HEADERS = {
    "Content-Type": "application/x-amz-json-1.0",
    "X-Amz-Date": "20260101T000000Z",
    "Authorization": "AWS4-HMAC-SHA256 Credential=local/20260101/us-east-1/dynamodb/aws4_request, SignedHeaders=host, Signature=0",
}
TABLE = {
    "TableName": "items",
    "BillingMode": "PAY_PER_REQUEST",
    "AttributeDefinitions": [{"AttributeName": "pk", "AttributeType": "S"}],
    "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}],
}


@dataclass(frozen=True)
class Load:
    items: int
    item_bytes: int
    writes: int


MODES = ["leader", "quorum"]
LOADS = {"large": Load(16, 300_000, 10_000), "small": Load(1_000, 1_000, 200_000)}
FAULTS = ["none", "pause"]


def call(link: HTTPConnection, operation: str, body: dict[str, Any]) -> None:
    """Sends a request until it succeeds."""
    deadline = time.monotonic() + 60
    while True:
        link.request("POST", "/", json.dumps(body).encode(), {"X-Amz-Target": f"DynamoDB_20120810.{operation}", **HEADERS})
        response = link.getresponse()
        text = response.read()
        if response.status == 200:
            return
        if time.monotonic() > deadline:
            raise RuntimeError(f"{operation} failed: {text.decode()}")
        time.sleep(0.1)


@contextmanager
def store(growler: str, mode: str, port: int) -> Iterator[list[int]]:
    """Runs a store, and yields the process ids of its nodes, in the order of their names."""
    with tempfile.TemporaryDirectory() as data:
        command = [growler, "store", "--store", mode, "--port", str(port), "--data", data]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            nodes: list[int] = []
            try:
                if not any("Ctrl-C" in line for line in process.stdout or []):
                    raise RuntimeError("the store did not start")
                lists = Path(f"/proc/{process.pid}/task").glob("*/children")
                nodes = sorted((int(pid) for children in lists for pid in children.read_text().split()), key=name_of)
                yield nodes
            finally:
                for node in nodes:
                    os.kill(node, signal.SIGCONT)
                process.send_signal(signal.SIGINT)


def name_of(node: int) -> str:
    words = Path(f"/proc/{node}/cmdline").read_text().split("\0")
    return words[words.index("--name") + 1]


def peak_mib(node: int) -> int:
    return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{node}/status").read_text())[0]) >> 10


def overwrite(port: int, load: Load, numbers: range) -> None:
    def client(first: int) -> None:
        with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as link:
            for number in numbers[first::CLIENTS]:
                item = {"pk": {"S": str(number % load.items)}, "value": {"S": str(number).ljust(load.item_bytes, "x")}}
                call(link, "PutItem", {"TableName": "items", "Item": item})

    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(client, range(CLIENTS)))


def measure(arguments: argparse.Namespace, mode: str, load: Load, fault: str) -> list[tuple[int, int]]:
    """The peak memory of each running node, after a tenth of the writes and after all."""
    writes = int(load.writes * arguments.scale)
    with store(arguments.growler, mode, arguments.port) as nodes:
        with closing(HTTPConnection("127.0.0.1", arguments.port, timeout=60)) as link:
            call(link, "CreateTable", TABLE)
        if fault == "pause":
            os.kill(nodes[-1], signal.SIGSTOP)
        running = nodes[:-1] if fault == "pause" else nodes
        overwrite(arguments.port, load, range(writes // 10))
        before = [peak_mib(node) for node in running]
        overwrite(arguments.port, load, range(writes // 10, writes))
        return list(zip(before, map(peak_mib, running), strict=True))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("growler", help="a release build of growler")
    parser.add_argument("--port", type=int, default=8300, help="the first node's port")
    parser.add_argument("--mode", nargs="+", choices=MODES, default=MODES)
    parser.add_argument("--items", nargs="+", choices=LOADS, default=list(LOADS))
    parser.add_argument("--fault", nargs="+", choices=FAULTS, default=FAULTS, help="pause stops the last node before the writes")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of writes")
    arguments = parser.parse_args()
    worst = 0.0
    for mode, items, fault in product(arguments.mode, arguments.items, arguments.fault):
        peaks = measure(arguments, mode, LOADS[items], fault)
        ratio = max(after / before for before, after in peaks)
        worst = max(worst, ratio)
        sizes = ", ".join(f"{before} to {after}" for before, after in peaks)
        print(f"{mode} mode, {items} items, fault {fault}: {ratio:.2f} times (MiB: {sizes})", flush=True)
    return int(worst > RATIO_MAX)


if __name__ == "__main__":
    sys.exit(main())
