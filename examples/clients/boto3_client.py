"""A growler client for DynamoDB, for registers, sets, counters, accounts and transactions (docs/guides/other-systems.md).

Replace `perform` with your own data-access code.
"""
import json
import sys
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError, EndpointConnectionError

init = json.loads(input())
seconds = init["timeout_ms"] / 1000
# A hidden retry could apply a write twice, or report an applied one as failed.
config = Config(retries={"total_max_attempts": 1}, connect_timeout=seconds / 2, read_timeout=seconds)
db = boto3.resource("dynamodb", endpoint_url=init["endpoint"], config=config).meta.client
TABLE = {"TableName": init["name"]}
REJECTED = {"TransactionCanceledException", "ThrottlingException", "ResourceNotFoundException"}


def item(key: str) -> dict[str, Any]:
    return {**TABLE, "Key": {"pk": key}}


def update(key: str, action: str, value: Any, condition: str = "", operand: Any = None) -> dict[str, Any]:
    values = {":v": value} | ({} if operand is None else {":c": operand})
    request = {**item(key), "UpdateExpression": action, "ExpressionAttributeValues": values}
    return request | ({"ConditionExpression": condition} if condition else {})


def replace(key: str, old: Any, new: Any) -> dict[str, Any]:
    return update(key, "SET v = :v", new, "attribute_not_exists(v)" if old is None else "v = :c", old)


def snapshot(keys: list[str]) -> dict[str, Any]:
    responses = db.transact_get_items(TransactItems=[{"Get": item(key)} for key in keys])["Responses"]
    return {key: response.get("Item", {}).get("v") for key, response in zip(keys, responses, strict=True)}


def transact(steps: list[list[Any]]) -> list[list[Any]]:
    """Reads a snapshot, and commits on the condition that none of it has changed."""
    old = snapshot(sorted({key for _, key, _ in steps}))
    new, result = dict(old), []
    for f, key, value in steps:
        new[key] = {"r": new[key], "w": value}[f] if f != "append" else [*(new[key] or []), value]
        result.append([f, key, new[key] if f == "r" else value])
    if new != old:
        absent = {"ConditionExpression": "attribute_not_exists(v)"}
        db.transact_write_items(TransactItems=[
            {"ConditionCheck": item(key) | absent} if new[key] is None else {"Update": replace(key, old[key], new[key])} for key in old])
    return result


def perform(f: str, key: str, value: Any) -> Any:
    match f:
        case "set-up":
            try:
                db.create_table(**TABLE, BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "pk", "KeyType": "HASH"}],
                                AttributeDefinitions=[{"AttributeName": "pk", "AttributeType": "S"}])
            except db.exceptions.ResourceInUseException:
                pass
            db.get_item(**item("ready"))  # Fails until the table is active.
        case "tear-down":
            db.delete_table(**TABLE)
        case "read" | "members":
            found = db.get_item(**item(key), ConsistentRead=True).get("Item", {}).get("v")
            return found if f == "read" else list(found or [])
        case "write":
            db.put_item(**TABLE, Item={"pk": key, "v": value})
        case "delete":
            db.delete_item(**item(key))
        case "cas":
            db.update_item(**replace(key, *value))
        case "add" | "increment":
            db.update_item(**update(key, "ADD v :v", {value} if f == "add" else value))
        case "transfer":
            debit = update(value["from"], "ADD v :v", -value["amount"], "v >= :c", value["amount"])
            db.transact_write_items(TransactItems=[{"Update": debit}, {"Update": update(value["to"], "ADD v :v", value["amount"])}])
        case "balances":
            return snapshot(value)
        case "txn":
            return transact(value)


def respond(f: str, key: str, value: Any) -> dict[str, Any]:
    try:
        return {"type": "ok", "value": perform(f, key, value)}
    except ClientError as error:
        code = error.response["Error"].get("Code", "")
        reasons = [reason["Code"] for reason in error.response.get("CancellationReasons", [])]
        if code == "ConditionalCheckFailedException" or "ConditionalCheckFailed" in reasons:
            # A txn's only condition is that nobody else has changed its snapshot.
            return {"type": "fail", "error": "conflict" if f == "txn" else "condition-failed"}
        if code == "TransactionConflictException" or set(reasons) - {"None"} == {"TransactionConflict"}:
            return {"type": "fail", "error": "conflict"}
        return {"type": "fail" if code in REJECTED else "info", "error": f"{code}: {error}"}
    except BotoCoreError as error:
        return {"type": "fail" if isinstance(error, EndpointConnectionError) else "info", "error": f"{type(error).__name__}: {error}"}


FUNCTIONS = "set-up tear-down read write delete cas add members increment transfer balances txn".split()
print(json.dumps({"type": "ready", "protocol": 1, "functions": FUNCTIONS}), flush=True)
for request in map(json.loads, sys.stdin):
    response = respond(request["f"], request["key"], request["value"])
    print(json.dumps({"id": request["id"], **response}, default=int), flush=True)  # boto3 returns numbers as Decimal.
