#!/usr/bin/env python3
"""A log that rejects writers from before its latest fence, as a model for --model-command (docs/guides/other-systems.md#custom-models).

The state holds only what a later operation can observe: a small state keeps the search fast.
"""
import json
import sys
from typing import Any


def apply(log: dict[str, Any], f: str, argument: Any) -> tuple[dict[str, Any], Any]:
    """The next state, and the result that the client must get."""
    if f == "tail":
        return log, {"length": log["length"], "last": log["last"]}
    if argument["epoch"] < log["epoch"]:
        return log, "fenced"
    if f == "fence":
        return log | {"epoch": argument["epoch"]}, "granted"
    if f == "append":
        return log | {"length": log["length"] + 1, "last": argument["record"]}, "appended"
    raise ValueError(f"unknown function {f}")


sys.stdin.readline()  # init
initial = {"epoch": 0, "length": 0, "last": None}
print(json.dumps({"type": "ready", "protocol": 1, "initial": initial, "reads": ["tail"]}), flush=True)
for question in map(json.loads, sys.stdin):
    state, result = apply(question["state"], question["f"], question["argument"])
    # Without a result, the outcome is unknown, and any result will do.
    is_possible = question.get("result", result) == result
    print(json.dumps({"id": question["id"], "states": [state] if is_possible else []}), flush=True)
