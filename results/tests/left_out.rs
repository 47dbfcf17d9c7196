//! Nothing that is in another tool's file is left out of what is judged: it is read, or the file is refused.

use std::path::Path;

use growler_checker::history::{Event, Process};
use growler_results::files::formats::{Format, read_from};
use growler_results::history::ReadHistory;
use serde_json::json;

use crate::support::log::LOG;

fn parse(format: Format, text: &str) -> Result<ReadHistory, String> {
    read_from(text.as_bytes(), Path::new("h.edn"), format).map_err(|e| e.to_string())
}

fn edn(text: &str) -> ReadHistory {
    parse(Format::JepsenEdn, text).unwrap_or_else(|e| panic!("{e}\n{text}"))
}

#[test]
fn clients_with_names_are_clients_and_who_never_invokes_is_none() {
    let history = edn("
        {:process :nemesis :type :info :f :kill}
        {:process :a :type :invoke :f :write :value 1}
        {:process :watcher :type :info}
        {:process 7 :type :invoke :f :read}
        {:process \"a\" :type :invoke :f :read}
        {:process :a :type :info :f :write :value :timed-out}
        {:process 7 :type :ok :f :read :value 1}");
    let processes: Vec<_> = history.events.iter().map(|event| event.process).collect();
    use Process::{Client, Nemesis};
    assert_eq!(processes, [Nemesis, Client(8), Nemesis, Client(7), Client(9), Client(8), Client(7)]);
    assert_eq!(
        history.warnings,
        [
            "processes with names were given numbers: :a is 8, the string \"a\" is 9",
            "processes that never invoke are shown but not checked: :watcher"
        ]
    );
    let twice = "{:process :a :type :invoke :f :read}\n{:process :a :type :invoke :f :read}";
    let error = parse(Format::JepsenEdn, twice).unwrap_err();
    assert!(error.starts_with("h.edn:2: event 1: process 0 invokes again"), "{error}");
    let many: String = (0..9).map(|n| format!("{{:process :p{n} :type :invoke :f :read}}")).collect();
    assert!(edn(&many).warnings[0].ends_with(":p4 is 4, …"));
}

#[test]
fn a_file_in_which_nothing_is_whole_is_refused() {
    for (text, reason) in [
        ("{", "this collection is never closed (column 1)"),
        ("[", "this collection is never closed (column 1)"),
        ("[{", "this collection is never closed (column 2)"),
        ("\"abc", "this string is never closed (column 1)"),
        ("#jepsen.history.Op{:process 0", "this collection is never closed (column 19)"),
    ] {
        assert_eq!(parse(Format::JepsenEdn, text), Err(format!("h.edn:1: {reason}")), "{text}");
    }
    assert!(edn("[]").events.is_empty(), "an empty history is whole");
}

#[test]
fn an_ok_that_contradicts_its_invocation_is_refused_with_its_line() {
    let told = |kind: &str, value: &str| {
        let text = format!(
            "{{:process 0 :type :invoke :f :write :value 1}}\n{{:process 0 :type {kind} :f :write :value {value}}}"
        );
        parse(Format::JepsenEdn, &text)
    };
    let error = told(":ok", "2").unwrap_err();
    assert!(
        error.starts_with("h.edn:2: event 1: the `write` that process 0 invoked at event 0 with 1"),
        "{error}"
    );
    for (kind, value) in [(":ok", "1"), (":ok", "nil"), (":info", ":timed-out"), (":fail", "2")] {
        assert!(told(kind, value).is_ok(), "{kind} {value}");
    }
    let independent =
        "{:process 0 :type :invoke :f :read :value [1 nil]}\n{:process 0 :type :ok :f :read :value [1 5]}";
    assert!(parse(Format::JepsenEdn, independent).is_ok());
}

#[test]
fn an_error_is_told_in_any_words_on_any_number_of_lines() {
    let text = "0\t:invoke\t:write\t3\n\
        1\t:invoke\t:read\tnil\n\
        0\t:info\t:write\t3\tindeterminate: [it's @ 2.99s. {\n\
        \x20 requestorId: \"n4\"\n\
        :why :not\n\
        1\t:fail\t:read\tnil\tconnection refused\n\
        2\t:invoke\t:read\tnil\n\
        2\t:ok\t:read\t3\tafter 2 retries\n";
    let history = parse(Format::JepsenTxt, text).unwrap();
    let told = |event: &Event| (event.f.to_string(), event.value.to_value(), event.error.as_deref().cloned());
    let told: Vec<_> = history.events.iter().filter(|event| event.error.is_some()).map(told).collect();
    let expected = [
        ("write", json!(3), "indeterminate: [it's @ 2.99s. {"),
        ("read", json!(null), "connection refused"),
        ("read", json!(3), "after 2 retries"),
    ];
    assert_eq!(told, expected.map(|(f, value, error)| (f.to_owned(), value, Some(json!(error)))));
    assert_eq!(history.events.len(), 6);
    assert_eq!(history.warnings, ["2 lines without an operation were skipped"]);
    // Where no error goes on, a strange line is a mistake.
    let strange = text.replace("2\t:ok", "what is this\n2\t:ok");
    assert!(parse(Format::JepsenTxt, &strange).unwrap_err().starts_with("h.edn:8: "));
}

#[test]
fn the_log_of_todays_jepsen_is_read() {
    let text = "2026-08-07 18:13:20,001{GMT}\tINFO\t[main] jepsen.core: Test:\n\
        \x20#object[jepsen.util.Forgettable {:gen {:type :invoke, :f :read}}]\n\
        2026-08-07 18:13:21,001{GMT}\tINFO\t[main] jepsen.util: Waiting for n1\n\
        2026-08-07 18:13:25,072{GMT}\tINFO\t[jepsen worker 0] jepsen.print: 0\t:invoke\t:read\t[0 nil]\n\
        2026-08-07 18:13:25,080{GMT}\tINFO\t[jepsen worker 0] jepsen.print: 0\t:ok\t:read\t[0 7]\n\
        \x20{:count 1, :ok 1, :fail 0 }\n";
    let history = parse(Format::PorcupineEtcd, text).unwrap();
    assert_eq!(history.events.len(), 2);
    assert_eq!((&history.events[1].key, &*history.events[1].value), (&Some(0.into()), &json!(7)));
    assert_eq!(history.warnings[0], "4 lines without an operation were skipped");
}

#[test]
fn a_log_leaves_no_operation_out() {
    let elsewhere = LOG.replace("jepsen.util - 2\t:ok", "jepsen.worker - 2\t:ok");
    let error = parse(Format::PorcupineEtcd, &elsewhere).unwrap_err();
    assert!(error.contains(":8: this looks like an operation"), "{error}");
    // The last line has no end, but that is not what is wrong with it.
    let wrong = LOG.trim_end().to_owned() + " :why more";
    assert!(parse(Format::PorcupineEtcd, &wrong).unwrap_err().contains("unexpected extra field"));
    let named = LOG.replace("util - 2", "util - :reader");
    let history = parse(Format::PorcupineEtcd, &named).unwrap();
    assert_eq!(history.events.last().map(|event| event.process), Some(Process::Client(2)));
}
