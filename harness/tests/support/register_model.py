"""A register as a custom model. An argument names a way to misbehave, or `lossy`: a write may then have no effect."""
import json
import os
import sys
import time

habit = sys.argv[1]
sys.stdin.readline()
protocol = 2 if habit == "future" else 1
print(json.dumps({"type": "ready", "protocol": protocol, "initial": None, "reads": ["read"]}), flush=True)
for question in map(json.loads, sys.stdin):
    state, f, argument = question["state"], question["f"], question["argument"]
    if f == "read":
        states = [state] if question["result"] == state else []
    elif f == "cas":
        states = [argument[1]] if argument[0] == state else []
    else:
        states = [argument, state] if habit == "lossy" else [argument]
    if f == "read" and habit == "crashes":
        raise KeyError(os.environ.get("MODEL_PASSWORD"))
    if f == "read" and habit == "hangs":
        open(sys.argv[2] + "/hanging", "w").close()
        time.sleep(600)
    while f == "read" and habit == "floods":
        print("x" * 4096, end="")
        print("y" * 4096, file=sys.stderr)
    if habit == "repeats":
        print(json.dumps({"id": question["id"], "states": states}))
    if f == "write" and habit == "varies":
        states.append(os.getpid())
    if f == "read" and habit == "mutates":
        states = ["other"]
    if habit in ("needs-results", f"needs-{f}-results") and "result" not in question:
        states = []
    print(json.dumps({"id": question["id"], "states": states}), flush=True)
