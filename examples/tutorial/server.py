"""A replicated key-value server with one bug, which docs/guides/tutorial.md finds and fixes.

The nodes elect a leader, and forward their clients' requests to it. The leader works in rounds: it executes the
waiting requests, sends all its tables to the nodes, and responds once a majority has stored them. A new leader starts
from the newest tables among its voters. Any two majorities share a node, so it has every acknowledged write.
"""

import argparse
import asyncio
import json
import os
import random
import time
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

Json = dict[str, Any]
Response = tuple[int, Json]
Handler = Callable[[str, Json], Awaitable[Response]]

MAJORITY = 2  # of three nodes
ROUND_SECONDS = 0.02
ELECTION_SECONDS = 0.6
TIMEOUT_SECONDS = 1.0

# A client may conclude from the first error that its write was not applied, but not from the second.
REJECTED: Response = (400, {"__type": "ThrottlingException", "message": "not applied"})
INDETERMINATE: Response = (500, {"__type": "InternalServerError", "message": "may have been applied"})


def execute(tables: Json, action: str, request: Json) -> Response:
    """Implements the six DynamoDB calls that the workload `register` needs."""
    if action not in ("CreateTable", "DescribeTable", "DeleteTable", "GetItem", "PutItem", "DeleteItem"):
        return 400, {"__type": "UnknownOperationException"}

    name = request["TableName"]
    if action == "CreateTable":
        tables.setdefault(name, {"description": request | {"TableStatus": "ACTIVE"}, "items": {}})
        return 200, {"TableDescription": tables[name]["description"]}
    if name not in tables:
        return 400, {"__type": "ResourceNotFoundException"}
    if action == "DescribeTable":
        return 200, {"Table": tables[name]["description"]}
    if action == "DeleteTable":
        return 200, {"TableDescription": tables.pop(name)["description"]}

    items = tables[name]["items"]
    key = request["Item" if action == "PutItem" else "Key"]["pk"]["S"]
    old_item = items.get(key)
    if action == "GetItem":
        return 200, {"Item": old_item} if old_item else {}
    if action == "PutItem":
        items[key] = request["Item"]
    else:
        items.pop(key, None)
    if old_item and request.get("ReturnValues") == "ALL_OLD":
        return 200, {"Attributes": old_item}
    return 200, {}


def encode(head: str, body: Json) -> bytes:
    content = json.dumps(body)
    return f"{head}\r\nContent-Length: {len(content)}\r\n\r\n{content}".encode()


def encode_request(action: str, body: Json) -> bytes:
    return encode(f"POST / HTTP/1.1\r\nX-Amz-Target: {action}", body)


async def receive(reader: asyncio.StreamReader) -> tuple[str, dict[str, str], Json]:
    """Reads an HTTP request or response: its first line, its headers and its body."""
    head = await reader.readuntil(b"\r\n\r\n")
    first_line, *lines = head.decode().strip().split("\r\n")
    headers = {}
    for line in lines:
        name, _, value = line.partition(":")
        headers[name.lower()] = value.strip()
    content = await reader.readexactly(int(headers.get("content-length", 0)))
    return first_line, headers, json.loads(content or "{}")


def sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


