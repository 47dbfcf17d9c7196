"""A growler client that sends each request to its node on a connection of its own."""
import json
import socket
import sys
from urllib.parse import urlsplit

init = json.loads(sys.stdin.readline())
address = ("127.0.0.1", urlsplit(init["endpoint"]).port)
print(json.dumps({"type": "ready", "protocol": 1, "functions": ["read", "write"]}), flush=True)

for request in map(json.loads, sys.stdin):
    outcome = "fail"
    try:
        with socket.create_connection(address, init["timeout_ms"] / 1000) as connection:
            outcome = "info" if request["f"] == "write" else "fail"
            connection.sendall(json.dumps(request).encode() + b"\n")
            response = {"type": "ok", "value": json.loads(connection.makefile().readline())}
    except (OSError, ValueError) as error:
        response = {"type": outcome, "error": type(error).__name__}
    print(json.dumps({"id": request["id"], **response}), flush=True)
