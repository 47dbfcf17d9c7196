"""Connections: JSON lines between nodes, and HTTP for clients."""
import asyncio
import json
from asyncio import StreamReader, StreamWriter
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from http import HTTPStatus
from typing import NamedTuple

from protocol import Indeterminate, Json, Rejected, error, ok

CALL_SECONDS = 1.0
MAX_MESSAGE_BYTES = 1 << 28  # a snapshot is one message

Handler = Callable[[Json], Awaitable[Json]]


class Connection(NamedTuple):
    reader: StreamReader
    writer: StreamWriter

    def send(self, message: Json) -> None:
        self.writer.write(json.dumps(message).encode() + b"\n")

    async def receive(self) -> Json:
        return json.loads(await self.reader.readuntil(b"\n"))


class Peer:
    """A pool of connections to another node. Each carries one call at a time, and no call is retried."""

    def __init__(self, address: str) -> None:
        self.host, _, self.port = address.rpartition(":")
        self.idle: list[Connection] = []

    async def call(self, message: Json) -> Json:
        connection = await self._connect()
        try:
            async with asyncio.timeout(CALL_SECONDS):
                connection.send(message)
                reply = await connection.receive()
        except (OSError, EOFError) as cause:
            # The idle connections probably broke too, and each would cost another timeout.
            for broken in [connection, *self.idle]:
                broken.writer.transport.abort()
            self.idle.clear()
            raise Indeterminate("no reply from the peer") from cause

        self.idle.append(connection)
        return reply

    async def _connect(self) -> Connection:
        while self.idle:
            connection = self.idle.pop()
            if not connection.reader.at_eof() and not connection.writer.is_closing():
                return connection
            connection.writer.close()

        try:
            async with asyncio.timeout(CALL_SECONDS):
                return Connection(*await asyncio.open_connection(self.host, int(self.port), limit=MAX_MESSAGE_BYTES))
        except OSError as cause:
            raise Rejected("no connection to the peer") from cause


async def listen(address: str, exchange: Callable[[Connection], Awaitable[None]], tasks: asyncio.TaskGroup) -> None:
    """Repeats `exchange` on each connection until it closes."""

    async def serve(connection: Connection) -> None:
        with closing(connection.writer), suppress(ConnectionError, EOFError):
            while True:
                await exchange(connection)

    def accept(reader: StreamReader, writer: StreamWriter) -> None:
        tasks.create_task(serve(Connection(reader, writer)))

    host, _, port = address.rpartition(":")
    await asyncio.start_server(accept, host, int(port), limit=MAX_MESSAGE_BYTES, backlog=1024)


async def peer_exchange(on_message: Handler, connection: Connection) -> None:
    connection.send(await on_message(await connection.receive()))


async def http_exchange(on_request: Handler, status: Callable[[], Json], connection: Connection) -> None:
    try:
        request = await read_request(connection.reader)
    except ValueError as cause:
        response = error("SerializationException", str(cause))
    else:
        response = await on_request(request) if request else ok(status())

    code = HTTPStatus(response["status"])
    body = json.dumps(response["body"])
    head = f"HTTP/1.1 {code.value} {code.phrase}\r\nContent-Type: application/x-amz-json-1.0\r\nContent-Length: {len(body)}"
    connection.writer.write(f"{head}\r\n\r\n{body}".encode())


async def read_request(reader: StreamReader) -> Json | None:
    """The next DynamoDB request, or None for a GET."""
    start, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().splitlines()
    if start.startswith("GET "):
        return None

    headers = {}
    for line in lines:
        name, _, value = line.partition(":")
        headers[name.lower()] = value.strip()

    body = await reader.readexactly(int(headers.get("content-length", "0")))
    return {"operation": headers.get("x-amz-target", "").rpartition(".")[2], "body": json.loads(body)}
