"""What the stores share: a durable table, and calls between nodes."""
import asyncio
import contextlib
import json
import os
from pathlib import Path
from typing import Any

CALL_SECONDS = 0.4
LINE_BYTES = 1 << 24


class Table:
    """A map in a journal that is synced after each change."""

    def __init__(self, path: Path) -> None:
        self.journal = path.open("ab+", buffering=0)
        self.journal.seek(0)
        lines = self.journal.read().split(b"\0")[0].split(b"\n")[:-1]
        self.journal.truncate(sum(len(line) + 1 for line in lines))
        os.fsync(self.journal.fileno())
        self.items: dict[str, Any] = {key: value for line in lines for key, value in json.loads(line).items()}

    def put(self, changes: dict[str, Any]) -> None:
        if changes:
            self.journal.write(json.dumps(changes).encode() + b"\n")
            os.fsync(self.journal.fileno())
            self.items.update(changes)


class Node:
    """Serves each request with the method that its field `f` names. One that raises `OSError` closes its connection."""

    def __init__(self, name: str, peers: dict[str, int], data: Path, has_bug: bool) -> None:
        self.name, self.peers, self.has_bug = name, peers, has_bug
        self.table = Table(data / "table")
        self.idle: dict[str, list[tuple[asyncio.StreamReader, asyncio.StreamWriter]]] = {peer: [] for peer in peers}

    async def run(self) -> None:
        await asyncio.Future()

    async def call(self, peer: str, request: dict[str, Any]) -> Any:
        idle = self.idle[peer]
        async with asyncio.timeout(CALL_SECONDS):
            reader, writer = idle.pop() if idle else await asyncio.open_connection("127.0.0.1", self.peers[peer], limit=LINE_BYTES)
            with contextlib.ExitStack() as on_error:
                on_error.callback(writer.close)
                writer.write(json.dumps(request).encode() + b"\n")
                response = await receive(reader)
                on_error.pop_all()
        idle.append((reader, writer))
        return response

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while request := await receive(reader):
                writer.write(json.dumps(await getattr(self, request["f"])(request)).encode() + b"\n")


async def receive(reader: asyncio.StreamReader) -> Any:
    line = await reader.readline()
    if not line.endswith(b"\n"):
        raise ConnectionError
    return json.loads(line)
