"""A growler client for locks on etcd's JSON gateway: the workload mutex.

A lock is a key that is attached to a lease. Its fencing token is the revision that created it.

    growler test --cluster examples/clusters/etcd.toml --client 'python3 examples/clients/etcd_lock_client.py' --workload mutex \
      --plan examples/plans/pause-each-node.json --time 60s --concurrency 9 --rate 100 --timeout 1s --recovery 30s
"""
import json
import math
import sys
from base64 import b64encode
from http.client import HTTPConnection, HTTPException
from typing import Any
from urllib.parse import urlsplit

init = json.loads(sys.stdin.readline())
# An acquire makes two calls.
etcd = HTTPConnection(urlsplit(init["endpoint"]).netloc, timeout=init["timeout_ms"] / 2000)


def post(call: str, **body: Any) -> Any:
    etcd.request("POST", f"/v3/{call}", json.dumps(body).encode())
    response = etcd.getresponse()
    if response.status != 200:
        raise HTTPException(f"{response.status} {response.read(200).decode(errors='replace')}")
    return json.load(response)  # omits false and empty fields


print(json.dumps({"type": "ready", "protocol": 1, "functions": ["acquire", "release"]}), flush=True)
for request in map(json.loads, sys.stdin):
    key, may_apply = b64encode(f"{init['name']}/{request['key']}".encode()).decode(), False
    is_acquire = request["f"] == "acquire"
    response: dict[str, Any]
    try:
        if is_acquire:
            lease = post("lease/grant", TTL=math.ceil(request["value"]["lease_ms"] / 1000))["ID"]
            created, change = 0, {"request_put": {"key": key, "lease": lease}}
        else:
            created, change = request["value"], {"request_delete_range": {"key": key}}
        may_apply = True
        condition = {"key": key, "target": "CREATE", "result": "EQUAL", "create_revision": created}
        result = post("kv/txn", compare=[condition], success=[change])
        if result.get("succeeded"):
            response = {"type": "ok", "value": int(result["header"]["revision"]) if is_acquire else created}
        else:
            response = {"type": "fail", "error": "condition-failed"}
    except (OSError, HTTPException) as error:
        etcd.close()
        response = {"type": "info" if may_apply else "fail", "error": f"{type(error).__name__} {error}"}
    print(json.dumps({"id": request["id"], **response}), flush=True)
