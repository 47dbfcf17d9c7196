"""The check for Time to Live."""

from __future__ import annotations

import random
import time
from email.utils import parsedate_to_datetime
from typing import Any

from model import apply, key_attributes, plain, target, with_suffix
from rounds import Session
from runtime import THREADS, Anomaly, Call, Json, show

# Numbers above this are times in seconds since the epoch.
TIMESTAMP_MIN = 10**9
CLOCK_SKEW_SECONDS = 1


def shifted(value: Any, seconds: int) -> Any:
    """Moves every timestamp in a request."""
    if not isinstance(value, dict):
        return value
    if int(value.get("N", 0)) > TIMESTAMP_MIN:
        return {"N": str(int(value["N"]) + seconds)}
    return {name: shifted(inner, seconds) for name, inner in value.items()}


def latest_time(call: Call) -> float:
    """An upper bound for the server's clock during a call."""
    server = parsedate_to_datetime(call.headers["date"]).timestamp() if "date" in call.headers else 0
    return max(time.time(), server) + CLOCK_SKEW_SECONDS


def follow_item(session: Session, copy: int) -> tuple[Json, str] | None:
    """Replays the writes on a fresh item with their original timing, and reads it in between."""
    requests = with_suffix([request for step in session.case["steps"] for request in step], f"-{session.round}-{copy}")
    attribute = session.case["set_up"][0]["params"]["TimeToLiveSpecification"]["AttributeName"]
    key = key_attributes(requests[0]["params"].get("Key") or requests[0]["params"]["Item"])
    read = {"TableName": session.table, "Key": key, "ConsistentRead": True}
    offset = time.time() + 2 * random.random() - requests[0]["time"]
    possible: list[Json] = [{}]
    for request in [*requests, {"api": "GetItem", "params": read, "time": requests[-1]["time"] + 1}]:
        time.sleep(min(10, max(0, request["time"] + offset - time.time())))
        for api, params in (("GetItem", read), (request["api"], shifted(request["params"], round(offset)))):
            call = session.send(api, params)
            if any(item.get(attribute, float("inf")) <= latest_time(call) for item in possible):
                possible.append({})
            if call.error:
                continue
            if api != "GetItem":
                possible = [new for item in possible if (new := apply(api, params, item)) is not None]
            elif (seen := plain(call.response.get("Item"))) in possible:
                possible = [seen]
            else:
                return read, f"at {time.time():.0f}, GetItem returned {show(seen)} instead of one of {show(possible)}"
    return None


def check_ttl(session: Session) -> None:
    """One round, on many items at once: an item may disappear only after the time in its TTL attribute."""
    for read, why in filter(None, list(session.pool.map(follow_item, [session] * THREADS, range(THREADS)))):
        session.calls = [call for call in session.calls if target(call.params) == target(read)]
        raise Anomaly(why)
