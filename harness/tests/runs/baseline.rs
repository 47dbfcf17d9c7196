//! `--baseline`, `--baseline-update` and `--case` from the command line. `results/tests/baseline.rs` has the rules.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use growler_results::baseline::Record;
use serde_json::{Value, json};

use crate::support::ports::reserve_address;
use crate::support::schema::Schema;
use crate::support::store::Store;
use crate::support::{code, growler, json, latest, stderr, stdout};

const FAULTY_RELAY: &str = include_str!("../support/faulty_relay.py");
const FLOORS: &str = "--min-ok 1 --min-exposure 0 --min-sensitivity 0 --timeout 30s";

/// A capped run takes its cases in an order from the seed. This one begins with some that `defective_store` fails.
const SEED: &str = "--seed 6";

/// Runs growler in `directory`, asserts its exit code, and returns its standard output and error.
fn exits_with(expected: i32, directory: &Path, line: &str) -> String {
    let output = growler(&Vec::from_iter(line.split_whitespace())).current_dir(directory).output().unwrap();
    let text = stdout(&output) + &stderr(&output);
    assert_eq!(code(output.status), expected, "{line}: {text}");
    text
}

fn api_record(baseline: &Path) -> Record {
    serde_json::from_value(json(baseline)["workloads"]["api"].take()).unwrap()
}

/// A store whose bugs strike every time.
fn defective_store() -> Store {
    Store::start(&["--nodes", "1", "--bug=update-reads-own-writes", "--bug=parentheses-ignored"])
}

