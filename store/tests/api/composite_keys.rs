//! Global indexes with multi-attribute keys, and the rules for index definitions.

use growler_store::api::MemoryBackend;
use serde_json::{Value, json};

use crate::api::server::{Server, start};

/// Attributes whose names start with `n` are numbers, and the others strings.
fn definitions(names: &str) -> Value {
    let kind = |name: &str| if name.starts_with('n') { "N" } else { "S" };
    names.split_whitespace().map(|name| json!({"AttributeName": name, "AttributeType": kind(name)})).collect()
}

fn keys(hash: &str, range: &str) -> Value {
    let hash = hash.split_whitespace().map(|name| (name, "HASH"));
    let all = hash.chain(range.split_whitespace().map(|name| (name, "RANGE")));
    all.map(|(name, kind)| json!({"AttributeName": name, "KeyType": kind})).collect()
}

fn index(keys: &Value) -> Value {
    json!({"IndexName": "multi", "KeySchema": keys, "Projection": {"ProjectionType": "KEYS_ONLY"}})
}

fn table(attributes: &str, index: Option<&Value>) -> Value {
    json!({"TableName": "tab", "BillingMode": "PAY_PER_REQUEST", "KeySchema": keys("id", ""),
           "AttributeDefinitions": definitions(attributes), "GlobalSecondaryIndexes": index.map(|index| [index])})
}

fn addition(attributes: &Value, index: &Value) -> Value {
    json!({"TableName": "tab", "AttributeDefinitions": attributes, "GlobalSecondaryIndexUpdates": [{"Create": index}]})
}

/// A server with an index by (`a`, `b`) and (`r`, `n`, `t`).
async fn indexed() -> Server {
    let server = start(MemoryBackend::default()).await;
    server.ok("CreateTable", table("id a b r n t", Some(&index(&keys("a b", "r n t"))))).await;
    server
}

fn item(id: &str, (a, b): (&str, &str), (r, n, t): (&str, i32, &str)) -> Value {
    json!({"id": {"S": id}, "a": {"S": a}, "b": {"S": b}, "r": {"S": r}, "n": {"N": n.to_string()}, "t": {"S": t}})
}

async fn put(server: &Server, item: &Value) {
    server.ok("PutItem", json!({"TableName": "tab", "Item": item})).await;
}

async fn invalid(server: &Server, operation: &str, request: Value, expected: &str) {
    let (kind, message) = server.refused(operation, request).await;
    assert!(kind == "ValidationException" && message.contains(expected), "{expected}: {kind}: {message}");
}

/// Reads every page of the index.
async fn pages(server: &Server, operation: &str, mut request: Value) -> Vec<Value> {
    (request["TableName"], request["IndexName"], request["Limit"]) = (json!("tab"), json!("multi"), json!(7));
    let mut items = Vec::new();
    loop {
        let page = server.ok(operation, request.clone()).await;
        items.extend_from_slice(page["Items"].as_array().unwrap());
        let Some(last) = page.get("LastEvaluatedKey") else { return items };
        request["ExclusiveStartKey"] = last.clone();
    }
}

const TEXTS: [&str; 4] = ["a", "a\0", "a\u{1}", "b"];
const NUMBERS: [i32; 4] = [-10, 0, 2, 10];

type Sort = (&'static str, i32, &'static str);

/// Fills partition (`x`, `yz`), and returns its items in order.
async fn fill(server: &Server) -> Vec<(Sort, Value)> {
    let mut rows = Vec::new();
    for r in TEXTS {
        for (n, t) in NUMBERS.into_iter().flat_map(|n| [(n, "a"), (n, "ab")]) {
            let row = item(&format!("i{}", 99 - rows.len()), ("x", "yz"), (r, n, t));
            put(server, &row).await;
            rows.push(((r, n, t), row));
        }
    }
    // Another partition with the same concatenation, and an item that lacks one attribute.
    put(server, &item("other", ("xy", "z"), ("a", 0, "a"))).await;
    let mut sparse = item("sparse", ("x", "yz"), ("a", 0, "a"));
    sparse.as_object_mut().unwrap().remove("t");
    put(server, &sparse).await;
    rows
}

/// Each condition on one attribute, with whether `found` satisfies it for the operand `v`.
fn tests<T: Ord>(name: &str, found: &T, v: &T) -> [(String, bool); 6] {
    [
        (format!("{name} = :v"), found == v),
        (format!("{name} < :v"), found < v),
        (format!("{name} <= :v"), found <= v),
        (format!("{name} > :v"), found > v),
        (format!("{name} >= :v"), found >= v),
        (format!("{name} BETWEEN :v AND :v"), found == v),
    ]
}

