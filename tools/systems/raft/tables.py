"""The state machine: DynamoDB's tables and items, without expressions."""
import json

from protocol import Json, error, ok

READS = {"GetItem", "DescribeTable"}
WRITES = {"PutItem", "DeleteItem", "CreateTable", "DeleteTable"}
UNSUPPORTED = {"ConditionExpression", "Expected", "ProjectionExpression", "AttributesToGet"}


class Tables:
    def __init__(self) -> None:
        # "TABLE" holds a description, and "TABLE/KEY" an item. No value changes in place, so a shallow copy is a snapshot.
        self.rows: dict[str, Json] = {}

    def execute(self, request: Json) -> Json:
        try:
            return self._execute(request["operation"], request["body"])
        except (KeyError, TypeError) as cause:  # raised before any change
            return error("ValidationException", f"missing or malformed parameter: {cause}")

    def _execute(self, operation: str, body: Json) -> Json:
        if unsupported := UNSUPPORTED.intersection(body):
            return error("ValidationException", f"{min(unsupported)} is not supported")

        name = str(body["TableName"])
        if operation == "CreateTable":
            return self._create(name, body)

        table = self.rows.get(name)
        if table is None:
            return error("ResourceNotFoundException", f"no table {name}")
        if operation == "DescribeTable":
            return ok({"Table": table})
        if operation == "DeleteTable":
            self.rows = {key: row for key, row in self.rows.items() if key.partition("/")[0] != name}
            return ok({"TableDescription": table})
        return self._access_item(table, operation, body)

    def _create(self, name: str, body: Json) -> Json:
        if name in self.rows:
            return error("ResourceInUseException", f"table {name} exists")

        self.rows[name] = body | {"TableStatus": "ACTIVE"}
        return ok({"TableDescription": self.rows[name]})

    def _access_item(self, table: Json, operation: str, body: Json) -> Json:
        item = body["Item" if operation == "PutItem" else "Key"]
        key = table["TableName"] + "/" + json.dumps([item[part["AttributeName"]] for part in table["KeySchema"]])
        old = self.rows.get(key)
        if operation == "GetItem":
            return ok({"Item": old} if old else {})

        if operation == "PutItem":
            self.rows[key] = item
        elif old:
            del self.rows[key]
        return ok({"Attributes": old} if old and body.get("ReturnValues") == "ALL_OLD" else {})
