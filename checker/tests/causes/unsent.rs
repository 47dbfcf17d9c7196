//! A request that was never sent explains nothing, in every model.

use std::collections::BTreeSet;

use growler_checker::dynamodb::error_class::ClientFailure;
use growler_checker::history::unsent::was_never_sent;
use growler_checker::history::{Event, HistoryBuilder, pair};
use growler_checker::{Evaluation, Options};
use serde_json::{Value, json};

use super::support::evaluated_with;

/// A function, its argument and its result.
type Call = (&'static str, Value, Value);

/// Acknowledged calls, a failed request, and a wrong response that this request would explain.
struct Story {
    model: &'static str,
    promises: &'static [&'static str],
    before: Vec<Call>,
    failed: (&'static str, Value),
    wrong: Call,
    /// Whether the request is blamed under the first promise, if the server rejected it.
    is_blamed: bool,
}

fn update(f: &'static str, argument: Value) -> Call {
    (f, argument.clone(), argument)
}

fn read(f: &'static str, result: Value) -> Call {
    (f, Value::Null, result)
}

fn stories() -> Vec<Story> {
    const WEAK: &[&str] = &["linearizable", "eventual", "causal"];
    const STRONG: &[&str] = &["linearizable"];
    let story = |model, promises, before: &[Call], failed, wrong, is_blamed| Story {
        model,
        promises,
        before: before.to_vec(),
        failed,
        wrong,
        is_blamed,
    };
    let written = [update("write", json!(1)), read("read", json!(1))];
    let (delete, absent) = (|| ("write", Value::Null), || read("read", Value::Null));
    let added = [update("add", json!(1)), read("read", json!([1]))];
    let removed = [update("add", json!(1)), update("remove", json!(1))];
    let counted = [update("add", json!(1)), read("read", json!(1))];
    let transfer = |from, to, amount| json!({"from": from, "to": to, "amount": amount});
    let balances = |a, b| read("read", json!({"a": a, "b": b}));
    let open = |account| update("open", json!({"account": account, "balance": 10}));
    let moved = [open("a"), open("b"), update("transfer", transfer("a", "b", 3)), balances(7, 13)];
    let banks = &["dynamodb-region", "strict-serializable", "serializable", "conservation"];
    let get = |value: Value| ("txn", json!([["r", "x", null]]), json!([["r", "x", value]]));
    let put = [update("txn", json!([["w", "x", 1]])), get(json!(1))];
    let unset = || ("txn", json!([["w", "x", null]]));
    let text = [update("put", json!("a")), read("get", json!("a"))];
    let enqueued = [update("enqueue", json!(1))];
    let (take, empty) = (|| ("dequeue", Value::Null), || read("dequeue", Value::Null));

    vec![
        story("register", WEAK, &written, delete(), absent(), true),
        story("register", &["sequential"], &written, delete(), absent(), false),
        story("cas-register", STRONG, &written, ("cas", json!([1, null])), absent(), true),
        story("global-table", &["dynamodb-global"], &written, delete(), absent(), true),
        story("set", WEAK, &added, ("remove", json!(1)), read("read", json!([])), true),
        story("set", STRONG, &removed, ("add", json!(1)), read("read", json!([1])), true),
        story(
            "counter",
            &["linearizable", "bounded", "eventual"],
            &counted,
            ("add", json!(1)),
            read("read", json!(2)),
            true,
        ),
        story(
            "counter",
            &["linearizable", "bounded", "eventual"],
            &counted,
            ("add", json!(-1)),
            read("read", json!(0)),
            true,
        ),
        story("counter", STRONG, &counted, ("add", json!(5)), read("read", json!(6)), true),
        story("bank", &banks[..2], &moved, ("transfer", transfer("b", "a", 3)), balances(10, 10), true),
        story("bank", banks, &moved, ("transfer", transfer("a", "b", 3)), balances(4, 16), true),
        story("queue", STRONG, &enqueued, take(), empty(), true),
        story("unordered-queue", STRONG, &enqueued, take(), empty(), true),
        story("kv", STRONG, &text, ("put", json!("")), read("get", json!("")), false),
        story("multi-register", STRONG, &put, unset(), get(Value::Null), false),
        story("rw-register", &["strict-serializable"], &put, unset(), get(Value::Null), false),
    ]
}

impl Story {
    /// With `error` for its failed request, or without that request. The wrong response comes four times, a second apart.
    fn evaluated(&self, promise: &str, error: Option<&str>) -> Evaluation {
        let call = |history: HistoryBuilder, (f, argument, result): &Call| {
            history.invoke(0, f, argument.clone()).ok(0, result.clone())
        };
        let is_global = self.model == "global-table";
        let start = if is_global { HistoryBuilder::new().on("k") } else { HistoryBuilder::new() };
        let mut history = self.before.iter().fold(start, call);
        let (f, argument) = &self.failed;
        history =
            history.invoke(0, f, argument.clone()).fail(0).edit(|event| event.error = error.map(Into::into));

        let mut events = [&self.wrong; 4].into_iter().fold(history, call).events();
        for event in &mut events {
            event.time *= 500;
            event.via = is_global.then(|| "east".into());
        }
        if error.is_none() {
            let failed = 2 * self.before.len();
            events.drain(failed..failed + 2);
        }

        let mut options = Options::default();
        (options.model, options.promise) = (Some(self.model.into()), Some(promise.into()));
        evaluated_with(&options, &events)
    }
}

/// Every cause that the findings name or consider.
fn causes(evaluation: &Evaluation) -> BTreeSet<&str> {
    let causes =
        evaluation.findings().flat_map(|it| it.names().chain(it.also_fits.iter().map(String::as_str)));
    causes.collect()
}

#[test]
fn a_history_has_the_same_causes_with_an_unsent_request_as_without_it() {
    for story in stories() {
        let label = format!("{} after {:?}", story.model, story.failed);
        let rejected = story.evaluated(story.promises[0], Some("ThrottlingException"));
        assert_eq!(causes(&rejected).contains("aborted-read"), story.is_blamed, "{label}: {rejected:#?}");

        for promise in story.promises {
            let unsent = story.evaluated(promise, Some("connection-refused"));
            let without = story.evaluated(promise, None);
            assert_eq!(causes(&unsent), causes(&without), "{label}, {promise}");
            assert!(!unsent.passes(&["aborted-read"]), "{label}, {promise}");
        }
    }
}

#[test]
fn a_value_that_only_an_unsent_write_had_is_an_aborted_read() {
    let get = ("txn", json!([["r", "x", null]]), json!([["r", "x", [7]]]));
    let stories: [(_, &[_], _, _); 7] = [
        ("register", &["linearizable", "sequential", "causal"], ("write", json!(7)), read("read", json!(7))),
        ("global-table", &["dynamodb-global"], ("write", json!(7)), read("read", json!(7))),
        ("set", &["linearizable", "eventual"], ("add", json!(7)), read("read", json!([7]))),
        ("kv", &["linearizable"], ("put", json!("a")), read("get", json!("a"))),
        ("queue", &["linearizable"], ("enqueue", json!(7)), read("dequeue", json!(7))),
        ("log", &["append-only"], ("append", json!(7)), ("poll", json!(0), json!([[0, 7]]))),
        ("list-append", &["serializable"], ("txn", json!([["append", "x", 7]])), get),
    ];
    for (model, promises, failed, wrong) in stories {
        let story = Story { model, promises, before: Vec::new(), failed, wrong, is_blamed: true };
        for promise in promises {
            let unsent = story.evaluated(promise, Some("connection-refused"));
            let rejected = story.evaluated(promise, Some("ThrottlingException"));
            assert!(
                unsent.findings().any(|it| it.name() == "aborted-read"),
                "{model}, {promise}: {unsent:#?}"
            );
            assert_eq!(causes(&unsent), causes(&rejected), "{model}, {promise}");
        }
    }
}

#[test]
fn clients_and_other_tools_spell_it_in_many_ways() {
    let ended = |end: fn(HistoryBuilder, u64) -> HistoryBuilder, error: &Value| {
        let history = end(HistoryBuilder::new().invoke(0, "write", 1), 0);
        let events: Vec<Event> = history.edit(|event| event.error = Some(error.clone().into())).events();
        was_never_sent(&pair(&events).unwrap()[0])
    };
    let table = [
        (json!("connection-refused"), true),
        (json!(["connect-timeout", "no connection within 1 s"]), true),
        (json!("cap-reached"), true),
        (json!(ClientFailure::Busy.name()), true),
        (json!(ClientFailure::NotRunning.name()), true),
        (json!(ClientFailure::Incompatible.name()), true),
        (json!(["ThrottlingException", "growler's fault: the request was not sent"]), true),
        (json!(["client:connect", "connect: timeout"]), true),
        (json!("client:ConnectionRefusedError"), true),
        (json!(["client:dial", "dial tcp 10.0.0.1:2379: connect: connection refused"]), true),
        (json!(["client:EndpointConnectionError", "Could not connect to the endpoint URL"]), true),
        (json!("conn-refused"), true),
        (json!("ECONNREFUSED"), true),
        (json!("java.net.ConnectException: Connection refused"), true),
        (json!(["no-route-to-host", {"node": "n1"}]), true),
        (json!("ThrottlingException"), false),
        (json!("condition-failed"), false),
        (json!(["client:busy", "busy"]), false),
        (json!(["client:ConnectionResetError", "Connection reset by peer"]), false),
        (json!(["TransactionCanceledException", "n2: connection refused"]), false),
    ];
    for (error, expected) in table {
        assert_eq!(ended(HistoryBuilder::fail, &error), expected, "{error}");
        assert!(!ended(HistoryBuilder::info, &error), "{error} is indeterminate");
    }
}