class Member:
    """The connections to one node."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.idle: list[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = []

    async def call(self, request: bytes) -> Response:
        # It never retries, because that could apply a write twice.
        try:
            return await asyncio.wait_for(self.exchange(request), TIMEOUT_SECONDS)
        except (OSError, EOFError, asyncio.TimeoutError):
            # The other connections are probably broken too.
            while self.idle:
                _, writer = self.idle.pop()
                writer.close()
            return INDETERMINATE

    async def exchange(self, request: bytes) -> Response:
        reader, writer = self.idle.pop() if self.idle else await asyncio.open_connection("127.0.0.1", self.port)
        try:
            writer.write(request)
            status_line, _, body = await receive(reader)
        except BaseException:  # A timeout cancels this task.
            writer.close()
            raise
        self.idle.append((reader, writer))
        return int(status_line.split()[1]), body


class Node:
    def __init__(self, name: str, members: dict[str, Member], file: Path) -> None:
        self.name = name
        self.members = members
        self.file = file
        # A version is a term and a round, so that a later leader's tables are always newer.
        self.state: Json = {"term": 0, "version": [0, 0], "tables": {}}
        if file.exists():
            self.state = json.loads(file.read_text())
        self.leader: str | None = None
        self.is_leading = False
        self.last_heard = time.monotonic()
        self.waiting: asyncio.Queue[tuple[str, Json, asyncio.Future[Response]]] = asyncio.Queue()

    def save(self, changes: Json) -> None:
        # The rename keeps the file whole in a crash. A power loss undoes whatever was not synced.
        self.state.update(changes)
        temporary = self.file.with_suffix(".new")
        temporary.write_text(json.dumps(self.state))
        sync(temporary)
        temporary.replace(self.file)
        sync(self.file.parent)

    async def handle_client(self, action: str, request: Json) -> Response:
        if action == "Status":
            return 200, {"role": "leader" if self.is_leading else "follower"}
        if self.is_leading or self.leader is None:
            return await self.submit(action, request)
        return await self.members[self.leader].call(encode_request(action, request))

    async def handle_member(self, action: str, message: Json) -> Response:
        if action == "Vote":
            if message["term"] <= self.state["term"]:
                return REJECTED
            self.save({"term": message["term"]})
            self.leader = None
            self.last_heard = time.monotonic()
            return 200, self.state
        if action == "Store":
            # A replaced leader or a delayed message must not overwrite newer tables.
            if message["term"] < self.state["term"] or message["version"] < self.state["version"]:
                return REJECTED
            self.save({field: message[field] for field in ("term", "version", "tables")})
            self.leader = message["leader"]
            self.last_heard = time.monotonic()
            return 200, {}
        return await self.submit(action, message)

    async def submit(self, action: str, request: Json) -> Response:
        # Reads wait for a round too, because only a majority can confirm that this node still leads.
        if not self.is_leading:
            return REJECTED
        response: asyncio.Future[Response] = asyncio.Future()
        self.waiting.put_nowait((action, request, response))
        return await response

    async def broadcast(self, action: str, message: Json, needed: int) -> list[Json]:
        """Sends a message to all members, including this node. Returns `needed` acceptances, or none."""
        request = encode_request(action, message)
        accepted = []
        for reply in asyncio.as_completed([member.call(request) for member in self.members.values()]):
            status, body = await reply
            if status == 200:
                accepted.append(body)
            if len(accepted) == needed:
                return accepted
        return []

    async def run(self) -> None:
        while True:
            # A random wait keeps the nodes from splitting the vote again and again.
            await asyncio.sleep(random.uniform(0, ELECTION_SECONDS))
            if time.monotonic() - self.last_heard < ELECTION_SECONDS:
                continue
            term = self.state["term"] + 1
            votes = await self.broadcast("Vote", {"term": term}, needed=MAJORITY)
            if votes:
                newest = max(votes, key=lambda vote: vote["version"])
                print(f"leading term {term}, from version {newest['version']}", flush=True)
                await self.lead(term, newest["tables"])

    async def lead(self, term: int, tables: Json) -> None:
        self.is_leading = True
        round_number = 0
        while self.is_leading:
            await asyncio.sleep(ROUND_SECONDS)
            round_number += 1
            batch = [self.waiting.get_nowait() for _ in range(self.waiting.qsize())]
            results = [(response, execute(tables, action, request)) for action, request, response in batch]

            message = {"leader": self.name, "term": term, "version": [term, round_number], "tables": tables}
            copies = await self.broadcast("Store", message, needed=MAJORITY - 1)
            for response, result in results:
                response.set_result(result if copies else INDETERMINATE)
            self.is_leading = bool(copies)

        print(f"stepping down from term {term}, in round {round_number}", flush=True)
        while not self.waiting.empty():
            _, _, response = self.waiting.get_nowait()
            response.set_result(REJECTED)


async def serve(handle: Handler, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer), suppress(OSError, EOFError):
        while True:
            _, headers, request = await receive(reader)
            action = headers.get("x-amz-target", "Status").removeprefix("DynamoDB_20120810.")
            status, body = await handle(action, request)
            writer.write(encode(f"HTTP/1.1 {status} \r\nContent-Type: application/x-amz-json-1.0", body))
            await writer.drain()


async def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--name", required=True)
    parser.add_argument("--data", type=Path, required=True)
    parser.add_argument("--client-port", type=int, required=True)
    parser.add_argument("--member", nargs=2, action="append", metavar=("NAME", "PORT"), required=True)
    options = parser.parse_args()

    members = {name: Member(int(port)) for name, port in options.member}
    node = Node(options.name, members, options.data / "state.json")
    await asyncio.start_server(partial(serve, node.handle_member), "127.0.0.1", members[node.name].port)
    await asyncio.start_server(partial(serve, node.handle_client), "127.0.0.1", options.client_port)
    await node.run()


if __name__ == "__main__":
    asyncio.run(main())
