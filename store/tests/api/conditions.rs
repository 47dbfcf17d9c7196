//! Conditions, projections and key conditions: what the grammar takes, what it refuses and in which
//! words, and what trees evaluate to against an item.

use std::collections::BTreeMap;

use growler_store::expression::{Placeholders, parse_condition, parse_projection, parse_update};
use growler_store::item::json::Wire;
use growler_store::item::key::{KeyValue, SortCondition};
use proptest::prelude::*;

use crate::api::samples::{parse_key_condition, placeholders, raw, schema, subject};

fn holds(source: &str) -> bool {
    parse_condition("ConditionExpression", source, &mut placeholders()).unwrap().holds(&subject())
}

pub(crate) fn condition_error(source: &str) -> String {
    parse_condition("ConditionExpression", source, &mut placeholders()).unwrap_err().to_string()
}

#[test]
fn conditions_evaluate_as_dynamodb_s_do() {
    for (source, expected) in [
        ("n = :one", true),
        (":one = n", true),
        ("n <> :one", false),
        ("n < :two AND n >= :one", true),
        ("n < :s", false),
        ("n <> :s", true),
        ("gone = :one", false),
        ("gone <> :one", true),
        ("NOT gone = :one", true),
        ("n BETWEEN :one AND :two", true),
        ("n between :two and :five", false),
        ("n IN (:two, :one)", true),
        ("n IN (:two, :s)", false),
        ("attribute_exists(m.x[1].y)", true),
        ("attribute_exists(m.x[2])", false),
        ("attribute_exists(m.x.y)", false),
        ("attribute_not_exists(gone) AND attribute_exists(pk)", true),
        ("attribute_type(n, :N)", true),
        ("attribute_type(str, :N)", false),
        ("attribute_type(:one, :N)", true),
        ("NOT attribute_type(:s, :N)", true),
        ("attribute_exists(n) OR attribute_exists(l[2147483647])", true),
        ("#_under = :s", true),
        ("begins_with(str, :ab)", true),
        ("begins_with(bin, :b)", true),
        ("begins_with(n, :ab)", false),
        ("contains(str, :ab)", true),
        ("contains(bin, :b)", true),
        ("contains(tags, :ab)", false),
        ("contains(nums, :one)", true),
        ("contains(l, :two)", true),
        ("contains(l, :five)", false),
        ("size(l) = :one", false),
        ("size(str) > :two", true),
        ("size(uni) < :five", true),
        ("size(n) = :one", false),
        ("size(gone) = :one", false),
        ("#n = :s OR #dot > :five", true),
        ("n = :two OR n = :one AND yes = :t", true),
        ("(n = :two OR n = :one) AND yes = :null", false),
        ("NOT (n = :two) AND NOT yes = :null", true),
        ("not not n = :one", true),
        ("(n) = (:one)", true),
        ("n=:one and(yes=:t)", true),
    ] {
        assert_eq!(holds(source), expected, "{source}");
    }
}

#[test]
fn what_is_no_condition_is_a_syntax_error_that_names_the_place() {
    let long = format!("n = :one{}", " ".repeat(4096));
    for (source, message) in [
        ("", "The expression can not be empty;"),
        (&long, "Expression size has exceeded the maximum allowed size; expression size: 4104"),
        ("n", "Syntax error; token: \"<EOF>\", near: \"n\""),
        ("n = = :one", "Syntax error; token: \"=\", near: \"= = :one\""),
        ("n = :one n", "Syntax error; token: \"n\", near: \":one n\""),
        ("n = 1", "Syntax error; token: \"1\", near: \"= 1\""),
        ("n % :one", "Syntax error; token: \"%\", near: \"n % :one\""),
        ("(n = :one", "Syntax error; token: \"<EOF>\", near: \":one\""),
        ("l[-1] = :one", "Syntax error; token: \"-\", near: \"[-1\""),
        ("l[01] = :one", "Syntax error; token: \"1\", near: \"01]\""),
        ("1n = :one", "Syntax error; token: \"1\", near: \"1n\""),
        ("_n = :one", "Syntax error; token: \"_\", near: \"_n\""),
        ("m._n = :one", "Syntax error; token: \"_\", near: \"._n\""),
        ("_size(n) = :one", "Syntax error; token: \"_\", near: \"_size\""),
        ("n = :one AND", "Syntax error; token: \"<EOF>\", near: \"AND\""),
        ("size = :gone garbage", "Syntax error; token: \"garbage\", near: \":gone garbage\""),
    ] {
        assert_eq!(condition_error(source), format!("Invalid ConditionExpression: {message}"), "{source}");
    }
}

