"""programs.py NAME: small applications for the tests of `growler app`. They need no SDK, and retry as one does."""

import http.client
import json
import os
import sys
import time
import uuid
from pathlib import Path

FINAL_STATUSES = {400}
FRESH = {"ConsistentRead": True}


class Rejected(Exception):
    pass


def call(operation, attempts=2, **body):
    api = "DynamoDBStreams" if operation in ("DescribeStream", "GetShardIterator", "GetRecords") else "DynamoDB"
    headers = {
        "X-Amz-Target": f"{api}_20120810.{operation}",
        "Content-Type": "application/x-amz-json-1.0",
        "X-Amz-Date": "20260101T000000Z",
        "Authorization": "AWS4-HMAC-SHA256 Credential=x/20260101/us-east-1/dynamodb/aws4_request, SignedHeaders=host, Signature=0",
    }
    # One retry must be enough.
    for _ in range(attempts):
        connection = http.client.HTTPConnection(os.environ["AWS_ENDPOINT_URL_DYNAMODB"].removeprefix("http://"))
        try:
            connection.request("POST", "/", json.dumps(body), headers)
            response = connection.getresponse()
            answer = json.load(response)
        except ConnectionError:
            continue
        if response.status == 200:
            return answer
        if response.status in FINAL_STATUSES and "Throttling" not in answer["__type"]:
            raise Rejected(answer["__type"].split("#")[1])
    sys.exit("a retry deviated")


def create(table="items", **more):
    names = ["pk", "sk", *(["tag"] if "GlobalSecondaryIndexes" in more else [])]
    return call(
        "CreateTable",
        TableName=table,
        BillingMode="PAY_PER_REQUEST",
        KeySchema=[{"AttributeName": "pk", "KeyType": "HASH"}, {"AttributeName": "sk", "KeyType": "RANGE"}],
        AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in names],
        **more,
    )["TableDescription"]


def item(sk, **more):
    return {name: {"S": value} for name, value in {"pk": "p", "sk": str(sk), **more}.items()}


def insert(table="items", sk=1, **more):
    call("PutItem", TableName=table, Item=item(sk, **more), ConditionExpression="attribute_not_exists(pk)")


def until_accepted(operation, **body):
    try:
        return call(operation, **body)
    except Rejected as error:
        assert str(error).startswith("Transaction"), error
        return call(operation, **body)


def search(operation, **body):
    page = call(operation, TableName="items", **body)
    yield from page["Items"]
    while "LastEvaluatedKey" in page:
        page = call(operation, TableName="items", ExclusiveStartKey=page["LastEvaluatedKey"], **body)
        yield from page["Items"]


