// The forum of test_forum.py and its 30 tests, for Jest. The SDK's retries and Jest's time limit have their defaults.
/* global afterEach, beforeEach, expect, test */
const { randomUUID } = require("node:crypto");
const { DynamoDB, paginateQuery } = require("@aws-sdk/client-dynamodb");

const HAS_BUGS = process.env.BUGS === "1";
const client = new DynamoDB();
let TableName;

const range = (length) => [...Array(length).keys()];
const key = (topic, number) => ({ topic: { S: topic }, post: { N: String(number) } });
const query = (topic) => ({ TableName, KeyConditionExpression: "topic = :t", ExpressionAttributeValues: { ":t": { S: topic } }, ConsistentRead: true });

async function post(topic, number, text) {
  await client.putItem({ TableName, Item: { ...key(topic, number), body: { S: text } } });
}

async function read(topic) {
  const texts = [];
  for await (const page of paginateQuery({ client }, query(topic))) texts.push(...page.Items.map((item) => item.body.S));
  return texts;
}

async function count(topic) {
  return HAS_BUGS ? (await client.query(query(topic))).Count : (await read(topic)).length;
}

async function like(topic, number, user) {
  const { Attributes } = await client.updateItem({
    TableName,
    Key: key(topic, number),
    UpdateExpression: "ADD likes :like",
    ExpressionAttributeValues: { ":like": HAS_BUGS ? { N: "1" } : { SS: [user] } },
    ReturnValues: "ALL_NEW",
  });
  return HAS_BUGS ? Number(Attributes.likes.N) : Attributes.likes.SS.length;
}

beforeEach(async () => {
  TableName = `forum-${randomUUID()}`;
  await client.createTable({
    TableName,
    BillingMode: "PAY_PER_REQUEST",
    KeySchema: [{ AttributeName: "topic", KeyType: "HASH" }, { AttributeName: "post", KeyType: "RANGE" }],
    AttributeDefinitions: [{ AttributeName: "topic", AttributeType: "S" }, { AttributeName: "post", AttributeType: "N" }],
  });
});

afterEach(() => client.deleteTable({ TableName }));

test.each(range(22))("reads its posts %i", async (index) => {
  const texts = range(index % 3).map((number) => `text ${index}.${number}`);
  for (const [number, text] of texts.entries()) await post("news", number, text);
  expect(await read("news")).toEqual(texts);
});

test.each(range(6))("accepts a like %i", async (index) => {
  expect(await like("news", 1, `user ${index}`)).toBeGreaterThan(0);
});

test("counts likes", async () => {
  expect(await like("news", 1, "ada")).toBe(1);
});

test("counts posts", async () => {
  for (const number of range(4)) await post("news", number, "text");
  expect(await count("news")).toBe(4);
});
