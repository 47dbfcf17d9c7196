"""The check for a global secondary index, which is eventually consistent."""

from __future__ import annotations

import time

from items import encode_key, restore, written_keys
from model import Key, key_attributes, key_of, plain
from pages import entry_for, key_names, read_pages, schema_of
from rounds import Session
from runtime import Anomaly, Json, show


def lasting_difference(session: Session, request: Json, table: dict[Key, Json], keys: set[Key]) -> dict[Key, str]:
    """Polls the index for --settle seconds. Returns the items (of `keys`, if any) that were wrong every time."""
    schema = schema_of(session, request["params"])
    deadline, logged, pause = time.monotonic() + session.options.settle, len(session.calls), 0.01
    while True:
        del session.calls[logged:]
        last = time.monotonic() > deadline
        if read := read_pages(session, request):
            wrong = {}
            for key in keys or {*table, *map(key_of, read.response["Items"])}:
                found = [plain(item) for item in read.response["Items"] if key_of(item) == key]
                entry = entry_for(schema, request["params"], table.get(key, {}))
                if found != (expected := [entry] if entry else []):
                    wrong[key] = f"for item {show(key)} the index returns {show(found)} instead of {show(expected)}"
            if last or not wrong:
                return wrong
            keys = set(wrong)
        elif last:
            raise RuntimeError(session.rejected[request["api"]])
        time.sleep(pause)
        pause = min(1, pause * 1.5)


def compare_index(session: Session, request: Json) -> None:
    """Raises Anomaly if an entry stays wrong long after a later write to its partition has reached the index."""
    table = {key_of(item): plain(item) for item in session.case["items"]}
    for key in written_keys(session):
        table[key] = plain(session.require("GetItem", Key=encode_key(key), ConsistentRead=True).response.get("Item"))
    if not (wrong := lasting_difference(session, request, table, set())):
        return
    key, schema = min(wrong), schema_of(session, request["params"])
    index_key = key_names(schema)[0]
    place = request["params"].get("ExpressionAttributeValues", {}).get(f":{index_key}", {"S": "marker"})
    marker = {**encode_key((key[0], "marker")), index_key: place, "v": {"N": "0"}}
    table[key_of(marker)] = plain(marker)
    session.require("PutItem", Item=marker)
    in_view = entry_for(schema, request["params"], plain(marker))
    if not in_view or lasting_difference(session, request, table, {key_of(marker)}):
        raise RuntimeError(f"{wrong[key]}, but it may only be lagging; raise --settle")
    if wrong := lasting_difference(session, request, table, {key}):
        raise Anomaly(f"{wrong[key]}, {session.options.settle:g} s after a later write reached it")
    session.require("DeleteItem", Key=key_attributes(marker))


def check_global_index(session: Session) -> None:
    """One round: the index must converge to the table, both before and after the writes."""
    steps = session.case["steps"]
    reads = [request for step in steps for request in step if "IndexName" in request["params"]]
    for request in reads:
        compare_index(session, request)
    session.play([[request for request in step if request not in reads] for step in steps], session.send_request)
    for request in reads:
        compare_index(session, request)
    restore(session)
