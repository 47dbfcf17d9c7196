"""A growler client for etcd's watches, through its JSON gateway: log.

A log is the history of one etcd key. An append is a put, its offset is the revision, and a poll returns a watch's next events.

    growler test --cluster examples/clusters/etcd.toml --client 'python3 examples/clients/etcd_watch_client.py' --workload log \
      --faults partition,kill --time 30s --concurrency 6 --rate 100 --timeout 1s --recovery 30s
"""
import json
import select
import signal
import socket
import sys
from base64 import b64decode, b64encode
from http.client import HTTPConnection, HTTPException
from typing import Any
from urllib.parse import urlsplit

BATCH = 200
# etcd sends past events to new watches every 100 ms.
WAIT_S = 0.15

init = json.loads(sys.stdin.readline())
etcd = HTTPConnection(urlsplit(init["endpoint"]).netloc)


def encode(text: object) -> str:
    return b64encode(str(text).encode()).decode()


def post(call: str, **body: Any) -> Any:
    etcd.request("POST", f"/v3/kv/{call}", json.dumps(body).encode())
    response = etcd.getresponse()
    if response.status != 200:
        raise HTTPException(f"{response.status} {response.read(200).decode(errors='replace')}")
    return json.load(response)


class Watch:
    """An open watch. `offset` is where the next poll must start to continue it."""

    def __init__(self, key: str, offset: int) -> None:
        self.offset, self.text = offset, b""
        self.records: list[list[int]] = []
        self.socket = socket.create_connection((etcd.host, etcd.port))
        body = json.dumps({"create_request": {"key": key, "start_revision": max(offset, 1)}})
        # With HTTP/1.0 the response is not chunked: after the headers, each line is a message.
        self.socket.sendall(f"POST /v3/watch HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def poll(self, wait_s: float | None) -> list[list[int]]:
        while not self.records and select.select([self.socket], [], [], wait_s)[0]:
            if not (received := self.socket.recv(1 << 20)):
                raise ConnectionError("the watch was closed")
            *lines, self.text = (self.text + received).split(b"\n")
            for message in (json.loads(line) for line in lines if line.startswith(b"{")):
                if "result" not in message or message["result"].get("canceled"):
                    raise HTTPException(json.dumps(message)[:200])
                pairs = (event["kv"] for event in message["result"].get("events", []))
                self.records += ([int(pair["mod_revision"]), int(b64decode(pair["value"]))] for pair in pairs)
        batch, self.records = self.records[:BATCH], self.records[BATCH:]
        self.offset = max([self.offset, *(revision + 1 for revision, _ in batch)])
        return batch


watches: dict[str, Watch] = {}


def apply(f: str, key: str, value: Any, is_final: bool) -> Any:
    if f == "append":
        return int(post("put", key=key, value=encode(value))["header"]["revision"])
    # A watch never ends, so a linearizable read tells a final poll whether to wait. In set-up it waits for a leader.
    if f == "set-up" or is_final:
        newest = post("range", key=key).get("kvs", [])
        if f == "set-up":
            return None
        if not newest or int(newest[0]["mod_revision"]) < value:
            return []
    if key not in watches or watches[key].offset != value:
        watches[key] = Watch(key, value)
    return watches[key].poll(None if is_final else WAIT_S)


def expire(*_: object) -> None:
    raise TimeoutError("timeout")


signal.signal(signal.SIGALRM, expire)
print(json.dumps({"type": "ready", "protocol": 1, "functions": ["set-up", "append", "poll"]}), flush=True)
for request in map(json.loads, sys.stdin):
    f, key, may_apply = request["f"], encode(f"{init['name']}/{request.get('key')}"), False
    try:
        signal.setitimer(signal.ITIMER_REAL, init["timeout_ms"] / 1000)
        if etcd.sock is None:
            etcd.connect()
        may_apply = f == "append"  # from here on: etcd may commit a put that it answers with an error
        result = apply(f, key, request.get("value"), request.get("final", False))
        signal.alarm(0)
        response = {"type": "ok", "value": result}
    except (OSError, HTTPException) as error:
        signal.alarm(0)
        etcd.close()
        if f == "poll":  # A watch has its own connection, and outlives a failed put.
            watches.pop(key, None)
        response = {"type": "info" if may_apply else "fail", "error": f"{type(error).__name__} {error}"}
    print(json.dumps({"id": request["id"], **response}), flush=True)
