"""Repeats a finding's requests in rounds, on one table."""

from __future__ import annotations

import argparse
import random
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from runtime import THREADS, Anomaly, Connection, Json, run, show


class Session(Connection):
    """A connection that plays a case. Its calls are those of the current round."""

    def __init__(self, case: Json, options: argparse.Namespace) -> None:
        super().__init__(options, case["table"]["TableName"])
        self.case = case
        self.round = 0
        self.pool = ThreadPoolExecutor(THREADS)
        for client in self.clients:
            client.meta.events.register("before-send", self.wait_for_race)

    def wait_for_race(self, **_: Any) -> None:
        """Holds a signed request until those that it races with are ready too."""
        barrier = vars(self.local).pop("barrier", None)
        if barrier:
            barrier.wait(30)
            time.sleep(random.random() * random.choice([0, 0, 0.002, 0.01]))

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


def with_fresh_token(request: Json, salt: uuid.UUID, copy: int) -> Json:
    """Replaces the ClientRequestToken. Requests that shared a token still share one."""
    if "ClientRequestToken" not in request["params"]:
        return request
    token = uuid.uuid5(salt, f"{request['params']['ClientRequestToken']}/{copy}").hex
    return {**request, "params": {**request["params"], "ClientRequestToken": token}}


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


def main(case: Json, check: Callable[[Session], None]) -> int:
    """Runs the check in rounds on a new table, and returns the exit code."""
    return run([case["table"]], lambda options: Session(case, options), lambda session: run_rounds(session, check))
