"""Reads a table's stream, and compares each item's records with those that its writes must cause."""

from __future__ import annotations

import time
from dataclasses import dataclass

from aspects import canonical
from runtime import BUSY, Call, Connection, Json


class Rejected(Exception):
    """A request to the stream failed. It is the connection's last call."""


class WrongRecord(Exception):
    """The arguments are the record that was due and the one that came. Each may be None."""


@dataclass
class Shard:
    """How far a shard has been read."""

    parent: str
    iterator: str = ""
    is_closed: bool = False
    sequence: str = ""
    last: Json | None = None
    repeats_last: bool = False


def owed_after(due: list[Json], delivered: list[Json]) -> Json | None:
    """The first record of one item that must still arrive. Raises WrongRecord if those so far do not fit."""

    def owed(positions: set[int]) -> Json | None:
        return next((one["record"] for one in due[max(positions) :] if not one["is_optional"]), None)

    positions = {0}
    for record in delivered:
        reachable = set(positions)
        for at, one in enumerate(due):
            if at in reachable and one["is_optional"]:
                reachable.add(at + 1)
        if not (matched := {at + 1 for at in reachable if at < len(due) and due[at]["record"] == record}):
            raise WrongRecord(owed(positions), record)
        positions = matched
    return owed(positions)


class StreamReader:
    """Reads all shards of one stream, parents before their children."""

    def __init__(self, session: Connection, table: str) -> None:
        self.session = session
        url = session.options.streams_endpoint or session.options.endpoint[0]
        self.client = session.connect("dynamodbstreams", url)
        self.arn = session.require("DescribeTable", TableName=table).response["Table"]["LatestStreamArn"]
        session.calls.pop()
        self.shards: dict[str, Shard] = {}
        self.delivered: list[Json] = []

    def call(self, api: str, **params: object) -> Call:
        """Sends a request, again if it is throttled."""
        for _ in range(100):
            if (call := self.session.exchange(self.client, api, params)).error not in BUSY:
                break
            time.sleep(0.2)
        if call.error:
            self.session.calls.append(call)
            raise Rejected(f"{api} failed with {call.error}")
        return call

    def describe(self) -> None:
        """Learns of new shards."""
        start: Json = {}
        for _ in range(1000):
            stream = self.call("DescribeStream", StreamArn=self.arn, **start).response["StreamDescription"]
            for shard in stream.get("Shards", []):
                self.shards.setdefault(shard["ShardId"], Shard(shard.get("ParentShardId", "")))
            if not stream.get("LastEvaluatedShardId"):
                return
            start = {"ExclusiveStartShardId": stream["LastEvaluatedShardId"]}
        raise RuntimeError("the list of shards does not end")

    def open(self, name: str, kind: str) -> None:
        """Replaces a shard's iterator. A sequence number is that of its last record."""
        shard, start = self.shards[name], {"ShardIteratorType": kind}
        if kind != "LATEST" and not shard.sequence:
            start = {"ShardIteratorType": "TRIM_HORIZON"}
        elif kind != "LATEST":
            shard.repeats_last = kind == "AT_SEQUENCE_NUMBER"
            kind = kind if shard.repeats_last else "AFTER_SEQUENCE_NUMBER"
            start = {"ShardIteratorType": kind, "SequenceNumber": shard.sequence}
        call = self.call("GetShardIterator", StreamArn=self.arn, ShardId=name, **start)
        shard.iterator = call.response["ShardIterator"]
        if start["ShardIteratorType"] != "TRIM_HORIZON":
            self.session.calls.append(call)

    def read(self, shard: Shard) -> None:
        """Reads one page of a shard."""
        call = self.call("GetRecords", ShardIterator=shard.iterator)
        shard.iterator = call.response.get("NextShardIterator", "")
        shard.is_closed = not shard.iterator
        self.session.calls += [call] if call.response.get("Records") else []
        for entry in call.response.get("Records", []):
            change, sequence = entry["dynamodb"], entry["dynamodb"].get("SequenceNumber", "")
            images = {name: change[name] for name in ("Keys", "OldImage", "NewImage") if change.get(name)}
            record = canonical({"EventName": entry.get("eventName"), **images})
            if shard.repeats_last and (sequence, record) != (shard.sequence, shard.last):
                raise WrongRecord(shard.last, record)
            if not shard.repeats_last:
                if sequence and shard.sequence and int(sequence) <= int(shard.sequence):
                    raise WrongRecord(None, record)
                self.delivered.append(record)
            shard.sequence, shard.last, shard.repeats_last = sequence, record, False

    def poll(self, iterator: str | None, due: list[Json], seconds: float) -> Json | None:
        """Reads until all records that are due have arrived. Returns one that has not, if the time ends first."""
        for name in [name for name, shard in self.shards.items() if iterator and not shard.is_closed]:
            self.open(name, str(iterator))
        deadline, due = time.monotonic() + seconds, canonical(due)
        while True:
            self.describe()
            for name, shard in self.shards.items():
                if not shard.is_closed and (shard.parent not in self.shards or self.shards[shard.parent].is_closed):
                    if not shard.iterator:
                        self.open(name, "TRIM_HORIZON")
                    self.read(shard)
            owed = None
            for key in [record.get("Keys") for record in [*(one["record"] for one in due), *self.delivered]]:
                of_item = [one for one in due if one["record"]["Keys"] == key]
                owed = owed_after(of_item, [record for record in self.delivered if record.get("Keys") == key]) or owed
            if not owed or time.monotonic() > deadline:
                return owed
            time.sleep(0.25)
