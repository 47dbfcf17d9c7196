//! The rules of `checker/RULES.md#rules-and-their-sources`: DynamoDB's response is accepted, and another is not.

use serde_json::{Value, json};

use super::notation::{parse, request};
use super::{expect, lines};

/// Tells the model the state after an invalid write that was accepted.
fn scan(item: &Value) -> String {
    format!(
        "{} => {}",
        json!({"search": []}),
        json!({"Pages": [{"Items": Vec::from_iter(item.as_object())}]})
    )
}

/// The columns of each row. The last one is the syntax, unless a row has its own.
fn rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    lines(table).map(|line| line.split(" | ").chain(["expression"]).collect())
}

/// The item with these attributes and the key 1, or null.
fn keyed(attributes: &str) -> Value {
    let mut item = parse(attributes);
    if item.is_object() {
        item["sk"] = json!(1);
    }
    item
}

/// Stores the item, and expects this verdict after the steps.
fn expect_on(item: &Value, steps: &[String], verdict: &str) {
    let store = if item.is_null() { json!({"delete": 1}) } else { json!({"put": item}) };
    let store = format!("{store} => ok");
    expect(&[&store].into_iter().chain(steps).map(String::as_str).collect::<Vec<_>>(), verdict);
}

/// A wrong item: the one that a careless server would return, or else one with an attribute too many.
fn other_than(right: &Value, careless: &Value) -> Value {
    if right == careless { json!({"sk": 1, "extra": 1}) } else { careless.clone() }
}

#[test]
fn conditions() {
    for row in rows(include_str!("conditions.txt")) {
        let (item, condition) = (keyed(row[0]), parse(row[1]));
        let update = json!({"update": 1, "do": [["set", "z", 1]], "if": condition, "syntax": row[3]});
        let verdicts: &[(&str, &str)] = match row[2] {
            "true" => &[("ok", "valid"), ("false", "wrong-condition-result")],
            "false" => &[("false", "valid"), ("ok", "wrong-condition-result")],
            "open" => &[("ok", "valid"), ("false", "valid")],
            "invalid" => {
                &[("invalid", "valid"), ("ok", "invalid-request-accepted"), ("false", "wrong-error-type")]
            }
            other => panic!("{other}"),
        };
        for (response, verdict) in verdicts {
            let mut steps = vec![format!("{update} => {response}")];
            steps.extend((*verdict == "invalid-request-accepted").then(|| scan(&item)));
            expect_on(&item, &steps, verdict);
        }
        if let (Ok(holds), true) = (row[2].parse::<bool>(), item.is_object()) {
            let scan = json!({"search": [], "filter": condition, "syntax": row[3]});
            for (items, is_right) in [(json!([item]), holds), (json!([]), !holds)] {
                let step = format!("{scan} => {}", json!({"Pages": [{"Items": items}]}));
                expect_on(&item, &[step], if is_right { "valid" } else { "wrong-read-result" });
            }
        }
    }
}

#[test]
fn updates() {
    for row in rows(include_str!("updates.txt")) {
        let (item, update) = (keyed(row[0]), json!({"update": 1, "do": parse(row[1]), "syntax": row[3]}));
        let then_read = |response: &str, read: &Value| {
            [format!("{update} => {response}"), format!("{} => {}", json!({"get": 1}), json!({"Item": read}))]
        };
        if row[2] == "invalid" {
            expect_on(&item, &then_read("invalid", &item), "valid");
            expect_on(&item, &[format!("{update} => ok"), scan(&item)], "invalid-request-accepted");
        } else {
            let after = keyed(row[2]);
            expect_on(&item, &then_read("ok", &after), "valid");
            expect_on(&item, &then_read("ok", &other_than(&after, &item)), "wrong-item");
        }
    }
}

#[test]
fn an_accepted_invalid_update_must_keep_what_it_does_not_give_up() {
    for row in rows(include_str!("damage.txt")) {
        let item = keyed(row[0]);
        let update = format!("{} => ok", json!({"update": 1, "do": parse(row[1])}));

        expect_on(&item, &[update.clone(), scan(&keyed(row[2]))], "invalid-request-accepted");
        expect_on(
            &item,
            &[update, scan(&keyed(row[3]))],
            "invalid-request-accepted invalid-write-destroyed-data",
        );
    }
}

#[test]
fn limits_of_items() {
    let nested = |levels| (1..levels).fold(json!(1), |inner, _| json!([inner]));
    let pairs = [
        ("a", nested(32), nested(33)),
        ("a", json!("x".repeat(200_000)), json!("é".repeat(204_800))),
        ("g", json!("x".repeat(2048)), json!("x".repeat(2049))),
    ];

    for (name, within, beyond) in pairs {
        for (value, verdict) in [(within, "valid-request-rejected"), (beyond, "valid")] {
            for write in
                [json!({"put": {"sk": 1, name: value}}), json!({"update": 1, "do": [["set", name, value]]})]
            {
                expect(&[&format!("{write} => invalid")], verdict);
            }
        }
    }
}

#[test]
fn a_page_ends_at_the_latest_with_the_item_that_exceeds_a_megabyte() {
    for (first, verdict) in [(5, "valid"), (6, "valid"), (7, "wrong-response-shape")] {
        let pages = [first, 7 - first].map(|count| json!({"Count": count, "ScannedCount": count}));
        let mut steps: Vec<_> = (1..=7)
            .map(|key| format!("{} => ok", json!({"put": {"sk": key, "a": "x".repeat(200_000)}})))
            .collect();
        steps.push(format!("{} => {}", json!({"search": [], "select": "COUNT"}), json!({"Pages": pages})));

        expect_on(&Value::Null, &steps, verdict);
    }
}

#[test]
fn return_values() {
    for row in rows(include_str!("returns.txt")) {
        let (item, right) = (keyed(row[0]), parse(row[3]));
        let update = json!({"update": 1, "do": parse(row[1]), "returns": row[2]});
        for (returned, verdict) in [(other_than(&right, &item), "wrong-write-result"), (right, "valid")] {
            expect_on(&item, &[format!("{update} => {}", json!({"Attributes": returned}))], verdict);
        }
    }
}

#[test]
fn projections() {
    for row in rows(include_str!("projections.txt")) {
        let (item, get) = (keyed(row[0]), json!({"get": 1, "projection": parse(row[1])}));
        let (right, wrong) = match row[2] {
            "invalid" => ("invalid".to_owned(), "invalid-request-accepted"),
            result => (json!({"Item": parse(result)}).to_string(), "wrong-read-result"),
        };
        expect_on(&item, &[format!("{get} => {right}")], "valid");
        expect_on(&item, &[format!("{get} => {}", json!({"Item": item}))], wrong);
    }
}

#[test]
fn requests_are_sent_in_each_syntax() {
    for line in lines(include_str!("wire.txt")) {
        let (short, body) = line.split_once(" => ").unwrap();
        let body = body.replace(": KEY", r#": {"pk": {"S": "p"}, "sk": {"N": "1"}}"#);
        assert_eq!(request(&parse(short)).body(), parse(&body), "{short}");
    }
}
