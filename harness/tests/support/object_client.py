"""An external client of locks, queues, logs and IDs, kept in a directory: `object_client.py DIRECTORY HABIT`.

One file lock makes it linearizable. Each habit but `honest`, `owners` and `no-offsets` is a bug.
"""
import fcntl
import json
import os
import sys
import time

directory, habit = sys.argv[1:3]
init = json.loads(input())
guard = open(os.path.join(directory, "lock"), "w")
BUSY = object()


def acquire(state, argument, bug):
    if state.get("until", 0) > time.monotonic() and bug != "ignores-holder":
        return BUSY
    state["until"] = time.monotonic() + argument["lease_ms"] / 1000
    state["grants"] = state.get("grants", 0) + 1
    if habit in ("owners", "ignores-holder"):
        state["token"] = f"owner-{state['grants']}"
    else:
        state["token"] = state["grants"] - (bug == "repeats-token")
    return state["token"]


def release(state, token, bug):
    if state.get("token") != token or state.get("until", 0) <= time.monotonic():
        return BUSY
    state["until"] = 0
    return None


def enqueue(state, element, bug):
    if bug != "loses":
        state["items"].insert(0 if bug == "reorders" else len(state["items"]), element)


def dequeue(state, _, bug):
    if not state["items"]:
        return None
    return state["items"][0] if habit == "never-removes" else state["items"].pop(0)


def append(state, value, bug):
    # Offsets have gaps.
    state["offset"] = state.get("offset", 0) + 2
    if bug != "loses":
        state["items"].append([state["offset"], value])
    return None if habit == "no-offsets" else state["offset"]


def poll(state, start, bug):
    records = [record for record in state["items"] if record[0] >= start][:7]
    return records[1:] if bug == "skips" else records


def generate(state, _, bug):
    state["count"] = state.get("count", 0) + (bug != "repeats-id")
    return ["id", state["count"]]


functions = {f.__name__: f for f in (acquire, release, enqueue, dequeue, append, poll, generate)}
print(json.dumps({"type": "ready", "protocol": 1, "functions": list(functions)}), flush=True)
for request in map(json.loads, sys.stdin):
    path = os.path.join(directory, f"{init['name']}-{request['key']}")
    fcntl.flock(guard, fcntl.LOCK_EX)
    state = {"items": []}
    if os.path.exists(path):
        with open(path) as file:
            state = json.load(file)
    if request.get("final") and habit == "forgets-at-the-end":
        state = {"items": []}
    result = functions[request["f"]](state, request["value"], habit if request["id"] % 3 == 0 else None)
    with open(path, "w") as file:
        json.dump(state, file)
    fcntl.flock(guard, fcntl.LOCK_UN)
    time.sleep(0.002)
    response = {"type": "fail", "error": "condition-failed"} if result is BUSY else {"type": "ok", "value": result}
    print(json.dumps({"id": request["id"], **response}), flush=True)