#[test]
fn conditions_that_make_no_sense_are_refused_in_dynamodb_s_words() {
    for (source, message) in [
        ("((n = :one))", "The expression has redundant parentheses;"),
        ("((n)) = :one", "The expression has redundant parentheses;"),
        ("frob(n)", "Invalid function name; function: frob"),
        (
            "if_not_exists(n, :one) = :one",
            "The function is not allowed in a condition expression; function: if_not_exists",
        ),
        ("size(n)", "The function is not allowed to be used this way in an expression; function: size"),
        (
            "begins_with(n, :s) = :t",
            "The function is not allowed to be used this way in an expression; function: begins_with",
        ),
        (
            "contains(str, size(str)) AND status = :s",
            "Attribute name is a reserved keyword; reserved keyword: status",
        ),
        (
            "attribute_exists(status, n) = :s",
            "The function is not allowed to be used this way in an expression; function: attribute_exists",
        ),
        // of mistakes that are each a condition's own, the first condition's
        (
            "n = n AND n = :gone",
            "The first operand must be distinct from the remaining operands for this operator or function; operator: =, first operand: [n]",
        ),
        (
            "n = :gone AND n = n",
            "An expression attribute value used in expression is not defined; attribute value: :gone",
        ),
        ("Name = :s", "Attribute name is a reserved keyword; reserved keyword: Name"),
        ("m.value = :s", "Attribute name is a reserved keyword; reserved keyword: value"),
        (
            "#gone = :s",
            "An expression attribute name used in the document path is not defined; attribute name: #gone",
        ),
        (
            "n = :gone",
            "An expression attribute value used in expression is not defined; attribute value: :gone",
        ),
        (
            "size(size(n)) = :one",
            "Incorrect operand type for operator or function; operator or function: size, operand type: N",
        ),
        (
            "size(n, l) = :one",
            "Incorrect number of operands for operator or function; operator or function: size, number of operands: 2",
        ),
        (
            "attribute_exists(:s)",
            "Operator or function requires a document path; operator or function: attribute_exists",
        ),
        (
            "begins_with(str, :one)",
            "Incorrect operand type for operator or function; operator or function: begins_with, operand type: N",
        ),
        (
            "attribute_type(n, :one)",
            "Incorrect operand type for operator or function; operator or function: attribute_type, operand type: N",
        ),
        (
            "attribute_type(n, :Q)",
            "Invalid attribute type name found; type: Q, valid types: {B,NULL,SS,BOOL,L,BS,N,NS,S,M}",
        ),
        (
            "size(:one) = n",
            "Incorrect operand type for operator or function; operator or function: size, operand type: N",
        ),
    ] {
        assert_eq!(condition_error(source), format!("Invalid ConditionExpression: {message}"), "{source}");
    }
}

#[test]
fn bounds_that_no_value_can_be_between_are_refused() {
    for (source, message) in [
        (
            "n BETWEEN :five AND :two",
            "The BETWEEN operator requires upper bound to be greater than or equal to lower bound; lower bound operand: AttributeValue: {N:5}, upper bound operand: AttributeValue: {N:2}",
        ),
        (
            "n BETWEEN :s AND :two",
            "The BETWEEN operator requires same data type for lower and upper bounds; lower bound operand: AttributeValue: {S:abc}, upper bound operand: AttributeValue: {N:2}",
        ),
    ] {
        assert_eq!(condition_error(source), format!("Invalid ConditionExpression: {message}"), "{source}");
    }
}

#[test]
fn a_path_that_is_held_against_itself_is_refused() {
    for (source, operator, path) in [
        ("n = n", "=", "[n]"),
        ("n < n", "<", "[n]"),
        ("n BETWEEN :one AND n", "BETWEEN", "[n]"),
        ("n IN (:one, n)", "IN", "[n]"),
        ("contains(m.x[0], m.x[0])", "contains", "[m, x, [0]]"),
    ] {
        let message = format!(
            "Invalid ConditionExpression: The first operand must be distinct from the remaining operands for this operator or function; operator: {operator}, first operand: {path}"
        );
        assert_eq!(condition_error(source), message, "{source}");
    }
    assert!(!holds("n BETWEEN str AND str") && holds("size(l) = size(l)"));
}

