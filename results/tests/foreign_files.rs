//! Files as people have them: with a mark before the text, in one array, in a folder of Jepsen's, packed by others.

use std::fs;
use std::path::Path;

use growler_checker::history::{Event, Process};
use growler_results::files::formats::{Format, read, read_from};
use growler_results::history::read_history;
use serde_json::json;

const LINES: [&str; 3] = [
    r#"{"process":0,"type":"invoke","f":"write","value":18446744073709551617,"time":5}"#,
    r#"{"process":0,"type":"ok","f":"write","value":18446744073709551617}"#,
    r#"{"process":"nemesis","type":"info","f":"kill","value":["[,]\"{"]}"#,
];

fn events(text: &str, format: Format) -> Vec<Event> {
    read_from(text.as_bytes(), Path::new("h"), format).unwrap_or_else(|e| panic!("{e}\n{text}")).events
}

fn array(text: &str) -> Result<Vec<Event>, String> {
    read_from(text.as_bytes(), Path::new("h"), Format::JsonArray).map(|h| h.events).map_err(|e| e.to_string())
}

#[test]
fn one_array_is_the_same_history_as_its_lines() {
    let lines = events(&LINES.join("\n"), Format::Jsonl);
    assert_eq!((&*lines[0].value, lines[1].time), (&json!("18446744073709551617N"), 5));
    for text in [
        format!("[{}]", LINES.join(",")),
        format!("[\n  {}\n]\n", LINES.join(",\n  ")),
        format!(" [ {} ] ", LINES.join(" , ").replace(':', " :\n ")),
    ] {
        assert_eq!(array(&text).unwrap(), lines, "{text}");
    }
    assert_eq!(array("[]").unwrap(), []);
}

#[test]
fn mistakes_in_an_array_are_named_with_their_line() {
    let [one, two, _] = LINES;
    let cases = [
        (
            format!("[{one},\n{two},\n{{\"process\":1}}]"),
            "h:3: element 3 of the array: not an event: missing field `type`",
        ),
        (
            format!("[{one},\n{{\n\"process\":1\n}}\n]"),
            "h:2: element 2 of the array: not an event: missing field `type`",
        ),
        (format!("[{one},\n{two}\n{two}]"), "h:3: not JSON: expected `,` or `]`"),
        (format!("[{one}]\n{two}"), "h:2: not JSON: trailing characters"),
        ("{}".to_owned(), "h:1: not an event: invalid type: map, expected an array of events"),
        ("[".to_owned(), "h:1: not JSON: EOF while parsing"),
    ];
    for (text, expected) in cases {
        let error = array(&text).unwrap_err();
        assert!(error.starts_with(expected), "{error}\n{text}");
    }
    let cut =
        read_from(format!("[{one},\n{two},\n{{\"pro").as_bytes(), Path::new("h"), Format::JsonArray).unwrap();
    assert_eq!(
        (cut.events.len(), &*cut.warnings[0]),
        (2, "the array is truncated at line 3: only complete events were read")
    );
}

#[test]
fn a_mark_before_the_text_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let edn = "{:process 0, :type :invoke, :f :read}";
    for text in [
        LINES.join("\n"),
        format!("[{}]", LINES.join(",")),
        edn.to_owned(),
        "0 :invoke :read nil\n".to_owned(),
    ] {
        let path = folder.path().join("history");
        fs::write(&path, &text).unwrap();
        let expected = read(&path, None).unwrap();
        let marked = format!("\u{feff}{text}");
        let utf16 = |encode: fn(u16) -> [u8; 2]| Vec::from_iter(marked.encode_utf16().flat_map(encode));
        for bytes in [marked.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            fs::write(&path, bytes).unwrap();
            let (format, history) = read(&path, None).unwrap();
            assert_eq!((format, &history.events), (expected.0, &expected.1.events), "{text}");
            if format == Format::Jsonl {
                assert_eq!(read_history(&path).unwrap().events, history.events);
            }
        }
    }
}

#[test]
fn a_folder_of_jepsens_store_is_a_history() {
    let folder = tempfile::tempdir().unwrap();
    let none = read(folder.path(), None).unwrap_err().to_string();
    assert!(none.contains("history.edn"), "{none}");
    fs::write(folder.path().join("history.txt"), "0\t:invoke\t:read\tnil\n").unwrap();
    assert_eq!(read(folder.path(), None).unwrap().0, Format::JepsenTxt);
    fs::write(folder.path().join("history.edn"), "{:process 0, :type :invoke, :f :read}").unwrap();
    let (format, history) = read(folder.path(), None).unwrap();
    assert_eq!((format, history.events[0].process), (Format::JepsenEdn, Process::Client(0)));
}

#[test]
fn what_is_no_text_is_refused_with_what_to_do() {
    let folder = tempfile::tempdir().unwrap();
    for (bytes, advice) in [
        (&b"\x1f\x8b\x08"[..], "gunzip"),
        (b"\xfd7zXZ\0", "unxz"),
        (b"BZh9", "bunzip2"),
        (b"PK\x03\x04", "extract the history first"),
        (b"JEPSEN\0\0", "history.edn"),
    ] {
        let path = folder.path().join("history");
        fs::write(&path, bytes).unwrap();
        let error = read(&path, None).unwrap_err().to_string();
        assert!(error.contains(advice), "{error}");
    }
}

#[test]
fn knossos_transactions_have_growlers_words() {
    let text = "{:process 0, :type :invoke, :f :txn, :value [[:read :x 1] [:write :y :read]]}";
    assert_eq!(events(text, Format::JepsenEdn)[0].value, json!([["r", "x", 1], ["w", "y", "read"]]));
}
