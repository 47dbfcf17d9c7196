"""A simulation of concurrent clients of a sequential object, which records their history.

The objects are in objects.py, transactional.py and replicated.py.
"""

from __future__ import annotations

import json
import random
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

Event = dict[str, Any]

# No operation this close to a single anomaly is indeterminate, so that nothing can explain the anomaly away. Nor is there
# any anomaly this early.
QUIET = 400


class Shape(NamedTuple):
    title: str
    clients: int = 20
    # The fraction of the operations that are indeterminate. Half of those are applied.
    timeouts: float = 0.02
    has_one_anomaly: bool = False
    # The fraction of the operations that go wrong.
    anomalies: float = 0

    @property
    def is_valid(self) -> bool:
        return not self.has_one_anomaly and not self.anomalies


SHAPES = {
    "valid": Shape("valid"),
    "one": Shape("one anomaly", has_one_anomaly=True),
    "many": Shape("1 % anomalies", anomalies=0.01),
    "timeouts": Shape("25 % timeouts", timeouts=0.25),
    "clients": Shape("100 clients", clients=100),
}


class Object:
    """`request` makes an invocation. `apply` executes it atomically, and returns the completion's own fields."""

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        self.operations, self.random, self.shape = operations, random.Random(seed), shape
        # The number of invocations so far, and the time in nanoseconds.
        self.now = self.time = 0
        # Of the operation that is being applied: `now` at its invocation, and whether its client will get the response.
        self.began, self.is_acknowledged = 0, True
        # Whether the next suitable operation must go wrong.
        self.is_faulty = False

    def request(self, client: int) -> Event:
        raise NotImplementedError

    def apply(self, request: Event) -> Event:
        raise NotImplementedError

    def completed(self, client: int, completion: Event) -> None:
        """Lets a client remember a response."""

    def final(self) -> list[Event]:
        """The requests to make after all others."""
        return []

    def fault(self) -> bool:
        """Whether the operation that is being applied goes wrong."""
        is_wrong = self.is_faulty and self.is_acknowledged
        self.is_faulty ^= is_wrong
        return is_wrong

    def below(self, limit: int) -> int:
        """As `randrange`, in a quarter of the time."""
        return int(self.random.random() * limit)


def simulate(subject: Object) -> Iterator[Event]:
    """Each operation is invoked, applied and completed at random moments."""
    draw, shape, operations = subject.random.random, subject.shape, subject.operations
    moment = operations * 3 // 5 if shape.has_one_anomaly else -QUIET
    period = round(1 / shape.anomalies) if shape.anomalies else operations + 1
    clients = shape.clients
    processes, began = list(range(clients)), [0] * clients
    requests: dict[int, Event] = {}
    responses: dict[int, Event] = {}
    while subject.now < operations or requests:
        client = int(draw() * clients)
        subject.time += 50_000
        if client in responses:
            completion = {"time": subject.time, "process": processes[client], "type": "ok", **requests.pop(client), **responses.pop(client)}
            subject.completed(client, completion)
            processes[client] += clients * (completion["type"] == "info")
            yield completion
        elif client in requests:
            request = requests[client]
            # A client repeats these until they succeed.
            is_lost = draw() < shape.timeouts and abs(subject.now - moment) >= QUIET and request["f"] not in ("poll", "CreateTable")
            subject.began, subject.is_acknowledged = began[client], not is_lost
            response = subject.apply(request) if not is_lost or draw() < 0.5 else {}
            responses[client] = {"type": "info"} if is_lost else response
        elif subject.now < operations:
            now = began[client] = subject.now = subject.now + 1
            if now == moment or (now % period == 0 and now >= QUIET):
                subject.is_faulty = True
            request = requests[client] = subject.request(client)
            yield {"time": subject.time, "process": processes[client], "type": "invoke", **request}

    subject.is_faulty, time = False, subject.time + 10**10
    for request in subject.final():
        time += 50_000
        yield {"time": time, "process": processes[0], "type": "invoke", **request}
        yield {"time": time + 1, "process": processes[0], "type": "ok", **request, **subject.apply(request)}


def record(subject: Object, path: Path) -> None:
    """Writes a history as JSON Lines, in Python's default style."""
    events, encode = simulate(subject), json.JSONEncoder(check_circular=False).encode
    with path.open("w") as file:
        # One call for many events takes half the time. Only an event has the field `time`, which is its first.
        while batch := list(islice(events, 200)):
            file.write(encode(batch)[1:-1].replace('}, {"time":', '}\n{"time":') + "\n")