/// Runs a Python program in front of a store, and returns it with its port.
fn start_relay(program: &str, store: &Store, arguments: &[&str]) -> (Child, String) {
    let (_, upstream) = store.url().rsplit_once(':').unwrap();
    let mut relay = Command::new("python3")
        .args(["-c", program, upstream])
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let port = BufReader::new(relay.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    (relay, port)
}

fn report(directory: &Path, name: &str) -> String {
    fs::read_to_string(latest(&directory.join("runs")).join(name)).unwrap()
}

/// Removes a violation from a record, as if its case had passed, and returns the case.
fn forget_violation(record: &mut Value) -> String {
    let mut parsed: Record = serde_json::from_value(record.take()).unwrap();
    let case = parsed.failures.iter().find(|(_, failure)| !failure.warning).unwrap().0.clone();
    parsed.failures.remove(&case);
    *record = json!(parsed);
    case
}

#[test]
#[ignore = "long"]
fn recorded_cases_outlast_the_time_and_every_report_names_the_new_one() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    let file = here.join("b.json");
    let store = defective_store();
    let test = format!("test --endpoint {} --workload api --baseline b.json {SEED} {FLOORS}", store.url());

    let cut_short = exits_with(3, here, &format!("{test} --max-requests 1200 --baseline-update"));
    assert!(cut_short.contains("the run ended before it reached") && !file.exists(), "{cut_short}");

    let update = format!("{test} --case connective/or-in-and/* --baseline-update");
    let updated = exits_with(0, here, &update);
    assert!(updated.contains(" added, ") && !updated.contains("added: "), "{updated}");
    assert!(report(here, "summary.md").contains("added: "));
    let mut stored = json(&file);
    let schema = json(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/schemas/baseline.schema.json"));
    assert_eq!(Schema { root: schema }.fault(&stored), None);

    let unchanged = exits_with(0, here, &format!("{test} --time 1s --rate 400 --max-requests 1200"));
    assert!(
        unchanged.contains("b.json: nothing new") && unchanged.contains("the baseline lacks"),
        "{unchanged}"
    );
    exits_with(2, here, &format!("{update} --max-requests 50"));
    assert_eq!(json(&file), stored);
    let capped: Value = serde_json::from_str(&report(here, "results.json")).unwrap();
    let undecided = capped["baseline"]["undecided"][0].as_str().unwrap();
    assert!(capped["rerun"].as_str().unwrap().contains(undecided), "{}", capped["rerun"]);

    let case = forget_violation(&mut stored["workloads"]["api"]);
    fs::write(&file, stored.to_string()).unwrap();
    let printed = exits_with(1, here, &format!("{test} --time 1s"));
    let first = printed.lines().find(|line| line.starts_with("  ")).unwrap();
    assert!(first.starts_with("  new: ") && first.ends_with(&format!(" (case {case}).")), "{printed}");
    for name in ["summary.md", "junit.xml", "index.html"] {
        let text = report(here, name);
        assert!(text.contains("b.json: 1 new") && text.contains("--case="), "{name}: {text}");
    }

    fs::remove_file(&file).unwrap();
    assert!(exits_with(1, here, "check runs/latest").contains("b.json: 1 new"));
    let own = json(&here.join("runs/latest/test.json"))["promise"].as_str().unwrap().to_owned();
    assert!(exits_with(1, here, &format!("check runs/latest --promise {own}")).contains("b.json: 1 new"));
    assert!(
        exits_with(1, here, "check runs/latest --promise dynamodb-exact")
            .contains("baseline was not applied")
    );

    let results: Value = serde_json::from_str(&report(here, "results.json")).unwrap();
    exits_with(1, here, results["rerun"].as_str().unwrap().strip_prefix("growler ").unwrap());
    exits_with(0, here, &format!("test --workload api --nodes 1 --time 1h --timeout 30s --case {case}"));
}

#[test]
#[ignore = "long"]
fn an_audit_is_the_baseline_of_the_next() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    let store = defective_store();
    // Reads repeat while an index lags, so on a busy machine a gate needs more requests than the audit that it follows.
    let [first, second, third] = [1200, 2000, 3200].map(|cap| {
        format!("audit --endpoint {} --only api --time 5m --max-requests {cap} {FLOORS}", store.url())
    });

    exits_with(1, here, &format!("{first} {SEED}"));
    let mut earlier: Value = serde_json::from_str(&report(here, "audit.json")).unwrap();
    let case = forget_violation(&mut earlier["baseline"]["api"]);
    fs::write(here.join("a.json"), earlier.to_string()).unwrap();
    exits_with(254, here, &format!("{second} --baseline a.json --baseline-update"));

    let printed = exits_with(1, here, &format!("{second} --seed 2 --baseline a.json"));
    assert!(printed.contains(&format!(" (case {case}).\n")), "{printed}");
    for name in ["summary.md", "junit.xml", "audit.html"] {
        assert!(report(here, name).contains("a.json: 1 new"), "{name}");
    }

    let reports = |options: &str| exits_with(0, here, &format!("repro runs/latest {options}"));
    let new = reports("");
    assert!(new.contains("bug reports (.md): 1;") && new.contains("--include-known"), "{new}");
    assert!(!reports("--include-known").contains("bug reports (.md): 1;"));

    // The link moves to the next audit as soon as that starts.
    let printed = exits_with(0, here, &format!("{third} --seed 3 --baseline runs/latest/audit.json"));
    assert!(
        printed.contains("\nbroken: api (known)\n") && printed.contains("\nknown findings: "),
        "{printed}"
    );
    let audit: Value = serde_json::from_str(&report(here, "audit.json")).unwrap();
    let run = audit["promises"][0]["report"].as_str().unwrap().replace("index.html", "");
    for path in ["runs/latest".to_owned(), format!("runs/latest/{run}")] {
        assert!(exits_with(254, here, &format!("repro {path}")).contains("--include-known"));
        exits_with(0, here, &format!("repro {path} --include-known"));
    }
}

