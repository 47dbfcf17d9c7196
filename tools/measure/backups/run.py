#!/usr/bin/env python3
"""Drives global tables and backups of the bundled store with boto3, and measures restores from the archive alone.

For one and ten times the data, it fills a store, deletes all its data directories, and restores into a new store from a backup and
to a point in time. Exits with 1 if a response is wrong, or if ten times the data takes more than twelve times as long.
Needs: pip install boto3
"""

from __future__ import annotations

import argparse
import hashlib
import json
import re
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime, timezone
from typing import Any

import boto3
from botocore.exceptions import ClientError

PORT = 8300  # and the next two
ITEM_BYTES = 1000
BATCH = 25
RATIO_MAX = 12


@contextmanager
def store(growler: str, *options: str) -> Iterator[list[Any]]:
    """A client of each of three nodes. The data directories are deleted afterwards."""
    with tempfile.TemporaryDirectory(prefix="growler-backups-") as data:
        command = [growler, "store", "--port", str(PORT), "--data", data, *options]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
            try:
                found = (re.search(r"(http://\S+) ?(\S*)", line) for line in process.stdout or [])
                nodes = (node for node in found if node)
                session = boto3.Session("growler", "growler")
                yield [session.client("dynamodb", node[2] or "us-east-1", endpoint_url=node[1]) for _, node in zip(range(3), nodes, strict=False)]
            finally:
                process.terminate()


def wait(what: str, is_so: Callable[[], object]) -> None:
    deadline = time.monotonic() + 600
    while not is_so():
        assert time.monotonic() < deadline, f"waited too long for {what}"
        time.sleep(0.02)


def error_of(call: Callable[..., Any], **arguments: Any) -> str | None:
    try:
        call(**arguments)
    except ClientError as error:
        return str(error.response["Error"]["Code"])
    return None


def active(client: Any, table: str) -> Any:
    wait(f"table {table}", lambda: not error_of(client.describe_table, TableName=table))
    wait(f"table {table}", lambda: client.describe_table(TableName=table)["Table"]["TableStatus"] == "ACTIVE")
    return client.describe_table(TableName=table)["Table"]


def create(client: Any, table: str) -> None:
    client.create_table(
        TableName=table,
        BillingMode="PAY_PER_REQUEST",
        AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}],
        KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
    )
    active(client, table)


def check_global_tables(growler: str) -> None:
    with store(growler, "--regions", "3", "--nodes", "1") as clients:
        east, west, europe = clients
        others, key = [client.meta.region_name for client in (west, europe)], {"k": {"S": "x"}}

        create(east, "eventual")
        east.put_item(TableName="eventual", Item=key)
        east.update_table(TableName="eventual", ReplicaUpdates=[{"Create": {"RegionName": others[0]}}])
        assert active(east, "eventual")["Replicas"] == [{"RegionName": others[0], "ReplicaStatus": "ACTIVE"}]
        assert active(west, "eventual")["GlobalTableVersion"] == "2019.11.21"
        assert west.get_item(TableName="eventual", Key=key, ConsistentRead=True)["Item"] == key
        west.delete_item(TableName="eventual", Key=key)
        wait("the deletion", lambda: "Item" not in east.get_item(TableName="eventual", Key=key))
        with urllib.request.urlopen(f"{east.meta.endpoint_url}/growler/conflicts/eventual", timeout=30) as response:
            assert json.load(response) == {"Conflicts": [], "Next": None}
        east.update_table(TableName="eventual", ReplicaUpdates=[{"Delete": {"RegionName": others[0]}}])
        assert "Replicas" not in active(east, "eventual")

        create(east, "strong")
        creations = [{"Create": {"RegionName": region}} for region in others]
        east.update_table(TableName="strong", ReplicaUpdates=creations, MultiRegionConsistency="STRONG")
        assert [active(client, "strong")["MultiRegionConsistency"] for client in clients] == ["STRONG"] * 3
        west.put_item(TableName="strong", Item=key)
        assert europe.get_item(TableName="strong", Key=key, ConsistentRead=True)["Item"] == key
        assert error_of(east.transact_get_items, TransactItems=[{"Get": {"TableName": "strong", "Key": key}}]) == "ValidationException"
        east.update_table(TableName="strong", ReplicaUpdates=[{"Delete": {"RegionName": region}} for region in others])
        assert "Replicas" not in active(east, "strong")
    print("global tables: ok", flush=True)


