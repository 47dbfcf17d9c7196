"""30 inserts of different shapes, each of which loses to its own retry. With BUGS=1, an update has a bug too."""

import os

import botocore.session
import pytest

client = botocore.session.get_session().create_client("dynamodb")


@pytest.fixture(scope="module", autouse=True)
def table():
    client.create_table(
        TableName="legacy",
        BillingMode="PAY_PER_REQUEST",
        KeySchema=[{"AttributeName": "pk", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "pk", "AttributeType": "S"}],
    )


@pytest.mark.parametrize("entity", [f"entity{number}" for number in range(30)])
def test_inserts(entity):
    item = {"pk": {"S": entity}, entity: {"N": "1"}}
    client.put_item(TableName="legacy", Item=item, ConditionExpression="attribute_not_exists(pk)")


def test_counts_sales():
    response = client.update_item(
        TableName="legacy",
        Key={"pk": {"S": "stock"}},
        UpdateExpression="ADD sold :one" if os.environ.get("BUGS") == "1" else "SET sold = :one",
        ExpressionAttributeValues={":one": {"N": "1"}},
        ReturnValues="ALL_NEW",
    )
    assert response["Attributes"]["sold"] == {"N": "1"}
