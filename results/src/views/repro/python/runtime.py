"""The part of every script that creates the tables, sends requests and sets the exit code."""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import re
import signal
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeVar

try:
    import boto3
    from botocore import xform_name
    from botocore.config import Config
    from botocore.exceptions import ClientError, ConnectionClosedError, ResponseStreamingError
    from botocore.session import get_session
except Exception as problem:  # Uncaught, it would exit with 1, which means "reproduced".
    print(f"error: {problem}; run `pip install boto3`", file=sys.stderr)
    sys.exit(2)

Json = dict[str, Any]

# Errors after which a request has definitely had no effect. Any other error ends the script, because a write with
# an unknown outcome could take effect in any later round.
DECLINED = {
    "ConditionalCheckFailedException",
    "IdempotentParameterMismatchException",
    "TransactionCanceledException",
}
LOST_CONNECTION = (ConnectionClosedError, ResponseStreamingError)
BUSY = {
    "LimitExceededException",
    "ProvisionedThroughputExceededException",
    "RequestLimitExceeded",
    "ThrottlingException",
    "TransactionConflictException",
}
IN_PROGRESS = "TransactionInProgressException"
NOT_FOUND = "ResourceNotFoundException"
THREADS = 32
# How long a server may throttle a request, or not know a table that was just created.
PATIENCE_SECONDS = 30


class Anomaly(Exception):
    """The server did something that DynamoDB's documentation rules out."""


@dataclass
class Call:
    """A request, its response, and when both happened on the monotonic clock."""

    api: str
    params: Json
    response: Json
    error: str
    status: int
    headers: dict[str, str]
    sent: float
    received: float


class Connection:
    """The connection to the server, and the calls that were made."""

    def __init__(self, options: argparse.Namespace, table: str) -> None:
        self.options = options
        self.table = table
        self.calls: list[Call] = []
        self.rejected: dict[str, str] = {}
        self.served: set[str] = set()
        self.local = threading.local()
        self.clients = [self.connect("dynamodb", url) for url in options.endpoint]

    def connect(self, service: str, url: str) -> Any:
        """Creates a client that never retries, validates nothing, and leaves binary values and times as they come."""
        configured = "AWS_ACCESS_KEY_ID" in os.environ or "AWS_PROFILE" in os.environ
        keys = {} if configured else {"aws_access_key_id": "growler", "aws_secret_access_key": "growler"}
        retries = {"mode": "standard", "total_max_attempts": 1}
        limits = {"max_pool_connections": THREADS, "connect_timeout": 5, "read_timeout": 30}
        config = Config(retries=retries, parameter_validation=False, **limits)
        core = get_session()
        core.get_component("response_parser_factory").set_parser_defaults(blob_parser=str, timestamp_parser=str)
        factory = boto3.Session(botocore_session=core)
        client = factory.client(service, self.options.region, endpoint_url=url, config=config, **keys)
        client.meta.events.register("before-call", self.set_body)
        return client

    def set_body(self, params: Json, **_: Any) -> None:
        """Replaces boto3's encoding of a request, which would add a token and encode binary values again."""
        if (body := vars(self.local).pop("body", None)) is not None:
            params["body"] = json.dumps(body).encode()

    def exchange(self, client: Any, api: str, params: Json) -> Call:
        """Sends exactly these parameters, once. An error response is a result like any other."""
        sent, error, self.local.body = time.monotonic(), "", params
        try:
            response = getattr(client, xform_name(api))(**params)
        except ClientError as failure:
            response, error = failure.response, failure.response["Error"]["Code"] or "an unnamed error"
        metadata = response.pop("ResponseMetadata")
        status, headers = metadata["HTTPStatusCode"], metadata["HTTPHeaders"]
        return Call(api, params, normalized(response), error, status, headers, sent, time.monotonic())

    def send(self, api: str, params: Json, node: int = 0) -> Call:
        """Sends one request, once."""
        call = self.exchange(self.clients[node % len(self.clients)], api, params)
        if call.error:
            self.rejected[api] = f"{api} failed with {call.error}: {call.response['Error'].get('Message', '')}"
            if call.error not in DECLINED | BUSY | {IN_PROGRESS, NOT_FOUND, "ValidationException"}:
                raise RuntimeError(self.rejected[api])
        if not call.error or call.error in DECLINED:
            self.served.add(api)
        self.calls.append(call)
        return call

    def require(self, api: str, **params: Any) -> Call:
        """Sends a request that has to succeed, again if it is throttled or too early. Every attempt is recorded."""
        for _ in range(5 * PATIENCE_SECONDS):
            call = self.send(api, {"TableName": self.table, **params})
            if not call.error:
                return call
            if call.error not in BUSY | {NOT_FOUND}:
                break
            time.sleep(0.2)
        raise RuntimeError(self.rejected[api])

    def wait_until_active(self, name: str) -> None:
        """Waits for a table and its global indexes. A server that describes them without a status has them."""
        deadline = time.monotonic() + 900
        while time.monotonic() < deadline:
            table = self.require("DescribeTable", TableName=name).response.get("Table", {})
            states = [index.get("IndexStatus", "").upper() for index in table.get("GlobalSecondaryIndexes", [])]
            if table.get("TableStatus", "").upper() in ("", "ACTIVE") and "CREATING" not in states:
                return
            time.sleep(0.2)
        raise RuntimeError("the table did not become active")


