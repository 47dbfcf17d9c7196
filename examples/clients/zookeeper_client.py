"""A growler client for ZooKeeper (needs kazoo): register, cas-register and set. Its reads are plain, so they may be stale."""
import json
import logging
import sys
import time
from typing import Any
from urllib.parse import urlsplit

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, KazooException, NodeExistsError, NoNodeError, SessionExpiredError
from kazoo.handlers.threading import KazooTimeoutError

logging.disable(logging.CRITICAL)
init = json.loads(sys.stdin.readline())
root = f"/{init['name']}"
zk = KazooClient(urlsplit(init["endpoint"]).netloc, timeout=10, connection_retry={"max_tries": -1, "delay": 0.1, "max_delay": 0.2})
zk.start_async()


def wait(call: Any) -> Any:
    return call.get(timeout=max(0.001, deadline - time.monotonic()))


def session() -> str:
    while not (current := zk.client_id):
        if time.monotonic() > deadline:
            raise KazooTimeoutError("not connected")
        time.sleep(0.01)
    return f"{current[0]:x}"


def get(path: str) -> tuple[int | None, int]:
    try:
        data, stat = wait(zk.get_async(path))
    except NoNodeError:
        return None, -1
    return int(data), stat.version


def write(path: str, data: bytes) -> None:
    # Not a retry: each of these errors means that the request had no effect.
    try:
        wait(zk.set_async(path, data))
    except NoNodeError:
        try:
            wait(zk.create_async(path, data))
        except NodeExistsError:
            wait(zk.set_async(path, data))


def members(path: str) -> list[int]:
    try:
        return [int(child) for child in wait(zk.get_children_async(path))]
    except NoNodeError:
        return []


def apply(f: str, path: str, value: Any) -> dict[str, Any]:
    if f == "read":
        return {"type": "ok", "value": get(path)[0]}
    if f == "members":
        return {"type": "ok", "value": members(path)}
    if f == "write":
        write(path, str(value).encode())
    elif f == "add":
        wait(zk.create_async(f"{path}/{value}", makepath=True))
    elif f == "cas":
        (old, version), new = get(path), str(value[1]).encode()
        if old != value[0]:
            return {"type": "fail", "error": "condition-failed"}
        try:
            wait(zk.create_async(path, new) if old is None else zk.set_async(path, new, version))
        except (BadVersionError, NodeExistsError):
            return {"type": "fail", "error": "conflict: the version changed"}
    else:
        wait(zk.ensure_path_async(root))
    return {"type": "ok"}


print(json.dumps({"type": "ready", "protocol": 1, "functions": ["set-up", "read", "write", "cas", "add", "members"]}), flush=True)
for request in map(json.loads, sys.stdin):
    may_apply, deadline = False, time.monotonic() + init["timeout_ms"] / 1000
    try:
        # ZooKeeper orders the operations of one session, so growler must know when a new one begins.
        before = session()
        may_apply = request["f"] not in ("read", "members")
        response = apply(request["f"], f"{root}/{request.get('key')}", request.get("value")) | {"session": before}
        if session() != before:
            raise SessionExpiredError("either session may have served the request")
    except (KazooException, KazooTimeoutError) as error:
        response = {"type": "info" if may_apply else "fail", "error": f"{type(error).__name__} {error}"}
    print(json.dumps({"id": request["id"], **response}), flush=True)