#[test]
#[ignore = "long"]
fn parallel_rows_update_one_file_except_those_that_must_fail() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    let suite = r#"
        name = "s"
        parallel = 3
        defaults = { nodes = 1, faults = "none", time = "5m", max-requests = 400, min-ok = 1, min-exposure = 0, min-sensitivity = 0, timeout = "30s", bug = "condition-ignored" }
        test = [
          { name = "gate", matrix = { workload = ["cas-register", "counter"] } },
          { name = "planted", expect-verdict = "violation", options = { workload = "upsert" } },
        ]"#;
    fs::write(here.join("s.toml"), suite).unwrap();
    fs::write(here.join("b.json"), json!({"workloads": {"counter": {"anomalies": ["G0"]}}}).to_string())
        .unwrap();

    let printed = exits_with(1, here, "suite s.toml --baseline b.json");
    assert!(printed.contains("violation: new: ") && printed.contains("not seen: counter: G0"), "{printed}");
    assert!(printed.contains("\nbaseline b.json: ") && !printed.contains(": baseline b.json"), "{printed}");

    for shard in [1, 2] {
        let line = format!("suite s.toml --baseline b.json --shard {shard}/2 --out shards/{shard}");
        growler(&Vec::from_iter(line.split(' '))).current_dir(here).output().unwrap();
    }
    for line in ["merge shards/1 shards/2 --out merged", "check merged/latest"] {
        let printed = exits_with(1, here, line);
        assert!(printed.contains("\nbaseline b.json: "), "{printed}");
        assert!(printed.contains("not seen: counter: G0"), "{printed}");
    }

    exits_with(0, here, "suite s.toml --baseline b.json --baseline-update");
    let workloads = &json(&here.join("b.json"))["workloads"];
    assert!(
        workloads["cas-register"]["anomalies"][0].is_string() && workloads["upsert"].is_null(),
        "{workloads}"
    );
    assert_eq!(workloads["counter"]["anomalies"], json!(["G0"]));
}

#[test]
#[ignore = "long"]
fn mistakes_and_runs_that_cannot_be_trusted_write_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    let update = "--baseline b.json --baseline-update";
    let row = "name = 's'\n[[test]]\nname = 't'\noptions.workload = 'api'\n";
    fs::write(here.join("two.toml"), format!("{row}matrix.bug = ['condition-ignored', 'split-brain']"))
        .unwrap();
    fs::write(here.join("always.toml"), format!("{row}options.baseline-update = true")).unwrap();

    for (line, why) in [
        ("test --baseline b.json", "--baseline-update creates it"),
        ("audit --baseline-update", "needs --baseline"),
        ("test --baseline no/b.json --baseline-update", "does not exist"),
        ("test --baseline two.toml --baseline-update", "not a baseline"),
        (&format!("test {update} --fail-fast"), "--fail-fast"),
        (&format!("watch {update}"), "a watch has none"),
        (&format!("suite two.toml {update}"), "one system"),
        ("suite always.toml", "could never fail"),
        ("test --case condition", "needs --workload api"),
        ("test --workload api --case condition", "the nearest is `condition/"),
    ] {
        let printed = exits_with(254, here, line);
        assert!(printed.contains(why), "{line}: {printed}");
    }

    exits_with(0, here, &format!("test {update} --dry-run"));
    exits_with(4, here, &format!("test {update} --endpoint http://{}", reserve_address()));
    let vacuous = exits_with(
        3,
        here,
        &format!("test {update} --workload register --nodes 1 --faults none --time 1s --rate 20"),
    );
    assert!(vacuous.contains("not updated"), "{vacuous}");
    assert!(!here.join("b.json").exists());

    let replay = exits_with(0, here, "replay runs/latest --dry-run --without baseline");
    assert!(!replay.contains("--baseline-update"), "{replay}");
}

#[test]
#[ignore = "long"]
fn the_whole_sweep_can_be_stored_in_few_patterns() {
    let mut record = Record::default();
    record.recorded.extend(growler_workloads::builtin::api::sweep_ids().map(str::to_owned));

    let text = json!(record).to_string();
    assert!(serde_json::from_str::<Record>(&text).unwrap() == record);
    assert!(text.len() < 10 * record.recorded.len(), "{} bytes", text.len());
}

