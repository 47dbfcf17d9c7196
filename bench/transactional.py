"""Objects for simulator.py whose operations are transactions. A subclass that changes only the fault breaks a weaker model."""

from __future__ import annotations

from typing import Any

from simulator import Event, Object, Shape


class Bank(Object):
    """The fault is a lost transfer. A single one is larger than all indeterminate ones together."""

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.balances = {str(account): 10 * operations for account in range(8)}
        self.has_large = False

    def request(self, client: int) -> Event:
        # The first reads establish the initial balances.
        if self.now <= 4 * self.shape.clients or self.random.random() < 0.5:
            return {"f": "read", "value": None}
        source, amount = self.below(8), 1 + self.below(5)
        if self.is_faulty and self.shape.has_one_anomaly and not self.has_large:
            amount, self.has_large = self.operations, True
        return {"f": "transfer", "value": {"from": str(source), "to": str((source + 1 + self.below(7)) % 8), "amount": amount}}

    def apply(self, request: Event) -> Event:
        transfer = request["value"]
        if request["f"] == "read":
            return {"value": self.read()}
        if not self.is_lost(transfer["amount"]):
            self.balances[transfer["from"]] -= transfer["amount"]
            self.balances[transfer["to"]] += transfer["amount"]
        return {}

    def read(self) -> dict[str, int]:
        return dict(self.balances)

    def is_lost(self, amount: int) -> bool:
        return (amount == self.operations or not self.shape.has_one_anomaly) and self.fault()

    def final(self) -> list[Event]:
        return [{"f": "read", "value": None, "via": "final"}]


class TornBank(Bank):
    """The fault is a read with a wrong total."""

    def read(self) -> dict[str, int]:
        return {**self.balances, "0": self.balances["0"] - self.fault()}

    def is_lost(self, amount: int) -> bool:
        return False


class Registers(Object):
    """Transactions of one to four steps on ten keys at a time; most writes are blind. The fault is a stale read."""

    write = "w"
    # A key is retired after so many transactions.
    rotation = 32

    def __init__(self, operations: int, seed: int, shape: Shape) -> None:
        super().__init__(operations, seed, shape)
        self.writes: dict[int, list[int]] = {}

    def request(self, client: int) -> Event:
        draw, now = self.random.random, self.now
        steps: list[list[Any]] = []
        for step in range(1 + int(4 * draw())):
            key = now // self.rotation + int(10 * draw())
            steps.append(["r", key, None] if draw() < 0.5 else [self.write, key, 4 * now + step])
        return {"f": "txn", "value": steps}

    def apply(self, request: Event) -> Event:
        steps = []
        for f, key, value in request["value"]:
            writes = self.writes.setdefault(key, [])
            if f != "r":
                writes.append(value)
            else:
                missed = self.missed(request["value"], writes) if self.is_faulty else 0
                value = self.read(writes[:-missed] if missed else writes)
            steps.append([f, key, value])
        return {"value": steps}

    def read(self, writes: list[int]) -> Any:
        return writes[-1] if writes else None

    def missed(self, steps: list[list[Any]], writes: list[int]) -> int:
        """How many of a key's last writes a read misses, while a fault is due."""
        return 20 if len(steps) == 1 and len(writes) > 25 and self.fault() else 0


class MultiRegister(Registers):
    rotation = 10**9


class Lists(Registers):
    write = "append"

    def read(self, writes: list[int]) -> Any:
        return list(writes)


class LossyRegisters(Registers):
    """The fault is a lost update: two transactions read the same version of a key, and both write it."""

    # The value of the last acknowledged transaction that read a key and then wrote it.
    update = None

    def request(self, client: int) -> Event:
        if not self.is_faulty:
            return super().request(client)
        key = self.now // self.rotation + 9
        return {"f": "txn", "value": [["r", key, None], [self.write, key, 4 * self.now]]}

    def missed(self, steps: list[list[Any]], writes: list[int]) -> int:
        if [step[:2] for step in steps[1:]] != [[self.write, steps[0][1]]] or not self.is_acknowledged:
            return 0
        previous, self.update = self.update, steps[1][2]
        return int(writes[-1:] == [previous] and self.fault())


class LossyLists(LossyRegisters, Lists):
    pass


class DirtyLists(Lists):
    """The fault is an append that fails and is applied."""

    def apply(self, request: Event) -> Event:
        response = super().apply(request)
        # Only a key that is far from its retirement is sure to be read again.
        is_visible = any(f == self.write and key >= self.now // self.rotation + 5 for f, key, _ in request["value"])
        return {"type": "fail"} if is_visible and self.fault() else response

    def missed(self, steps: list[list[Any]], writes: list[int]) -> int:
        return 0
