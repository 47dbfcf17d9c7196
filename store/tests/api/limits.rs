//! What expressions may not exceed, and that none of them overflows the stack.

use growler_store::expression::{Condition, Update, parse_condition, parse_update};
use growler_store::item::AttributeValue;
use growler_store::item::nesting::MAX_LEVELS;
use serde::de::DeserializeOwned;

use crate::api::conditions::condition_error;
use crate::api::samples::{item, placeholders, subject};

#[test]
fn expressions_beyond_the_limits_are_refused_in_dynamodb_s_words() {
    let operators = |count| vec!["n = :one"; count].join(" OR ");
    let functions = |count| vec!["attribute_exists(n)"; count].join(" OR ");
    let operands = |count| format!("n IN ({})", vec![":one"; count].join(", "));
    let levels = |count| format!("m{} = :one", ".x[0]".repeat(count));
    let too_many = "The expression contains too many operators; operator count: 301";
    for (allowed, beyond, message) in [
        (operators(150), operators(151), too_many),
        (functions(150), functions(151), too_many),
        (
            operands(100),
            operands(101),
            "The IN operator is provided with too many operands; number of operands: 101",
        ),
        (levels(15), levels(16), "The document path has too many nesting levels; nesting levels: 33"),
        (
            "l[2147483647] = :one".to_owned(),
            "l[2147483648] = :one".to_owned(),
            "List index is not within the allowable range; index: [2147483648]",
        ),
        (
            "l[0] = :one".to_owned(),
            "l[99999999999999] = :one".to_owned(),
            "List index is not within the allowable range; index: [99999999999999]",
        ),
    ] {
        parse_condition("ConditionExpression", &allowed, &mut placeholders()).unwrap();
        assert_eq!(condition_error(&beyond), format!("Invalid ConditionExpression: {message}"));
    }
}

/// Runs with half of what a thread usually has as its stack.
fn on_half_a_stack(check: impl FnOnce() + Send + 'static) {
    std::thread::Builder::new().stack_size(1 << 20).spawn(check).unwrap().join().unwrap();
}

#[test]
fn an_expression_may_nest_as_deep_as_its_operators_allow() {
    on_half_a_stack(|| {
        let chain = |joint: &str, depth| format!("n > :five{}{}", joint.repeat(depth), ")".repeat(depth));
        for (source, expected) in [
            (chain(" OR (n > :five", 149), false),
            (chain(" OR (n < :five", 149), true),
            (format!("{}n > :five{}", "(".repeat(149), " AND n < :five)".repeat(149)), false),
            (format!("{}n > :five{}", "NOT (".repeat(299), ")".repeat(299)), true),
            (format!("{}n > :five", "NOT ".repeat(299)), true),
            (format!("{}n > :five{}", "NOT (n > :five OR ".repeat(99), ")".repeat(99)), true),
        ] {
            let condition =
                parse_condition("ConditionExpression", &source, &mut placeholders()).expect(&source);
            let bytes = postcard::to_stdvec(&condition).unwrap();
            let read: Condition = postcard::from_bytes(&bytes).unwrap();
            assert_eq!(read, condition.clone());
            assert_eq!(read.holds(&subject()), expected, "{source}");
        }
        let source = format!("SET q = {}:one{}", "if_not_exists(q, ".repeat(220), ")".repeat(220));
        let update = parse_update(&source, &mut placeholders()).unwrap();
        let bytes = postcard::to_stdvec(&update).unwrap();
        let read: Update = postcard::from_bytes(&bytes).unwrap();
        assert_eq!(read.apply(&subject()).unwrap()["q"], item(r#"{"q":{"N":"1"}}"#)["q"]);
    });
}

#[test]
fn no_nesting_overflows_the_stack() {
    on_half_a_stack(|| {
        for (source, message) in [
            ("(".repeat(4096), "Syntax error"),
            (format!("{}n = :one{}", "(".repeat(2000), ")".repeat(2000)), "redundant parentheses"),
            (format!("n = {}:one{}", "(".repeat(2000), ")".repeat(2000)), "redundant parentheses"),
            ("NOT ".repeat(1000), "too many operators; operator count: 301"),
            ("size(".repeat(800), "too many operators"),
            ("NOT (".repeat(800), "too many operators"),
        ] {
            let found = condition_error(&source);
            assert!(found.contains(message), "{found}");
        }
        for source in ["list_append(".repeat(300), "(".repeat(4000), "if_not_exists(a,".repeat(250)] {
            parse_update(&format!("SET a = {source}"), &mut placeholders()).unwrap_err();
        }
    });
}

/// Whether a tree of so many levels is decoded: `level` is what each adds, in postcard, around the `core`.
fn is_decoded<T: DeserializeOwned>(level: &[u8], core: &[u8], levels: usize) -> bool {
    postcard::from_bytes::<T>(&[&level.repeat(levels), core].concat()).is_ok()
}

#[test]
fn bytes_of_too_many_levels_are_refused_and_overflow_no_stack() {
    let (list, map, null) = ([5, 1], [6, 1, 0], [4]);
    let (and, or, not, constant) = ([0, 1], [1, 1], [2], [11, 1]);
    // `SET a = if_not_exists(a, …)`, and `list_append(…, NULL)` from its first operand down.
    let (set, set_end) = ([1, 1, b'a', 0, 0], [0, 0, 0]);
    let (if_not_exists, value) = ([2, 1, b'a', 0], [1, 4]);
    on_half_a_stack(move || {
        for levels in [1, MAX_LEVELS, MAX_LEVELS + 1, 10_000, 1_000_000] {
            let fits = levels <= MAX_LEVELS;
            for level in [&list[..], &map] {
                assert_eq!(is_decoded::<AttributeValue>(level, &null, levels), fits, "{level:?} {levels}");
            }
            for level in [&and[..], &or, &not] {
                assert_eq!(is_decoded::<Condition>(level, &constant, levels), fits, "{level:?} {levels}");
            }
            let update = [&set[..], &if_not_exists.repeat(levels), &value, &set_end].concat();
            assert_eq!(postcard::from_bytes::<Update>(&update).is_ok(), fits, "if_not_exists {levels}");
            let update = [&set[..], &[3].repeat(levels), &value.repeat(levels + 1), &set_end].concat();
            assert_eq!(postcard::from_bytes::<Update>(&update).is_ok(), fits, "list_append {levels}");
        }
    });
}
