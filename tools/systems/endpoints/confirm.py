#!/usr/bin/env python3
"""Is it true what an audit found? Asks a server the same through boto3, with nothing of growler's in between.

    tools/systems/endpoints/confirm.py http://127.0.0.1:5000 [QUESTION …]

Each question has a table of its own, and counts answers that DynamoDB cannot give. Exits 1 if there are any. A race is lost by
chance: none in one run refutes nothing. For servers on this machine: the credentials are made up.
"""

import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

CLIENTS, REQUESTS = 16, 1200


def number(value):
    return {"N": str(value)}


def raced(ask, times=REQUESTS):
    """The answers to requests with the numbers from 0 on, sent by many clients; None for one that ended in an error."""

    def answer(turn):
        try:
            return ask(turn)
        except ClientError:
            return None

    with ThreadPoolExecutor(CLIENTS) as pool:
        return list(pool.map(answer, range(times)))


def repeats(values):
    values = [value for value in values if value is not None]
    return len(values) - len(set(values))


class Table:
    """A table, for as long as a question takes."""

    def __init__(self, endpoint):
        session = boto3.Session("x", "x", region_name="us-east-1")
        once = Config(retries={"total_max_attempts": 1}, max_pool_connections=CLIENTS)
        self.db, self.streams = (session.client(api, endpoint_url=endpoint, config=once) for api in ("dynamodb", "dynamodbstreams"))
        self.name = f"confirm-{uuid.uuid4()}"

    def __enter__(self):
        self.db.create_table(
            TableName=self.name,
            KeySchema=[{"AttributeName": "pk", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "pk", "AttributeType": "N"}],
            BillingMode="PAY_PER_REQUEST",
        )
        self.db.get_waiter("table_exists").wait(TableName=self.name, WaiterConfig={"Delay": 1})
        return self

    def __exit__(self, *_):
        self.db.delete_table(TableName=self.name)

    def at(self, key, **values):
        """What names an item, and the values of an expression."""
        named = {"ExpressionAttributeValues": {f":{name}": value for name, value in values.items()}} if values else {}
        return {"TableName": self.name, "Key": {"pk": number(key)}, **named}

    def get(self, key):
        return self.db.get_item(**self.at(key), ConsistentRead=True).get("Item", {})

    def set(self, key, value, **more):
        return self.db.update_item(**self.at(key, v=value), UpdateExpression="SET v = :v", **more)

    def adding(self, key):
        return {**self.at(key, one=number(1)), "UpdateExpression": "ADD v :one"}


def images(table):
    """writes that replaced a value which another write had replaced"""
    table.set(0, number(-1))
    return repeats(raced(lambda turn: table.set(0, number(turn), ReturnValues="ALL_OLD")["Attributes"]["v"]["N"]))


def conditions(table):
    """second winners of a conditional write"""
    absent = "attribute_not_exists(v)"
    return repeats(raced(lambda turn: table.set(turn // 4, number(turn), ConditionExpression=absent) and turn // 4))


def additions(table):
    """additions that came to the same sum as another one"""
    table.set(0, number(0))
    ways = [table.adding(0), {**table.adding(0), "UpdateExpression": "SET v = v + :one"}]
    return repeats(raced(lambda turn: table.db.update_item(**ways[turn % 2], ReturnValues="ALL_NEW")["Attributes"]["v"]["N"]))


def halves(table):
    """reads that saw a part of an update"""
    names = [f"a{place}" for place in range(20)]

    def ask(turn):
        key = turn // 8
        if turn % 2:
            item = table.get(key)
            return bool(item) and any(name not in item or item[name] != item["a0"] for name in names)
        table.db.update_item(**table.at(key, v=number(turn)), UpdateExpression="SET " + ", ".join(f"{name} = :v" for name in names))

    return raced(ask).count(True)


def cancelled(table):
    """acknowledged writes that are gone, beside transactions that were cancelled"""
    never = [{"Update": table.adding(-1)}, {"ConditionCheck": {**table.at(-2), "ConditionExpression": "attribute_exists(v)"}}]
    answers = raced(lambda turn: table.set(turn, number(turn)) if turn % 2 else table.db.transact_write_items(TransactItems=never), 400)
    return sum(not table.get(turn) for turn, answer in enumerate(answers) if answer)


def token(table):
    """transactions that took place again with the same token"""
    same = str(uuid.uuid4())
    for _ in range(2):
        table.db.transact_write_items(TransactItems=[{"Update": table.adding(0)}], ClientRequestToken=same)
    return int(table.get(0)["v"]["N"]) - 1


def lists(table):
    """checks that took a list for another one"""
    table.set(0, {"L": [number(1), number(2)]})
    check = [{"ConditionCheck": {**table.at(0, v={"L": [number(1)]}), "ConditionExpression": "v = :v"}}]
    return sum(map(bool, raced(lambda _: table.db.transact_write_items(TransactItems=check), 1)))


def stream(table):
    """changes that are not at their place in the stream"""
    images = {"StreamEnabled": True, "StreamViewType": "NEW_IMAGE"}
    arn = table.db.update_table(TableName=table.name, StreamSpecification=images)["TableDescription"]["LatestStreamArn"]
    values, told = [number(value) for value in range(5)], []
    for value in values:
        table.set(0, value)
    shards = table.streams.describe_stream(StreamArn=arn)["StreamDescription"]["Shards"]
    start = {"StreamArn": arn, "ShardIteratorType": "TRIM_HORIZON"}
    iterators = [table.streams.get_shard_iterator(ShardId=shard["ShardId"], **start)["ShardIterator"] for shard in shards]
    deadline = time.monotonic() + 5
    while len(told) < len(values) and time.monotonic() < deadline:
        pages = [table.streams.get_records(ShardIterator=iterator) for iterator in iterators]
        told += [record["dynamodb"]["NewImage"].get("v") for page in pages for record in page["Records"]]
        iterators = [page["NextShardIterator"] for page in pages if "NextShardIterator" in page]
    return sum(told[place : place + 1] != [value] for place, value in enumerate(values))


QUESTIONS = {ask.__name__: ask for ask in (images, conditions, additions, halves, cancelled, token, lists, stream)}


def main(endpoint="", *names):
    if "://" not in endpoint or set(names) - set(QUESTIONS):
        return f"{__doc__}\nThe questions: {', '.join(QUESTIONS)}"
    wrong = 0
    for name in names or QUESTIONS:
        with Table(endpoint) as table:
            count = QUESTIONS[name](table)
        print(f"{name}: {count} {QUESTIONS[name].__doc__}", flush=True)
        wrong += count
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
