"""Record data directories of a release's bundled store, each with the responses that the release gave from it."""

import http.client
import json
import os
import random
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]

HEADERS = {
    "Content-Type": "application/x-amz-json-1.0",
    "X-Amz-Date": "20260101T000000Z",
    "Authorization": "AWS4-HMAC-SHA256 Credential=x/20260101/us-east-1/dynamodb/aws4_request, "
    "SignedHeaders=host, Signature=0",
}
EVERY_TYPE: Json = {
    "s": {"S": "größe \u0000"},
    "n": {"N": "-12345678901234567890.5"},
    "b": {"B": "AAH/"},
    "l": {"L": [{"NULL": True}, {"M": {"yes": {"BOOL": True}}}]},
    "ss": {"SS": ["a", "b"]},
    "ns": {"NS": ["1", "2"]},
    "bs": {"BS": ["AA==", "AQ=="]},
}


def wait_for(what: str, condition: Callable[[], bool]) -> None:
    """Poll until the condition holds."""
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(what)
        time.sleep(0.05)


@dataclass
class Store:
    """A running three-node `growler store`."""

    port: int
    nodes: dict[str, int]

    def call(self, operation: str, request: Json, error: str | None = None) -> Json:
        """Send a request to the first node. It must succeed, or fail with the given error."""
        streams = operation in ("DescribeStream", "GetShardIterator", "GetRecords")
        target = f"DynamoDB{'Streams' if streams else ''}_20120810.{operation}"
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        connection.request("POST", "/", json.dumps(request), HEADERS | {"X-Amz-Target": target})
        response = connection.getresponse()
        body: Json = json.load(response)
        connection.close()
        if response.status != 200 and not (error and error in body["__type"]):
            raise RuntimeError(f"{operation} {request}: {body}")
        return body

    def signal(self, number: signal.Signals, *names: str) -> None:
        """Signal the named nodes, or all of them."""
        for name in names or self.nodes:
            os.kill(self.nodes[name], number)


