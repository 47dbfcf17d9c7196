"""An external client of registers in a directory: `replica_client.py DIRECTORY [HABIT]`.

While `DIRECTORY/cut` exists, n1 is isolated: its writes time out, and its reads return what it last saw.
"""
import fcntl
import json
import os
import sys
import time

os.chdir(sys.argv[1])
habit = (sys.argv[2:] or [""])[0]
init = json.loads(input())
lock = open("lock", "w")
os.makedirs(f"clients/{os.getpid()}")


def read(path):
    if not os.path.exists(path):
        return None
    with open(path) as file:
        return json.load(file)


def perform(f, key, value, number):
    is_cut = os.path.exists("cut")
    if not key.startswith("probe") and not os.path.exists("clients-at-first"):
        with open("clients-at-first", "w") as file:
            json.dump(len(os.listdir("clients")), file)
    if f == "read":
        return {"type": "ok", "value": read(f"n1-{key}" if is_cut and init["node"] == "n1" else f"all-{key}")}
    if habit in ("conflict", "uncertain-conflict", "busy") and number % 3 == 0:
        return {"type": "info" if habit == "uncertain-conflict" else "fail", "error": habit.split("-")[-1] + ": try again"}
    for copy in ["all"] if is_cut else ["all", "n1"]:
        with open(f"{copy}-{key}", "w") as file:
            json.dump(value, file)
    with open("writes", "a") as file:
        print(value, f"{os.getpid()}-{number // 7}", key, file=file)
    return {"type": "ok"}


if habit == "no-load-on-n1" and init["node"] == "n1":
    try:
        os.mkdir("prober")
    except FileExistsError:
        # The worker gets through the set-up and then exits. No later process starts.
        if os.path.exists("worker"):
            sys.exit(1)
        os.mkdir("worker")
        print(json.dumps({"type": "ready", "protocol": 1, "functions": ["read", "write"]}), flush=True)
        sys.exit(1)
print(json.dumps({"type": "ready", "protocol": 1, "functions": ["read", "write"]}), flush=True)
for request in map(json.loads, sys.stdin):
    number = request["id"]
    if init["node"] == "n1" and os.path.exists("cut") and request["f"] == "write":
        while os.path.exists("cut"):
            time.sleep(0.01)
        response = {"type": "fail", "error": "timeout"}
    else:
        fcntl.flock(lock, fcntl.LOCK_EX)
        response = perform(request["f"], request["key"], request["value"], number)
        fcntl.flock(lock, fcntl.LOCK_UN)
    if habit == "sessions" or (habit == "late-session" and number == 20):
        response["session"] = number // 7
    time.sleep(0.002)
    print(json.dumps({"id": number, **response}), flush=True)
