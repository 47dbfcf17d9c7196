"""The three stores of README.md."""
import asyncio
import contextlib
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

from node import CALL_SECONDS, Node, Table

Request = dict[str, Any]
ABSENT: list[Any] = [[0], None]
HEAD, TAIL = "n1", "n3"
LEASE_SECONDS = 0.6


class Versioned(Node):
    """Keeps a version and a value for each key. The greater version wins."""

    def merge(self, entries: dict[str, Any]) -> None:
        self.table.put({key: entry for key, entry in entries.items() if entry[0] > self.table.items.get(key, ABSENT)[0]})


class Quorum(Versioned):
    def __init__(self, name: str, peers: dict[str, int], data: Path, has_bug: bool) -> None:
        super().__init__(name, peers, data, has_bug)
        self.generations = Table(data / "generations")
        self.generation = time.time_ns() if has_bug else self.generations.items.get(name, 0) + 1
        self.generations.put({name: self.generation})
        self.writes = 0

    async def exchange(self, request: Request) -> Any:
        sender, generation = request["from"]
        known = self.generations.items.get(sender, 0)
        if generation < known:
            raise ConnectionError
        self.generations.put({sender: generation} if generation > known else {})
        self.merge({request["key"]: request["entry"]})
        return self.table.items.get(request["key"], ABSENT)

    async def majority(self, key: str, entry: list[Any]) -> Any:
        """Stores the entry here and on a peer, and returns the newest that they have."""
        request = {"f": "exchange", "from": [self.name, self.generation], "key": key, "entry": entry}
        own = await self.exchange(request)
        for call in asyncio.as_completed([self.try_call(peer, request) for peer in self.peers]):
            if other := await call:
                return other if other[0] > own[0] else own
        raise ConnectionError

    async def try_call(self, peer: str, request: Request) -> Any:
        with contextlib.suppress(OSError):
            return await self.call(peer, request)

    async def read(self, request: Request) -> Any:
        newest = await self.majority(request["key"], ABSENT)
        await self.majority(request["key"], newest)
        return newest[1]

    async def write(self, request: Request) -> None:
        version, _ = await self.majority(request["key"], ABSENT)
        self.writes += 1
        await self.majority(request["key"], [[version[0] + 1, self.name, self.generation, self.writes], request["value"]])


class Gossip(Versioned):
    async def run(self) -> None:
        await asyncio.gather(*map(self.follow, self.peers))

    async def follow(self, peer: str) -> None:
        while True:
            with contextlib.suppress(OSError):
                self.merge(await self.call(peer, {"f": "dump"}))
            await asyncio.sleep(0.1)

    async def dump(self, _: Request) -> Any:
        return self.table.items

    async def read(self, request: Request) -> Any:
        return self.table.items.get(request["key"], ABSENT)[1]

    async def write(self, request: Request) -> None:
        timestamp = max(time.time_ns(), self.table.items.get(request["key"], ABSENT)[0][0] + 1)
        self.merge({request["key"]: [[timestamp] if self.has_bug else [timestamp, self.name], request["value"]]})


class Chain(Versioned):
    def __init__(self, name: str, peers: dict[str, int], data: Path, has_bug: bool) -> None:
        super().__init__(name, peers, data, has_bug)
        self.clock = time.time if has_bug else time.monotonic
        self.lease_end = float("-inf")
        # The head may have granted a lease before its restart.
        self.grant_end = time.monotonic() + LEASE_SECONDS
        self.is_tail_current = False
        self.lock = asyncio.Lock()

    async def run(self) -> None:
        while True:
            asked = self.clock()
            if self.name == TAIL:
                with contextlib.suppress(OSError):
                    self.merge(await self.call(HEAD, {"f": "renew"}))
                    self.lease_end = asked + LEASE_SECONDS
            await asyncio.sleep(LEASE_SECONDS / 4)

    @contextlib.asynccontextmanager
    async def turn(self) -> AsyncIterator[None]:
        """Gives up before the caller does, so that no backlog of abandoned requests forms."""
        await asyncio.wait_for(self.lock.acquire(), CALL_SECONDS / 2)
        try:
            yield
        finally:
            self.lock.release()

    async def renew(self, _: Request) -> Any:
        async with self.turn():
            await self.outlast_stale_tail()
            self.grant_end, self.is_tail_current = time.monotonic() + LEASE_SECONDS, True
            return self.table.items

    async def copy(self, request: Request) -> None:
        self.merge(request["entries"])

    async def outlast_stale_tail(self) -> None:
        if not self.is_tail_current:
            await asyncio.sleep(self.grant_end - time.monotonic())

    async def read(self, request: Request) -> Any:
        if self.name == HEAD:
            async with self.turn():
                await self.outlast_stale_tail()
        elif self.clock() >= self.lease_end:
            return await self.call(HEAD, request)
        return self.table.items.get(request["key"], ABSENT)[1]

    async def write(self, request: Request) -> Any:
        if self.name != HEAD:
            return await self.call(HEAD, request)
        async with self.turn():
            entries = {request["key"]: [[self.table.items.get(request["key"], ABSENT)[0][0] + 1], request["value"]]}
            self.merge(entries)
            try:
                if self.is_tail_current:
                    await self.call(TAIL, {"f": "copy", "entries": entries})
            except OSError:
                self.is_tail_current = False
            await self.outlast_stale_tail()
        return None
