//! PartiQL: statements do what the ordinary calls do.

use growler_store::item::{AttributeValue, Item};
use growler_store::partiql::{Change, Statement, parse_statement};
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::api::server::{Server, item, key, validation, with_table};

async fn run(server: &Server, statement: &str, parameters: Value) -> Value {
    let mut request = json!({"Statement": statement});
    if parameters != json!([]) {
        request["Parameters"] = parameters;
    }
    server.ok("ExecuteStatement", request).await["Items"].clone()
}

async fn refused(server: &Server, statement: &str) -> (String, String) {
    server.refused("ExecuteStatement", json!({"Statement": statement})).await
}

async fn with_items() -> Server {
    let server = with_table().await;
    for sk in 1..=5 {
        let item = json!({"pk": {"S": "k"}, "sk": {"N": sk.to_string()}, "v": {"S": format!("v{sk}")},
                          "m": {"M": {"l": {"L": [{"N": sk.to_string()}]}}}});
        server.ok("PutItem", json!({"TableName": "tab", "Item": item})).await;
    }
    server
}

#[tokio::test]
async fn select_finds_what_where_says() {
    let server = with_items().await;
    for (condition, expected) in [
        ("pk = 'k'", vec![1, 2, 3, 4, 5]),
        ("pk = 'k' AND sk > 3", vec![4, 5]),
        ("3 <= sk AND 'k' = pk AND v <> 'v4'", vec![3, 5]),
        ("pk = 'k' AND sk BETWEEN 2 AND 3 ORDER BY sk DESC", vec![3, 2]),
        ("pk = 'k' AND (v = 'v1' OR v = 'v5')", vec![1, 5]),
        ("sk IN [1, 4]", vec![1, 4]),
        ("sk IN (1, 4) AND NOT v = 'v1'", vec![4]),
        ("m.l[0] = 2", vec![2]),
        ("size(v) = 2 AND contains(v, '3')", vec![3]),
        ("begins_with(\"v\", 'v') AND attribute_type(v, 'S') AND v >= 'v4'", vec![4, 5]),
        ("w IS MISSING AND v IS NOT MISSING AND v IS NOT NULL AND sk < 2", vec![1]),
        ("pk = 'other'", vec![]),
        ("attribute_exists(v) AND ATTRIBUTE_NOT_EXISTS(w) AND sk = .2e1", vec![2]),
        ("sk > 3 -- it's a note\n AND /* ? */ sk < 5 -- another", vec![4]),
    ] {
        let found = run(&server, &format!("SELECT sk FROM \"tab\" WHERE {condition}"), json!([])).await;
        let keys = found.as_array().unwrap().iter();
        let keys: Vec<i32> = keys.map(|item| item["sk"]["N"].as_str().unwrap().parse().unwrap()).collect();
        assert_eq!(keys, expected, "{condition}");
    }
    let columns = run(
        &server,
        "select m.l, m.l[0], none from tab where pk = ? and sk = ?",
        json!([{"S": "k"}, {"N": "2"}]),
    )
    .await;
    assert_eq!(columns, json!([{"l": {"L": [{"N": "2"}]}, "_2": {"N": "2"}}]));
}

#[tokio::test]
async fn a_statement_goes_on_where_its_token_says_and_no_other_does() {
    let server = with_items().await;
    for statement in ["SELECT * FROM tab WHERE pk = 'k'", "SELECT * FROM tab"] {
        let (mut seen, mut token) = (Vec::new(), Value::Null);
        loop {
            let request = json!({"Statement": statement, "Limit": 2, "NextToken": token});
            let page = server.ok("ExecuteStatement", request).await;
            seen.extend(page["Items"].as_array().unwrap().iter().map(|item| item["v"]["S"].clone()));
            match page.get("NextToken") {
                Some(next) => token = next.clone(),
                None => break,
            }
            let other = json!({"Statement": "SELECT v FROM tab", "NextToken": token});
            assert_eq!(
                server.refused("ExecuteStatement", other).await,
                validation("NextToken does not match request")
            );
        }
        assert_eq!(seen, ["v1", "v2", "v3", "v4", "v5"]);
    }
    let invalid = json!({"Statement": "SELECT v FROM tab", "NextToken": "???"});
    assert_eq!(server.refused("ExecuteStatement", invalid).await, validation("Given NextToken is invalid"));
}

