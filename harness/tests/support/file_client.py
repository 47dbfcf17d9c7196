"""An external client whose database is a directory: `file_client.py DIRECTORY [HABIT]`. One lock makes it strictly serializable."""
import fcntl
import json
import os
import sys
import time

directory, habit = sys.argv[1], (sys.argv[2:] or ["honest"])[0]
init = json.loads(input())
lock = open(os.path.join(directory, "lock"), "w")


class ConditionFailed(Exception):
    pass


def get(key):
    try:
        with open(os.path.join(directory, f"{init['name']}-{key}")) as file:
            return json.load(file)
    except FileNotFoundError:
        return None


def put(key, value):
    with open(os.path.join(directory, f"{init['name']}-{key}"), "w") as file:
        json.dump(value, file)


def perform(f, key, value, put=put):
    if f in ("read", "r", "members"):
        return get(key)
    if f == "balances":
        return {account: get(account) for account in value}
    if f == "txn":
        return [[f, key, perform(f, key, value, put) or value] for f, key, value in value]
    if (f == "cas" and get(key) != value[0]) or (f == "transfer" and get(value["from"]) < value["amount"]):
        raise ConditionFailed
    if f in ("write", "w", "cas"):
        put(key, value[1] if f == "cas" else value)
    elif f in ("add", "append"):
        put(key, [*(get(key) or []), value])
    elif f == "increment":
        put(key, (get(key) or 0) + value)
    elif f == "transfer":
        put(value["from"], get(value["from"]) - value["amount"])
        put(value["to"], get(value["to"]) + value["amount"])
    else:
        put(f, True)
    return None


def misbehave(request):
    print(f"about to misbehave at {init['endpoint']} with {sys.argv[3:]}", file=sys.stderr, flush=True)
    if habit == "crash":
        sys.exit(3)
    if habit == "silence":
        open(os.path.join(directory, "silent"), "w").close()
        time.sleep(600)
    while habit == "endless":
        sys.stdout.write("x" * 65536)
    if habit == "flood":
        sys.stderr.write(("y" * 99 + "\n") * 5000 + "z" * 100000)
    wrong = {"wrong-id": {"id": 0, "type": "ok", "value": 1}, "wrong-type": {"id": request["id"], "type": "ok", "value": "1"}}
    wrong["no-value"] = {"id": request["id"], "type": "ok"}
    print(json.dumps(wrong[habit]) if habit in wrong else "garbage", flush=True)


functions = "set-up tear-down read write cas add members increment transfer balances txn".split()
if habit == "no-write":
    functions.remove("write")
print(json.dumps({"type": "ready", "protocol": 2 if habit == "newer" else 1, "functions": functions}), flush=True)
for request in map(json.loads, sys.stdin):
    f, key, number = request["f"], request["key"], request["id"]
    is_load = f not in ("set-up", "tear-down") and "probe" not in json.dumps(request)
    is_due = is_load and f == "read" and number > 10 and habit not in ("honest", "lie", "drop-appends") and not os.path.exists(os.path.join(directory, "done"))
    if is_due or habit == "only-garbage" or (habit == "garbage-from-load" and os.path.exists(os.path.join(directory, "done"))):
        open(os.path.join(directory, "done"), "w").close()
        misbehave(request)
        continue
    # A liar acknowledges some writes without applying them, but not those that open the bank's accounts.
    loses = habit == "lie" and is_load and number % 5 == 0 and (f, init["workload"]) != ("write", "bank")
    if habit == "drop-appends" and is_load and number % 3 == 0:
        loses = all(step[0] == "append" for step in request["value"])
    fcntl.flock(lock, fcntl.LOCK_EX)
    try:
        response = {"type": "ok", "value": perform(f, key, request["value"], (lambda *_: None) if loses else put)}
    except ConditionFailed:
        response = {"type": "fail", "error": "condition-failed"}
    fcntl.flock(lock, fcntl.LOCK_UN)
    time.sleep(0.002)
    print(json.dumps({"id": number, **response}), flush=True)