async fn compare(
    server: &Server,
    rows: &[(Sort, Value)],
    sort: &str,
    v: Value,
    holds: impl Fn(Sort) -> bool,
) {
    let condition = format!("b = :b AND a = :a{sort}");
    let mut values = json!({":a": {"S": "x"}, ":b": {"S": "yz"}, ":r": {"S": "a"}, ":n": {"N": "2"}});
    values[":v"] = v;
    values.as_object_mut().unwrap().retain(|name, _| condition.contains(name.as_str()));
    let mut expected: Vec<_> =
        rows.iter().filter(|(key, _)| holds(*key)).map(|(_, row)| row.clone()).collect();
    for forward in [true, false] {
        let query = json!({"KeyConditionExpression": condition, "ExpressionAttributeValues": values,
                           "ScanIndexForward": forward});
        assert_eq!(pages(server, "Query", query).await, expected, "{condition} {values} {forward}");
        expected.reverse();
    }
}

#[tokio::test]
async fn queries_agree_with_comparing_tuples() {
    let server = indexed().await;
    let rows = fill(&server).await;
    compare(&server, &rows, "", Value::Null, |_| true).await;
    for test in 0..6 {
        for v in TEXTS {
            let sort = format!(" AND {}", tests("r", &v, &v)[test].0);
            compare(&server, &rows, &sort, json!({"S": v}), |(r, ..)| tests("r", &r, &v)[test].1).await;
        }
        for v in NUMBERS {
            let sort = format!(" AND {} AND r = :r", tests("n", &v, &v)[test].0);
            let holds = |(r, n, _): Sort| r == "a" && tests("n", &n, &v)[test].1;
            compare(&server, &rows, &sort, json!({"N": v.to_string()}), holds).await;
        }
        let sort = format!(" AND r = :r AND n = :n AND {}", tests("t", &"a", &"a")[test].0);
        let holds = |(r, n, t): Sort| (r, n) == ("a", 2) && tests("t", &t, &"a")[test].1;
        compare(&server, &rows, &sort, json!({"S": "a"}), holds).await;
    }
    for v in TEXTS {
        compare(&server, &rows, " AND begins_with(r, :v)", json!({"S": v}), |(r, ..)| r.starts_with(v)).await;
    }
    let sort = " AND r = :r AND n = :n AND begins_with(t, :v)";
    compare(&server, &rows, sort, json!({"S": "a"}), |(r, n, _)| (r, n) == ("a", 2)).await;
}

#[tokio::test]
async fn scans_statements_and_legacy_conditions_read_the_index() {
    let server = indexed().await;
    let rows: Vec<Value> = fill(&server).await.into_iter().map(|(_, row)| row).collect();
    let mut scanned = Vec::new();
    for segment in 0..3 {
        scanned.extend(pages(&server, "Scan", json!({"Segment": segment, "TotalSegments": 3})).await);
    }
    assert_eq!(scanned.len(), rows.len() + 1);
    scanned.retain(|row| row["id"]["S"] != "other");
    assert_eq!(scanned, rows);

    let equal = |value: &str| json!({"ComparisonOperator": "EQ", "AttributeValueList": [{"S": value}]});
    let legacy = json!({"KeyConditions": {"a": equal("x"), "b": equal("yz"), "r": equal("a")}});
    assert_eq!(pages(&server, "Query", legacy).await, rows[..8]);

    let select = |rest: &str| json!({"Statement": format!("SELECT * FROM tab.multi WHERE {rest}")});
    for (rest, expected) in [
        ("a = 'x' AND b = 'yz' AND r = 'a' AND n > 0 ORDER BY n DESC", vec![7, 6, 5, 4]),
        // What the keys cannot answer is a filter.
        ("a = 'x' AND b = 'yz' AND n = 0 AND t = 'a'", vec![2, 10, 18, 26]),
        ("a = 'x' AND r = 'b' AND n = 10", vec![30, 31]),
    ] {
        let expected: Value = expected.into_iter().map(|at: usize| rows[at].clone()).collect();
        assert_eq!(server.ok("ExecuteStatement", select(rest)).await["Items"], expected, "{rest}");
    }
    invalid(&server, "ExecuteStatement", select("a = 'x' AND b = 'yz' ORDER BY n"), "ORDER BY n").await;
}

