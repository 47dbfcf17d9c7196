//! Each fast parser reads what its general one reads, for any fields with any values in any order.

use std::path::Path;

use growler_checker::history::{Event, Names};
use growler_results::files::formats::{Format, read_from};
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use serde_json::Value;

use crate::oracle_scale::sample;

const EVENTS: u64 = 10_000;

/// Values in both notations, separated by spaces. Commas are white space in EDN.
const COMMON_VALUES: &str = r#"true false 0 7 -3 1.5 9223372036854775807 "a" "a\n" "final" "eventual" "condition-failed"
    "GetItem" [] [1,2] [[0,1]] {}"#;
const JSON_VALUES: &str = r#"null {"n1":1} [null,"a"] [["r",1,null]] [["append","x",2],["r","x",[1,2]]]"#;
const EDN_VALUES: &str =
    "nil :b :eventual :nemesis {:from,1} [nil,:b] [[:poll]] [[:read,1,nil]] [[:append,:x,2][:r,:x,(1,2)]]";

/// The fields of the schema, so that a new one is covered, and those of Jepsen.
fn field_names() -> Vec<String> {
    let schema: Value = serde_json::from_str(include_str!("../../docs/schemas/history.schema.json")).unwrap();
    let own = schema["properties"].as_object().unwrap().keys().cloned();
    own.chain(["final?", "seek-to-beginning?", "unknown"].map(str::to_owned)).collect()
}

/// The entries of random events, without their braces.
fn random_events(required: [&str; 3], values: &str, entry: fn(&str, &str) -> String) -> Vec<String> {
    let names = field_names();
    let values: Vec<&str> = COMMON_VALUES.split_whitespace().chain(values.split_whitespace()).collect();
    let mut rng = ChaCha8Rng::seed_from_u64(1);

    let mut events = Vec::new();
    for _ in 0..sample(EVENTS) {
        let mut entries = required.map(str::to_owned).to_vec();
        entries.retain(|_| rng.random_bool(0.97));
        for _ in 0..rng.random_range(1..=3) {
            entries.push(entry(names.choose(&mut rng).unwrap(), values.choose(&mut rng).unwrap()));
        }
        entries.shuffle(&mut rng);
        events.push(entries.join(", "));
    }
    events
}

fn read(format: Format, text: &str) -> Option<Vec<Event>> {
    read_from(text.as_bytes(), Path::new("history"), format).ok().map(|history| history.events)
}

#[test]
fn the_json_parsers_agree() {
    let required = [r#""process":0"#, r#""type":"invoke""#, r#""f":"read""#];
    let mut accepted = 0;
    for entries in random_events(required, JSON_VALUES, |name, value| format!("\"{name}\":{value}")) {
        let line = format!("{{{entries}}}");
        let general = serde_json::from_str::<Event>(&line).ok();
        assert_eq!(Names::default().event(line.as_bytes()).ok(), general, "{line}");
        accepted += usize::from(general.is_some());

        // The last element of an array is left to the general parser.
        let plain = format!("{{{}}}", required.join(","));
        for [first, last] in [[&line, &plain], [&plain, &line]] {
            let lines = read(Format::Jsonl, &format!("{first}\n{last}\n"));
            assert_eq!(read(Format::JsonArray, &format!("[{first},{last}]")), lines, "{line}");
        }
    }
    assert!(accepted > sample(EVENTS) as usize / 5, "{accepted}");
}

#[test]
fn the_edn_parsers_agree() {
    let required = [":process 0", ":type :invoke", ":f :read"];
    let mut accepted = 0;
    for entries in random_events(required, EDN_VALUES, |name, value| format!(":{name} {value}")) {
        // The fast parser gives up at a comment.
        let [fast, general] = ["", ";\n"].map(|comment| {
            let index = if entries.contains(":index") { ":index 0" } else { "" };
            let first = format!("{{:process 9 :type :invoke :f :read {index}}}");
            read(Format::JepsenEdn, &format!("{first}\n{{{comment}{entries}}}\n"))
        });
        assert_eq!(fast, general, "{entries}");
        accepted += usize::from(general.is_some());
    }
    assert!(accepted > sample(EVENTS) as usize / 5, "{accepted}");
}

#[test]
fn jepsens_final_mark_counts_in_json() {
    let line = r#"{"process":0,"type":"invoke","f":"read","final?":true}"#;
    for (format, text) in [(Format::Jsonl, format!("{line}\n")), (Format::JsonArray, format!("[{line}]"))] {
        assert_eq!(read(format, &text).unwrap()[0].via.as_deref(), Some("final"));
    }
}
