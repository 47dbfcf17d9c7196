"""The part of every script that creates the table, sends requests and sets the exit code."""

from __future__ import annotations

import argparse
import json
import os
import random
import re
import signal
import sys
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

try:
    import boto3
    from botocore import xform_name
    from botocore.config import Config
    from botocore.exceptions import ClientError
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
    headers: dict[str, str]
    sent: float
    received: float


class Session:
    """The connection to the server, and the calls of the current round."""

    def __init__(self, case: Json, options: argparse.Namespace) -> None:
        self.case = case
        self.options = options
        self.table: str = case["table"]["TableName"]
        self.calls: list[Call] = []
        self.round = 0
        self.rejected: dict[str, str] = {}
        self.served: set[str] = set()
        self.pool = ThreadPoolExecutor(THREADS)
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
        client.meta.events.register("before-send", self.wait_for_race)
        return client

    def set_body(self, params: Json, **_: Any) -> None:
        """Replaces boto3's encoding of a request, which would add a token and encode binary values again."""
        if (body := vars(self.local).pop("body", None)) is not None:
            params["body"] = json.dumps(body).encode()

    def exchange(self, client: Any, api: str, params: Json) -> Call:
        """Sends exactly these parameters, once. An error response is a result like any other."""
        sent, error, self.local.body = time.monotonic(), "", params
        try:
            response = getattr(client, xform_name(api))()
        except ClientError as failure:
            response, error = failure.response, failure.response["Error"]["Code"] or "an unnamed error"
        headers = response.pop("ResponseMetadata")["HTTPHeaders"]
        return Call(api, params, normalized(response), error, headers, sent, time.monotonic())

    def wait_for_race(self, **_: Any) -> None:
        """Holds a signed request until those that it races with are ready too."""
        barrier = vars(self.local).pop("barrier", None)
        if barrier:
            barrier.wait(30)
            time.sleep(random.random() * random.choice([0, 0, 0.002, 0.01]))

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

    def send_request(self, request: Json) -> object:
        """Sends one request of the case."""
        return self.send(request["api"], request["params"], request["node"])

    def play(self, steps: list[list[Json]], send: Callable[[Json], object]) -> None:
        """Sends the steps in order, and the requests of one step concurrently.

        Every third round, from the first, is sequential. Some rounds leave out optional requests, send racing
        requests several times, or go through the steps twice.
        """

        def race(request: Json, barrier: threading.Barrier) -> None:
            self.local.barrier = barrier
            send(request)

        if self.round % 3 == 1:
            steps = [[request] for step in steps for request in step]
        share = 1 if self.round == 1 else random.choice([0, 0.5, 1])
        for _ in range(2 if self.round % 5 == 0 else 1):
            salt = uuid.uuid4()
            for step in steps:
                chosen = [request for request in step if not request.get("optional") or random.random() < share]
                copies = max(1, 8 // len(chosen)) if chosen and len(step) > 1 and self.round % 2 else 1
                racers = [with_fresh_token(request, salt, copy) for copy in range(copies) for request in chosen]
                if len(racers) == 1:
                    send(racers[0])
                elif racers:
                    list(self.pool.map(race, racers, [threading.Barrier(len(racers))] * len(racers)))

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


def with_fresh_token(request: Json, salt: uuid.UUID, copy: int) -> Json:
    """Replaces the ClientRequestToken. Requests that shared a token still share one."""
    if "ClientRequestToken" not in request["params"]:
        return request
    token = uuid.uuid5(salt, f"{request['params']['ClientRequestToken']}/{copy}").hex
    return {**request, "params": {**request["params"], "ClientRequestToken": token}}


def show(value: object) -> str:
    """Formats a value as one line of ASCII, with padding abbreviated."""
    return re.sub(r"(.)\1{19,}", lambda run: f"<{len(run[0])} x {run[1]}>", json.dumps(value, default=str))


def drop_unsupported_return_values(session: Session) -> None:
    """Stops requesting ReturnValues from an API call that never returns any. Their absence then means nothing."""
    requests = [request for step in session.case["steps"] for request in step if "ReturnValues" in request["params"]]
    key = {part["AttributeName"]: {"S": "probe"} for part in session.case["table"]["KeySchema"]}
    value = {"N": "1"}
    writes: dict[str, Json] = {
        "PutItem": {"Item": {**key, "v": value}},
        "UpdateItem": {"Key": key, "UpdateExpression": "SET v = :v", "ExpressionAttributeValues": {":v": value}},
        "DeleteItem": {"Key": key},
    }
    for api, wanted in {(request["api"], request["params"]["ReturnValues"]) for request in requests}:
        for _ in range(5):  # A server that returns stale images has none for the first writes.
            session.require("PutItem", **writes["PutItem"])
            if "Attributes" in session.require(api, ReturnValues=wanted, **writes[api]).response:
                break
        else:
            for request in requests:
                if (request["api"], request["params"].get("ReturnValues")) == (api, wanted):
                    del request["params"]["ReturnValues"]
        session.require("DeleteItem", Key=key)


def run_rounds(session: Session, check: Callable[[Session], None]) -> int:
    """Repeats the check until it sees the anomaly or reaches a bound, and returns the exit code."""
    drop_unsupported_return_values(session)
    for item in session.case["items"]:
        session.require("PutItem", Item=item)
    for request in session.case["set_up"]:
        session.require(request["api"], **request["params"])
        session.wait_until_active(session.table)
    deadline = time.monotonic() + session.options.seconds
    while session.round == 0 or (session.round < session.options.rounds and time.monotonic() < deadline):
        session.round += 1
        session.calls = []
        try:
            check(session)
        except Anomaly as anomaly:
            calls = sorted(session.calls, key=lambda call: call.sent)
            for call in calls:
                sent, received = ((moment - calls[0].sent) * 1000 for moment in (call.sent, call.received))
                print(f"{sent:.1f} to {received:.1f} ms: {call.api} {show(call.params)}\n  -> {show(call.response)}")
            print(f"REPRODUCED in round {session.round}: {anomaly}")
            return 1
    for api in session.rejected.keys() - session.served:
        raise RuntimeError(f"every {api} was rejected: {session.rejected[api]}")
    print(f"not reproduced in {session.round} rounds")
    return 0


def remove_table(session: Session, name: str) -> None:
    """Deletes a table. A failure is reported and does not change the exit code."""
    try:
        outcome = session.exchange(session.clients[0], "DeleteTable", {"TableName": name}).error
        if outcome == "ResourceInUseException":
            session.wait_until_active(name)
        if outcome not in ("", NOT_FOUND):
            session.require("DeleteTable", TableName=name)
    except (Exception, KeyboardInterrupt) as error:
        print(f"warning: table {name} may be left behind: {show(error)}", file=sys.stderr)


def main(case: Json, check: Callable[[Session], None]) -> int:
    """Parses the command line, runs the check on a new table, and returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("endpoint", nargs="+", help="the server's URL, or one URL for each node")
    region = os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION") or "us-east-1"
    parser.add_argument("--region", default=region, help="the region to sign for (%(default)s)")
    parser.add_argument("--rounds", type=int, default=10000, help="the most rounds to try (%(default)s)")
    parser.add_argument("--seconds", type=float, default=60, help="start no round after this time (%(default)s)")
    parser.add_argument("--settle", type=float, default=30, help="seconds an index or stream may lag (%(default)s)")
    parser.add_argument("--streams-endpoint", metavar="URL", help="the URL of DynamoDB Streams, if it differs")
    options = parser.parse_args()
    if not all(re.match("https?://.", url) for url in options.endpoint):
        parser.error("an endpoint is a URL, such as http://127.0.0.1:8000")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        session = Session(case, options)
        try:
            session.require("CreateTable", **case["table"])
            session.wait_until_active(session.table)
            return run_rounds(session, check)
        finally:
            remove_table(session, session.table)
    except KeyboardInterrupt:
        return 130
    except Exception as error:
        print(f"error: {type(error).__name__}: {show(error)}", file=sys.stderr)
        return 2
