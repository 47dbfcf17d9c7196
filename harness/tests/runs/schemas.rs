//! The JSON Schemas in docs/schemas say what runs write: no field more, none less.
//!
//! Those of whole files are derived from the types that are written. So a field that is new, gone or changed makes the
//! first test red until the schemas are written again (`WRITE_SCHEMAS=1 cargo test --test harness runs::schemas::`), and the
//! change shows in their diff. That of a history's lines is written by hand, as its reader and writer are.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::support::schema::Schema;
use crate::support::{SKIP_SENSITIVITY, code, growler, json as read, latest, run, stderr};
use growler_checker::dynamodb::call::{self, Call};
use growler_checker::dynamodb::item::Layout;
use growler_checker::dynamodb::recording::observe;
use growler_checker::history::{Consistency, Event, EventType, Extra, LazyValue, Number, Process, Reason};
use growler_nemesis::scenario::stored_plan::StoredPlan;
use growler_results::files::audit::Audit;
use growler_results::files::schema::Versioned;
use growler_results::files::suite::SuiteFile;
use growler_results::views::comparison::Comparison;
use growler_results::views::runs_index::Listing;
use growler_results::{Results, TestFile};
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform};
use serde_json::{Map, Value, json};

/// One run of each style of store, one with faults, and one that finds something.
const SUITE: &str = r#"
    name = "schemas"
    [defaults]
    time = "2s"
    rate = 100
    min-ok = 50
    recovery = "60s"
    min-exposure = 0
    min-sensitivity = 0
    faults = "none"
    [[test]]
    name = "leader"
    measure = ["dynamodb-region"]
    # Long enough for a transfer of the bank to succeed on a busy machine.
    options = { faults = "partition", time = "20s" }
    [[test]]
    name = "quorum"
    # Small and patient, so that the recovery probes do not overload a busy machine.
    [test.options]
    store = "quorum"
    nodes = 3
    timeout = "30s"
    set = { partitions = 4, suspect-ms = 20000, request-timeout-ms = 20000 }
    [[test]]
    name = "violation"
    expect-verdict = "violation"
    options = { workload = "cas-register", bug = "condition-ignored", time = "4s" }
    [map]
    x = "store"
    y = "workload"
    figures = ["stats.fail", { path = "stats.info", of = "stats.ops" }]
"#;

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/schemas").join(format!("{name}.schema.json"))
}

fn schema(name: &str) -> Schema {
    Schema::read(&path(name))
}

/// The schema of what is written as this type, with the section that is about it.
fn derived<T: JsonSchema>(file: &str, about: &str) -> Value {
    let settings = SchemaSettings::draft2020_12().for_serialize();
    let mut schema = settings.into_generator().into_root_schema_for::<Versioned<T>>();
    RecursiveTransform(be_strict).transform(&mut schema);
    schema.insert("title".to_owned(), file.into());
    schema.insert("description".to_owned(), about.into());
    schema.to_value()
}

/// Leaves exactly what is written, and of that nothing that only Rust knows.
fn be_strict(schema: &mut schemars::Schema) {
    let Some(object) = schema.as_object_mut() else { return };
    object.remove("format");
    object.remove("default");
    if let Some(Value::String(text)) = object.get_mut("description") {
        *text = text.replace("[`", "`").replace("`]", "`");
    }
    let required = object.get("required").cloned().unwrap_or_default();
    let Some(Value::Object(fields)) = object.get_mut("properties") else { return };
    let is_required = |name: &String| required.as_array().is_some_and(|all| all.contains(&json!(name)));
    // What may be left out is never null.
    for (_, field) in fields.iter_mut().filter(|(name, _)| !is_required(name)) {
        for word in ["type", "anyOf"] {
            if let Some(Value::Array(kinds)) = field.get_mut(word) {
                kinds.retain(|kind| kind != "null" && kind != &json!({"type": "null"}));
            }
        }
    }
    // Only the facts of a finding leave it open, because their fields depend on the rule.
    object.entry("additionalProperties").or_insert(false.into());
}

/// The value is what the schema says. One field more is refused, and so is one that is missing.
fn hold(schema: &Schema, value: &Value, required: &[&str], whose: &str) {
    assert_eq!(schema.fault(value), None, "{whose}");
    let refused = |change: &dyn Fn(&mut Map<String, Value>)| {
        let mut value = value.clone();
        change(value.as_object_mut().unwrap());
        schema.fault(&value).is_some()
    };
    assert!(refused(&|file| drop(file.insert("news".to_owned(), true.into()))), "{whose}");
    for field in required {
        assert!(refused(&|file| drop(file.remove(*field).unwrap())), "{whose}: {field}");
    }
}

#[test]
fn schemas_are_those_of_the_types_that_are_written() {
    let files = [
        ("test", derived::<TestFile>("test.json", "docs/reference/interface.md#run-directory")),
        ("plan", derived::<StoredPlan>("plan.json", "docs/reference/faults.md#timed-faults")),
        ("results", derived::<Results>("results.json", "docs/reference/interface.md#verdicts")),
        (
            "exchanges",
            derived::<growler_results::files::exchanges::ExchangesFile>(
                "exchanges.json",
                "docs/guides/debugging.md#exchanges",
            ),
        ),
        ("suite", derived::<SuiteFile>("suite.json", "docs/reference/interface.md#suites")),
        ("audit", derived::<Audit>("audit.json", "docs/reference/interface.md#audits")),
        (
            "app",
            derived::<growler_results::files::app::AppFile>(
                "app.json",
                "docs/reference/interface.md#applications",
            ),
        ),
        (
            "baseline",
            derived::<growler_results::files::baseline_file::BaselineFile>(
                "a baseline",
                "docs/guides/suites-and-ci.md#baselines",
            ),
        ),
        ("runs", derived::<Listing>("growler runs --json", "docs/reference/interface.md#commands")),
        (
            "comparison",
            derived::<Comparison>("growler compare --json", "docs/guides/performance.md#comparing-results"),
        ),
    ];
    for (name, schema) in files {
        if std::env::var_os("WRITE_SCHEMAS").is_some() {
            std::fs::write(path(name), format!("{schema:#}\n")).unwrap();
        }
        let written = read(&path(name));
        assert!(
            written == schema,
            "docs/schemas/{name}.schema.json is not what is written: run WRITE_SCHEMAS=1 cargo test --test \
             harness runs::schemas::, look at the diff, and see docs/reference/interface.md#versions"
        );
    }
}

