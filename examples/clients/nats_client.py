"""A growler client for NATS JetStream: log. It speaks the wire protocol itself, so that nothing is retried.

The run has one replicated stream, with a subject for each log. A record's offset is its sequence number in the stream.
"""
import json
import signal
import socket
import sys
import uuid
from base64 import b64decode
from typing import Any
from urllib.parse import urlsplit

BATCH = 20
NO_MESSAGE = 10037

init = json.loads(sys.stdin.readline())
stream = init["name"]


class NatsError(Exception):
    """The server responded with an error."""


class NoResponders(NatsError):
    """No server listens on the subject, so the request was not delivered."""


class Connection:
    def __init__(self) -> None:
        url = urlsplit(init["endpoint"])
        self.socket = socket.create_connection((url.hostname, url.port or 4222))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader, self.inbox, self.serial = self.socket.makefile("rb"), f"_INBOX.{uuid.uuid4().hex}", 0
        options = json.dumps({"verbose": False, "headers": True, "no_responders": True})
        self.socket.sendall(f"CONNECT {options}\r\nSUB {self.inbox}.* 1\r\n".encode())

    def request(self, subject: str, body: Any) -> Any:
        self.serial += 1
        reply_to, text = f"{self.inbox}.{self.serial}", json.dumps(body)
        self.socket.sendall(f"PUB {subject} {reply_to} {len(text)}\r\n{text}\r\n".encode())
        while words := self.reader.readline().decode().split():
            if words[0] == "PING":
                self.socket.sendall(b"PONG\r\n")
            elif words[0] in ("MSG", "HMSG"):
                message = self.reader.read(int(words[-1]) + 2)
                if words[1] != reply_to:
                    continue
                if message.startswith(b"NATS/1.0 503"):
                    raise NoResponders("503")
                reply = json.loads(message[int(words[-2]) if words[0] == "HMSG" else 0:])
                if "error" in reply and reply["error"].get("err_code") != NO_MESSAGE:
                    raise NatsError(reply["error"].get("description"))
                return reply
        raise ConnectionError("closed")


def apply(nats: Connection, f: str, subject: str, value: Any) -> Any:
    if f == "append":
        return nats.request(subject, value)["seq"]
    if f == "poll":  # the stream's leader returns one record for each request
        records: list[list[int]] = []
        while len(records) < BATCH:
            query = {"seq": records[-1][0] + 1 if records else max(value, 1), "next_by_subj": subject}
            message = nats.request(f"$JS.API.STREAM.MSG.GET.{stream}", query).get("message")
            if not message:
                break
            records.append([message["seq"], int(b64decode(message["data"]))])
        return records
    config = {"name": stream, "subjects": [f"{stream}.>"], "storage": "file", "num_replicas": len(init["nodes"])}
    nats.request(f"$JS.API.STREAM.CREATE.{stream}", config)
    return None


def expire(*_: object) -> None:
    raise TimeoutError("timeout")


signal.signal(signal.SIGALRM, expire)
print(json.dumps({"type": "ready", "protocol": 1, "functions": ["set-up", "append", "poll"]}), flush=True)
connection = None
for request in map(json.loads, sys.stdin):
    may_apply = False
    try:
        signal.setitimer(signal.ITIMER_REAL, init["timeout_ms"] / 1000)
        connection = connection or Connection()
        may_apply = request["f"] != "poll"
        result = apply(connection, request["f"], f"{stream}.{request.get('key')}", request.get("value"))
        signal.alarm(0)
        response = {"type": "ok", "value": result}
    except (OSError, ValueError, NatsError) as error:
        signal.alarm(0)
        if not isinstance(error, NatsError):
            connection = None
        is_indeterminate = may_apply and not isinstance(error, NoResponders)
        response = {"type": "info" if is_indeterminate else "fail", "error": f"{type(error).__name__} {error}"}
    print(json.dumps({"id": request["id"], **response}), flush=True)