#[test]
fn a_constant_without_an_order_is_refused_where_an_order_is_asked_for() {
    let refused = |source: &str, operator: &str, found: &str| {
        let message = format!(
            "Invalid ConditionExpression: Incorrect operand type for operator or function; operator or function: {operator}, operand type: {found}"
        );
        assert_eq!(condition_error(source), message, "{source}");
    };
    for operator in ["<", "<=", ">", ">="] {
        for (value, found) in
            [(":list", "L"), (":map", "M"), (":t", "BOOL"), (":null", "NULL"), (":ss", "SS"), (":ns", "NS")]
        {
            refused(&format!("n {operator} {value}"), operator, found);
            refused(&format!("{value} {operator} n"), operator, found);
        }
    }
    refused("n BETWEEN :list AND :list", "BETWEEN", "L");
    refused("n BETWEEN :one AND :t", "BETWEEN", "BOOL");
    refused(":null BETWEEN n AND str", "BETWEEN", "NULL");
    // equality has no need of an order, and what an item holds is no mistake in the expression
    assert!(holds("l <> :list AND yes = :t AND NOT l < :one AND NOT n BETWEEN l AND m"));
}

#[test]
fn projections_keep_the_shape_around_what_they_take() {
    for (source, expected) in [
        ("n, gone", r#"{"n":{"N":"1"}}"#),
        ("m.x[1].y", r#"{"m":{"M":{"x":{"L":[{"M":{"y":{"N":"2"}}}]}}}}"#),
        ("l[2], l[0]", r#"{"l":{"L":[{"N":"1"},{"N":"3"}]}}"#),
        ("l[9], m.gone, n.x", "{}"),
        ("#dot", r#"{"a.b":{"N":"7"}}"#),
    ] {
        let projection = parse_projection(source, &mut placeholders()).unwrap();
        assert_eq!(
            serde_json::to_string(&Wire(&projection.apply(&subject()))).unwrap(),
            expected,
            "{source}"
        );
    }
    for (source, message) in [
        ("!!! INVALID !!!", "Syntax error; token: \"!\", near: \"!!\""),
        (
            "m, m.x",
            "Two document paths overlap with each other; must remove or rewrite one of these paths; path one: [m], path two: [m, x]",
        ),
        (
            "m[0], m.x, m",
            "Two document paths overlap with each other; must remove or rewrite one of these paths; path one: [m, [0]], path two: [m]",
        ),
    ] {
        let error = parse_projection(source, &mut placeholders()).unwrap_err();
        assert_eq!(error.to_string(), format!("Invalid ProjectionExpression: {message}"));
    }
}

#[test]
fn key_conditions_fix_the_hash_key_and_bound_the_sort_key() {
    let n = |text: &str| KeyValue::N(text.parse().unwrap());
    for (source, sort) in [
        ("pk = :s", SortCondition::Any),
        (":s = pk", SortCondition::Any),
        ("pk = :s AND sk = :one", SortCondition::Equal(n("1"))),
        ("sk < :one AND pk = :s", SortCondition::Less(n("1"))),
        ("pk = :s AND :one < sk", SortCondition::Greater(n("1"))),
        ("(pk = :s) AND (sk >= :one)", SortCondition::GreaterOrEqual(n("1"))),
        ("(pk = :s AND sk BETWEEN :one AND :two)", SortCondition::Between(n("1"), n("2"))),
    ] {
        let condition = parse_key_condition(source, &mut placeholders()).unwrap();
        assert_eq!(condition.for_schema(&schema()), Ok((KeyValue::S("abc".to_owned()), sort)), "{source}");
    }
}

#[test]
fn key_conditions_that_are_none_are_refused_in_dynamodb_s_words() {
    for (source, message) in [
        ("sk = :one", "Query condition missed key schema element: pk"),
        ("attr9 = :one", "Query condition missed key schema element: pk"),
        ("pk = :s AND attr9 = :one", "Query condition missed key schema element: sk"),
        ("pk > :s", "Query key condition not supported"),
        (
            "pk > :one",
            "One or more parameter values were invalid: Condition parameter type does not match schema type",
        ),
        (
            "pk = :s AND begins_with(sk, :s)",
            "One or more parameter values were invalid: Condition parameter type does not match schema type",
        ),
        (
            "pk = :one",
            "One or more parameter values were invalid: Condition parameter type does not match schema type",
        ),
        ("pk = :s OR sk = :one", "Invalid operator used in KeyConditionExpression: OR"),
        ("pk <> :s", "Invalid operator used in KeyConditionExpression: <>"),
        (
            "pk = :s AND attribute_exists(sk)",
            "Invalid operator used in KeyConditionExpression: attribute_exists",
        ),
        (
            "pk = :s AND attribute_type(:one, :N)",
            "Invalid operator used in KeyConditionExpression: attribute_type",
        ),
        (
            "pk = :s AND sk < :list",
            "Invalid KeyConditionExpression: Incorrect operand type for operator or function; operator or function: <, operand type: L",
        ),
        (
            "pk = :s AND sk > :one AND sk < :five",
            "KeyConditionExpressions must only contain one condition per key",
        ),
        ("pk.a = :s", "KeyConditionExpressions cannot have conditions on nested attributes"),
        ("pk.a = sk", "KeyConditionExpressions cannot have conditions on nested attributes"),
        (
            "pk = sk.a",
            "Invalid condition in KeyConditionExpression: Multiple attribute names used in one condition",
        ),
        (
            "pk = sk",
            "Invalid condition in KeyConditionExpression: Multiple attribute names used in one condition",
        ),
        ("size(pk) = :one", "KeyConditionExpressions cannot contain nested operations"),
        ("pk = ", "Invalid KeyConditionExpression: Syntax error; token: \"<EOF>\", near: \"=\""),
    ] {
        let error = parse_key_condition(source, &mut placeholders())
            .and_then(|condition| condition.for_schema(&schema()))
            .unwrap_err();
        assert_eq!(error.to_string(), message, "{source}");
    }
}

#[test]
fn placeholders_must_be_well_formed_and_used() {
    let names = |key: &str| Some(BTreeMap::from([(key.to_owned(), "name".to_owned())]));
    let error = |names, values| Placeholders::new(names, values).unwrap_err().to_string();
    assert_eq!(error(Some(BTreeMap::new()), None), "ExpressionAttributeNames must not be empty");
    assert_eq!(
        error(names("n"), None),
        "ExpressionAttributeNames contains invalid key: Syntax error; key: \"n\""
    );
    let long = format!("#{}", "x".repeat(255));
    assert_eq!(
        error(names(&long), None),
        "ExpressionAttributeNames contains invalid key: The expression attribute map contains a key that is too long; size of key: 256"
    );
    assert!(Placeholders::new(names(&long[..255]), None).is_ok());
    let named = |length| Some(BTreeMap::from([("#x".to_owned(), "n".repeat(length))]));
    assert_eq!(
        error(named(0), None),
        "ExpressionAttributeNames contains invalid value: Empty attribute name for key #x"
    );
    assert_eq!(
        error(named(65536), None),
        "ExpressionAttributeNames contains invalid value: Attribute name is too large, must be less than 65536 bytes for key #x"
    );
    assert!(Placeholders::new(named(65535), None).is_ok());
    let mut some = Placeholders::new(names("#x"), Some(raw(r#"{":v":{"S":"x"},":w":{"S":"y"}}"#))).unwrap();
    assert_eq!(
        some.all_used().unwrap_err().to_string(),
        "Value provided in ExpressionAttributeNames unused in expressions: keys: {#x}"
    );
    parse_condition("FilterExpression", "#x = :v", &mut some).unwrap();
    assert_eq!(
        some.all_used().unwrap_err().to_string(),
        "Value provided in ExpressionAttributeValues unused in expressions: keys: {:w}"
    );
}

/// Pieces that expressions are made of, so that random ones come close to real ones.
fn pieces() -> impl Strategy<Value = String> {
    let piece = prop_oneof![
        Just("n"),
        Just("m"),
        Just("#n"),
        Just(":one"),
        Just(":s"),
        Just(":ss"),
        Just("("),
        Just(")"),
        Just(","),
        Just("."),
        Just("["),
        Just("]"),
        Just("0"),
        Just("="),
        Just("<>"),
        Just("<="),
        Just("+"),
        Just("-"),
        Just("AND"),
        Just("OR"),
        Just("NOT"),
        Just("BETWEEN"),
        Just("IN"),
        Just("size"),
        Just("contains"),
        Just("attribute_exists"),
        Just("if_not_exists"),
        Just("list_append"),
        Just("SET"),
        Just("REMOVE"),
        Just("ADD"),
        Just("DELETE"),
        Just("é"),
        Just("\u{0}"),
        Just("#"),
        Just(":"),
        Just("1x"),
    ];
    proptest::collection::vec(piece, 0..24).prop_map(|pieces| pieces.join(" "))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn no_text_makes_the_parsers_or_the_evaluation_panic(source in pieces()) {
        if let Ok(condition) = parse_condition("ConditionExpression", &source, &mut placeholders()) {
            let _ = condition.holds(&subject());
        }
        if let Ok(update) = parse_update(&source, &mut placeholders()) {
            let _ = update.apply(&subject());
        }
        if let Ok(projection) = parse_projection(&source, &mut placeholders()) {
            let _ = projection.apply(&subject());
        }
        if let Ok(condition) = parse_key_condition(&source, &mut placeholders()) {
            let _ = condition.for_schema(&schema());
        }
    }
}