def careful():
    """Relies on exactly what DynamoDB promises, so any deviation that loses or repeats data fails it."""
    create()
    create("others")
    items = [item(n, tag="ab"[n % 2]) for n in range(7)]
    rest = {"items": [{"PutRequest": {"Item": one}} for one in items], "others": [{"PutRequest": {"Item": item(0, tag="x")}}]}
    while rest:
        rest = call("BatchWriteItem", RequestItems=rest)["UnprocessedItems"]
    rest, found = {name: {"Keys": [item(0)], "ProjectionExpression": "tag", **FRESH} for name in ("items", "others")}, []
    while rest:
        page = call("BatchGetItem", RequestItems=rest)
        rest, found = page["UnprocessedKeys"], found + sum(page["Responses"].values(), [])
    assert sorted(found, key=str) == [{"tag": {"S": "a"}}, {"tag": {"S": "x"}}], found
    for tag, limit in [("a", {}), ("b", {}), ("a", {"Limit": 2}), ("a", {"Limit": 1})]:
        values = {":p": {"S": "p"}, ":t": {"S": tag}}
        found = search("Query", KeyConditionExpression="pk = :p", FilterExpression="tag = :t", ExpressionAttributeValues=values, **limit, **FRESH)
        assert list(found) == [one for one in items if one["tag"]["S"] == tag]
    assert list(search("Scan", **FRESH)) == items
    # A filter's values may change between pages, and an application may resume after an item of its choice.
    query = {"TableName": "items", "KeyConditionExpression": "pk = :p", "FilterExpression": "tag <> :now", **FRESH}
    for start, expected in [({}, items), ({"ExclusiveStartKey": item(0)}, items[1:])]:
        found = []
        while start is not None:
            page = call("Query", **query, **start, ExpressionAttributeValues={":p": {"S": "p"}, ":now": {"S": str(time.time())}})
            found, start = found + page["Items"], {"ExclusiveStartKey": page["LastEvaluatedKey"]} if "LastEvaluatedKey" in page else None
        assert found == expected
    for forward, sign in [(True, ">"), (False, "<")]:
        # It may also put the cursor into its key condition.
        found, condition, values = [], "pk = :p", {":p": {"S": "p"}, ":now": {"S": "now"}}
        while True:
            page = call("Query", **{**query, "KeyConditionExpression": condition}, ExpressionAttributeValues=values, ScanIndexForward=forward)
            found += page["Items"]
            if "LastEvaluatedKey" not in page:
                break
            condition, values[":last"] = f"pk = :p AND sk {sign} :last", page["LastEvaluatedKey"]["sk"]
        assert found == (items if forward else items[::-1])
    # Neither of these can read 1 MB.
    assert call("Scan", TableName="items", Limit=3, **FRESH)["Items"] == items[:3]
    values = {":p": {"S": "p"}, ":s": {"S": "1"}}
    one = call("Query", TableName="items", KeyConditionExpression="pk = :p AND sk = :s", FilterExpression="tag <> :s", ExpressionAttributeValues=values, **FRESH)
    assert one["Items"] == items[1:2]
    # The write that creates an item cannot conflict.
    call("PutItem", TableName="items", Item=item("touched"))
    until_accepted("PutItem", TableName="items", Item=item("touched"))
    delete = {"ClientRequestToken": "once", "TransactItems": [{"Delete": {"TableName": "items", "Key": item("touched")}}]}
    until_accepted("TransactWriteItems", **delete)
    call("TransactWriteItems", **delete)
    assert until_accepted("TransactGetItems", TransactItems=[{"Get": {"TableName": "items", "Key": item("untouched")}}])["Responses"] == [{}]
    # No transaction writes this item, so it cannot conflict.
    call("PutItem", TableName="items", Item=item("untouched"))


def mishandles_its_second_read():
    """Its first and third read survive an error without a retry, which must not hide the second."""
    create()
    for number in range(3):
        try:
            call("GetItem", attempts=1, TableName="items", Key=item(1))
        except SystemExit:
            assert number != 1


def random_names():
    """The bug is in the second of two tables with random names, and the JUnit file names it."""
    first, second = (f"t-{uuid.uuid4()}" for _ in range(2))
    create(first)
    create(second)
    call("PutItem", TableName=first, Item=item(1))
    print("\x1b[31mred\x1b[0m <script>", os.environ["API_TOKEN"], flush=True)
    failure = "<failure/>"
    try:
        insert(second, password="hunter" + "2")
        failure = ""
    finally:
        Path("report.xml").write_text(f'<testsuite><testcase classname="shop" name="inserts">{failure}</testcase></testsuite>')


def hangs():
    try:
        insert()
    except Rejected:
        time.sleep(3600)


def fails_after_its_first_run():
    create()
    call("GetItem", TableName="items", Key=item(1))
    Path("leftover").touch(exist_ok=False)


def reads_its_writes():
    """Expects both the index and an eventual read to be current."""
    index = {"IndexName": "tags", "KeySchema": [{"AttributeName": "tag", "KeyType": "HASH"}], "Projection": {"ProjectionType": "ALL"}}
    create(GlobalSecondaryIndexes=[index])
    for n in range(3):
        call("PutItem", TableName="items", Item=item(n, tag="a"))
        assert len(list(search("Scan", IndexName="tags"))) == n + 1, "the index lags"
        call("PutItem", TableName="items", Item=item(f"{n}b"))
        assert "Item" in call("GetItem", TableName="items", Key=item(f"{n}b")), "the read is stale"
        assert "Item" in call("GetItem", TableName="items", Key=item(n), ConsistentRead=True)


