"""A growler client for etcd's JSON gateway: register, cas-register and set. With --serializable, reads may be stale."""
import json
import signal
import sys
from base64 import b64decode, b64encode
from http.client import HTTPConnection, HTTPException
from typing import Any
from urllib.parse import urlsplit

init = json.loads(sys.stdin.readline())
etcd = HTTPConnection(urlsplit(init["endpoint"]).netloc)


def encode(text: object) -> str:
    return b64encode(str(text).encode()).decode()


def post(call: str, **body: Any) -> Any:
    etcd.request("POST", f"/v3/kv/{call}", json.dumps(body).encode())
    response = etcd.getresponse()
    if response.status != 200:
        raise HTTPException(f"{response.status} {response.read(200).decode(errors='replace')}")
    return json.load(response)  # omits false and empty fields


def apply(f: str, key: str, value: Any) -> dict[str, Any]:
    # A set is one etcd key per element. "0" follows "/", so `children` is every key below `key/`.
    item, children = {"key": encode(key)}, {"key": encode(f"{key}/"), "range_end": encode(f"{key}0")}
    if f in ("read", "members"):
        found = post("range", **(item if f == "read" else children), serializable="--serializable" in sys.argv)
        values = [int(b64decode(pair["value"])) for pair in found.get("kvs", [])]
        return {"type": "ok", "value": values if f == "members" else next(iter(values), None)}
    if f == "cas":
        old, new = value
        test = {"target": "VERSION", "version": "0"} if old is None else {"target": "VALUE", "value": encode(old)}
        put = {"request_put": item | {"value": encode(new)}}
        if not post("txn", compare=[item | test | {"result": "EQUAL"}], success=[put]).get("succeeded"):
            return {"type": "fail", "error": "condition-failed"}
    elif f in ("write", "add"):
        post("put", key=encode(key if f == "write" else f"{key}/{value}"), value=encode(value))
    elif f == "delete":
        post("deleterange", **item)
    else:  # set-up and tear-down: delete the run's keys, which also waits for a leader
        post("deleterange", **children)
    return {"type": "ok"}


def expire(*_: object) -> None:
    raise TimeoutError("timeout")


signal.signal(signal.SIGALRM, expire)
functions = ["set-up", "tear-down", "read", "write", "delete", "cas", "add", "members"]
print(json.dumps({"type": "ready", "protocol": 1, "functions": functions}), flush=True)
for request in map(json.loads, sys.stdin):
    f, may_apply = request["f"], False
    key = init["name"] if f in ("set-up", "tear-down") else f"{init['name']}/{request['key']}"
    try:
        signal.setitimer(signal.ITIMER_REAL, init["timeout_ms"] / 1000)
        if etcd.sock is None or f == "tear-down":  # an idle connection may predate a restart
            etcd.connect()
        may_apply = f not in ("read", "members")  # from here on: etcd may commit a write that it answers with an error
        response = apply(f, key, request.get("value"))
        signal.alarm(0)
    except (OSError, HTTPException) as error:
        signal.alarm(0)
        etcd.close()
        response = {"type": "info" if may_apply else "fail", "error": f"{type(error).__name__} {error}"}
    print(json.dumps({"id": request["id"], **response}), flush=True)
