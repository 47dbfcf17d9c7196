"""Responses in DynamoDB's protocol, and the two ways in which a request can fail."""
from typing import Any

Json = dict[str, Any]


class Rejected(Exception):
    """The request has no effect, now or later."""


class Indeterminate(Exception):
    """The request may have taken effect, or still may."""


def ok(body: Json) -> Json:
    return {"status": 200, "body": body}


def error(name: str, message: str, status: int = 400) -> Json:
    return {"status": status, "body": {"__type": f"com.amazonaws.dynamodb.v20120810#{name}", "message": message}}
