"""The check for strongly consistent Query and Scan, on the table or a local index."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from items import read_back, restore
from model import KEY_NAMES, holds, key_attributes, key_of, plain, project
from ordering import Operation, check_order, operations_of
from rounds import Session
from runtime import Anomaly, Call, Json, show

# An item that moves within an index may end several pages, once for each write.
CURSOR_REPEATS_MAX = 20


def schema_of(session: Session, params: Json) -> Json:
    """The definition of the index or table that a request reads."""
    table: Json = session.case["table"]
    indexes: list[Json] = table.get("LocalSecondaryIndexes", []) + table.get("GlobalSecondaryIndexes", [])
    for request in session.case["set_up"]:
        indexes += [update["Create"] for update in request["params"].get("GlobalSecondaryIndexUpdates", [])]
    return {index["IndexName"]: index for index in indexes}[params["IndexName"]] if "IndexName" in params else table


def key_names(schema: Json) -> list[str]:
    """The partition key's name, then the sort key's if there is one."""
    return [part["AttributeName"] for part in schema["KeySchema"]]


def entry_for(schema: Json, params: Json, item: Json) -> Json:
    """What a Query or Scan has to return for an item: {} if nothing."""
    indexed = all(name in item for name in key_names(schema))
    if not (indexed and holds(params, item, "KeyConditionExpression") and holds(params, item, "FilterExpression")):
        return {}
    projection = schema.get("Projection", {"ProjectionType": "ALL"})
    explicit = "ProjectionExpression" in params or params.get("Select") == "ALL_ATTRIBUTES"
    if explicit or projection["ProjectionType"] == "ALL":
        return project(params, item)
    names = [*KEY_NAMES, *key_names(schema), *projection.get("NonKeyAttributes", [])]
    return {name: value for name, value in item.items() if name in names}


def check_page(session: Session, page: Call) -> None:
    """Checks the rules that hold for every page, whatever is written concurrently."""
    params, items, cursor = page.params, page.response.get("Items", []), page.response.get("LastEvaluatedKey")
    names = key_names(schema_of(session, params))
    if len(items) > params.get("Limit", len(items)):
        raise Anomaly(f"{page.api} returned {len(items)} items with Limit {params['Limit']}")
    count, scanned = (page.response.get(name, len(items)) for name in ("Count", "ScannedCount"))
    if count != len(items) or scanned < count:
        raise Anomaly(f"{page.api} returned {len(items)} items with Count {count} and ScannedCount {scanned}")
    # A server may do without the index key in its cursors, unless that is what the finding is about.
    for name in [*key_names(session.case["table"]), *(names if session.case["exact_cursor"] else [])]:
        if cursor and name not in cursor:
            raise Anomaly(f"LastEvaluatedKey {show(cursor)} lacks the key attribute {name}")
    if cursor and len(items) == params.get("Limit") and key_of(cursor) != key_of(items[-1]):
        raise Anomaly(f"LastEvaluatedKey {show(cursor)} is not the last item of a full page")
    if page.api == "Query" and len(names) == 2:
        order = [plain(item)[names[1]] for item in [params.get("ExclusiveStartKey", {}), *items] if names[1] in item]
        if order != sorted(order, reverse=not params.get("ScanIndexForward", True)):
            raise Anomaly(f"the sort keys of a Query's ExclusiveStartKey and page are out of order: {show(order)}")


def read_pages(session: Session, request: Json, delete_after: int = 0) -> Call | None:
    """Reads all pages of all segments, and returns them as one call. None if a page was rejected.

    After page number `delete_after`, it deletes the item at LastEvaluatedKey.
    """
    pages: list[Call] = []
    for segment in range(request["params"].get("TotalSegments", 1)):
        params = {**request["params"], **({"Segment": segment} if "Segment" in request["params"] else {})}
        while True:
            page = session.send(request["api"], params, request["node"])
            if page.error:
                return None
            check_page(session, page)
            pages.append(page)
            if not (cursor := page.response.get("LastEvaluatedKey")):
                break
            if sum(earlier.response.get("LastEvaluatedKey") == cursor for earlier in pages) > CURSOR_REPEATS_MAX:
                raise Anomaly(f"the pages do not end: {page.api} keeps returning LastEvaluatedKey {show(cursor)}")
            if len(pages) > 1000:
                raise RuntimeError("the pages do not end")
            if len(pages) == delete_after:
                session.require("DeleteItem", Key=key_attributes(cursor))
            params = {**params, "ExclusiveStartKey": cursor}
    items = [item for page in pages for item in page.response.get("Items", [])]
    return replace(pages[0], response={"Items": items}, received=pages[-1].received)


def page_operations(session: Session, read: Call, others: list[Operation]) -> Iterator[Operation]:
    """One read of each item: the pages are not a snapshot."""
    schema, items = schema_of(session, read.params), read.response["Items"]
    keys = {key_of(item) for item in items + session.case["items"]}.union(*(op.effects for op in others))
    if "IndexName" in read.params:  # An item that moves within an index may be missed, or seen twice.
        racing = [op for op in others if op.writes and op.call.sent <= read.received and read.sent <= op.call.received]
        keys.difference_update(*(op.effects for op in racing))
    for key in keys:
        found = [plain(item) for item in items if key_of(item) == key]
        if len(found) > 1:
            raise Anomaly(f"{read.api} returned item {show(key)} {len(found)} times")
        entry = found[0] if found else {}

        def effect(item: Json, entry: Json = entry) -> Json | None:
            return item if entry_for(schema, read.params, item) == entry else None

        yield Operation(read, {key: effect}, f"returned {show(entry)}" if entry else "did not return it")


def check_pages(session: Session) -> None:
    """One round: the pages must hold each matching item once, as it was at some time during the read."""
    reads: list[Call] = []
    # Many servers lose their place when the item at LastEvaluatedKey is deleted between two pages. Starting over
    # shows only if an earlier item is left, so the page varies.
    delete_after = 1 + session.round // 2 % 3 if session.case["delete_cursor"] and session.round % 2 == 0 else 0

    def send(request: Json) -> None:
        if request["api"] not in ("Query", "Scan"):
            session.send_request(request)
        elif read := read_pages(session, request, delete_after):
            reads.append(read)

    session.play(session.case["steps"], send)
    read_back(session)
    others = list(operations_of(session.calls))
    check_order(others + [op for read in reads for op in page_operations(session, read, others)], session.case["items"])
    restore(session)
