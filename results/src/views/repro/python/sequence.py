"""Sends a counterexample's requests in order, and checks the response to the last."""

from __future__ import annotations

import json
import time
import uuid

from aspects import CANCELED, aspect_of, is_wrong, items_of, members_of, unordered, verdict, without
from records import Rejected, StreamReader, WrongRecord
from runtime import BUSY, LOST_CONNECTION, Call, Connection, Json, run, show

# The start of every table name in CASE. Each run of the script replaces it.
TABLE_PREFIX = "repro-table-"
PAGES_MAX = 256
# One replica of a global index may lag behind another, so a read of one must be wrong this many times in a row.
CONFIRMATIONS = 12
TRANSIENT_REASONS = {"ProvisionedThroughputExceeded", "ThrottlingError", "TransactionConflict"}
# How growler names the errors that are no regular response.
BREAKDOWNS = ("http-5", "connection-lost", "truncated-answer")


class Breakdown(RuntimeError):
    """The server answered a request with an internal error, or closed the connection."""


class Regular(Exception):
    """A request that had ended irregularly now ended otherwise, so the rest of the case does not apply."""


def deliver(session: Connection, api: str, params: Json) -> Call:
    """Sends a request, again if it was throttled. A rejection for what it says is its response."""
    for _ in range(100):
        try:
            call = session.exchange(session.clients[0], api, params)
        except LOST_CONNECTION as error:
            session.calls.append(Call(api, params, {}, "connection-lost", 0, {}, 0, 0))
            raise Breakdown(f"{api} lost its connection, so its outcome is unknown") from error
        codes = {reason.get("Code") for reason in members_of(call)} if call.error == CANCELED else set()
        # 501 says that the request is not supported.
        if call.status >= 500 and call.status != 501:
            session.calls.append(call)
            raise Breakdown(f"{api} failed with {call.error}, so its outcome is unknown")
        if call.error not in BUSY and not codes & TRANSIENT_REASONS:
            session.calls.append(call)
            return call
        time.sleep(0.2)
    raise RuntimeError(f"{api} is throttled")


def perform(session: Connection, api: str, params: Json) -> list[Call]:
    """Sends a request, and follows its pages, segments and unprocessed members."""
    calls: list[Call] = []
    while len(calls) < PAGES_MAX:
        calls.append(deliver(session, api, params))
        response = calls[-1].response
        if calls[-1].error:
            break
        if unprocessed := response.get("UnprocessedItems") or response.get("UnprocessedKeys"):
            if api == "BatchGetItem":  # Some servers leave the options out.
                unprocessed = {name: {**params["RequestItems"][name], **one} for name, one in unprocessed.items()}
            params = {**params, "RequestItems": unprocessed}
            time.sleep(0.1)
        elif response.get("NextToken"):
            params = {**params, "NextToken": response["NextToken"]}
        elif "LastEvaluatedKey" in response and api != "ExecuteStatement":
            params = {**params, "ExclusiveStartKey": response["LastEvaluatedKey"]}
        elif params.get("Segment", 0) + 1 < params.get("TotalSegments", 0):
            params = {**params, "Segment": params["Segment"] + 1}
            params.pop("ExclusiveStartKey", None)
        else:
            break
    return calls


def await_index(session: Connection, index: Json) -> list[Call]:
    """Scans a global index until it has caught up, holds what it never had to, or --settle has passed."""
    deadline, logged = time.monotonic() + session.options.settle, len(session.calls)
    while True:
        del session.calls[logged:]
        pages = perform(session, "Scan", index["scan"])
        if pages[-1].error:
            raise RuntimeError(f"the Scan of the index failed with {pages[-1].error}")
        entries = unordered(items_of(pages))
        is_impossible = without(entries, unordered(index["entries"] + index["past_entries"]))
        if entries == unordered(index["entries"]) or is_impossible or time.monotonic() > deadline:
            return pages
        time.sleep(0.25)


def read_index(session: Connection, case: Json, request: Json) -> list[Call]:
    """Reads a global index once it has caught up. Returns a read that is right, if there is one."""
    logged = len(session.calls)
    for _ in range(CONFIRMATIONS):
        del session.calls[logged:]
        calls = await_index(session, request["index"])
        if case["aspect"] != "index":
            if unordered(items_of(calls)) != unordered(request["index"]["entries"]):
                raise RuntimeError("the index does not match its table; if it only lags, raise --settle")
            calls = perform(session, request["api"], request["params"])
        if case["aspect"] == "index" or not is_wrong(case, aspect_of(case, calls)):
            break
    return calls


