#!/usr/bin/env python3
"""Measures what a join moves, the memory that it takes, and how long a split of a full partition holds up writes.

Each measurement fills a fresh three-node `growler store`. A join is measured with one and with ten times the data.
Exits with 1 if a join moves more than 1.5 times its share, if its memory grows tenfold, or if an item is missing afterwards.
"""

from __future__ import annotations

import argparse
import json
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ITEM_BYTES = 10_000
BATCH = 25
PORT = 8200  # and the next three
SHARE_MAX = 1.5
JOINS = {
    "leader, by snapshot": "--set partitions=8 --set split-size=off --set snapshot-entries=100",
    "leader, by log": "--set partitions=8 --set split-size=off",
    "quorum": "--store quorum",
}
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


def call(url: str, operation: str, body: dict[str, Any]) -> Any:
    headers = {"X-Amz-Target": f"DynamoDB_20120810.{operation}", **HEADERS}
    with urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), headers), timeout=30) as response:
        return json.load(response)


@dataclass(frozen=True)
class Store:
    growler: str
    data: str
    pid: int
    url: str

    def admin(self, *words: str) -> str:
        command = [self.growler, "store", *words, "--data", self.data]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    def replicas(self) -> dict[tuple[str, str], float]:
        """The share of the hash space that each replica holds, by partition and node."""
        partitions = json.loads(self.admin("map", "--json"))[0]["partitions"]
        return {(p["name"], node): (p["range"][1] - p["range"][0]) % 2**64 / 2**64 for p in partitions for node in p["replicas"]}

    def nodes(self) -> list[Path]:
        lists = Path(f"/proc/{self.pid}/task").glob("*/children")
        return [Path("/proc", child) for children in lists for child in children.read_text().split()]

    def fill(self, items: int) -> None:
        def write(first: int) -> None:
            keys = range(first, min(first + BATCH, items))
            puts = [{"PutRequest": {"Item": {"pk": {"S": f"k{n}"}, "v": {"S": "x" * ITEM_BYTES}}}} for n in keys]
            left = {"items": puts}
            while left:
                try:
                    left = call(self.url, "BatchWriteItem", {"RequestItems": left}).get("UnprocessedItems")
                except urllib.error.HTTPError as error:
                    # A bulk load can outrun the disk. As an SDK would, send it again.
                    if error.code < 500:
                        raise

        with ThreadPoolExecutor(2) as pool:
            list(pool.map(write, range(0, items, BATCH)))


def count(url: str) -> int:
    request, total = {"TableName": "items", "Select": "COUNT"}, 0
    while True:
        page = call(url, "Scan", request)
        total += page["Count"]
        if "LastEvaluatedKey" not in page:
            return total
        request["ExclusiveStartKey"] = page["LastEvaluatedKey"]


def peak_megabytes(process: Path) -> float:
    return int((process / "status").read_text().split("VmHWM:")[1].split()[0]) / 1024


@contextmanager
def filled_store(growler: str, options: list[str], items: int) -> Iterator[Store]:
    with tempfile.TemporaryDirectory(prefix="growler-moves-") as data:
        command = [growler, "store", "--nodes", "3", "--port", str(PORT), "--data", data, *options]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
            try:
                urls = (re.search(r"http://\S+", line) for line in process.stdout or [])
                store = Store(growler, data, process.pid, next(url for url in urls if url)[0])
                call(store.url, "CreateTable", TABLE)
                store.fill(items)
                yield store
            finally:
                process.terminate()


def join(growler: str, case: str, items: int) -> tuple[bool, float]:
    """Whether the join kept to its share and lost nothing, and by how much the memory of a node grew at most."""
    with filled_store(growler, JOINS[case].split(), items) as store:
        before, began = store.replicas(), time.monotonic()
        for node in store.nodes():
            (node / "clear_refs").write_text("5")  # resets the peak
        resident = {node: peak_megabytes(node) for node in store.nodes()}
        url = store.admin("add").split()[1]
        seconds, peak = time.monotonic() - began, max(peak_megabytes(node) - resident.get(node, 0) for node in store.nodes())
        moved = sum(share for replica, share in store.replicas().items() if replica not in before)
        ratio, found = moved / (sum(before.values()) / 4), count(url)
    print(f"{case}, {items * ITEM_BYTES // 10**6} MB: moved {ratio:.2f} times the share in {seconds:.1f} s, "
          f"memory +{peak:.0f} MB, {found} of {items} items", flush=True)
    return ratio <= SHARE_MAX and found == items, peak


def split_and_wait(store: Store) -> None:
    store.admin("split")
    time.sleep(5)  # the replicas copy their rows after the map has changed


def split(growler: str, items: int) -> bool:
    """Splits one partition beside a writer, and returns whether nothing was lost."""
    with filled_store(growler, ["--set", "partitions=1", "--set", "split-size=off"], items) as store, ThreadPoolExecutor() as pool:
        splitting = pool.submit(split_and_wait, store)
        sent, failed, longest, last = 0, 0, 0.0, time.monotonic()
        while not splitting.done():
            sent += 1
            try:
                call(store.url, "PutItem", {"TableName": "items", "Item": {"pk": {"S": f"k{sent % items}"}}})
                longest, last = max(longest, time.monotonic() - last), time.monotonic()
            except urllib.error.HTTPError:
                failed += 1
            time.sleep(0.005)
        splitting.result()
        found = count(store.url)
    print(f"split of {items * ITEM_BYTES // 10**6} MB: longest pause {longest:.2f} s, {failed} of {sent} writes failed, "
          f"{found} of {items} items")
    return found == items


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("growler", help="the growler binary")
    parser.add_argument("--items", type=int, default=3000, help="items of 10 kB in the smaller store")
    options = parser.parse_args()
    is_met = all([split(options.growler, megabytes * 10**6 // ITEM_BYTES) for megabytes in [16, 64]])
    for case in JOINS:
        (small_ok, small), (large_ok, large) = (join(options.growler, case, options.items * n) for n in [1, 10])
        print(f"{case}: ten times the data takes {large / small:.2f} times the memory")
        is_met &= small_ok and large_ok and large < 10 * small
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
