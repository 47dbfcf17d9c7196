"""Sequential objects, one per data model, and a simulation of concurrent clients that records their histories."""

from __future__ import annotations

import json
import random
from collections import deque
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Event = dict[str, Any]

CLIENTS = 20
INDETERMINATE = 0.02
# No operation this close to the fault is indeterminate, so that nothing can explain the fault away.
QUIET = 400


class Object:
    """`request` makes an invocation. `apply` executes it atomically, and returns the completion's own fields."""

    def __init__(self, operations: int, seed: int) -> None:
        self.operations, self.random = operations, random.Random(seed)
        self.now = 0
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
        is_faulty, self.is_faulty = self.is_faulty, False
        return is_faulty


class Register(Object):
    """The fault is a stale read."""

    functions = ["read", "write"]

    def __init__(self, operations: int, seed: int) -> None:
        super().__init__(operations, seed)
        self.versions: list[int | None] = [None]

    def request(self, client: int) -> Event:
        f = self.random.choice(self.functions)
        return {"f": f, "value": {"read": None, "write": self.now, "cas": [self.versions[-1], self.now]}[f]}

    def apply(self, request: Event) -> Event:
        f, value = request["f"], request["value"]
        if f == "read":
            return {"value": self.versions[-60 if self.fault() else -1]}
        if f == "cas" and value[0] != self.versions[-1]:
            return {"type": "fail", "error": "condition-failed"}
        self.versions.append(value[1] if f == "cas" else value)
        return {}


class CasRegister(Register):
    functions = ["read", "write", "cas"]


class Kv(Object):
    """The fault is a stale read."""

    def __init__(self, operations: int, seed: int) -> None:
        super().__init__(operations, seed)
        self.versions = {str(key): [""] for key in range(4)}

    def request(self, client: int) -> Event:
        f = self.random.choice(["get", "get", "put", "append"])
        return {"f": f, "key": self.random.choice(list(self.versions)), "value": None if f == "get" else f"<{self.now}>"}

    def apply(self, request: Event) -> Event:
        versions = self.versions[request["key"]]
        if request["f"] == "get":
            return {"value": versions[-25 if self.fault() else -1]}
        versions.append((versions[-1] if request["f"] == "append" else "") + request["value"])
        return {}