def fill(client: Any, items: int, generation: str) -> None:
    for first in range(0, items, BATCH):
        keys = range(first, min(first + BATCH, items))
        left = {"items": [{"PutRequest": {"Item": {"k": {"S": f"k{n}"}, "v": {"S": generation * ITEM_BYTES}}}} for n in keys]}
        while left:
            left = client.batch_write_item(RequestItems=left)["UnprocessedItems"]


def digest(client: Any, table: str) -> tuple[int, int]:
    """The number of items, and a hash of them in any order."""
    count, total = 0, 0
    for page in client.get_paginator("scan").paginate(TableName=table, ConsistentRead=True):
        for item in page["Items"]:
            count, total = count + 1, total ^ int(hashlib.sha256(json.dumps(item, sort_keys=True).encode()).hexdigest(), 16)
    return count, total


def archive_table(client: Any, items: int) -> tuple[str, datetime, list[tuple[int, int]]]:
    """A backup, a later time, and the table's digest at each."""
    create(client, "items")
    enabled = {"PointInTimeRecoveryEnabled": True, "RecoveryPeriodInDays": 7}
    client.update_continuous_backups(TableName="items", PointInTimeRecoverySpecification=enabled)
    fill(client, items, "a")
    digests = [digest(client, "items")]
    arn = client.create_backup(TableName="items", BackupName="first")["BackupDetails"]["BackupArn"]
    fill(client, items // 2, "b")
    digests.append(digest(client, "items"))
    time.sleep(1)  # boto3 may round the time to a second
    then = datetime.now(timezone.utc)
    time.sleep(1)
    fill(client, items // 10, "c")
    wait("the backup", lambda: client.describe_backup(BackupArn=arn)["BackupDescription"]["BackupDetails"]["BackupStatus"] == "AVAILABLE")
    window = client.describe_continuous_backups(TableName="items")["ContinuousBackupsDescription"]["PointInTimeRecoveryDescription"]
    assert window["RecoveryPeriodInDays"] == 7 and window["EarliestRestorableDateTime"] < then < window["LatestRestorableDateTime"]
    client.delete_table(TableName="items")  # archives the last changes
    return arn, then, digests


def measure(growler: str, items: int, rounds: int) -> dict[str, float]:
    """The median seconds of each kind of restore."""
    with tempfile.TemporaryDirectory(prefix="growler-archive-") as archive:
        with store(growler, "--archive", archive) as (client, *_):
            arn, then, digests = archive_table(client, items)
        sources: dict[str, tuple[str, dict[str, Any]]] = {
            "from a backup": ("restore_table_from_backup", {"BackupArn": arn}),
            "to a point in time": ("restore_table_to_point_in_time", {"SourceTableName": "items", "RestoreDateTime": then}),
        }
        seconds: dict[str, list[float]] = {kind: [] for kind in sources}
        for _ in range(rounds):
            for (kind, (call, source)), expected in zip(sources.items(), digests, strict=True):
                with store(growler, "--archive", archive) as (client, *_):
                    assert client.list_tables()["TableNames"] == []
                    began = time.monotonic()
                    assert getattr(client, call)(TargetTableName="copy", **source)["TableDescription"]["TableStatus"] == "CREATING"
                    assert not active(client, "copy")["RestoreSummary"]["RestoreInProgress"]
                    seconds[kind].append(time.monotonic() - began)
                    assert digest(client, "copy") == expected and expected[0] == items, kind
        with store(growler, "--archive", archive) as (client, *_):
            assert [backup["BackupArn"] for backup in client.list_backups(TableName="items")["BackupSummaries"]] == [arn]
            assert client.delete_backup(BackupArn=arn)["BackupDescription"]["BackupDetails"]["BackupStatus"] == "DELETED"
            assert error_of(client.describe_backup, BackupArn=arn) == "BackupNotFoundException"
    return {kind: statistics.median(times) for kind, times in seconds.items()}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("growler", help="the growler binary")
    parser.add_argument("--items", type=int, default=10_000, help="items of 1 kB in the smaller table")
    parser.add_argument("--rounds", type=int, default=3, help="restores of each kind and size")
    options = parser.parse_args()
    check_global_tables(options.growler)
    small, large = (measure(options.growler, options.items * n, options.rounds) for n in (1, 10))
    for kind in small:
        print(f"{kind}: {small[kind]:.2f} s for {options.items} items, {large[kind]:.2f} s for ten times as many, ratio {large[kind] / small[kind]:.1f}")
    return 0 if all(large[kind] <= RATIO_MAX * small[kind] for kind in small) else 1


if __name__ == "__main__":
    sys.exit(main())
