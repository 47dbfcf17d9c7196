"""A growler client that forwards each request to its node, whose response is the value."""
import json
import socket
import sys
from urllib.parse import urlsplit

init = json.loads(sys.stdin.readline())
address = ("127.0.0.1", urlsplit(init["endpoint"]).port)
print(json.dumps({"type": "ready", "protocol": 1, "functions": ["read", "write"]}), flush=True)

connection = None
for request in map(json.loads, sys.stdin):
    try:
        connection = connection or socket.create_connection(address, init["timeout_ms"] / 1000).makefile("rw")
        print(json.dumps(request), file=connection, flush=True)
        response = {"type": "ok", "value": json.loads(connection.readline())}
    except (OSError, ValueError) as error:
        response = {"type": "info" if connection and request["f"] == "write" else "fail", "error": type(error).__name__}
        connection = None
    print(json.dumps({"id": request["id"], **response}), flush=True)