def check_premise(request: Json, call: Call) -> None:
    """Raises an error if a write before the last request had another outcome than the case relies on."""
    failures = ["Code" in member for member in members_of(call)] if call.api == "BatchExecuteStatement" else []
    if request.get("succeeds") is True and (call.error or (failures and all(failures))):
        raise RuntimeError(f"{call.api} had to succeed, but failed with {call.error or 'every statement'}")
    if request.get("succeeds") is False and not call.error and not any(failures):
        raise RuntimeError(f"{call.api} had to be rejected, but succeeded")


def ending_of(session: Connection, request: Json) -> str:
    """Sends a request, and says whether it was accepted, rejected or got a server error."""
    try:
        call = perform(session, request["api"], request["params"])[-1]
    except Breakdown:
        return "server-error"
    if call.status >= 500:
        return "server-error"
    return "rejected" if call.error or any("Code" in member for member in members_of(call)) else "accepted"


def is_breakdown(case: Json) -> bool:
    """Whether the last request got no regular response."""
    is_request = case["requests"][-1]["api"] != "GetRecords"
    return bool(is_request and case["aspect"] == "outcome" and str(case["found"]).startswith(BREAKDOWNS))


def send_all(session: Connection, case: Json) -> list[Call]:
    """Sends the requests, and returns the calls of the last."""
    streams: dict[str, StreamReader] = {}
    for request in case["requests"]:
        is_last = request is case["requests"][-1]
        if "irregular" in request:
            if ending_of(session, request) != request["irregular"]:
                raise Regular
            continue
        if is_last and is_breakdown(case):
            if ending_of(session, request) != "server-error":
                raise Regular
            return session.calls[-1:]
        if is_last and "index" in request:
            return read_index(session, case, request)
        if request["api"] != "GetRecords":
            calls = perform(session, request["api"], request["params"])
            if not is_last:
                check_premise(request, calls[-1])
            continue
        stream = streams[request["table"]] = streams.get(request["table"]) or StreamReader(session, request["table"])
        owed = stream.poll(request["iterator"], request["records"], session.options.settle * (4 if is_last else 1))
        if owed and is_last and case["aspect"] == "record":
            if case["found"] is not None:
                raise RuntimeError("the stream did not catch up; raise --settle")
            raise WrongRecord(owed, None)
        calls = [Call("GetRecords", {}, {}, "", 200, {}, 0, 0)]
    return calls


def check_sequence(session: Connection, case: Json) -> int:
    """Prints the requests with their responses, compares the last, and returns the exit code."""
    for table in case["tables"]:  # An active table may still be unknown to requests for items.
        session.require("Scan", TableName=table["TableName"], Limit=1)
    session.calls = []
    try:
        calls = send_all(session, case)
    except WrongRecord as wrong:
        due, came = wrong.args
        result = ("the item's next stream record", [due], came, True)
    except Regular:
        outcome = session.calls[-1].error or "success"
        result = (case["subject"], [outcome], outcome, False)
    except Rejected:
        if case["aspect"] != "outcome":
            raise
        result = (case["subject"], case["expected"], session.calls[-1].error, True)
    else:
        if is_breakdown(case):
            result = (case["subject"], case["expected"], calls[-1].error, True)
        elif case["aspect"] == "record":
            result = (case["subject"], ["the records of the writes"], "the records of the writes", False)
        elif case["aspect"] == "empty-image":
            changes = [record["dynamodb"] for call in session.calls for record in call.response.get("Records", [])]
            is_empty = any(change.get(name) == {} for change in changes for name in ("OldImage", "NewImage"))
            result = (case["subject"], case["expected"], is_empty, is_empty)
        else:
            actual = aspect_of(case, calls)
            result = (case["subject"], case["expected"], actual, is_wrong(case, actual))
    finally:
        for call in session.calls:
            print(f"{call.api} {show(call.params)}\n  -> {show(call.response)}")
    return verdict(*result)


def main(case: Json) -> int:
    """Runs the counterexample on new tables, and returns the exit code."""
    case = json.loads(json.dumps(case).replace(TABLE_PREFIX, f"repro-{uuid.uuid4().hex[:12]}-"))
    namespace = uuid.uuid4()  # A server remembers the tokens of earlier runs.
    for params in (request.get("params", {}) for request in case["requests"]):
        if "ClientRequestToken" in params:
            params["ClientRequestToken"] = str(uuid.uuid5(namespace, params["ClientRequestToken"]))
    return run(case["tables"], lambda options: Connection(options, ""), lambda session: check_sequence(session, case))
