"""Searches for an order of the calls that explains every response.

A transaction is one atomic operation. A batch is one operation for each item. Real time orders two operations only if
they share an item, because DynamoDB's transactions are serializable and not strictly serializable.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from model import KEY_NAMES, Key, apply, holds, key_of, plain, project, target
from runtime import IN_PROGRESS, Anomaly, Call, Json, show

State = dict[Key, Json]
Effect = Callable[[Json], "Json | None"]
SEARCH_STATES_MAX = 20000


@dataclass(eq=False)
class Operation:
    """An atomic part of a call. An effect maps an item to its successor, or to None if the response rules it out."""

    call: Call
    effects: dict[Key, Effect]
    claim: str
    writes: bool = False


def old_image(item: Json | None) -> Json:
    """Decodes the item that a write found. Some servers return just the key if there was none."""
    return {} if set(item or {}) <= set(KEY_NAMES) else plain(item)


def reading(params: Json, returned: Json | None) -> Effect:
    """A read that returned this item."""
    seen = plain(returned)
    return lambda item: item if project(params, item) == seen else None


def failing(params: Json, response: Json) -> Effect:
    """A write whose condition failed."""
    seen = old_image(response.get("Item"))
    return lambda item: item if not holds(params, item) and seen in ({}, item) else None


def writing(action: str, params: Json, response: Json) -> Effect:
    """A write that succeeded with these return values."""
    wanted, seen = params.get("ReturnValues", "NONE"), old_image(response.get("Attributes"))
    if wanted == "ALL_OLD" and seen and not holds(params, seen):
        condition = show([params["ConditionExpression"], plain(params.get("ExpressionAttributeValues"))])
        raise Anomaly(f"{action} succeeded, but its condition {condition} is false of its ALL_OLD item {show(seen)}")

    def effect(old: Json) -> Json | None:
        new = apply(action, params, old)
        if new is None or wanted == "NONE":
            return new
        image = old if wanted.endswith("OLD") else new
        if wanted.startswith("ALL"):
            return new if seen == image else None
        # UPDATED_OLD and UPDATED_NEW may return part of a list or map.
        return new if all(isinstance(v, (list, dict)) or image.get(k) == v for k, v in seen.items()) else None

    return effect


def batch_operations(call: Call) -> Iterator[Operation]:
    """One operation for each item that a batch processed."""
    ((table, asked),) = call.params["RequestItems"].items()
    if call.api == "BatchWriteItem":
        unprocessed = call.response.get("UnprocessedItems", {}).get(table, [])
        left = [target(params) for write in unprocessed for params in write.values()]
        writes = {target(params): writing(action, params, {}) for write in asked for action, params in write.items()}
        if len(writes.keys() & left) != len(left):
            raise Anomaly("UnprocessedItems lists a write twice, or one that was not requested")
        yield from (Operation(call, {key: writes[key]}, "succeeded", True) for key in writes.keys() - left)
        return
    keys = {key_of(key) for key in asked["Keys"]}
    left = [key_of(key) for key in call.response.get("UnprocessedKeys", {}).get(table, {}).get("Keys", [])]
    items = call.response.get("Responses", {}).get(table, [])
    found = {key_of(item): item for item in items}
    if len(keys & {*found, *left}) != len(items) + len(left):
        raise Anomaly("BatchGetItem lists a key twice, or one that was not requested")
    for key in keys.difference(left):
        yield Operation(call, {key: reading(asked, found.get(key))}, f"returned {show(plain(found.get(key)))}")


def transaction_operations(call: Call, calls: list[Call]) -> Iterator[Operation]:
    """All TransactWriteItems with one token are one operation."""
    actions = [action for entry in call.params["TransactItems"] for action in entry.items()]
    token = call.params["ClientRequestToken"]
    attempts = [other for other in calls if other.params.get("ClientRequestToken") == token]
    accepted = [other for other in attempts if not other.error]
    if all(other.error == IN_PROGRESS for other in attempts):
        raise RuntimeError("the outcome of a transaction is unknown")
    if any(other.params != accepted[0].params for other in accepted):
        raise Anomaly("two different transactions with the same ClientRequestToken both succeeded")
    if accepted and call is accepted[0]:
        whole = replace(call, sent=min(other.sent for other in attempts))
        effects = {target(params): writing(action, params, {}) for action, params in actions}
        conditions = [
            [*target(params), params["ConditionExpression"], plain(params.get("ExpressionAttributeValues"))]
            for _, params in actions
            if "ConditionExpression" in params
        ]
        yield Operation(whole, effects, f"succeeded with the conditions {show(conditions)}", True)
    elif len(attempts) == 1 and (reasons := call.response.get("CancellationReasons")):
        if len(reasons) != len(actions):
            raise Anomaly(f"a transaction of {len(actions)} actions has {len(reasons)} CancellationReasons")
        for (_, params), reason in zip(actions, reasons, strict=True):
            if reason.get("Code") == "ConditionalCheckFailed":
                yield Operation(call, {target(params): failing(params, reason)}, "reported a failed condition")


def operations_of(calls: list[Call]) -> Iterator[Operation]:
    """The operations of all calls except Query and Scan. A rejected call has none, so it must have no effect."""
    for call in calls:
        params, response = call.params, call.response
        returned = show(plain(response.get("Item") or response.get("Attributes")))
        if call.api == "TransactWriteItems":
            yield from transaction_operations(call, calls)
        elif call.error == "ConditionalCheckFailedException":
            claim = f"reported a failed condition and returned {returned}"
            yield Operation(call, {target(params): failing(params, response)}, claim)
        elif call.error:
            continue
        elif call.api.startswith("Batch"):
            yield from batch_operations(call)
        elif call.api == "TransactGetItems":
            gets = [entry["Get"] for entry in params["TransactItems"]]
            items = [entry.get("Item") for entry in response.get("Responses", [])]
            if len(items) != len(gets):
                raise Anomaly(f"TransactGetItems returned {len(items)} responses for {len(gets)} keys")
            effects = {target(get): reading(get, item) for get, item in zip(gets, items, strict=True)}
            yield Operation(call, effects, f"returned {show([plain(item) for item in items])}")
        elif call.api == "GetItem":
            yield Operation(call, {target(params): reading(params, response.get("Item"))}, f"returned {returned}")
        elif call.api in ("PutItem", "UpdateItem", "DeleteItem"):
            claim = "succeeded"
            if "ConditionExpression" in params:
                values = plain(params.get("ExpressionAttributeValues"))
                claim += f" on condition {show(params['ConditionExpression'])} with {show(values)}"
            if "ReturnValues" in params:
                claim += f" and returned {returned} as {params['ReturnValues']}"
            yield Operation(call, {target(params): writing(call.api, params, response)}, claim, True)


def find_order(operations: list[Operation], initial: State) -> None:
    """Raises Anomaly if it has tried every order and none fits. A search that grows too large proves nothing."""
    earlier = {
        op: {other for other in operations if other.call.received < op.call.sent and other.effects.keys() & op.effects}
        for op in operations
    }
    stack = [(frozenset(operations), initial)]
    visited: set[tuple[frozenset[Operation], str]] = set()
    closest = (len(operations) + 1, "")
    while stack:
        pending, state = stack.pop()
        if not pending or len(visited) > SEARCH_STATES_MAX:
            return
        if (pending, repr(state)) in visited:
            continue
        visited.add((pending, repr(state)))
        successors = []
        for op in (op for op in reversed(operations) if op in pending and not earlier[op] & pending):
            after = {key: new for key, effect in op.effects.items() if (new := effect(state[key])) is not None}
            if len(after) < len(op.effects):
                if len(pending) <= closest[0]:
                    key = min(op.effects.keys() - after)
                    expected = f"be {show(state[key])}" if state[key] else "not exist"
                    closest = (len(pending), f"item {show(key)} should {expected}, but {op.call.api} {op.claim}")
            elif op.writes:
                successors.append((pending - {op}, {**state, **after}))
            else:  # A read that fits now loses nothing by going first.
                successors = [(pending - {op}, state)]
                break
        stack += successors
    raise Anomaly(f"no order of these requests explains the responses. In the closest order, {closest[1]}")


def check_order(operations: list[Operation], items: list[Json]) -> None:
    """Checks each group of items that transactions connect, starting from these items."""
    initial = {key_of(item): plain(item) for item in items}
    groups: list[set[Key]] = []
    for op in operations:
        joined = set(op.effects).union(*(keys for keys in groups if keys & op.effects.keys()))
        groups = [keys for keys in groups if not keys & joined] + [joined]
    for keys in groups:
        find_order([op for op in operations if keys & op.effects.keys()], {key: initial.get(key, {}) for key in keys})
