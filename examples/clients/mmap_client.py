"""A growler client for servers/mmap_server.py: the set workload. It forwards each request and its response."""
import json
import socket
import sys
from urllib.parse import urlsplit

init = json.loads(sys.stdin.readline())
endpoint = urlsplit(init["endpoint"])
server = None

print(json.dumps({"type": "ready", "protocol": 1, "functions": ["add", "members"]}), flush=True)
for line in sys.stdin:
    try:
        if server is None:
            server = socket.create_connection((endpoint.hostname, endpoint.port), init["timeout_ms"] / 1000).makefile("rw")
        server.write(line)
        server.flush()
        response = json.loads(server.readline())
    except (OSError, ValueError) as error:
        # Without a connection, nothing was sent.
        response = {"id": json.loads(line)["id"], "type": "fail" if server is None else "info", "error": type(error).__name__}
        server = None
    print(json.dumps(response), flush=True)