@contextmanager
def running(binary: Path, data: Path, *options: str) -> Iterator[Store]:
    """Run the store on a data directory, and kill -9 its nodes at the end."""
    port = random.randrange(20000, 30000)
    command = [str(binary), "store", "--nodes", "3", "--port", str(port), "--data", str(data), *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            if not (process.stdout and process.stdout.readline()):
                raise RuntimeError("the store did not start")
            nodes = {}
            for pid in subprocess.check_output(["pgrep", "-P", str(process.pid)], text=True).split():
                words = Path(f"/proc/{pid}/cmdline").read_text().split("\0")
                nodes[words[words.index("--name") + 1]] = int(pid)
            # Stopped, the supervisor cannot react to one node's exit by killing the others.
            process.send_signal(signal.SIGSTOP)
            store = Store(port, nodes)
            yield store
            stop(store, signal.SIGKILL)
        finally:
            process.kill()
    shutil.rmtree(data / "logs")
    for name in ("secret", "control.sock"):
        (data / name).unlink(missing_ok=True)


def stop(store: Store, number: signal.Signals) -> None:
    """End all nodes. SIGTERM makes them checkpoint; SIGKILL leaves their logs unapplied."""
    store.signal(number)
    states = [Path(f"/proc/{pid}/stat") for pid in store.nodes.values()]
    wait_for("the nodes to exit", lambda: all(") Z " in state.read_text() for state in states))


def key(number: int) -> Json:
    """The primary key of an item."""
    return {"pk": {"S": f"key-{number % 7}"}, "sk": {"N": str(number)}}


def key_schema(partition: str, sort: str) -> list[Json]:
    """A KeySchema."""
    return [{"AttributeName": partition, "KeyType": "HASH"}, {"AttributeName": sort, "KeyType": "RANGE"}]


def create(store: Store, table: str, indexed: bool = False) -> None:
    """Create a table; an indexed one also has a stream, a TTL attribute and a tag."""
    types = {"pk": "S", "sk": "N"} | ({"v": "N"} if indexed else {})
    request: Json = {
        "TableName": table,
        "KeySchema": key_schema("pk", "sk"),
        "AttributeDefinitions": [{"AttributeName": name, "AttributeType": kind} for name, kind in types.items()],
    }
    if indexed:
        index = {"Projection": {"ProjectionType": "ALL"}}
        request |= {
            "BillingMode": "PAY_PER_REQUEST",
            "LocalSecondaryIndexes": [{"IndexName": "local", "KeySchema": key_schema("pk", "v"), **index}],
            "GlobalSecondaryIndexes": [{"IndexName": "global", "KeySchema": key_schema("v", "sk"), **index}],
            "StreamSpecification": {"StreamEnabled": True, "StreamViewType": "NEW_AND_OLD_IMAGES"},
            "Tags": [{"Key": "team", "Value": "storage"}],
        }
    else:
        request["ProvisionedThroughput"] = {"ReadCapacityUnits": 5, "WriteCapacityUnits": 7}
    store.call("CreateTable", request)
    name = {"TableName": table}
    wait_for(table, lambda: store.call("DescribeTable", name)["Table"]["TableStatus"] == "ACTIVE")
    if indexed:
        store.call("UpdateTimeToLive", {**name, "TimeToLiveSpecification": {"Enabled": True, "AttributeName": "ttl"}})


def write(store: Store, table: str, first: int) -> None:
    """Make every kind of write, including those whose effect differs between releases."""

    def update(number: int, expression: str, value: Json | None = None, error: str | None = None) -> None:
        request: Json = {"TableName": table, "Key": key(number), "UpdateExpression": expression}
        store.call("UpdateItem", request | ({"ExpressionAttributeValues": {":v": value}} if value else {}), error)

    for number in range(first, first + 20):
        store.call("PutItem", {"TableName": table, "Item": key(number) | EVERY_TYPE | {"v": {"N": str(number % 3)}}})
    store.call("DeleteItem", {"TableName": table, "Key": key(first + 1)})
    conditional = {"TableName": table, "Item": key(first + 2), "ConditionExpression": "attribute_not_exists(pk)"}
    store.call("PutItem", conditional, "ConditionalCheckFailed")
    update(0, "ADD v :v", {"N": "10"})
    # Format 1 creates an item for a remove-only update, and allows one more level of nesting.
    update(first + 50, "REMOVE s")
    update(first + 51, "DELETE ss :v", {"SS": ["a"]})
    deep: Json = {"S": "leaf"}
    for _ in range(31):
        deep = {"L": [deep]}
    update(first + 3, "SET l[0] = :v", deep, "Validation")


def read(store: Store) -> list[Json]:
    """Read everything. Each entry has a request and one field of its response."""
    reads = []

    def record(operation: str, request: Json, field: str) -> Any:
        response = store.call(operation, request)
        if operation == "GetShardIterator":
            response = store.call("GetRecords", response)
        reads.append({"operation": operation, "request": request, "field": field, "value": response[field]})
        return response[field]

    for table in record("ListTables", {}, "TableNames"):
        name = {"TableName": table}
        if table == "ledger":
            continue
        items = record("Scan", {**name, "ConsistentRead": True}, "Items")
        for item in items:
            record("GetItem", {**name, "Key": {"pk": item["pk"], "sk": item["sk"]}, "ConsistentRead": True}, "Item")
        description = record("DescribeTable", name, "Table")
        if table == "indexed":
            record("DescribeTimeToLive", name, "TimeToLiveDescription")
            record("ListTagsOfResource", {"ResourceArn": description["TableArn"]}, "Tags")
            for index in ("local", "global"):
                wait_for_index(store, name | {"IndexName": index}, items)
                record("Scan", name | {"IndexName": index}, "Items")
            stream = {"StreamArn": description["LatestStreamArn"]}
            for shard in store.call("DescribeStream", stream)["StreamDescription"]["Shards"]:
                start = {"ShardId": shard["ShardId"], "ShardIteratorType": "TRIM_HORIZON"}
                record("GetShardIterator", stream | start, "Records")
    return reads


def wait_for_index(store: Store, scan: Json, items: list[Json]) -> None:
    """Wait until an index has exactly these items."""
    wait_for("an index", lambda: sorted(map(str, store.call("Scan", scan)["Items"])) == sorted(map(str, items)))


def leave_prepared(store: Store) -> list[Json]:
    """Commit a transaction and freeze the nodes while some participants are still only prepared.

    The planted bug `old-after-commit` delays their commit messages by 300 ms, and changes nothing on disk.
    """
    items = [key(number) for number in range(7)]
    puts = [{"Put": {"TableName": "ledger", "Item": item}} for item in items]
    began = time.monotonic()
    store.call("TransactWriteItems", {"TransactItems": puts, "ClientRequestToken": "fixture"})
    visible = store.call("Scan", {"TableName": "ledger", "ConsistentRead": True})["Count"]
    store.signal(signal.SIGSTOP)
    if not 0 < visible < len(items) or time.monotonic() - began >= 0.3:
        raise RuntimeError("the transaction may have finished before the nodes stopped; use a less busy machine")
    gets = [{"TableName": "ledger", "Key": item, "ConsistentRead": True} for item in items]
    return [{"operation": "GetItem", "request": get, "field": "Item", "value": get["Key"]} for get in gets]


def record_mode(binary: Path, mode: str, out: Path) -> None:
    """Record MODE-stopped after a clean shutdown, then MODE-killed after more writes and kill -9."""
    stopped, killed = out / f"{mode}-stopped", out / f"{mode}-killed"
    # Frequent snapshots, so that part of the log is purged.
    options = ["--set", "snapshot-entries=10"] if mode == "leader" else ["--set", "w=3"]
    with running(binary, stopped, "--store", mode, *options) as store:
        extras = mode == "leader" and int((stopped / "n1/VERSION").read_text().split()[1]) >= 3
        tables = ["items", "dropped"] + (["indexed"] if extras else [])
        for table in tables:
            create(store, table, indexed=table == "indexed")
            write(store, table, 0)
        (stopped / "reads.json").write_text(json.dumps(read(store)))
        stop(store, signal.SIGTERM)

    shutil.copytree(stopped, killed)
    with running(binary, killed, "--store", mode, *(["--bug", "old-after-commit"] if extras else [])) as store:
        # n3 misses what follows, and must catch up from the others after the upgrade.
        store.signal(signal.SIGKILL, "n3")
        scan = {"TableName": "items", "ConsistentRead": True}
        wait_for("a failover", lambda: "Items" in store.call("Scan", scan, "#"))
        wait_for("a failover", lambda: "TableNames" in store.call("ListTables", {}, "#"))
        store.call("DeleteTable", {"TableName": "dropped"})
        tables.remove("dropped")
        for table in ["late"] + (["ledger"] if extras else []):
            create(store, table)
        for table in [*tables, "late"]:
            write(store, table, 100)
        reads = read(store) + (leave_prepared(store) if extras else [])
        (killed / "reads.json").write_text(json.dumps(reads))


def record_data(binary: Path, out: Path) -> None:
    """Record the data directories of both replication modes."""
    for mode in ("leader", "quorum"):
        record_mode(binary, mode, out)