class Counter(Object):
    """The fault is a read below the lower bound."""

    largest = 1
    total = 0

    def request(self, client: int) -> Event:
        is_read = self.random.random() < 0.5
        return {"f": "read", "value": None} if is_read else {"f": "add", "value": self.random.randint(1, self.largest)}

    def apply(self, request: Event) -> Event:
        if request["f"] == "read":
            return {"value": self.total // 2 if self.fault() else self.total}
        self.total += request["value"]
        return {}


class MixedCounter(Counter):
    largest = 5


class Set(Object):
    """Has 20 reads at any length, so that the file grows linearly. The fault is a lost element."""

    def __init__(self, operations: int, seed: int) -> None:
        super().__init__(operations, seed)
        self.elements: list[int] = []

    def request(self, client: int) -> Event:
        is_read = self.now % (self.operations // 20) == 0
        return {"f": "read", "value": None} if is_read else {"f": "add", "value": self.now}

    def apply(self, request: Event) -> Event:
        if request["f"] == "read":
            return {"value": sorted(self.elements)}
        if not self.fault():
            self.elements.append(request["value"])
        return {}

    def final(self) -> list[Event]:
        return [{"f": "read", "value": None}] * 3


class Queue(Object):
    """The fault is an element that is dequeued twice."""

    def __init__(self, operations: int, seed: int) -> None:
        super().__init__(operations, seed)
        self.elements: deque[int] = deque()
        self.last: int | None = None

    def request(self, client: int) -> Event:
        is_enqueue = self.random.random() < (0.55 if len(self.elements) < 10 else 0.45)
        return {"f": "enqueue", "value": self.now} if is_enqueue else {"f": "dequeue", "value": None}

    def apply(self, request: Event) -> Event:
        if request["f"] == "enqueue":
            self.elements.append(request["value"])
            return {}
        if not self.fault():
            if not self.elements:
                return {"value": None}
            self.last = self.elements.popleft()
        return {"value": self.last}


class UnorderedQueue(Queue):
    def apply(self, request: Event) -> Event:
        self.random.shuffle(self.elements)
        return super().apply(request)


class Mutex(Object):
    """The fault grants a held lock again, with the same fencing token."""

    def __init__(self, operations: int, seed: int) -> None:
        super().__init__(operations, seed)
        self.token, self.is_held = 0, False
        self.held: dict[int, int | None] = {}

    def request(self, client: int) -> Event:
        return {"f": "release" if client in self.held else "acquire", "value": self.held.get(client)}

    def apply(self, request: Event) -> Event:
        if request["f"] == "release":
            if not self.is_held or request["value"] not in (None, self.token):
                return {"type": "fail"}
            self.is_held = False
            return {}
        if self.is_held and not self.fault():
            return {"type": "fail", "error": "condition-failed"}
        self.token, self.is_held = self.token + (not self.is_held), True
        return {"value": self.token}

    def completed(self, client: int, completion: Event) -> None:
        # After an indeterminate acquire, a client releases without a token.
        if completion["f"] == "acquire" and completion["type"] != "fail":
            self.held[client] = completion["value"]
        elif completion["type"] != "info":
            self.held.pop(client, None)


class Bank(Object):
    """The fault is a lost transfer, larger than all indeterminate ones together."""

    def __init__(self, operations: int, seed: int) -> None:
        super().__init__(operations, seed)
        self.balances = {str(account): 10 * operations for account in range(8)}
        self.has_large = False

    def request(self, client: int) -> Event:
        if self.now <= CLIENTS * 4 or self.random.random() < 0.5:
            return {"f": "read", "value": None}
        source, target = self.random.sample(list(self.balances), 2)
        amount = self.random.randint(1, 5)
        if self.is_faulty and not self.has_large:
            amount, self.has_large = self.operations, True
        return {"f": "transfer", "value": {"from": source, "to": target, "amount": amount}}

    def apply(self, request: Event) -> Event:
        transfer = request["value"]
        if request["f"] == "read":
            return {"value": dict(self.balances)}
        if transfer["amount"] < self.operations or not self.fault():
            self.balances[transfer["from"]] -= transfer["amount"]
            self.balances[transfer["to"]] += transfer["amount"]
        return {}


class Registers(Object):
    """Transactions of one to four steps on ten keys at a time; most writes are blind. The fault is a stale read."""

    write = "w"
    # A key is retired after so many transactions.
    rotation = 32

    def __init__(self, operations: int, seed: int) -> None:
        super().__init__(operations, seed)
        self.writes: dict[int, list[int]] = {}

    def request(self, client: int) -> Event:
        steps: list[list[Any]] = []
        for step in range(self.random.randint(1, 4)):
            key = self.now // self.rotation + self.random.randrange(10)
            steps.append(["r", key, None] if self.random.random() < 0.5 else [self.write, key, 4 * self.now + step])
        return {"f": "txn", "value": steps}

    def apply(self, request: Event) -> Event:
        steps = []
        for f, key, value in request["value"]:
            writes = self.writes.setdefault(key, [])
            if f != "r":
                writes.append(value)
            else:
                is_stale = len(request["value"]) == 1 and len(writes) > 25 and self.fault()
                value = self.read(writes[:-20] if is_stale else writes)
            steps.append([f, key, value])
        return {"value": steps}

    def read(self, writes: list[int]) -> Any:
        return writes[-1] if writes else None


class MultiRegister(Registers):
    rotation = 10**9


class Lists(Registers):
    write = "append"

    def read(self, writes: list[int]) -> Any:
        return list(writes)


class Log(Object):
    """Four logs, each with five consumers. The fault is a record that is acknowledged and not stored."""

    def __init__(self, operations: int, seed: int) -> None:
        super().__init__(operations, seed)
        self.logs: list[list[list[int]]] = [[] for _ in range(4)]
        self.positions = [0] * CLIENTS

    def request(self, client: int) -> Event:
        if self.random.random() < 0.5:
            return {"f": "poll", "key": client % len(self.logs), "value": self.positions[client]}
        return {"f": "append", "key": self.random.randrange(len(self.logs)), "value": self.now}

    def apply(self, request: Event) -> Event:
        log = self.logs[request["key"]]
        if request["f"] == "poll":
            return {"value": log[request["value"]:]}
        record = [len(log), request["value"]]
        if not self.fault():
            log.append(record)
        return {"value": record}

    def completed(self, client: int, completion: Event) -> None:
        if completion["f"] == "poll":
            self.positions[client] += len(completion["value"])

    def final(self) -> list[Event]:
        polls = ((key, offset) for key, log in enumerate(self.logs) for offset in (0, len(log)))
        return [{"f": "poll", "key": key, "value": offset, "via": "final"} for key, offset in polls]


class UniqueIds(Object):
    """The fault is an ID that is returned twice."""

    last = 0

    def request(self, client: int) -> Event:
        return {"f": "generate", "value": None}

    def apply(self, request: Event) -> Event:
        self.last += not self.fault()
        return {"value": self.last}


class Stream(Object):
    """One client polls. The fault is a lost record."""

    def __init__(self, operations: int, seed: int) -> None:
        super().__init__(operations, seed)
        self.items: dict[str, int] = {}
        self.records: list[Event] = []
        self.sequence = 0

    def request(self, client: int) -> Event:
        if client == 0:
            return {"f": "poll", "value": None, "consistency": "eventual"}
        return {"f": "write", "key": f"k{self.now // 100 + self.random.randrange(10)}", "value": self.now}

    def apply(self, request: Event) -> Event:
        if request["f"] == "poll":
            records, self.records = self.records, []
            return {"value": records}
        key, self.sequence = request["key"], self.sequence + 1
        old, self.items[key] = self.items.get(key), request["value"]
        event = "INSERT" if old is None else "MODIFY"
        place = {"shard": "s0", "sequence": f"{self.sequence:021}", "id": str(self.sequence)}
        if not self.fault():
            self.records.append({**place, "event": event, "key": key, "old": old, "new": request["value"]})
        return {"observed": old}

    def final(self) -> list[Event]:
        return [{"f": "poll", "value": None}]


def simulate(subject: Object, is_faulty: bool) -> Iterator[Event]:
    """Each operation is invoked, applied and completed at random moments. Half of the indeterminate ones are not applied."""
    draw, moment = subject.random, subject.operations * 3 // 5
    processes = list(range(CLIENTS))
    requests: dict[int, Event] = {}
    completions: dict[int, Event] = {}
    time = 0
    while subject.now < subject.operations or requests:
        client, time = draw.randrange(CLIENTS), time + 50_000
        header = {"time": time, "process": processes[client]}
        if client in completions:
            completion = {**requests.pop(client), **completions.pop(client)}
            subject.completed(client, completion)
            processes[client] += CLIENTS * (completion["type"] == "info")
            yield {**header, **completion}
        elif client in requests:
            # A consumer repeats a failed poll from the same position.
            is_certain = abs(subject.now - moment) < QUIET or requests[client]["f"] == "poll"
            is_lost = not is_certain and draw.random() < INDETERMINATE
            response = subject.apply(requests[client]) if not is_lost or draw.random() < 0.5 else {}
            completions[client] = {"type": "info"} if is_lost else {"type": "ok", **response}
        elif subject.now < subject.operations:
            subject.now += 1
            subject.is_faulty |= is_faulty and subject.now == moment
            requests[client] = subject.request(client)
            yield {**header, "type": "invoke", **requests[client]}
    for request in subject.final():
        time += 10**10
        yield {"time": time, "process": processes[0], "type": "invoke", **request}
        yield {"time": time + 1, "process": processes[0], "type": "ok", **request, **subject.apply(request)}


def record(subject: Object, is_faulty: bool, path: Path) -> None:
    """Writes a history as JSON Lines, in Python's default style."""
    with path.open("w") as file:
        file.writelines(json.dumps(event) + "\n" for event in simulate(subject, is_faulty))