/// An update without `--time` runs the whole sweep. That takes minutes, so this is also the test that the store passes it.
#[test]
#[ignore = "long"]
fn a_lost_server_leaves_suspects_which_the_next_update_runs_alone_within_the_whole_sweep() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    let store = Store::start(&["--nodes", "1"]);
    // The run keeps connecting after the relay has died, so no other test may get its port.
    let reserved = reserve_address().port().to_string();
    let (mut relay, port) = start_relay(include_str!("../support/crashing_relay.py"), &store, &[&reserved]);

    let test =
        format!("test --endpoint http://127.0.0.1:{port} --workload api --max-requests 1200 {SEED} {FLOORS}");
    let printed = exits_with(4, here, &format!("{test} --baseline b.json --baseline-update"));
    relay.wait().unwrap();

    let first = api_record(&here.join("b.json"));
    assert!(
        printed.contains("went away during these cases") && !printed.contains("server-crash"),
        "{printed}"
    );
    // A generated case may append too, so its name does not tell.
    let history = report(here, "history.jsonl");
    let is_suspect = |line: &str| first.suspects.iter().any(|case| line.contains(&format!("\"{case}\"")));
    let mut appends = history.lines().filter(|line| line.contains("list_append"));
    assert!(appends.any(is_suspect), "{:?}", first.suspects);
    assert!(first.recorded.is_empty() && first.skip.is_empty());

    let test = format!("test --endpoint {} --workload api {FLOORS}", store.url());
    exits_with(0, here, &format!("{test} --baseline b.json --baseline-update"));

    let second = api_record(&here.join("b.json"));
    assert!(second.suspects.is_empty() && second.recorded.is_superset(&first.suspects));
    let listed = exits_with(0, here, "list cases");
    let sweep =
        BTreeSet::from_iter(listed.lines().filter(|id| !id.starts_with("hazard/")).map(str::to_owned));
    assert_eq!(second.recorded.symmetric_difference(&sweep).next(), None);
    assert!(second.failures.is_empty(), "{:#?}", second.failures);

    let history = report(here, "history.jsonl");
    for case in &first.suspects {
        assert!(
            history.lines().any(|line| line.contains(case) && line.contains(r#""is_alone":true"#)),
            "{case}"
        );
    }
}

#[test]
#[ignore = "long"]
fn a_case_is_not_blamed_for_an_iterator_that_an_earlier_one_broke() {
    let mut record = Record::default();
    let ids = growler_workloads::builtin::api::sweep_ids().map(str::to_owned);
    (record.recorded, record.skip) = ids.partition(|id| id.starts_with("stream/image/"));

    for (iterator, table_count) in
        [("AT_SEQUENCE_NUMBER", 1), ("AFTER_SEQUENCE_NUMBER", record.recorded.len())]
    {
        let directory = tempfile::tempdir().unwrap();
        let here = directory.path();
        fs::write(here.join("b.json"), json!({"workloads": {"api": record}}).to_string()).unwrap();
        let store = Store::start(&["--nodes", "1"]);
        let (mut relay, port) = start_relay(FAULTY_RELAY, &store, &["AT_SEQUENCE_NUMBER", iterator]);

        let test =
            format!("test --endpoint http://127.0.0.1:{port} --workload api --time 1s --seed 1 {FLOORS}");
        exits_with(0, here, &format!("{test} --baseline b.json"));
        relay.wait().unwrap();

        let history = report(here, "history.jsonl");
        let steps = history.lines().filter(|line| line.contains(r#""case":"stream/image/"#));
        let tables: BTreeSet<_> = steps.filter_map(polled_table).collect();
        assert_eq!(tables.len(), table_count, "{iterator}: {tables:?}");
    }
}

fn polled_table(line: &str) -> Option<String> {
    let event: Value = line.parse().unwrap();
    event["value"]["request"]["call"]["poll"]["table"].as_str().map(str::to_owned)
}

#[test]
#[ignore = "long"]
fn a_select_that_leaves_its_partition_fails_only_the_case_that_fills_another() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::start(&["--nodes", "1"]);
    let (mut relay, port) = start_relay(FAULTY_RELAY, &store, &[r"AND \((.*)\)", r"AND \1"]);
    let test = format!("test --endpoint http://127.0.0.1:{port} --workload api {FLOORS} --case");

    exits_with(0, directory.path(), &format!("{test} connective/or/010/filter/partiql"));
    let text = exits_with(1, directory.path(), &format!("{test} other-partition/filter/or/010/partiql"));
    assert!(text.contains("wrong-read-result"), "{text}");
    relay.wait().unwrap();
}

#[test]
#[ignore = "long"]
fn stale_descriptions_neither_cause_nor_hide_a_finding() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::start(&["--nodes", "1"]);

    for (quirk, expected) in [("none", 0), ("silent", 0), ("reuses", 1)] {
        let (mut relay, port) = start_relay(include_str!("../support/stale_relay.py"), &store, &[quirk]);
        let test = format!("test --endpoint http://127.0.0.1:{port} --workload api {FLOORS}");
        let text =
            exits_with(expected, directory.path(), &format!("{test} --case stream/probe/enabled-again"));
        assert_eq!(text.contains("wrong-stream-content"), expected == 1, "{quirk}: {text}");
        relay.wait().unwrap();
    }
}

#[test]
fn a_gate_needs_no_more_requests_than_its_recorded_cases() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    let baseline = json!({"workloads": {"api": {"recorded": ["connective/or/010/put/legacy"]}}});
    fs::write(here.join("b.json"), baseline.to_string()).unwrap();
    let store = Store::start(&["--nodes", "1"]);
    let test = format!("test --endpoint {} --workload api --time 1s --rate 20 --timeout 30s", store.url());

    let gate = exits_with(0, here, &format!("{test} --baseline b.json"));
    assert!(!gate.contains("--min-ok"), "{gate}");
    let given = exits_with(3, here, &format!("{test} --baseline b.json --min-ok 500"));
    assert!(given.contains("--min-ok requires 500"), "{given}");
    let partial_update = exits_with(254, here, &format!("{test} --baseline new.json --baseline-update"));
    assert!(partial_update.contains("omit --time") && !here.join("new.json").exists(), "{partial_update}");
}

