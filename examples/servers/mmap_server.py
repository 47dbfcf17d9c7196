"""A server of sets that appends to its log through mmap: `mmap_server.py DIRECTORY PORT none|msync`.

Without msync, an acknowledged element is only in the page cache. It survives a kill, but not a power loss.
The protocol is that of growler's external clients, over TCP.
"""
import json
import mmap
import os
import socketserver
import sys
import threading
from collections import defaultdict
from typing import Any

LOG_BYTES = 16 << 20

directory, port, sync = sys.argv[1:]
if sync not in ("none", "msync"):
    sys.exit(f"unknown way to sync: {sync}")
file = os.open(os.path.join(directory, "log"), os.O_RDWR | os.O_CREAT)
os.ftruncate(file, LOG_BYTES)
os.fsync(file)
log = mmap.mmap(file, LOG_BYTES)

sets: dict[Any, list[int]] = defaultdict(list)
# The log ends at its first zero. What follows its last whole line is left from a torn write, and must not reappear.
end = log.rfind(b"\n", 0, log.find(b"\0")) + 1
for key, element in map(json.loads, log[:end].splitlines()):
    sets[key].append(element)
os.ftruncate(file, end)
os.ftruncate(file, LOG_BYTES)
os.fsync(file)
log.seek(end)
lock = threading.Lock()


def apply(f: str, key: Any, value: int) -> list[int] | None:
    if f == "members":
        return list(sets[key])
    log.write(json.dumps([key, value]).encode() + b"\n")
    if sync == "msync":
        log.flush()
    sets[key].append(value)
    return None


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for request in map(json.loads, self.rfile):
            with lock:
                value = apply(request["f"], request["key"], request["value"])
            self.wfile.write(json.dumps({"id": request["id"], "type": "ok", "value": value}).encode() + b"\n")


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(port)), Handler).serve_forever()
