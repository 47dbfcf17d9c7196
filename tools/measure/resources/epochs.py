"""Simulates a correct store under workloads that run in epochs: fresh groups of keys, of which three are live at a time.

An operation takes effect when it is invoked. Numbers that must differ between the tiles of a long history pass through `Tiled`.
"""

import random
from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

Event = dict[str, Any]
# Puts the number of the tile before a number of at most so many digits.
Tiled = Callable[[int, int], int]

EPOCHS = 12
LIVE_EPOCHS = 3
CLIENTS = 16
EVENT_NS = 100_000
KEYS_PER_FINAL_READ = 20
OUTCOME_WEIGHTS = {"ok": 900, "fail": 99, "info": 1}


class Call(NamedTuple):
    """The fields of an invocation, and those that its `ok` adds or replaces."""

    request: Event
    response: Event


class Epoch(Protocol):
    operations_left: int

    def opening(self) -> list[Call]: ...

    def call(self, is_applied: bool) -> Call: ...

    def final_reads(self) -> list[Call]: ...


class Lists:
    """Transactions that read or append to up to three of 30 to 100 lists."""

    def __init__(self, number: int, rng: random.Random, tiled: Tiled) -> None:
        self.rng = rng
        self.operations_left = rng.randint(300, 2000)
        count = min(100, self.operations_left // 10)
        self.lists: dict[int, list[int]] = {tiled(100 * number + key, 4): [] for key in range(count)}
        self.last_elements = dict.fromkeys(self.lists, 0)

    def opening(self) -> list[Call]:
        return []

    def call(self, is_applied: bool) -> Call:
        keys = self.rng.sample(list(self.lists), self.rng.randint(1, 3))
        if self.rng.random() < 0.5:
            return self.read(keys)

        for key in keys:
            self.last_elements[key] += 1
            if is_applied:
                self.lists[key].append(self.last_elements[key])

        steps = [["append", key, self.last_elements[key]] for key in keys]
        return Call({"f": "txn", "value": steps}, {"api": "TransactWriteItems"})

    def read(self, keys: list[int]) -> Call:
        request = {"f": "txn", "value": [["r", key, None] for key in keys]}
        return Call(request, {"value": [["r", key, list(self.lists[key])] for key in keys], "api": "TransactGetItems"})

    def final_reads(self) -> list[Call]:
        keys = list(self.lists)
        return [self.read(keys[first : first + KEYS_PER_FINAL_READ]) for first in range(0, len(keys), KEYS_PER_FINAL_READ)]


class Bank:
    """Transfers between eight accounts, and reads of them all."""

    def __init__(self, number: int, rng: random.Random, tiled: Tiled) -> None:
        self.rng = rng
        self.operations_left = 2000
        self.key = f"b{tiled(number, 2)}"
        self.balances = {f"a{account}": 100 for account in range(8)}

    def opening(self) -> list[Call]:
        values = [{"account": account, "balance": balance} for account, balance in self.balances.items()]
        return [Call({"f": "open", "key": self.key, "value": value}, {}) for value in values]

    def call(self, is_applied: bool) -> Call:
        source, target = self.rng.sample(list(self.balances), 2)
        amount = self.rng.randint(1, 5)
        if self.rng.random() < 0.5 or self.balances[source] < amount:
            return self.read()

        if is_applied:
            self.balances[source] -= amount
            self.balances[target] += amount

        return Call({"f": "transfer", "key": self.key, "value": {"from": source, "to": target, "amount": amount}}, {})

    def read(self) -> Call:
        return Call({"f": "read", "key": self.key, "value": None}, {"value": dict(self.balances)})

    def final_reads(self) -> list[Call]:
        return [self.read()]


WORKLOADS: dict[str, Callable[[int, random.Random, Tiled], Epoch]] = {"list-append": Lists, "bank": Bank}


class Recorder:
    def __init__(self, tiled: Tiled) -> None:
        self.tiled = tiled
        self.events: list[Event] = []
        self.processes = list(range(CLIENTS))
        self.open: dict[int, tuple[Call, str]] = {}

    def record(self, client: int, kind: str, fields: Event) -> None:
        time = self.tiled(len(self.events) * EVENT_NS, 10)
        process = self.tiled(self.processes[client], 5)
        self.events.append({"time": time, "process": process, "client": client, "type": kind, **fields, "node": "n1"})

    def invoke(self, client: int, call: Call, outcome: str) -> None:
        self.record(client, "invoke", call.request)
        self.open[client] = (call, outcome)

    def complete(self, client: int) -> None:
        call, outcome = self.open.pop(client)
        self.record(client, outcome, call.request | (call.response if outcome == "ok" else {"error": "timeout"}))
        if outcome == "info":
            self.processes[client] += CLIENTS

    def run_in_turn(self, client: int, calls: list[Call]) -> None:
        for call in calls:
            self.invoke(client, call, "ok")
            self.complete(client)


def simulate(workload: str, tiled: Tiled) -> tuple[list[Event], list[Event]]:
    """The load of one tile, and its final reads."""
    rng = random.Random(0)
    recorder = Recorder(tiled)
    epochs = [WORKLOADS[workload](number, rng, tiled) for number in range(EPOCHS)]
    waiting = list(epochs)
    live: list[Epoch] = []

    while waiting or live or recorder.open:
        client = rng.randrange(CLIENTS)
        if client in recorder.open:
            recorder.complete(client)
        elif waiting and len(live) < LIVE_EPOCHS:
            live.append(waiting.pop(0))
            recorder.run_in_turn(client, live[-1].opening())
        elif live:
            epoch = rng.choice(live)
            [outcome] = rng.choices(list(OUTCOME_WEIGHTS), list(OUTCOME_WEIGHTS.values()))
            recorder.invoke(client, epoch.call(is_applied=outcome != "fail"), outcome)
            epoch.operations_left -= 1
            live = [other for other in live if other.operations_left > 0]

    load_events = len(recorder.events)
    for epoch in epochs:
        recorder.run_in_turn(0, epoch.final_reads())

    return recorder.events[:load_events], recorder.events[load_events:]


def wrong_value(event: Event) -> Any:
    """A result that no consistent store gives for this event: a wrong total, or a stale list. None if there is none."""
    if event["type"] != "ok":
        return None
    if event["f"] == "read":
        return event["value"] | {"a0": event["value"]["a0"] + 1}

    # With more elements than clients, some append was acknowledged before the read began.
    match event["value"]:
        case [["r", key, elements]] if len(elements) > CLIENTS:
            return [["r", key, []]]
    return None


def with_anomaly(events: list[Event]) -> list[Event]:
    read = next(event for event in reversed(events) if wrong_value(event) is not None)
    return [{**event, "value": wrong_value(event)} if event is read else event for event in events]
