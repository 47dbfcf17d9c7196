//! Maelstrom's `broadcast` and `unique-ids` histories.

use std::path::Path;

use growler_checker::history::History;
use growler_checker::{Options, evaluate};
use growler_results::files::formats::broadcast::broadcast_as_set;
use growler_results::files::formats::{Format, read_from};

/// The inferred model, whether the history passes, and its anomalies.
fn checked(format: Format, text: &str) -> (String, bool, Vec<String>) {
    let mut read = read_from(text.as_bytes(), Path::new("history"), format).unwrap();
    let options = Options { promise: broadcast_as_set(&mut read).map(str::to_owned), ..Options::default() };
    let evaluation = evaluate(&History::new(&read.events).unwrap(), &options).unwrap();
    let names = evaluation.findings().map(|finding| finding.name().to_owned()).collect();
    (evaluation.model.clone(), evaluation.passes(&[]), names)
}

#[test]
fn a_broadcast_may_arrive_late_but_must_arrive() {
    let history = |last: &str| {
        let text = format!(
            "{{:type :invoke, :f :broadcast, :value 0, :time 1000, :process 0}}
             {{:type :ok, :f :broadcast, :value 0, :time 2000, :process 0}}
             {{:type :invoke, :f :read, :value nil, :time 3000, :process 1}}
             {{:type :ok, :f :read, :value [], :time 4000, :process 1}}
             {{:type :invoke, :f :read, :final? true, :value nil, :time 10000000000, :process 0}}
             {{:type :ok, :f :read, :final? true, :value {last}, :time 10000001000, :process 0}}
             {{:type :invoke, :f :read, :final? true, :value nil, :time 10000002000, :process 1}}
             {{:type :ok, :f :read, :final? true, :value {last}, :time 10000003000, :process 1}}"
        );
        checked(Format::JepsenEdn, &text)
    };
    assert_eq!(history("[0]"), ("set".to_owned(), true, Vec::new()));
    let (_, passes, names) = history("[]");
    assert!(!passes && names.iter().any(|name| name == "lost-element"), "{names:?}");
}

#[test]
fn reading_alone_keeps_the_names_for_a_users_own_model() {
    let text = "0\t:invoke\t:broadcast\t1\n0\t:ok\t:broadcast\t1\n";
    let read = read_from(text.as_bytes(), Path::new("history"), Format::JepsenTxt).unwrap();
    assert!(read.events.len() == 2 && read.events.iter().all(|event| event.f == "broadcast"));
}

#[test]
fn an_echo_history_is_rejected_as_what_it_is() {
    let text = "0 :invoke :echo \"a\"\n0 :ok :echo {:echo \"a\", :type \"echo_ok\"}\n";
    let error = read_from(text.as_bytes(), Path::new("history"), Format::JepsenTxt).unwrap_err();
    assert!(error.reason.contains("echo workload"), "{error}");
}

#[test]
fn ids_of_any_type_must_differ() {
    let history = |second: &str| {
        let call = |id| format!("0\t:invoke\t:generate\tnil\n0\t:ok\t:generate\t{id}\n");
        checked(Format::JepsenTxt, &["[\"n1\" 1]", "\"a\"", second].map(call).concat())
    };
    assert_eq!(history("[\"n1\" 2]"), ("unique-ids".to_owned(), true, Vec::new()));
    assert_eq!(history("[\"n1\" 1]").2, ["duplicate-id"]);
}
