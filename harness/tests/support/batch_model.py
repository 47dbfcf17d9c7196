"""A register as a custom model that sees which requests arrive together. An argument names what it does with them."""
import json
import os
import sys

# A request in the middle of the second batch.
FAULTY: int = 7
habit: str = sys.argv[1]


def answer(line: bytes, is_batch: bool) -> None:
    request = json.loads(line)
    if request.get("type") == "init":
        print(json.dumps({"type": "ready", "protocol": 1, "initial": None, "reads": ["read"]}), flush=True)
        return

    state = request["state"]
    states = [request["argument"]] if request["f"] == "write" else [state] * (request["result"] == state)
    if habit == "mutates-in-batch" and request["f"] == "read" and is_batch:
        states = ["other"]
    replies = [json.dumps({"id": request["id"], "states": states})]
    if request["id"] == FAULTY:
        if habit == "exits":
            sys.exit(3)
        replies = {"chatters": ["hello", *replies], "repeats": replies * 2, "skips": []}.get(habit, replies)
    for reply in replies:
        print(reply, flush=True)


rest: bytes = b""
while chunk := os.read(0, 4096 if habit == "short-reads" else 1 << 16):
    *lines, rest = (rest + chunk).split(b"\n")
    if habit == "serial" and len(lines) > 1:
        sys.exit("more than one line")
    if habit == "short-reads" and rest:
        sys.exit("half a line")
    for line in reversed(lines) if habit == "reverses" else lines:
        answer(line, len(lines) > 1)
