#!/usr/bin/env python3
"""A client of fenced_log_server.py, for --workload custom (docs/guides/other-systems.md#custom-models)."""
import json
import socket
import sys
from random import Random
from typing import Any
from urllib.parse import urlsplit

init = json.loads(sys.stdin.readline())
server = urlsplit(init["endpoint"])
connection: socket.socket | None = None


def propose(f: str, unique: int, seed: int) -> Any:
    """The argument of a new operation. Some appends have an epoch below that of a fence."""
    random = Random(seed)
    if f == "append":
        return {"epoch": random.randint(1, 9), "record": unique}
    return {"epoch": random.randint(1, 6)} if f == "fence" else None


def perform(f: str, key: str, value: Any) -> dict[str, Any]:
    global connection
    was_sent = False
    try:
        connection = connection or socket.create_connection((server.hostname, server.port or 0), init["timeout_ms"] / 1000)
        was_sent = True
        connection.sendall(json.dumps([f, f"{init['name']}/{key}", value]).encode() + b"\n")
        # "fenced" depends on the state, so it is a result and not a `fail`.
        return {"type": "ok", "value": json.loads(connection.makefile().readline())}
    except (OSError, ValueError) as error:
        connection = None
        return {"type": "info" if was_sent else "fail", "error": f"{type(error).__name__} {error}"}


functions = ["propose", "append", "append", "append", "fence", "tail", "tail"]
print(json.dumps({"type": "ready", "protocol": 1, "functions": functions}), flush=True)
for request in map(json.loads, sys.stdin):
    if request["f"] == "propose":
        wanted = request["value"]
        response = {"type": "ok", "value": propose(wanted["f"], wanted["unique"], wanted["seed"])}
    else:
        response = perform(request["f"], request["key"], request["value"])
    print(json.dumps({"id": request["id"], **response}), flush=True)
