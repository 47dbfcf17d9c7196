//! Runs that write to a table which was there before them (`--table`), and leave it as it was.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use crate::support::store::Store;
use crate::support::{TestRun, code, run, stderr, stdout};

/// Makes a table with these key attributes, all strings, and writes one item that is nobody's business.
fn make(store: &Store, table: &str, key: &[(&str, &str)]) {
    let schema = key.iter().map(|(name, kind)| format!(r#"{{"AttributeName":"{name}","KeyType":"{kind}"}}"#));
    let types = key.iter().map(|(name, _)| format!(r#"{{"AttributeName":"{name}","AttributeType":"S"}}"#));
    let request = format!(
        r#"{{"TableName":"{table}","KeySchema":[{}],"AttributeDefinitions":[{}],"BillingMode":"PAY_PER_REQUEST"}}"#,
        schema.collect::<Vec<_>>().join(","),
        types.collect::<Vec<_>>().join(",")
    );
    assert_eq!(store.ask(0, "CreateTable", &request, &[]).status, 200);
    let names: Vec<&str> = key.iter().map(|(name, _)| *name).collect();
    put(store, table, &names, "somebody-else's");
}

/// Writes an item with this text for each part of its key.
fn put(store: &Store, table: &str, key: &[&str], text: &str) {
    let key: Vec<_> = key.iter().map(|name| format!(r#""{name}":{{"S":"{text}"}}"#)).collect();
    let request = format!(r#"{{"TableName":"{table}","Item":{{{}}}}}"#, key.join(","));
    crate::support::eventually("an item is written", || store.ask(0, "PutItem", &request, &[]).status == 200);
}

/// The partition keys of all items.
fn keys(store: &Store, table: &str) -> Vec<String> {
    let request = format!(r#"{{"TableName":"{table}","ConsistentRead":true}}"#);
    let page = store.ask(0, "Scan", &request, &[]).body;
    assert!(page.get("LastEvaluatedKey").is_none());
    let items = page["Items"].as_array().unwrap();
    items.iter().map(|item| item["pk"]["S"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_run_leaves_the_table_as_it_was_and_makes_none() {
    let store = Store::start(&["--nodes", "1"]);
    make(&store, "plain", &[("pk", "HASH")]);
    make(&store, "sorted", &[("pk", "HASH"), ("sk", "RANGE")]);
    let out = tempfile::tempdir().unwrap();
    for (table, workload, promise) in [
        ("plain", "cas-register", "linearizable"),
        ("sorted", "register", "dynamodb-region"),
        ("sorted", "set", "eventual"),
    ] {
        let options = ["--table", table, "--workload", workload, "--promise", promise, "--min-ok", "50"];
        let finished = TestRun::new(&out).endpoint(store.url()).args(&options).output();
        let said = stdout(&finished);
        assert_eq!(code(finished.status), 0, "{workload}: {said}{}", stderr(&finished));
        assert!(!said.contains("LEFT BEHIND"), "{said}");
        assert_eq!(keys(&store, table), ["somebody-else's"], "{workload}");
        assert_eq!(store.tables(), ["plain", "sorted"], "{workload}");
    }
}

#[test]
#[ignore = "long"]
fn a_table_that_does_not_fit_is_refused_with_what_is_needed() {
    let store = Store::start(&["--nodes", "1"]);
    make(&store, "plain", &[("pk", "HASH")]);
    make(&store, "other", &[("id", "HASH")]);
    let out = tempfile::tempdir().unwrap();
    for (table, workload, why) in [
        (
            "other",
            "register",
            "has the key id; it needs a partition key `pk` and, if it has one, a sort key `sk`",
        ),
        ("plain", "set", "has the key pk; it needs a partition key `pk` and a sort key `sk`"),
        ("nowhere", "register", "has no table nowhere"),
    ] {
        let options = ["--table", table, "--workload", workload, "--promise", "eventual"];
        let refused = TestRun::new(&out).endpoint(store.url()).args(&options).output();
        let said = format!("{}{}", stdout(&refused), stderr(&refused));
        assert_eq!(code(refused.status), 254, "{said}");
        assert!(said.contains(why), "{said}");
    }
}

#[test]
#[ignore = "long"]
fn what_killed_runs_left_in_a_table_is_found_and_removed() {
    let store = Store::start(&["--nodes", "1"]);
    make(&store, "lent", &[("pk", "HASH"), ("sk", "RANGE")]);
    for key in ["k1", "k2"] {
        put(&store, "lent", &["pk", "sk"], &format!("growler-20200101T000000000Z-register/{key}"));
    }
    put(&store, "lent", &["pk", "sk"], "growler-of-another-kind");
    let clean = ["clean", "--endpoint", store.url(), "--table", "lent"];
    let said = stdout(&run(&clean));
    assert!(said.contains("growler-20200101T000000000Z-  2 items  safe to delete"), "{said}");
    assert!(said.contains("1 run to delete, 1 kept; nothing was deleted"), "{said}");
    assert_eq!(keys(&store, "lent").len(), 4);

    let finished = run(&[&clean[..], &["--yes", "--watch", "10ms"]].concat());
    assert_eq!(code(finished.status), 0, "{finished:?}");
    assert!(stdout(&finished).contains("1 run deleted, 1 kept"), "{finished:?}");
    let mut left = keys(&store, "lent");
    left.sort();
    assert_eq!(left, ["growler-of-another-kind", "somebody-else's"]);
}
