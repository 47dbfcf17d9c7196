"""An external client whose reads return the largest or the deepest wrong value that the protocol allows."""

import json
import sys

LARGE = 2**20 - 100
VALUES = {
    "large": lambda n: json.dumps("x" * LARGE + str(n)),
    "deep": lambda n: "[" * 126 + str(n) + "]" * 126,
    "dense": lambda n: "[" + "0," * (LARGE // 2) + str(n) + "]",
}

reads = 0
for line in sys.stdin:
    request = json.loads(line)
    if request.get("type") == "init":
        print(json.dumps({"type": "ready", "protocol": 1, "functions": ["read", "write"]}), flush=True)
        continue
    is_wrong = request["f"] == "read" and "probe" not in request["key"] and reads < 3
    reads += is_wrong
    value = VALUES[sys.argv[1]](reads) if is_wrong else "null"
    print(f'{{"id":{request["id"]},"type":"ok","value":{value}}}', flush=True)
