"""An external client of registers whose reads lag: `lagging_client.py DIRECTORY [SECONDS]`, by default two."""

import json
import sys
import time
from pathlib import Path

input()
print(json.dumps({"type": "ready", "protocol": 1, "functions": ["read", "write"]}), flush=True)

for request in map(json.loads, sys.stdin):
    log = Path(sys.argv[1], request["key"])
    lag = 0 if "probe" in request["key"] else float((sys.argv[2:] or [2])[0])
    with log.open("a") as file:
        if request["f"] == "write":
            file.write(json.dumps([time.monotonic() + lag, request["value"]]) + "\n")

    writes = [json.loads(line) for line in log.read_text().split("\n")[:-1]]
    visible = [None] + [value for due, value in writes if due <= time.monotonic()]
    result = visible[-1] if request["f"] == "read" else None
    print(json.dumps({"id": request["id"], "type": "ok", "value": result}), flush=True)
