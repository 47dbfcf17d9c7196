"""Objects for simulator.py whose items are copied: to a stream, to other regions, or to a restored table."""

from __future__ import annotations

from collections import deque

from simulator import Event, Object, Shape


class Stream(Object):
    """One client polls. The fault is a lost record."""

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.items: dict[str, int] = {}
        self.records: list[Event] = []
        self.sequence = 0

    def request(self, client: int) -> Event:
        if client == 0:
            return {"f": "poll", "value": None, "consistency": "eventual"}
        return {"f": "write", "key": f"k{self.now // 100 + self.below(10)}", "value": self.now}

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


class GlobalTable(Object):
    """Ten keys at a time in three regions, which lag by 30 operations. The last writer wins, and one write in ten is a delete.

    The fault is a read of a value that its own region had overwritten.
    """

    regions = ["r0", "r1", "r2"]

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        # The time and value of the last write, by key and region.
        self.items: dict[tuple[str, str], tuple[int, int | None]] = {}
        self.unreplicated: deque[tuple[int, str, tuple[int, int | None]]] = deque()
        # `now` at the invocation and the completion of each acknowledged put, by key and region. The first is also its value.
        self.puts: dict[tuple[str, str], list[tuple[int, int]]] = {}
        self.keys: set[str] = set()

    def key(self) -> str:
        return f"k{self.now // 50 + self.below(10)}"

    def request(self, client: int) -> Event:
        draw, key = self.random.random(), self.key()
        self.keys.add(key)
        f, value = "read" if draw < 0.5 else "write", self.now if draw > 0.55 else None
        return {"f": f, "key": key, "region": self.regions[client % 3], "value": value}

    def apply(self, request: Event) -> Event:
        while self.unreplicated and (self.unreplicated[0][0] < self.now or request["f"] == "final-read"):
            _, key, version = self.unreplicated.popleft()
            for region in self.regions:
                if self.items.get((key, region), (0,))[0] < version[0]:
                    self.items[key, region] = version
        item = request["key"], request["region"]
        if request["f"] == "write":
            self.items[item] = self.time, request["value"]
            self.unreplicated.append((self.now + 30, item[0], self.items[item]))
            return {}
        stale = self.is_faulty and self.put_before(item, self.put_before(item, self.began))
        return {"value": stale if stale and self.fault() else self.items.get(item, (0, None))[1]}

    def put_before(self, item: tuple[str, str], moment: int) -> int:
        """The value of the last put that was acknowledged before this value of `now`, or 0."""
        return next((value for value, end in reversed(self.puts.get(item, [])) if end < moment), 0)

    def completed(self, client: int, completion: Event) -> None:
        if completion["f"] == "write" and completion["type"] == "ok" and completion["value"]:
            self.puts.setdefault((completion["key"], completion["region"]), []).append((completion["value"], self.now))

    def final(self) -> list[Event]:
        return [{"f": "final-read", "key": key, "region": region, "value": None} for key in sorted(self.keys) for region in self.regions]


class GlobalItem(GlobalTable):
    def key(self) -> str:
        return "k"


class Restores(Object):
    """Writes and transactions on 30 keys. Every 100 operations have a backup, and a restore of a backup or of the present.

    The fault is a restore without the key `k0`, which is never deleted.
    """

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.items: dict[str, int | None] = {}
        # By time, or by the number of a backup, which is never a multiple of ten as times are.
        self.copies: dict[int, list[list[object]]] = {}
        self.backup: int | None = None

    def rows(self) -> list[list[object]]:
        return [[key, value] for key, value in self.items.items() if value is not None]

    def request(self, client: int) -> Event:
        if self.now % 100 == 25:
            return {"f": "backup", "value": self.now}
        if self.now % 100 == 75:
            source = {"backup": self.backup} if self.backup and self.now % 200 < 100 else {"time_ns": self.time}
            self.copies[self.time] = self.rows()
            return {"f": "restore", "value": [{"source": source, "tolerance_ns": 0, "transactions": True}]}
        draw, key = self.random.random(), self.below(30)
        if draw < 0.2:
            return {"f": "txn", "value": [["w", f"k{key}", self.now], ["w", f"k{(key + 1) % 30}", self.now]]}
        return {"f": "write", "key": f"k{key}", "value": None if draw > 0.9 and key else self.now}

    def apply(self, request: Event) -> Event:
        f, value = request["f"], request["value"]
        if f == "restore":
            [source], is_wrong = value[0]["source"].values(), self.fault()
            return {"value": [{"items": [row for row in self.copies[source] if not (is_wrong and row[0] == "k0")], "index": None}]}
        if f == "backup":
            self.copies[value] = self.rows()
        else:
            self.items.update({request["key"]: value} if f == "write" else {key: new for _, key, new in value})
        return {}

    def completed(self, client: int, completion: Event) -> None:
        if completion["f"] == "backup" and completion["type"] == "ok":
            self.backup = completion["value"]