def waits_for_its_write():
    create()
    call("PutItem", TableName="items", Item=item(1))
    while "Item" not in call("GetItem", TableName="items", Key=item(1)):
        time.sleep(0.2)


def follows_one_shard():
    arn = create(StreamSpecification={"StreamEnabled": True, "StreamViewType": "KEYS_ONLY"})["LatestStreamArn"]
    shard = call("DescribeStream", StreamArn=arn)["StreamDescription"]["Shards"][0]["ShardId"]
    iterator = call("GetShardIterator", StreamArn=arn, ShardId=shard, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    insert()
    assert len(call("GetRecords", ShardIterator=iterator)["Records"]) == 1, "the record is in another shard"


def fill():
    create()
    call("BatchWriteItem", RequestItems={"items": [{"PutRequest": {"Item": item(n, tag="ab"[n == 1])}} for n in range(6)]})


def forgets_its_cursor():
    fill()
    assert any(call("Scan", TableName="items")["Count"] == 6 for _ in range(5))


def does_not_retry_503():
    FINAL_STATUSES.add(503)
    fill()


def has_a_provisioned_table():
    call("CreateTable", TableName="items", KeySchema=[{"AttributeName": "pk", "KeyType": "HASH"}],
         AttributeDefinitions=[{"AttributeName": "pk", "AttributeType": "S"}],
         ProvisionedThroughput={"ReadCapacityUnits": 5, "WriteCapacityUnits": 5})
    insert()


def does_not_retry_a_transaction():
    create()
    call("TransactWriteItems", TransactItems=[{"Put": {"TableName": "items", "Item": item(1)}}])


def counts_up_and_down():
    create()
    name = uuid.uuid4().hex
    for step in ("1", "-1"):
        call("UpdateItem", TableName="items", Key=item(1), UpdateExpression="ADD #n :n",
             ExpressionAttributeNames={"#n": name}, ExpressionAttributeValues={":n": {"N": step}})
    assert call("GetItem", TableName="items", Key=item(1))["Item"][name] == {"N": "0"}


def transfers():
    create()
    for step in ("-10", "10"):
        call("UpdateItem", TableName="items", Key=item(step), UpdateExpression="ADD funds :n", ExpressionAttributeValues={":n": {"N": step}})
    assert sum(int(one["funds"]["N"]) for one in search("Scan")) == 0


def has_optional_attributes():
    create()
    attributes = {f"a{n}": "x" for n in range(40)}
    call("PutItem", TableName="items", Item=item(0, **attributes))
    insert(**{name: value for name, value in attributes.items() if os.urandom(1)[0] % 2})


def reads_what_is_ready():
    assert "Item" in call("GetItem", TableName="items", Key=item(1))
    create("others")
    while call("DescribeTable", TableName="others")["Table"]["TableStatus"] != "ACTIVE":
        time.sleep(0.1)
    call("GetItem", TableName="others", Key=item(1))


def scans_to_the_end(stops_at_an_empty_page=False):
    fill()
    body, found = {"TableName": "items", "FilterExpression": "tag = :a", "ExpressionAttributeValues": {":a": {"S": "a"}}}, 0
    while True:
        page = call("Scan", **body)
        found += page["Count"]
        if "LastEvaluatedKey" not in page or (stops_at_an_empty_page and not page["Count"]):
            break
        assert page["LastEvaluatedKey"] in map(item, range(6))
        body["ExclusiveStartKey"] = page["LastEvaluatedKey"]
    assert found == 5, found


def scans_to_an_empty_page():
    scans_to_the_end(stops_at_an_empty_page=True)


def reads_one_page_of_changing_data():
    """The filter rejects the first item, until that has failed the program once."""
    create()
    has_failed = Path("has-failed")
    for sk in range(4):
        is_rejected = sk == (2 if has_failed.exists() else 0)
        call("PutItem", TableName="items", Item=item(sk, tag="b" if is_rejected else "a"))

    page = call("Scan", TableName="items", FilterExpression="tag = :a", ExpressionAttributeValues={":a": {"S": "a"}})
    if not page["Items"]:
        has_failed.touch()
        sys.exit("no items")


def trusts_ttl():
    call("PutItem", TableName="items", Item={**item(1), "expires": {"N": str(int(time.time()) - 60)}})
    # The store deletes within a second, unless the machine is very busy.
    for _ in range(40):
        if "Item" not in call("GetItem", TableName="items", Key=item(1)):
            return
        time.sleep(0.25)
    sys.exit("the item is still there")


def create_with_ttl():
    create()
    call("UpdateTimeToLive", TableName="items", TimeToLiveSpecification={"Enabled": True, "AttributeName": "expires"})


def follow(operation, entries, cursor, start, is_careful, **body):
    found = []
    while True:
        page = call(operation, **body)
        page = page.get("StreamDescription", page)
        found += page[entries]
        if cursor not in page or not is_careful:
            return found
        body[start] = page[cursor]


def read_stream(arn, mistake):
    shards = follow("DescribeStream", "Shards", "LastEvaluatedShardId", "ExclusiveStartShardId", True, StreamArn=arn)
    start = {"StreamArn": arn, "ShardId": shards[0]["ShardId"], "ShardIteratorType": "TRIM_HORIZON"}
    iterator = call("GetShardIterator", attempts=1 if mistake == "stream-error" else 2, **start)["ShardIterator"]
    records = []
    while iterator and len(records) < 4:
        page = call("GetRecords", ShardIterator=iterator)
        iterator = page.get("NextShardIterator")
        if iterator or mistake != "shard-end":
            records += page["Records"]
        if mistake == "stream-page":
            break
    return records


def uses_other_calls():
    """Makes the mistake that the kind in its second argument exposes."""
    mistake = sys.argv[2]
    arn = create(StreamSpecification={"StreamEnabled": True, "StreamViewType": "KEYS_ONLY"})["LatestStreamArn"]
    create("others")
    for sk in range(4):
        call("PutItem", TableName="items", Item=item(sk))

    call("DescribeTable", attempts=1 if mistake == "table-error" else 2, TableName="items")
    assert len(follow("ListTables", "TableNames", "LastEvaluatedTableName", "ExclusiveStartTableName", mistake != "table-page")) == 2
    select = {"Statement": 'SELECT * FROM "items"', "attempts": 1 if mistake == "statement-error" else 2}
    assert len(follow("ExecuteStatement", "Items", "NextToken", "NextToken", mistake != "statement-page", **select)) == 4
    assert len(read_stream(arn, mistake)) == 4


def suite():
    """Two suites with tests of the same names. The arguments name the suites whose insert is careless, and other oddities."""
    options = sys.argv[2:]
    create()
    xml = ""
    for name in ["users", "orders"]:
        failure = ""
        try:
            insert(sk=name, **{name: "new"})
        except Rejected:
            failure = '<failure message="refused">shop.py:7: in insert</failure>' if name in options else ""
        xml += f'<testsuite name="{name}"><testcase name="inserts">{failure}</testcase></testsuite>'
        if failure and "bail" in options:
            break

    call("Query", TableName="items", KeyConditionExpression="pk = :p", ExpressionAttributeValues={":p": {"S": "none"}})
    if "broken" in options:
        try:
            call("GetItem", TableName="items", Key={})
        except Rejected:
            xml += '<testsuite name="legacy"><testcase name="never passes"><error/></testcase></testsuite>'

    report = Path("results/unit/report.xml")
    report.parent.mkdir(parents=True, exist_ok=True)
    report.write_text(f"<testsuites>{xml}" + ("" if "cut" in options else "</testsuites>"))
    sys.exit("<failure" in xml or "<error" in xml)


globals()[sys.argv[1]]()
