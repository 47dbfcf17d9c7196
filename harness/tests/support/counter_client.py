"""An external client of DynamoDB counters, without an SDK: `counter_client.py [retry]`. Every other increment is a transaction."""
import json
import sys
import uuid
from http.client import HTTPConnection, HTTPException
from urllib.parse import urlsplit

init = json.loads(input())
server = HTTPConnection(urlsplit(init["endpoint"]).netloc, timeout=init["timeout_ms"] / 1000)
TABLE = {"TableName": init["name"]}
# The bundled store accepts any credentials.
SIGNED = {"Authorization": "AWS4-HMAC-SHA256 Credential=any/20260101/us-east-1/dynamodb/aws4_request, SignedHeaders=host, Signature=0",
          "X-Amz-Date": "20260101T000000Z"}
REJECTED = ("ThrottlingException", "TransactionCanceledException", "TransactionConflictException")


def request_of(f, key, value, number):
    item = {**TABLE, "Key": {"pk": {"S": key}}}
    if f == "set-up":
        schema = {"KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}], "BillingMode": "PAY_PER_REQUEST"}
        return "CreateTable", TABLE | schema | {"AttributeDefinitions": [{"AttributeName": "pk", "AttributeType": "S"}]}
    if f == "read":
        return "GetItem", item | {"ConsistentRead": True}
    update = item | {"UpdateExpression": "ADD v :v", "ExpressionAttributeValues": {":v": {"N": str(value)}}}
    if number % 2:
        return "UpdateItem", update
    token = {"ClientRequestToken": str(uuid.uuid4())} if number % 4 else {}
    return "TransactWriteItems", {"TransactItems": [{"Update": update}]} | token


def send(operation, body):
    headers = {"X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0"}
    try:
        server.request("POST", "/", json.dumps(body).encode(), headers | SIGNED)
        response = json.load(server.getresponse())
    except (OSError, HTTPException):
        server.close()
        return {"type": "info", "error": "closed"}
    error = response.get("__type", "").split("#")[-1]
    if error and error != "ResourceInUseException":
        return {"type": "fail" if error in REJECTED else "info", "error": error}
    return {"type": "ok", "value": int(response.get("Item", {}).get("v", {}).get("N", 0))}


print(json.dumps({"type": "ready", "protocol": 1, "functions": ["set-up", "read", "increment"]}), flush=True)
for request in map(json.loads, sys.stdin):
    call = request_of(request["f"], request["key"], request["value"], request["id"])
    response = send(*call)
    if response["type"] == "info" and "retry" in sys.argv:
        response = send(*call)
    print(json.dumps({"id": request["id"], **response}), flush=True)
