"""A growler client for Redis or Valkey with Sentinel: register, cas-register, set, counter and mutex. Needs redis-py.

The endpoint is a sentinel. Each operation goes to the primary that this sentinel names, as it would from an application
on the same machine, so the clients of an isolated primary stay with it.

The sentinels must monitor the primary under the name `growler`. For another name, change it in `find_primary`.
"""
import json
import signal
import sys
from typing import Any
from urllib.parse import urlsplit

from redis import Connection, ReadOnlyError, RedisError, TimeoutError

CAS = "if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then return 0 end redis.call('SET', KEYS[1], ARGV[2]) return 1"
# A lock is a key that expires. Its value is the fencing token, from a counter beside it.
ACQUIRE = """if redis.call('EXISTS', KEYS[1]) == 1 then return false end
local token = redis.call('INCR', KEYS[2]) redis.call('SET', KEYS[1], token, 'PX', ARGV[1]) return token"""
RELEASE = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('DEL', KEYS[1])"
COMMANDS = {"read": "GET", "write": "SET", "add": "SADD", "members": "SMEMBERS", "increment": "INCRBY"}

init = json.loads(sys.stdin.readline())
endpoint = urlsplit(init["endpoint"])
# Bare connections, since redis-py's `Redis` class may resend a command.
sentinel, primary = Connection(host=endpoint.hostname, port=endpoint.port, decode_responses=True), Connection()


def call(connection: Connection, *command: object) -> Any:
    connection.send_command(*command)
    return connection.read_response()


def find_primary() -> None:
    host, port = call(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "growler")
    if (primary.host, primary.port) != (host, int(port)):
        primary.disconnect()
        primary.host, primary.port = host, int(port)
    if call(primary, "ROLE")[0] != b"master":
        raise ReadOnlyError("not the primary")


def apply(f: str, key: str, value: Any) -> dict[str, Any]:
    if f == "cas":
        swapped = call(primary, "EVAL", CAS, 1, key, "" if value[0] is None else value[0], value[1])
        return {"type": "ok"} if swapped else {"type": "fail", "error": "condition-failed"}
    if f == "acquire":
        token = call(primary, "EVAL", ACQUIRE, 2, key, f"{key}:token", value["lease_ms"])
        return {"type": "ok", "value": token} if token else {"type": "fail", "error": "condition-failed"}
    if f == "release":
        released = call(primary, "EVAL", RELEASE, 1, key, value)
        return {"type": "ok"} if released else {"type": "fail", "error": "condition-failed"}
    result = call(primary, COMMANDS[f], key, *([] if value is None else [value]))
    if f == "members":
        return {"type": "ok", "value": [int(element) for element in result]}
    return {"type": "ok", "value": int(result) if f == "read" and result is not None else None}


def expire(*_: object) -> None:
    raise TimeoutError("timeout")


signal.signal(signal.SIGALRM, expire)
print(json.dumps({"type": "ready", "protocol": 1, "functions": [*COMMANDS, "cas", "acquire", "release"]}), flush=True)
for request in map(json.loads, sys.stdin):
    may_apply = False
    try:
        signal.setitimer(signal.ITIMER_REAL, init["timeout_ms"] / 1000)
        find_primary()
        may_apply = request["f"] not in ("read", "members")
        response = apply(request["f"], f"{init['name']}:{request['key']}", request.get("value"))
        signal.alarm(0)
    except RedisError as error:
        signal.alarm(0)
        sentinel.disconnect()
        primary.disconnect()
        may_apply &= not isinstance(error, ReadOnlyError)  # a replica rejects a write before executing it
        response = {"type": "info" if may_apply else "fail", "error": f"{type(error).__name__} {error}"}
    print(json.dumps({"id": request["id"], **response}), flush=True)
