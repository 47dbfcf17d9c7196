//! Tests of how exchanges get from the log to `exchanges.json`.

use crate::judge::tests::Input;
use crate::verdict::findings::run_report;
use growler_checker::dynamodb::redaction::redact;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::{Event, EventType, History, Process};
use serde_json::{Value, json};

use super::ring::Ring;
use super::*;

fn raw(api: &'static str, request: &Value, response: &Value) -> RawExchange {
    let (request, response) = (request.to_string().into(), Some(response.to_string().into()));
    RawExchange { api: api.into(), request, response, status: Some(200), ..RawExchange::default() }
}

fn item(sk: u64) -> Value {
    json!({"pk": {"S": "g1"}, "sk": {"S": format!("{sk:04}")}})
}

/// Results with one finding, on item g1/0061, for each of these operations.
fn violation(ops: &[u64]) -> Results {
    let finding = |op: &u64| Anomaly { key: Some("g1/0061".into()), ..Anomaly::claim("stale-read", &[*op]) };
    let findings = ops.iter().map(|op| Finding::of(finding(op), Facts::Unstated));
    let mut input = Input::default();
    input.checked.evaluation.add_report("linearizable", run_report(findings));
    input.results()
}

fn log(capacity: u64) -> ExchangeLog {
    ExchangeLog::on(Ok(Ring::new(tempfile::tempfile().unwrap(), capacity)))
}

fn findings(log: &ExchangeLog, ops: &[u64]) -> Vec<FindingExchanges> {
    collect(log, &violation(ops), &[], &[], &[]).unwrap().findings
}

#[test]
fn the_log_has_no_name_on_disk_and_a_pass_keeps_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let log = ExchangeLog::create(directory.path());
    log.append(vec![1], vec![raw("GetItem", &item(1), &json!({}))]);
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
    assert_eq!(collect(&log, &Results { verdict: Verdict::Pass, ..violation(&[1]) }, &[], &[], &[]), None);
}

#[test]
fn a_finding_says_when_the_cap_lost_its_exchanges() {
    let log = log(8 << 10);
    for op in 0..20 {
        log.append(vec![op], vec![raw("GetItem", &item(op), &"-".repeat(150_000).into())]);
    }
    let [first, middle, last] = &findings(&log, &[0, 10, 19])[..] else { panic!("three findings") };
    assert_eq!(first.exchanges[0].response.as_deref(), Some("\"⟨150000×-⟩\""));
    assert_eq!(last.exchanges[0].request, item(19).to_string());
    assert!(middle.exchanges.is_empty() && first.missing.is_empty());
    assert!(middle.missing[0].starts_with("Operation 10: the exchange log reached its cap"), "{middle:?}");
}

#[test]
fn a_finding_says_when_the_disk_was_full() {
    let full = std::fs::File::options().write(true).open("/dev/full");
    let log = ExchangeLog::on(full.map(|file| Ring::new(file, 1 << 20)));
    log.append(vec![1], vec![raw("GetItem", &item(1), &json!({}))]);
    let missing = &findings(&log, &[1])[0].missing;
    assert!(missing[0].contains("could not be written: No space left"), "{missing:?}");
}

#[test]
fn the_page_that_skipped_the_item_comes_first() {
    let page = |n: u64| {
        raw("Query", &json!({"ExclusiveStartKey": item(2 * n)}), &json!({"Items": [item(2 * n + 2)]}))
    };
    let log = log(1 << 20);
    log.append(vec![4, 5, 6], (0..40).map(page).collect());
    let finding = &findings(&log, &[5])[0];
    assert_eq!((finding.exchanges[0].call, finding.exchanges[0].op), (Some([31, 40]), Some(5)));
    assert_eq!(finding.exchanges.iter().filter(|exchange| exchange.is_primary()).count(), 1);
    assert!(finding.missing[0].contains("some calls are omitted"));
}

#[test]
fn a_long_page_keeps_the_item_and_its_neighbours() {
    let log = log(1 << 20);
    log.append(
        vec![1],
        vec![raw("Scan", &json!({}), &json!({"Items": (0..1000).map(item).collect::<Value>()}))],
    );
    let exchange = &findings(&log, &[1])[0].exchanges[0];
    let kept =
        json!({"Items": [item(0), "⟨59 omitted⟩", item(60), item(61), item(62), "⟨936 omitted⟩", item(999)]});
    assert_eq!((&exchange.response, exchange.shortened), (&Some(kept.to_string()), true));
}

#[test]
fn only_writes_of_the_same_item_are_nearby() {
    let (log, mut events) = (log(1 << 20), Vec::new());
    for (api, sk) in [("PutItem", 61), ("PutItem", 62), ("GetItem", 61), ("GetItem", 61), ("PutItem", 61)] {
        log.append(vec![events.len() as u64], vec![raw(api, &item(sk), &json!({}))]);
        for kind in [EventType::Invoke, EventType::Ok] {
            let index = events.len() as u64;
            events.push(Event {
                index,
                time: index,
                ..Event::new(Process::Client(0), kind, "txn", Value::Null)
            });
        }
    }
    let file =
        collect(&log, &violation(&[6]), History::new(&events).unwrap().operations(), &[], &[]).unwrap();
    let kept: Vec<_> =
        file.findings[0].exchanges.iter().map(|exchange| (exchange.op, exchange.role)).collect();
    assert_eq!(kept, [(Some(0), Role::Nearby), (Some(6), Role::Proof)]);
}

#[test]
fn a_file_full_of_dense_bodies_can_be_read_back() {
    let (directory, log) = (tempfile::tempdir().unwrap(), log(1 << 20));
    log.append(vec![1], vec![raw("Scan", &json!({}), &vec![json!({"\"": {}}); 5_000].into())]);
    let file = collect(&log, &violation(&[1; 5]), &[], &[], &[]);
    let run = crate::RunFolder::at(directory.path().to_owned());
    run.write_json(&run.exchanges_json(), file.as_ref().unwrap()).unwrap();
    assert_eq!(run.read_json(&run.exchanges_json()).unwrap(), file);
}

#[test]
fn echoed_credentials_and_signatures_are_redacted_however_they_are_escaped() {
    let secrets = ["AKIAIOSFODNN7EXAMPLE", "IQoJb3JpZ2luX2Vj/aCXVzLWVhc3QtMSJH+MEUCIQDexample0=", "test"]
        .map(String::from);
    let signature = "92535b24399960d0".repeat(4);
    for (text, expected) in [
        (
            format!("Credential={}/2026, Signature={signature}", secrets[0]),
            "Credential=(redacted)/2026, Signature=(redacted)",
        ),
        (format!(r"Signature\u003d{signature}'"), r"Signature\u003d(redacted)'"),
        (secrets[1].replace('/', r"\/").replace('+', "%2B"), r"(redacted)\/(redacted)%2B(redacted)="),
        ("table test-é 0123abcd".to_owned(), "table test-é 0123abcd"),
    ] {
        assert_eq!(redact(&text, &secrets), expected);
    }
}
