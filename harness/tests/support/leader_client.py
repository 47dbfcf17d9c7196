"""An external client of registers in the current directory. If the file `leader` exists, only the node that it names writes.

The file `broken-NODE` makes that node's requests fail, `doomed-NODE` does so once the load has begun, and `stale-NODE` makes it read nothing.
Each process adds the nodes of its `init` to the file `listed`.
"""
import fcntl
import json
import sys
from pathlib import Path

init = json.loads(input())
node = init["node"]
with open("listed", "a") as listed:
    listed.write(" ".join(init["nodes"]) + "\n")
lock = open("lock", "w")
leader = Path("leader")


def perform(request):
    register = Path(f"key-{request.get('key')}")
    if Path(f"doomed-{node}").exists() and request["f"] == "write" and "probe" not in request["key"]:
        Path(f"broken-{node}").touch()
    if Path(f"broken-{node}").exists():
        return {"type": "fail", "error": "CORRUPT: bad checksum"}
    if request["f"] == "read" and Path(f"stale-{node}").exists():
        return {"type": "ok", "value": None}
    if request["f"] == "read":
        return {"type": "ok", "value": json.loads(register.read_text()) if register.exists() else None}
    if leader.exists() and leader.read_text().strip() != node:
        return {"type": "info", "error": "READONLY: ask another node"}
    register.write_text(json.dumps(request.get("value")))
    return {"type": "ok"}


print(json.dumps({"type": "ready", "protocol": 1, "functions": ["read", "write", "set-up", "tear-down"]}), flush=True)
for request in map(json.loads, sys.stdin):
    fcntl.flock(lock, fcntl.LOCK_EX)
    response = perform(request)
    fcntl.flock(lock, fcntl.LOCK_UN)
    print(json.dumps({"id": request["id"], **response}), flush=True)