#[test]
#[ignore = "long"]
fn what_runs_write_is_what_the_schemas_say() {
    let out = tempfile::tempdir().unwrap();
    let file = out.path().join("suite.toml");
    std::fs::write(&file, SUITE).unwrap();
    let mut command = growler(&["suite", file.to_str().unwrap(), "--out", out.path().to_str().unwrap()]);
    let ended = command.env_remove(SKIP_SENSITIVITY).output().unwrap();
    assert_eq!(code(ended.status), 0, "{}", stderr(&ended));
    let folder = latest(out.path());
    let suite = read(&folder.join("suite.json"));
    hold(&schema("suite"), &suite, &["schema", "rows", "verdict"], "suite.json");
    let listing: Value =
        serde_json::from_slice(&run(&["runs", out.path().to_str().unwrap(), "--json"]).stdout).unwrap();
    hold(&schema("runs"), &listing, &["schema", "runs", "index"], "growler runs --json");
    assert_eq!(listing["runs"][0]["kind"], "suite");
    let rows = suite["rows"].as_array().unwrap();
    assert_eq!(rows.len(), 3);
    let of_a_run = [
        ("test", ["schema", "options", "timings"]),
        ("plan", ["schema", "seed", "faults"]),
        ("results", ["schema", "verdict", "checks"]),
    ];
    for row in rows {
        let run = folder.join(row["runs"][0]["run"].as_str().unwrap());
        for (name, required) in &of_a_run {
            let file = read(&run.join(format!("{name}.json")));
            hold(&schema(name), &file, required, &format!("{name}.json of {}", row["name"]));
        }
        let line_schema = schema("history");
        for line in std::fs::read_to_string(run.join("history.jsonl")).unwrap().lines() {
            assert_eq!(line_schema.fault(&serde_json::from_str(line).unwrap()), None, "{line}");
        }
    }
}

#[test]
#[ignore = "long"]
fn a_run_of_an_older_growler_is_judged_and_one_of_a_newer_is_refused() {
    let out = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(out.path().join(name), text).unwrap();
    let ask = |command: &str| run(&[command, out.path().to_str().unwrap()]);
    write(
        "history.jsonl",
        "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\n{\"process\":0,\"type\":\"ok\",\"f\":\"read\"}\n",
    );
    write("test.json", r#"{"model": "register", "promise": "linearizable"}"#);
    write(
        "results.json",
        r#"{"verdict": "pass", "valid": true, "checks": {}, "stats": {"ops": 1, "ok": 1, "fail": 0, "info": 0}}"#,
    );
    for command in ["check", "report"] {
        let judged = ask(command);
        assert_eq!(code(judged.status), 0, "{command}: {}", stderr(&judged));
    }
    // What else has changed in it is not looked at.
    write("test.json", r#"{"model": ["register"], "schema": 2}"#);
    for command in ["check", "report"] {
        let refused = ask(command);
        assert_eq!(code(refused.status), 254, "{command}: {}", stderr(&refused));
        assert!(stderr(&refused).contains("update growler"), "{command}: {}", stderr(&refused));
    }
}

#[test]
fn the_schema_of_a_line_has_every_field_of_an_event() {
    // Without `..`: a new field has to be put in here.
    let extra = Extra {
        version: Some(json!("n1/1:2").into()),
        timestamp: Some(json!(7).into()),
        token: Some("t".to_owned()),
        attempt: Some(1),
        context: Some(json!({"n1/1": 2}).into()),
        sent: Some(json!({"n1/1": 1}).into()),
        siblings: Some(2),
        region: Some("eu".into()),
        carried: serde_json::from_value(json!({"window": 1, "acknowledged": "noon", "age_ns": 5})).unwrap(),
    };
    let call = Call::new("BatchWriteItem", json!({"RequestItems": {}}), json!({}), None);
    let observation = observe(&call::Schema::new(Layout::Expiring, ""), vec![call], false, |_, _| ());
    let event = Event {
        index: 1,
        process: Process::Client(0),
        kind: EventType::Fail,
        consistency: Some(Consistency::Eventual),
        f: "cas".into(),
        key: Some("k1".into()),
        value: LazyValue::from(json!([1, 2])).derived_from(observation),
        extra: Some(Box::new(extra)),
        observed: Some(json!(3).into()),
        time: 9,
        client: Number::new(0),
        error: Some(Reason::from(json!("condition-failed"))),
        via: Some("get".into()),
        node: Some("n1".into()),
        partition: Some("p1".into()),
        intended: Number::new(8),
    };
    let line = serde_json::to_value(&event).unwrap();
    let schema = schema("history");
    hold(&schema, &line, &["index", "time", "process", "type", "f", "value"], "an event with every field");
    let fields = |object: &Value| object.as_object().unwrap().keys().cloned().collect::<BTreeSet<_>>();
    assert_eq!(fields(&schema.root["properties"]), fields(&line), "and no other");
}
