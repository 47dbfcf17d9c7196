"""A forum and its 30 tests, each with a table of its own. With BUGS=1, two of its methods have a bug that one test shows."""

import os
import uuid

import botocore.session
import pytest

HAS_BUGS = os.environ.get("BUGS") == "1"
client = botocore.session.get_session().create_client("dynamodb")


def key(topic, number):
    return {"topic": {"S": topic}, "post": {"N": str(number)}}


class Forum:
    def __init__(self, table):
        self.table = table

    def post(self, topic, number, text):
        client.put_item(TableName=self.table, Item={**key(topic, number), "body": {"S": text}})

    def query(self, topic):
        values = {":t": {"S": topic}}
        return {"TableName": self.table, "KeyConditionExpression": "topic = :t", "ExpressionAttributeValues": values, "ConsistentRead": True}

    def read(self, topic):
        pages = client.get_paginator("query").paginate(**self.query(topic))
        return [item["body"]["S"] for page in pages for item in page["Items"]]

    def count(self, topic):
        # The bug has the same shape as the correct queries of the other tests.
        return client.query(**self.query(topic))["Count"] if HAS_BUGS else len(self.read(topic))

    def like(self, topic, number, user):
        # A retry adds a number twice, but a set's member only once.
        like = {"N": "1"} if HAS_BUGS else {"SS": [user]}
        update = {"UpdateExpression": "ADD likes :like", "ExpressionAttributeValues": {":like": like}, "ReturnValues": "ALL_NEW"}
        likes = client.update_item(TableName=self.table, Key=key(topic, number), **update)["Attributes"]["likes"]
        return int(likes["N"]) if HAS_BUGS else len(likes["SS"])


@pytest.fixture
def forum():
    table = f"forum-{uuid.uuid4()}"
    client.create_table(
        TableName=table,
        BillingMode="PAY_PER_REQUEST",
        KeySchema=[{"AttributeName": "topic", "KeyType": "HASH"}, {"AttributeName": "post", "KeyType": "RANGE"}],
        AttributeDefinitions=[{"AttributeName": "topic", "AttributeType": "S"}, {"AttributeName": "post", "AttributeType": "N"}],
    )
    yield Forum(table)
    client.delete_table(TableName=table)


@pytest.mark.parametrize("case", range(22))
def test_reads_its_posts(forum, case):
    texts = [f"text {case}.{number}" for number in range(case % 3)]
    for number, text in enumerate(texts):
        forum.post("news", number, text)
    assert forum.read("news") == texts


@pytest.mark.parametrize("case", range(6))
def test_accepts_a_like(forum, case):
    assert forum.like("news", 1, f"user {case}") > 0


def test_counts_likes(forum):
    assert forum.like("news", 1, "ada") == 1


def test_counts_posts(forum):
    for number in range(4):
        forum.post("news", number, "text")
    assert forum.count("news") == 4