#[tokio::test]
async fn writes_change_one_item_under_their_condition() {
    let server = with_table().await;
    let insert = "INSERT INTO tab VALUE {'pk': 'a', 'sk': 1, 'n': 1, 's': <<'x', 'y'>>, 'l': [1, {'b': true}], 'q': 'it''s'}";
    assert_eq!(run(&server, insert, json!([])).await, json!([]));
    assert_eq!(
        refused(&server, insert).await,
        ("DuplicateItemException".to_owned(), "Duplicate primary key exists in table".to_owned())
    );
    let updated = run(
        &server,
        "UPDATE tab SET n = n + ?, s = set_add(s, <<'z'>>) SET l = list_append(l, [2]) REMOVE q
         WHERE pk = 'a' AND sk = 1 AND n = 1 RETURNING MODIFIED NEW *",
        json!([{"N": "4"}]),
    )
    .await;
    assert_eq!(
        updated,
        json!([{"n": {"N": "5"}, "s": {"SS": ["x", "y", "z"]}, "l": {"L": [{"N": "1"}, {"M": {"b": {"BOOL": true}}}, {"N": "2"}]}}])
    );
    let failed = "ConditionalCheckFailedException";
    assert_eq!(refused(&server, "UPDATE tab SET n = 0 WHERE pk = 'a' AND sk = 1 AND n = 1").await.0, failed);
    assert_eq!(refused(&server, "UPDATE tab SET n = 0 WHERE pk = 'none' AND sk = 1").await.0, failed);
    assert_eq!(refused(&server, "DELETE FROM tab WHERE pk = 'a' AND sk = 1 AND n = 1").await.0, failed);
    assert_eq!(
        run(&server, "DELETE FROM tab WHERE pk = 'none' AND sk = 1 AND n = 1", json!([])).await,
        json!([])
    );
    let gone =
        run(&server, "DELETE FROM tab WHERE pk = 'a' AND sk = 1 AND n = 5 RETURNING ALL OLD *", json!([]))
            .await;
    assert_eq!(gone[0]["n"], json!({"N": "5"}));
    assert_eq!(server.ok("Scan", json!({"TableName": "tab"})).await["Count"], 0);
}

#[tokio::test]
async fn each_statement_of_a_batch_has_its_own_answer() {
    let server = with_items().await;
    let batch = |statements: &[&str]| {
        let statements: Vec<Value> = statements.iter().map(|one| json!({"Statement": one})).collect();
        json!({"Statements": statements, "ReturnConsumedCapacity": "TOTAL"})
    };
    let read = server
        .ok(
            "BatchExecuteStatement",
            batch(&[
                "SELECT v FROM tab WHERE pk = 'k' AND sk = 1",
                "SELECT v FROM tab WHERE pk = 'k'",
                "SELECT v FROM none WHERE pk = 'k'",
                "SELECT v FROM tab WHERE pk = 'k' AND sk = 99",
            ]),
        )
        .await;
    assert_eq!(read["Responses"][0], json!({"TableName": "tab", "Item": {"v": {"S": "v1"}}}));
    assert_eq!(read["Responses"][1]["Error"]["Code"], "ValidationError");
    assert_eq!(
        read["Responses"][2],
        json!({"TableName": "none", "Error": {"Code": "ResourceNotFound", "Message": "Requested resource not found"}})
    );
    assert_eq!(read["Responses"][3], json!({"TableName": "tab"}));
    assert_eq!(read["ConsumedCapacity"], json!([{"TableName": "tab", "CapacityUnits": 1.0}]));
    let written = server
        .ok(
            "BatchExecuteStatement",
            batch(&[
                "INSERT INTO tab VALUE {'pk': 'k', 'sk': 1}",
                "DELETE FROM tab WHERE pk = 'k' AND sk = 2",
            ]),
        )
        .await;
    assert_eq!(written["Responses"][0]["Error"]["Code"], "DuplicateItem");
    let get = json!({"TableName": "tab", "Key": key("k", 2)});
    assert_eq!(server.ok("GetItem", get).await, json!({}));
    let mixed =
        batch(&["SELECT v FROM tab WHERE pk = 'k' AND sk = 1", "DELETE FROM tab WHERE pk = 'k' AND sk = 3"]);
    assert_eq!(server.refused("BatchExecuteStatement", mixed).await.0, "ValidationException");
}

