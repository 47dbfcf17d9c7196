#!/usr/bin/env python3
"""A toy server of fenced logs: fenced_log_server.py PORT FILE [forgets-fences].

Its journal survives a crash. With `forgets-fences`, it keeps fences only in memory.
"""
import json
import os
import sys
from collections import defaultdict
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Lock
from typing import Any

journaled = ["append"] if "forgets-fences" in sys.argv[3:] else ["append", "fence"]
records: defaultdict[str, list[int]] = defaultdict(list)
epochs: defaultdict[str, int] = defaultdict(int)
lock = Lock()


def apply(f: str, key: str, value: Any) -> Any:
    if f == "tail":
        return {"length": len(records[key]), "last": records[key][-1] if records[key] else None}
    if value["epoch"] < epochs[key]:
        return "fenced"
    if f == "fence":
        epochs[key] = value["epoch"]
        return "granted"
    records[key].append(value["record"])
    return "appended"


class Handler(StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            if not line.endswith(b"\n"):
                return
            f, key, value = json.loads(line)
            with lock:
                result = apply(f, key, value)
                if f in journaled and result != "fenced":
                    journal.write(line)
                    os.fsync(journal.fileno())
            self.wfile.write(json.dumps(result).encode() + b"\n")


class Server(ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128


journal = open(sys.argv[2], "ab+", buffering=0)
journal.seek(0)
entries = journal.read()
whole = entries[: entries.rfind(b"\n") + 1]  # a kill may have cut the last one short
journal.truncate(len(whole))
for entry in whole.splitlines():
    apply(*json.loads(entry))
Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
