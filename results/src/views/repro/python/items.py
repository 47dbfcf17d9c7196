"""The check for single-item requests, batches and transactions."""

from __future__ import annotations

from model import KEY_NAMES, Key, key_of, target
from ordering import check_order, operations_of
from rounds import Session
from runtime import Json


def encode_key(key: Key) -> Json:
    """A primary key as a request takes it."""
    return {name: {"S": value} for name, value in zip(KEY_NAMES, key, strict=False)}


def written_keys(session: Session) -> list[Key]:
    """The items that this round tried to write, successfully or not."""
    writes: list[Json] = []
    for call in session.calls:
        if call.api in ("PutItem", "UpdateItem", "DeleteItem"):
            writes.append(call.params)
        elif call.api in ("TransactWriteItems", "BatchWriteItem"):
            entries = call.params.get("TransactItems") or call.params["RequestItems"][session.table]
            writes += [params for entry in entries for params in entry.values()]
    return sorted({target(params) for params in writes})


def read_back(session: Session) -> None:
    """Reads what the round wrote, which exposes lost writes and rejected writes that were applied."""
    for key in written_keys(session):
        session.require("GetItem", Key=encode_key(key), ConsistentRead=True)


def restore(session: Session) -> None:
    """Restores the initial items for the next round."""
    initial = {key_of(item): item for item in session.case["items"]}
    for key in written_keys(session):
        if key in initial:
            session.require("PutItem", Item=initial[key])
        else:
            session.require("DeleteItem", Key=encode_key(key))


def check_items(session: Session) -> None:
    """One round: some order of the requests must explain all responses and the final items."""
    session.play(session.case["steps"], session.send_request)
    read_back(session)
    check_order(list(operations_of(session.calls)), session.case["items"])
    restore(session)
