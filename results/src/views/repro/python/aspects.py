"""Extracts one aspect of a response, and compares it with the values that are allowed."""

from __future__ import annotations

import decimal
from typing import Any

from runtime import Call, Json, show

SUCCESS = "success"
CANCELED = "TransactionCanceledException"
# The errors that the members of a transaction or of a PartiQL batch would have had as single requests.
MEMBER_ERRORS = {
    "ConditionalCheckFailed": "ConditionalCheckFailedException",
    "DuplicateItem": "DuplicateItemException",
    "ResourceNotFound": "ResourceNotFoundException",
    "Validation": "ValidationException",
    "ValidationError": "ValidationException",
}


def spelled(number: object) -> str:
    """A number in plain notation."""
    try:
        return format(decimal.Decimal(str(number)).normalize(decimal.Context(prec=200)) or decimal.Decimal(0), "f")
    except ArithmeticError:
        return str(number)


def canonical(value: Any) -> Any:
    """Spells numbers in one way and sorts sets, so that == is DynamoDB's equality."""
    if isinstance(value, list):
        return [canonical(element) for element in value]
    if not isinstance(value, dict):
        return value
    if isinstance(value.get("N"), (str, int, float)):
        return {"N": spelled(value["N"])}
    for kind, spell in (("SS", str), ("NS", spelled), ("BS", str)):
        if isinstance(value.get(kind), list):
            return {kind: sorted(map(spell, value[kind]))}
    return {name: canonical(inner) for name, inner in sorted(value.items())}


def unordered(items: list[Json]) -> list[Json]:
    """Items in a fixed order, without empty ones."""
    return sorted(canonical([item for item in items if item]), key=repr)


def without(items: list[Json], others: list[Json]) -> list[Json]:
    """The difference of two multisets."""
    left = list(items)
    for item in others:
        if item in left:
            left.remove(item)
    return left


def items_of(pages: list[Call]) -> list[Json]:
    """The items of all pages, in order."""
    return [item for page in pages for item in page.response.get("Items", [])]


def members_of(call: Call) -> list[Json]:
    """The results of a transaction's or a PartiQL batch's members. A failure has a Code."""
    members = call.response.get("CancellationReasons" if call.error else "Responses", [])
    return [member.get("Error") or member for member in members]


def maps_of(response: Json) -> list[Json | None]:
    """Whatever stands where a response may have an item or attributes."""
    members = response.get("Responses", [])
    if isinstance(members, dict):
        return [item for items in members.values() for item in items]
    own = [response.get("Item"), response.get("Attributes"), *response.get("Items", [])]
    return own + [member.get("Item") for member in members]


def outcome_of(case: Json, call: Call) -> str:
    """The error of the request, or of the member that the case is about."""
    members = members_of(call) if case["member"] is not None else []
    if case["member"] is None or case["member"] >= len(members):
        return call.error or SUCCESS
    code: str = members[case["member"]].get("Code", "None")
    if code == "None":  # A transaction need not evaluate all of its members before it is cancelled.
        return case["expected"][0] if call.error else SUCCESS
    return MEMBER_ERRORS.get(code.removesuffix("Exception"), code)


def aspect_of(case: Json, calls: list[Call]) -> Any:
    """The value of the case's aspect in the responses to its last request."""
    aspect, member, last = case["aspect"], case["member"], calls[-1]
    pages = [call.response for call in calls]
    if aspect == "outcome":
        return outcome_of(case, last)
    if aspect == "reasons" and last.error == CANCELED:
        return any(reason.get("Code") not in (None, "None") for reason in last.response.get("CancellationReasons") or [])
    if last.error and not (aspect in ("item", "members") and last.error in (CANCELED, *MEMBER_ERRORS.values())):
        raise RuntimeError(f"the last request failed with {last.error}")
    if aspect == "item" and member is not None:
        return canonical((members_of(last)[member:] or [{}])[0].get("Item") or None)
    if aspect in ("item", "attributes"):
        return canonical(last.response.get(aspect.capitalize()) or next(iter(items_of(calls)), None))
    if aspect == "empty-maps":
        return sum(maps_of(page).count({}) for page in pages)
    if aspect == "cursor":
        return bool(last.response.get("ScannedCount") != last.params["Limit"])
    if aspect == "members":
        return len(members_of(last))
    if aspect == "items" and member is not None:
        return unordered([item for page in pages for item in page.get("Responses", {}).get(case["member_table"], [])])
    if aspect in ("items", "index"):
        return unordered(items_of(calls))
    if aspect == "order":  # Items with equal sort keys may come in any order.
        rest = iter(items_of(calls))
        return [unordered([item for _, item in zip(tie, rest, strict=False)]) for tie in case["expected"][0]]
    if aspect == "page-size":
        sizes = [(len(page.get("Items", [])), page.get("Count", 0), page.get("ScannedCount", 0)) for page in pages]
        return max(map(max, sizes))
    name = {"count": "Count", "scanned-count": "ScannedCount"}[aspect]
    if any(name not in page for page in pages):
        raise RuntimeError(f"the server returns no {name}")
    return sum(page[name] for page in pages)


def comparable(aspect: str, value: Any) -> Any:
    """A value of the case in the form that aspect_of gives."""
    if aspect == "order":
        return [unordered(tie) for tie in value]
    return unordered(value) if aspect in ("items", "index") else canonical(value)


def is_wrong(case: Json, actual: Any) -> bool:
    """Whether the aspect has a value that DynamoDB rules out."""
    aspect = case["aspect"]
    found, *allowed = (comparable(aspect, value) for value in (case["found"], *case["expected"]))
    if aspect == "page-size":
        return bool(actual > allowed[0])
    if aspect == "items":  # The expected items leave out those that a server may or may not return.
        forbidden = without(found, allowed[0])
        return bool(without(allowed[0], actual)) or any(item in forbidden for item in without(actual, allowed[0]))
    if aspect == "outcome" and allowed == ["a regular response"]:
        return bool(actual == found)
    if aspect == "outcome" and SUCCESS not in (actual, *allowed):  # Other errors than these may apply too.
        return bool(actual == found)
    return actual not in allowed


def verdict(subject: str, expected: list[Any], actual: Any, wrong: bool) -> int:
    """Prints both values, and returns the exit code."""
    print(f"\nexpected: {' or '.join(map(show, expected))}\nactual:   {show(actual)}")
    print(f"REPRODUCED: DynamoDB rules out this value of {subject}" if wrong else "not reproduced")
    return int(wrong)