#[tokio::test]
async fn what_makes_no_sense_is_refused() {
    let server = with_items().await;
    let malformed = "Statement wasn't well formed, can't be processed: ";
    for (statement, message) in [
        ("SELECTT * FROM tab", format!("{malformed}Unexpected term: SELECTT")),
        ("SELECT * FROM", format!("{malformed}Unexpected end of the statement")),
        ("SELECT * FROM tab WHERE pk = 'x", format!("{malformed}Missing the closing '")),
        ("SELECT * FROM tab WHERE pk = ?", "Number of parameters in request and statement don't match.".to_owned()),
        (
            "UPDATE tab SET v = 1 WHERE pk = 'k'",
            "Where clause does not contain a mandatory equality on all key attributes".to_owned(),
        ),
        (
            "UPDATE tab SET sk = 1 WHERE pk = 'k' AND sk = 1",
            "One or more parameter values were invalid: Cannot update attribute sk. This attribute is part of the key".to_owned(),
        ),
        (
            "UPDATE tab SET a = 1 REMOVE a.b WHERE pk = 'k' AND sk = 1",
            "Two document paths overlap with each other; must remove or rewrite one of these paths; path one: [a], path two: [a, b]".to_owned(),
        ),
        (
            "SELECT * FROM tab ORDER BY sk",
            "Must have at least one non-optional hash key condition in WHERE clause when using ORDER BY clause.".to_owned(),
        ),
        ("SELECT * FROM tab.index WHERE pk = 'k'", "The table does not have the specified index: index".to_owned()),
    ] {
        assert_eq!(refused(&server, statement).await, validation(&message), "{statement}");
    }
    assert_eq!(
        server
            .refused(
                "ExecuteStatement",
                json!({"Statement": "SELECT * FROM tab", "Parameters": [{"N": "1"}]})
            )
            .await,
        validation("Number of parameters in request and statement don't match.")
    );
    server.ok("PutItem", json!({"TableName": "tab", "Item": item("k", 1, "x")})).await;
}

#[test]
fn no_statement_overflows_the_stack() {
    let check = || {
        let value = |level: &str, end: &str, depth: usize| {
            format!("INSERT INTO t VALUE {{'a': {}1{}}}", level.repeat(depth), end.repeat(depth))
        };
        for (level, end) in [("[", "]"), ("{'a': ", "}")] {
            let Ok(Statement::Write(write)) = parse_statement(&value(level, end, 31), Vec::new()) else {
                panic!("31")
            };
            let Change::Insert(item) = write.change else { panic!("no insertion") };
            assert_eq!(item["a"].depth(), 31);
            for depth in [32, 64, 65, 4000] {
                assert!(parse_statement(&value(level, end, depth), Vec::new()).is_err(), "{depth}");
            }
        }
        let deep = (0..31)
            .fold(AttributeValue::Null, |value, _| AttributeValue::M(Item::from([("a".to_owned(), value)])));
        assert!(parse_statement("INSERT INTO t VALUE {'a': ?}", vec![deep.clone()]).is_ok());
        assert!(parse_statement("INSERT INTO t VALUE {'a': [?]}", vec![deep]).is_err());
        for open in ["(", "NOT ", "NOT (", "a = [", "a = list_append(", "size(", "<<"] {
            assert!(
                parse_statement(&format!("SELECT * FROM t WHERE {}", open.repeat(900)), Vec::new()).is_err()
            );
            assert!(parse_statement(&format!("UPDATE t SET {}", open.repeat(900)), Vec::new()).is_err());
        }
    };
    std::thread::Builder::new().stack_size(1 << 20).spawn(check).unwrap().join().unwrap();
}

proptest! {
    /// Whatever is said, in whatever order, is understood or refused.
    #[test]
    fn no_statement_panics(words in prop::collection::vec(prop::sample::select(WORDS), 0..24), space in " ?") {
        drop(parse_statement(&words.join(&space), vec![AttributeValue::Null]));
    }
}

const WORDS: &[&str] = &[
    "SELECT",
    "*",
    "FROM",
    "t",
    "WHERE",
    "INSERT",
    "INTO",
    "VALUE",
    "UPDATE",
    "SET",
    "REMOVE",
    "DELETE",
    "RETURNING",
    "ALL",
    "OLD",
    "NEW",
    "MODIFIED",
    "ORDER",
    "BY",
    "a",
    "\"b c\"",
    "'it''s'",
    "'",
    "\"",
    "grün",
    "1",
    "1e",
    "1.5E-3",
    "-",
    "?",
    "{",
    "}",
    "[",
    "]",
    "<<",
    ">>",
    "(",
    ")",
    ",",
    ".",
    ":",
    ";",
    "=",
    "<>",
    "<=",
    "AND",
    "OR",
    "NOT",
    "IN",
    "BETWEEN",
    "IS",
    "MISSING",
    "NULL",
    "size",
    "contains",
    "set_add",
    "list_append",
];

#[tokio::test]
async fn unordered_operands_and_unclosed_comments_are_rejected() {
    let server = with_table().await;

    for condition in ["v < true", "v BETWEEN [1] AND [2]", "v = 1 /* note"] {
        let (error, _) = refused(&server, &format!("SELECT * FROM tab WHERE {condition}")).await;
        assert_eq!(error, "ValidationException", "{condition}");
    }
}