#[tokio::test]
async fn invalid_queries_are_rejected() {
    let server = indexed().await;
    let query = |condition: &str| {
        json!({"TableName": "tab", "IndexName": "multi", "KeyConditionExpression": condition,
               "ExpressionAttributeValues": {":s": {"S": "s"}}})
    };
    for (condition, expected) in [
        ("a = :s", "HASH key attribute b must have an equality"),
        ("a > :s AND b = :s", "HASH key attribute a must have an equality"),
        ("a = :s AND b = :s AND r = :s AND t = :s", "RANGE key attribute n must have an equality"),
        ("a = :s AND b = :s AND r > :s AND t = :s", "RANGE key attribute r must have an equality"),
        ("a = :s AND b = :s AND id = :s", "id is not a key attribute"),
        ("a = :s AND b = :s AND r = :s AND n = :s", "does not match schema type"),
    ] {
        invalid(&server, "Query", query(condition), expected).await;
    }
    for (field, value, expected) in [
        ("FilterExpression", json!("t = :s"), "Primary key attribute: t"),
        ("ExclusiveStartKey", json!({"id": {"S": "i"}, "a": {"S": "s"}}), "starting key is invalid"),
        ("ExclusiveStartKey", item("i", ("s", "other"), ("r", 1, "t")), "outside query boundaries"),
    ] {
        let mut request = query("a = :s AND b = :s");
        request[field] = value;
        invalid(&server, "Query", request, expected).await;
    }
}

#[tokio::test]
async fn writes_check_every_attribute_and_the_size_of_the_whole_key() {
    let server = indexed().await;
    let long = "x".repeat(1024);
    put(&server, &item("fits", (&long, &long), (&long[2..], 1, "t"))).await;
    for (name, value, expected) in [
        ("b", json!({"N": "1"}), "Type mismatch for Index Key b"),
        ("t", json!({"S": ""}), "IndexKey: t"),
        ("b", json!({"S": format!("{long}x")}), "Size of hashkey"),
        ("t", json!({"S": long}), "Aggregated size of all range keys"),
    ] {
        let mut item = item("i", (&long, "b"), ("r", 1, "t"));
        item[name] = value;
        invalid(&server, "PutItem", json!({"TableName": "tab", "Item": item}), expected).await;
    }
}

#[tokio::test]
async fn key_schemas_are_validated_and_described() {
    let server = start(MemoryBackend::default()).await;
    let all = "a b c d e f g n";
    let mut interleaved = keys("a b", "c");
    interleaved.as_array_mut().unwrap().swap(1, 2);
    let mut projects_twice = index(&keys("a", ""));
    projects_twice["Projection"] = json!({"ProjectionType": "INCLUDE", "NonKeyAttributes": ["z", "y", "z"]});
    let wrong = [
        (index(&keys("a b c d e", "")), "number of HASH key attributes"),
        (index(&keys("a", "b c d e f")), "number of RANGE key attributes"),
        (index(&keys("", "a b")), "not a HASH key type"),
        (index(&keys("a b", "a")), "same name"),
        (index(&keys("a z", "")), "not defined"),
        (index(&interleaved), "must precede"),
        (projects_twice, "Duplicate attribute name in NonKeyAttributes: z"),
    ];
    for (index, expected) in &wrong {
        invalid(&server, "CreateTable", table(&format!("id {all}"), Some(index)), expected).await;
    }
    let mut local = table("id a b", None);
    (local["KeySchema"], local["LocalSecondaryIndexes"]) =
        (keys("id", "a"), json!([index(&keys("id", "a b"))]));
    invalid(&server, "CreateTable", local, "less than or equal to 2").await;

    server.ok("CreateTable", table("id", None)).await;
    for (index, expected) in &wrong {
        invalid(&server, "UpdateTable", addition(&definitions(all), index), expected).await;
    }
    let widest = keys("a b c d", "e f g n");
    server.ok("UpdateTable", addition(&definitions(all), &index(&widest))).await;
    let described = server.ok("DescribeTable", json!({"TableName": "tab"})).await;
    assert_eq!(described["Table"]["GlobalSecondaryIndexes"][0]["KeySchema"], widest);
    assert_eq!(described["Table"]["AttributeDefinitions"], definitions(&format!("id {all}")));
}

#[tokio::test]
async fn a_key_attribute_has_one_type() {
    let server = indexed().await;
    for (name, kinds, expected) in
        [("id", &["B"][..], "redefined"), ("t", &["N"], "redefined"), ("z", &["N", "S"], "Duplicate")]
    {
        let mut second = index(&keys("a", name));
        second["IndexName"] = json!("second");
        let attributes = kinds.iter().map(|kind| json!({"AttributeName": name, "AttributeType": kind}));
        invalid(&server, "UpdateTable", addition(&attributes.collect(), &second), expected).await;
    }
}

#[tokio::test]
async fn backfill_skips_oversized_keys() {
    for (hash, range, expected) in [("a", "", 3), ("id", "a", 1), ("a id", "", 2)] {
        let server = start(MemoryBackend::default()).await;
        server.ok("CreateTable", table("id", None)).await;
        for size in [1024, 1025, 2048, 2049] {
            put(&server, &json!({"id": {"S": size.to_string()}, "a": {"S": "x".repeat(size)}})).await;
        }
        server.ok("UpdateTable", addition(&definitions("a"), &index(&keys(hash, range)))).await;
        assert_eq!(pages(&server, "Scan", json!({})).await.len(), expected, "{hash}; {range}");
    }
}