C = TypeVar("C", bound=Connection)


def normalized(response: Json) -> Json:
    """Gives the documented shape to what some servers send for "nothing": null, or an item without attributes."""

    def without_nulls(value: Any) -> Any:
        if isinstance(value, dict):
            return {name: without_nulls(inner) for name, inner in value.items() if inner is not None}
        return [{} if one is None else without_nulls(one) for one in value] if isinstance(value, list) else value

    members: Json = without_nulls(response)
    if "Items" in members:
        members["Items"] = [item for item in members["Items"] if item]
    return {name: one for name, one in members.items() if one or name not in ("Item", "Attributes", "LastEvaluatedKey")}


def show(value: object) -> str:
    """Formats a value as one line of ASCII, with padding abbreviated."""
    return re.sub(r"(.)\1{19,}", lambda run: f"<{len(run[0])} x {run[1]}>", json.dumps(value, default=str))


def remove_table(session: Connection, name: str) -> None:
    """Deletes a table. A failure is reported and does not change the exit code."""
    try:
        outcome = session.exchange(session.clients[0], "DeleteTable", {"TableName": name}).error
        if outcome == "ResourceInUseException":
            session.wait_until_active(name)
        if outcome not in ("", NOT_FOUND):
            session.require("DeleteTable", TableName=name)
    except (Exception, KeyboardInterrupt) as error:
        print(f"warning: table {name} may be left behind: {show(error)}", file=sys.stderr)


def run(tables: list[Json], connect: Callable[[argparse.Namespace], C], test: Callable[[C], int]) -> int:
    """Parses the command line, runs the test on new tables, and returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("endpoint", nargs="+", help="the server's URL, or one URL for each node")
    region = os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION") or "us-east-1"
    parser.add_argument("--region", default=region, help="the region to sign for (%(default)s)")
    parser.add_argument("--rounds", type=int, default=10000, help="the most rounds, if it has rounds (%(default)s)")
    parser.add_argument("--seconds", type=float, default=60, help="start no round after this time (%(default)s)")
    parser.add_argument("--settle", type=float, default=30, help="seconds an index or stream may lag (%(default)s)")
    parser.add_argument("--streams-endpoint", metavar="URL", help="the URL of DynamoDB Streams, if it differs")
    options = parser.parse_args()
    if not all(re.match("https?://.", url) for url in options.endpoint):
        parser.error("an endpoint is a URL, such as http://127.0.0.1:8000")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if hasattr(signal, "SIGHUP") and signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, signal.default_int_handler)
    try:
        session = connect(options)
        with contextlib.ExitStack() as cleanup:
            for table in tables:
                cleanup.callback(remove_table, session, table["TableName"])
                session.require("CreateTable", **table)
                session.wait_until_active(table["TableName"])
            return test(session)
    except KeyboardInterrupt:
        return 130
    except Exception as error:
        print(f"error: {type(error).__name__}: {show(error)}", file=sys.stderr)
        return 2
