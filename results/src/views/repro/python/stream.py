"""The check for a stream.

A stream keeps each item's changes in order. So once the record of a final marker write has arrived, an earlier record
of that item is lost and not merely late.
"""

from __future__ import annotations

import functools
import time

from model import apply, key_attributes, key_of, plain, target, with_suffix
from rounds import Session
from runtime import Anomaly, Call, Json, show


class Consumer:
    """Reads all shards from the start, parents before their children."""

    def __init__(self, session: Session) -> None:
        url = session.options.streams_endpoint or session.options.endpoint[0]
        self.client = session.connect("dynamodbstreams", url)
        self.arn = session.require("DescribeTable").response["Table"]["LatestStreamArn"]
        self.pool = session.pool
        self.iterators: dict[str, str | None] = {}
        self.positions: dict[str, int] = {}

    def shards(self) -> dict[str, str]:
        """Maps each shard to its parent."""
        shards: dict[str, str] = {}
        start: Json = {}
        for _ in range(1000):
            stream = self.client.describe_stream(StreamArn=self.arn, **start)["StreamDescription"]
            shards.update((shard["ShardId"], shard.get("ParentShardId", "")) for shard in stream.get("Shards", []))
            if not stream.get("LastEvaluatedShardId"):
                return shards
            start = {"ExclusiveStartShardId": stream["LastEvaluatedShardId"]}
        raise RuntimeError("the list of shards does not end")

    def read(self, shard: str) -> list[Json]:
        """Returns a shard's next records."""
        if shard not in self.iterators:
            start = {"StreamArn": self.arn, "ShardId": shard, "ShardIteratorType": "TRIM_HORIZON"}
            self.iterators[shard] = self.client.get_shard_iterator(**start)["ShardIterator"]
        response = self.client.get_records(ShardIterator=self.iterators[shard])
        self.iterators[shard] = response.get("NextShardIterator")
        records: list[Json] = response.get("Records", [])
        for record in records:
            previous, number = self.positions.get(shard, -1), int(record["dynamodb"]["SequenceNumber"])
            if number <= previous:
                raise Anomaly(f"in shard {show(shard)}, SequenceNumber {number} follows {previous}")
            self.positions[shard] = number
        return records

    def poll(self) -> list[Json]:
        """Returns the next records of every unfinished shard whose parent is finished."""
        unfinished = {shard: parent for shard, parent in self.shards().items() if self.iterators.get(shard, "new")}
        ready = [shard for shard, parent in unfinished.items() if parent not in unfinished]
        return [record for records in self.pool.map(self.read, ready) for record in records]


consumer_of = functools.cache(Consumer)


def change(old: Json, new: Json) -> Json:
    """The record that a change has to produce."""
    return {"eventName": "MODIFY" if old and new else "INSERT" if new else "REMOVE", "OldImage": old, "NewImage": new}


def mismatch(item: Json, writes: list[Call], records: list[Json], tried: set[str]) -> tuple[int, str] | None:
    """None if some order of the writes produces the records. Otherwise the fewest records left over, and why."""
    delivered = show(records[0]) if records else "nothing"
    if not writes:
        return (len(records), f"no write explains {delivered}") if records else None
    failures = [(len(records), f"no write that could come next explains {delivered}")]
    if (position := repr((item, [id(write) for write in writes], len(records)))) in tried:
        return failures[0]
    tried.add(position)
    for write in writes:
        new, rest = apply(write.api, write.params, item), [other for other in writes if other is not write]
        if new is None or any(other.received < write.sent for other in rest):
            continue
        matches = records[:1] == [change(item, new)]
        if not matches and new != item:  # A write that changes nothing needs no record.
            failures.append((len(records), f"expected {show(change(item, new))}, but GetRecords returned {delivered}"))
        elif failure := mismatch(new, rest, records[1:] if matches else records, tried):
            failures.append(failure)
        else:
            return None
    return min(failures)


def records_until_marker(session: Session, key: Json) -> list[Json]:
    """Writes a marker to the item, and returns the item's records up to the first marker's."""
    records: list[Json] = []
    start, next_marker, marker = time.monotonic(), 0.0, 0
    while (waited := time.monotonic() - start) < 4 * session.options.settle:
        if waited >= next_marker:  # The marker's own record may be the one that is lost.
            marker, next_marker = marker + 1, 2 * waited + 1
            session.require("PutItem", Item={**key, "marker": {"N": str(marker)}})
        for record in consumer_of(session).poll():
            if key_of(record["dynamodb"]["Keys"]) == key_of(key):
                images = {name: plain(record["dynamodb"].get(name)) for name in ("OldImage", "NewImage")}
                records.append({"eventName": record.get("eventName"), **images})
                if "marker" in images["NewImage"]:
                    return records
        time.sleep(min(0.25, waited))
    raise RuntimeError("the stream did not catch up; raise --settle")


def check_stream(session: Session) -> None:
    """One round, on a fresh item: the stream must hold each change once, in order, with the right images."""
    steps, items = with_suffix([session.case["steps"], session.case["items"]], f"-{session.round}")
    for item in items:
        session.require("PutItem", Item=item)
    session.play(steps, session.send_request)
    first = steps[0][0]["params"]
    records = records_until_marker(session, key_attributes(first.get("Key") or first["Item"]))
    writes = [call for call in session.calls if call.api in ("PutItem", "UpdateItem", "DeleteItem") and not call.error]
    arrived = records[-1]["NewImage"]["marker"]
    writes = [write for write in writes if plain(write.params.get("Item")).get("marker", 0) <= arrived]
    if failure := mismatch({}, writes, records, set()):
        raise Anomaly(f"the stream does not match the writes to item {show(target(first))}: {failure[1]}")