#[test]
fn an_endpoint_gets_hazards_only_by_name_even_if_its_baseline_records_them() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    let hazard = "hazard/copy-into-itself/expression";
    let baseline = json!({"workloads": {"api": {"recorded": ["connective/or/010/put/legacy", hazard]}}});
    fs::write(here.join("b.json"), baseline.to_string()).unwrap();
    let store = Store::start(&["--nodes", "1"]);
    let endpoint = format!("--endpoint {}", store.url());

    for (options, expected, is_sent) in [
        (format!("{endpoint} --baseline b.json --time 1s"), 0, false),
        (format!("{endpoint} --case *copy-into-itself*"), 3, false),
        (format!("{endpoint} --case hazard/copy*"), 0, true),
        ("--nodes 1 --case *copy-into-itself*".to_owned(), 0, true),
    ] {
        let printed = exits_with(expected, here, &format!("test --workload api {FLOORS} {options}"));
        assert_eq!(printed.contains("known to crash servers"), !is_sent, "{options}: {printed}");
        assert_eq!(
            report(here, "history.jsonl").contains(&format!(r#""case":"{hazard}""#)),
            is_sent,
            "{options}"
        );
    }

    // The hazard's outcome stays, and does not keep the baseline at the first revision of the rules.
    let update = "--baseline b.json --baseline-update --case connective/or/010/put/*";
    exits_with(0, here, &format!("test --workload api {FLOORS} {endpoint} {update}"));
    let record = api_record(&here.join("b.json"));
    assert!(record.recorded.contains(hazard) && record.revision > Some(1), "{record:?}");
}

#[test]
fn a_pattern_runs_its_cases_to_their_end_and_updates_only_those() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    let store = defective_store();
    let test = format!("test --endpoint {} --workload api --baseline b.json {FLOORS}", store.url());

    let listed = exits_with(0, here, "list cases nested-filter/{member,deep}/*");
    exits_with(0, here, &format!("{test} --case nested-filter/{{member,deep}}/* --baseline-update"));
    let recorded = api_record(&here.join("b.json")).recorded;
    assert_eq!(
        (Vec::from_iter(listed.lines()), recorded.len()),
        (recorded.iter().map(String::as_str).collect(), 16)
    );

    exits_with(0, here, &format!("{test} --case parameter/valid/* --baseline-update"));
    assert!(api_record(&here.join("b.json")).recorded.is_superset(&recorded));

    let mistyped = fs::read_to_string(here.join("b.json")).unwrap().replace("\"recorded\"", "\"recoded\"");
    fs::write(here.join("b.json"), mistyped).unwrap();
    assert!(exits_with(254, here, &test).contains("`workloads.api.recoded`"));
}
