"""Objects for simulator.py that execute one operation at a time on one copy of their state."""

from __future__ import annotations

from collections import deque

from simulator import Event, Object, Shape


class Register(Object):
    """The fault is a stale read."""

    functions = ["read", "write"]

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.versions: list[int | None] = [None]

    def request(self, client: int) -> Event:
        f = self.functions[self.below(len(self.functions))]
        return {"f": f, "value": None if f == "read" else self.now if f == "write" else [self.versions[-1], self.now]}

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


class ManyRegisters(Object):
    """Ten keys at a time, each for 100 operations. One write in five is instead the only one of its key, and its client reads it next.

    The fault loses such a write, which every consistency model forbids.
    """

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.values: dict[str, int | None] = {}
        self.written: dict[int, str] = {}

    def request(self, client: int) -> Event:
        draw, key = self.random.random(), f"k{self.now // 10 + self.below(10)}"
        if client in self.written or draw < 0.5:
            return {"f": "read", "key": self.written.pop(client, key), "value": None}
        if draw < 0.6:
            key = self.written[client] = f"once{self.now}"
        self.values.setdefault(key, None)
        return {"f": "write", "key": key, "value": self.now}

    def apply(self, request: Event) -> Event:
        key = request["key"]
        if request["f"] == "read":
            return {"value": self.values.get(key)}
        if not (key.startswith("once") and self.fault()):
            self.values[key] = request["value"]
        return {}

    def final(self) -> list[Event]:
        return [{"f": "read", "key": key, "value": None, "via": "final"} for key in self.values]


class Kv(Object):
    """The fault is a stale read."""

    def __init__(self, operations: int, seed: int, shape: Shape, keys: int = 4) -> None:
        super().__init__(operations, seed, shape)
        self.versions = {str(key): [""] for key in range(keys)}

    def request(self, client: int) -> Event:
        f = ("get", "get", "put", "append")[self.below(4)]
        return {"f": f, "key": str(self.below(len(self.versions))), "value": None if f == "get" else f"<{self.now}>"}

    def apply(self, request: Event) -> Event:
        versions = self.versions[request["key"]]
        if request["f"] == "get":
            return {"value": versions[-25 if len(versions) > 25 and self.fault() else -1]}
        versions.append((versions[-1] if request["f"] == "append" else "") + request["value"])
        return {}


class Counter(Object):
    """The fault is a read below the lower bound."""

    largest = 1
    total = 0

    def request(self, client: int) -> Event:
        is_read = self.random.random() < 0.5
        return {"f": "read", "value": None} if is_read else {"f": "add", "value": 1 + self.below(self.largest)}

    def apply(self, request: Event) -> Event:
        if request["f"] == "read":
            return {"value": self.total // 2 if self.fault() else self.total}
        self.total += request["value"]
        return {}


class MixedCounter(Counter):
    largest = 5


class Set(Object):
    """Has 20 reads at any length, so that the file grows linearly. The fault is a lost element."""

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.elements: set[int] = set()

    def request(self, client: int) -> Event:
        is_read = self.now % (self.operations // 20) == 0
        return {"f": "read", "value": None} if is_read else {"f": "add", "value": self.now}

    def apply(self, request: Event) -> Event:
        if request["f"] == "read":
            return {"value": sorted(self.elements)}
        if request["f"] == "remove":
            self.elements.discard(request["value"])
        elif not self.fault():
            self.elements.add(request["value"])
        return {}

    def final(self) -> list[Event]:
        return [{"f": "read", "value": None, "via": "final"}] * 3


class SetWithRemoves(Set):
    """Keeps about ten elements. Each is added once, and removed until a remove is acknowledged or applied."""

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.removing: dict[int, int] = {}

    def request(self, client: int) -> Event:
        self.removing.pop(client, None)
        if self.random.random() < 0.3:
            return {"f": "read", "value": None}
        staying = sorted(self.elements.difference(self.removing.values()))
        if len(staying) <= 10:
            return {"f": "add", "value": self.now}
        element = self.removing[client] = staying[self.below(len(staying))]
        return {"f": "remove", "value": element}


class Queue(Object):
    """The fault is an element that is dequeued twice."""

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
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
        self.elements.rotate(self.below(len(self.elements)))
        return super().apply(request)


class Mutex(Object):
    """The fault grants a held lock again, with the same fencing token."""

    lease: Event | None = None

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.token, self.is_held = 0, False
        self.held: dict[int, int | None] = {}

    def request(self, client: int) -> Event:
        return {"f": "release", "value": self.held[client]} if client in self.held else {"f": "acquire", "value": self.lease}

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
            self.held[client] = completion["value"] if completion["type"] == "ok" else None
        elif completion["type"] != "info":
            self.held.pop(client, None)


class LeasedMutex(Mutex):
    """A release needs its token. So that no lease has to expire, an indeterminate acquire is never applied."""

    lease = {"lease_ms": 1000}

    def apply(self, request: Event) -> Event:
        is_void = not self.is_acknowledged if request["f"] == "acquire" else request["value"] is None
        return {"type": "fail"} if is_void else super().apply(request)


class Log(Object):
    """Four logs, each polled by a quarter of the clients. The fault is a record that is acknowledged and not stored."""

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.logs: list[list[list[int]]] = [[] for _ in range(4)]
        self.positions = [0] * shape.clients

    def request(self, client: int) -> Event:
        if self.random.random() < 0.5:
            return {"f": "poll", "key": client % len(self.logs), "value": self.positions[client]}
        return {"f": "append", "key": self.below(len(self.logs)), "value": self.now}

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


class Items(Object):
    """DynamoDB's PutItem and GetItem on ten items at a time. The fault is a read that misses an item."""

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.tables: set[str] = set()
        self.items: dict[tuple[str, str], list[Event]] = {}
        # The items that had an indeterminate operation.
        self.unknown: set[tuple[str, str]] = set()

    def place(self, client: int, item: str) -> tuple[str, str]:
        """The table, and the key of the events."""
        return "items", item

    def request(self, client: int) -> Event:
        item = f"i{self.now // 200 + self.below(10)}"
        table, key = self.place(client, item)
        target = {"table": table, "key": {"pk": {"S": item}}}
        if table not in self.tables:
            self.tables.add(table)
            f, call = "CreateTable", {"create_table": {"name": table, "key": {"partition": {"name": "pk", "type": "S"}}}}
        elif self.random.random() < 0.5:
            f, call = "GetItem", {"get": target}
        else:
            f, call = "PutItem", {"write": {**target, "change": {"put": {"v": {"N": str(self.now)}}}}}
        return {"f": f, "key": key, "value": {"request": {"call": call}}}

    def apply(self, request: Event) -> Event:
        [call] = request["value"]["request"]["call"].values()
        if request["f"] == "CreateTable":
            return {"value": {}}
        item = call["table"], call["key"]["pk"]["S"]
        versions = self.items.setdefault(item, [{}])
        if request["f"] == "GetItem":
            return {"value": versions[0 if len(versions) > 1 and item not in self.unknown and self.fault() else -1]}
        versions.append({"Item": {**call["key"], **call["change"]["put"]}})
        return {"value": {}}

    def completed(self, client: int, completion: Event) -> None:
        if completion["type"] == "info":
            [call] = completion["value"]["request"]["call"].values()
            self.unknown.add((call["table"], call["key"]["pk"]["S"]))


class OwnTables(Items):
    """Each client has its own table."""

    def place(self, client: int, item: str) -> tuple[str, str]:
        return f"table{client}", f"c{client}"
