//! Histories of Maelstrom's `kafka` workload are checked as logs.

use std::path::Path;

use growler_checker::history::History;
use growler_checker::verdict::Validity;
use growler_checker::{Options, evaluate};
use growler_results::files::formats::{Format, read_from};

fn operation(process: u64, f: &str, argument: &str, end: &str, result: &str) -> String {
    format!(
        "{{:type :invoke, :f :{f}, :value {argument}, :process {process}}}\n\
         {{:type :{end}, :f :{f}, :value {result}, :process {process}}}\n"
    )
}

fn send(key: &str, offset: u64, value: u64) -> String {
    let step = |value: String| format!("[[:send \"{key}\" {value}]]");
    operation(0, "send", &step(value.to_string()), "ok", &step(format!("[{offset} {value}]")))
}

fn poll(logs: &str) -> String {
    operation(1, "poll", "[[:poll]]", "ok", &format!("[[:poll {{{logs}}}]]"))
}

/// The anomalies after three sends to each of two logs, a poll of their first records, and these operations.
fn anomalies(rest: &[String]) -> Vec<String> {
    let sends = (0..3).flat_map(|offset| ["8", "9"].map(|key| send(key, offset, offset + 1)));
    let text: String = sends.chain([poll(r#""8" [[0 1]], "9" [[0 1]]"#)]).chain(rest.to_vec()).collect();
    let read = read_from(text.as_bytes(), Path::new("history.edn"), Format::JepsenEdn).unwrap();
    assert!(read.warnings.iter().any(|warning| warning.contains("kafka")), "{:?}", read.warnings);
    let evaluation = evaluate(&History::new(&read.events).unwrap(), &Options::default()).unwrap();
    assert_eq!(evaluation.model, "log");
    let names: Vec<_> = evaluation.findings().map(|finding| finding.name().to_owned()).collect();
    assert_eq!(evaluation.passes(&[]), names.is_empty());
    names
}

#[test]
fn a_process_polls_on_from_its_last_offset_in_each_log() {
    assert!(anomalies(&[poll(""), poll(r#""8" [[1 2] [2 3]], "9" [[1 2]]"#)]).is_empty());
    assert_eq!(anomalies(&[poll(r#""8" [[1 2]], "9" [[2 3]]"#)]), ["skipped-record"]);
    assert_eq!(anomalies(&[poll(r#""9" [[0 1]]"#)]), ["rewound-poll"]);
    assert_eq!(anomalies(&[send("9", 2, 4)]), ["conflicting-offsets"]);
}

#[test]
fn a_process_may_start_anywhere_after_a_new_assignment_or_an_unrecorded_poll() {
    let assign = ["[]", r#"["8" "9"]"#].map(|keys| operation(1, "assign", keys, "ok", keys)).concat();
    let bare = operation(1, "poll", "[[:poll]]", "ok", "[[:poll]]");
    let failed = operation(1, "poll", "[[:poll]]", "fail", "[[:poll]]");
    for before in [assign, bare, failed] {
        let crash = operation(2, "crash", "nil", "info", "nil");
        assert!(anomalies(&[before, crash, poll(r#""8" [[0 1]], "9" [[2 3]]"#)]).is_empty());
    }
}

#[test]
fn a_process_keeps_the_offset_of_a_key_that_stays_assigned() {
    for (keys, end) in [(r#"["7" "9"]"#, "ok"), ("[9]", "ok"), ("[]", "fail")] {
        let assign = operation(1, "assign", keys, end, keys);
        assert_eq!(anomalies(&[assign, poll(r#""9" [[2 3]]"#)]), ["skipped-record"], "{keys}");
    }
}

/// Two sends, a poll of the first, and a last phase whose polls complete like this. Both formats must agree.
/// A vacuous history counts as unknown.
fn after_final_polls(polls: &[(&str, &str)]) -> Validity {
    let mut operations = vec![
        (0, "send", r#"[[:send "9" 1]]"#, "ok", r#"[[:send "9" [0 1]]]"#),
        (0, "poll", "[[:poll]]", "ok", r#"[[:poll {"9" [[0 1]]}]]"#),
        (0, "send", r#"[[:send "9" 2]]"#, "ok", r#"[[:send "9" [1 2]]]"#),
        (0, "crash", "nil", "info", "nil"),
        (1, "assign", "[9]", "ok", "[9]"),
    ];
    operations.extend(polls.iter().map(|&(end, result)| (1, "poll", "[[:poll]]", end, result)));

    let mut edn = String::new();
    let mut txt = String::new();
    for (process, f, argument, end, result) in operations {
        edn += &operation(process, f, argument, end, result)
            .replace(":assign", ":assign :seek-to-beginning? true");
        txt += &format!("{process}\t:invoke\t:{f}\t{argument}\n{process}\t:{end}\t:{f}\t{result}\n");
    }

    let [edn, txt] = [(Format::JepsenEdn, edn), (Format::JepsenTxt, txt)].map(|(format, text)| {
        let read = read_from(text.as_bytes(), Path::new("history"), format).unwrap();
        let evaluation = evaluate(&History::new(&read.events).unwrap(), &Options::default()).unwrap();
        if evaluation.passes(&[]) { Validity::Valid } else { evaluation.validity().max(Validity::Unknown) }
    });
    assert_eq!(edn, txt, "{polls:?}");
    edn
}

#[test]
fn the_last_consumers_must_catch_up() {
    let first = ("ok", r#"[[:poll {"9" [[0 1]]}]]"#);
    let second = ("ok", r#"[[:poll {"9" [[1 2]]}]]"#);
    for empty in ["[[:poll {}]]", "[[:poll nil]]", r#"[[:poll {"9" []}]]"#].map(|result| ("ok", result)) {
        assert_eq!(after_final_polls(&[first, empty, second]), Validity::Valid);
        assert_eq!(after_final_polls(&[first, empty, empty]), Validity::Invalid);
        assert_eq!(after_final_polls(&[empty]), Validity::Invalid);
    }
    assert_eq!(after_final_polls(&[second]), Validity::Invalid);
    assert_eq!(after_final_polls(&[first]), Validity::Unknown);
    assert_eq!(after_final_polls(&[("info", "[[:poll]]")]), Validity::Unknown);
}

#[test]
fn a_bare_poll_is_neither_an_empty_log_nor_a_final_read() {
    assert_eq!(after_final_polls(&[("ok", "[[:poll]]")]), Validity::Valid);
}

#[test]
fn a_send_keeps_its_outcome() {
    let step = r#"[[:send "9" 4]]"#;
    let polled =
        |end| anomalies(&[operation(3, "send", step, end, step), poll(r#""9" [[1 2] [2 3] [3 4]]"#)]);
    assert!(polled("info").is_empty());
    assert_eq!(polled("fail"), ["aborted-read"]);
}

#[test]
fn a_process_that_seeks_to_the_beginning_must_get_the_first_record() {
    let rewind = operation(1, "assign", r#"["8"], :seek-to-beginning? true"#, "ok", r#"["8"]"#);
    assert!(anomalies(&[rewind.clone(), poll(r#""8" [[0 1] [1 2]]"#)]).is_empty());
    assert_eq!(anomalies(&[rewind, poll(r#""8" [[1 2]]"#)]), ["skipped-record"]);
}

#[test]
fn nil_is_no_records() {
    assert!(anomalies(&[poll(r#""8" nil, "9" [[1 2]]"#), poll(r#""8" [[1 2]]"#)]).is_empty());
}

#[test]
fn a_malformed_operation_is_rejected_with_its_line() {
    let step = r#"[[:send "9" 4]]"#;
    for (malformed, line) in [
        (operation(0, "send", "4", "ok", "4"), 3),
        (operation(0, "send", step, "ok", step), 4),
        (operation(0, "send", step, "ok", r#"[[:send "9" [1 5]]]"#), 4),
        (poll(r#""9" [[-1 1]]"#), 4),
        (poll(r#""9" [1]"#), 4),
    ] {
        let text = send("9", 0, 1) + &malformed;
        let error = read_from(text.as_bytes(), Path::new("history.edn"), Format::JepsenEdn).unwrap_err();
        assert!(error.line == Some(line) && error.reason.contains("should"), "{malformed}: {error}");
    }
}

#[test]
fn the_text_form_is_read_too_and_says_what_it_lacks() {
    let text = "0\t:invoke\t:send\t[[:send \"9\" 1]]\n0\t:ok\t:send\t[[:send \"9\" [0 1]]]\n";
    let read = read_from(text.as_bytes(), Path::new("history.txt"), Format::JepsenTxt).unwrap();
    assert!(read.events.len() == 2 && read.events.iter().all(|event| event.f == "append"));
    assert!(read.warnings[0].contains("may go unnoticed"), "{:?}", read.warnings);
}
