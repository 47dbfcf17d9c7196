//! Secrets and arbitrary text in every kind of report: each file parses, and none holds a secret in any spelling.

use std::fs;
use std::path::Path;
use std::process::Command;

use growler_checker::history::History;
use growler_results::RunFolder;
use growler_results::files::app::AppFile;
use growler_results::files::audit::Audit;
use growler_results::files::suite::{SuiteFile, SuiteFolder};
use growler_results::history::read_history;
use growler_results::text::escape::json_file;
use growler_results::text::redaction::known::{SecretSet, masked, masked_output};
use growler_results::text::redaction::supplied::redacted_arguments;
use growler_results::text::secrets::redacted;
use growler_results::views::app::AppFolder;
use growler_results::views::comparison::{Options, compare};
use growler_results::views::report;
use growler_results::views::repro::Repro;
use growler_results::views::runs_index::Listing;
use growler_results::views::suite;
use growler_results::views::suite::runs::SuiteRuns;
use growler_results::views::summary::data::Summary;
use jiff::Timestamp;
use rand::prelude::*;
use serde_json::{Value, from_value, json};

use crate::oracle_scale::sample;
use crate::support;

const SEEDS: u64 = 20;

/// What has a meaning in some format.
const SPECIAL: [&str; 28] = [
    "&",
    ";",
    " ",
    "'",
    "\"",
    "\\",
    "<",
    ">",
    "%",
    "+",
    "/",
    "@",
    "|",
    "_",
    "$",
    "é",
    "😀",
    "\t",
    "\0",
    "\x1b",
    "\u{ffff}",
    "\u{fffe}",
    "\u{202e}",
    "&amp;",
    "]]>",
    "```",
    "</script>",
    "<forged>",
];

/// A secret, and text that holds it.
struct Sample {
    /// The runs of letters and digits in the secret. No escaping changes them, so each one that is left is a leak.
    parts: Vec<String>,
    text: String,
}

fn noise(random: &mut StdRng, length: usize) -> String {
    let mut text = String::new();
    for _ in 0..length {
        if random.random_bool(0.8) {
            text.push_str(SPECIAL.choose(random).unwrap());
        } else {
            text.push(random.random());
        }
    }
    text
}

/// A secret and its parts. Some are only 8 to 12 lower-case letters or digits.
fn secret_of(seed: u64, random: &mut StdRng) -> (String, Vec<String>) {
    if seed % 4 == 3 {
        let alphabet = if seed % 8 == 3 { 'a'..='z' } else { '0'..='9' };
        let length = random.random_range(8..=12);
        let secret: String = (0..length).map(|_| random.random_range(alphabet.clone())).collect();
        return (secret.clone(), vec![secret]);
    }

    let count = random.random_range(2..12);
    let parts: Vec<_> = (0..count).map(|_| format!("z{:08x}", random.random::<u32>())).collect();
    let mut secret = noise(random, usize::from(seed.is_multiple_of(2)));
    secret.extend(parts.iter().flat_map(|part| [part.clone(), noise(random, 2)]));
    (secret, parts)
}

impl Sample {
    /// Draws a sample, and registers its secret.
    fn new(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let (secret, parts) = secret_of(seed, &mut random);

        let mut secrets = SecretSet::default();
        secrets.add_arguments(&["--password".to_owned(), secret.clone()]);
        secrets.register();

        let mut spellings = [
            json!(secret).to_string(),
            json!(json!(secret).to_string()).to_string(),
            format!("{secret:?}"),
            secret.bytes().map(percent_encoded).collect(),
            secret.replace('&', "&amp;").replace('<', "&lt;"),
            secret.replace('\'', r"'\''"),
            secret,
        ];
        spellings.shuffle(&mut random);
        let text = format!("{}\n{}\r\n<forged>\u{ffff}", spellings.join(" "), noise(&mut random, 30));
        Self { parts, text }
    }
}

fn percent_encoded(byte: u8) -> String {
    if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("%{byte:02X}") }
}

/// Replaces fields of one of a run's files, without redacting them.
fn plant(path: &Path, fields: &[(&str, Value)]) -> Value {
    let mut file: Value = serde_json::from_slice(&fs::read(path).unwrap()).unwrap();
    for (pointer, value) in fields {
        let (parent, name) = pointer.rsplit_once('/').unwrap();
        file.pointer_mut(parent).unwrap()[name] = value.clone();
    }
    fs::write(path, file.to_string()).unwrap();

    file.as_object_mut().unwrap().remove("schema");
    file
}

/// Writes a log whose lines were captured during the run's finding.
fn write_log(run: &RunFolder, text: &str) {
    let node = run.node("n1").unwrap();
    fs::write(node.join("node.log"), text).unwrap();
    fs::write(node.join("node.times"), format!("5600000000 {}\n", text.len())).unwrap();
}

/// Writes the requests of a finding, from which its script is derived, without redacting them.
fn write_exchanges(run: &RunFolder, anomaly: &Value, text: &str) -> Value {
    let exchange = |api: &str, request: Value| json!({"api": api, "role": "proof", "node": "n1", "sent_ns": 1, "received_ns": 2, "request": request.to_string()});
    let create = exchange("CreateTable", json!({"TableName": "t"}));
    let put = exchange("PutItem", json!({"TableName": "t", "Item": {"pk": {"S": "k"}, text: {"S": text}}}));
    let finding = json!({"number": 2, "check": "linearizable", "type": anomaly["type"], "ops": anomaly["ops"], "exchanges": [put]});

    let file = json!({"set_up": [create], "findings": [finding]});
    fs::write(run.exchanges_json(), file.to_string()).unwrap();
    file
}

/// Writes a run with its reports, a bug report and its script, a comparison, the page of a bare history and an index.
fn write_run(out: &Path, text: &str) {
    let run = support::run(out, 24, true);
    let one = json!(text);
    let list = json!([text]);
    let test = plant(
        &run.test_json(),
        &[
            ("/name", one.clone()),
            ("/workload", one.clone()),
            ("/system/description", one.clone()),
            ("/options/table", one.clone()),
            ("/command", list.clone()),
        ],
    );
    let results = plant(
        &run.results_json(),
        &[
            ("/checks/linearizable/anomalies/0/explanation", one.clone()),
            ("/checks/linearizable/anomalies/0/key", one.clone()),
            ("/reasons", list.clone()),
            ("/notes", list),
        ],
    );
    let plan =
        plant(&run.plan_json(), &[("/faults/0/evidence/output", one.clone()), ("/faults/7/reason", one)]);
    write_log(&run, text);
    let exchanges = write_exchanges(&run, &results["checks"]["linearizable"]["anomalies"][0], text);

    let events = read_history(run.path()).unwrap().events;
    let history = History::new(&events).unwrap();
    let errors = growler_results::views::render::show(&run, &history, Some(&out.join("step.md")));
    assert!(errors.is_empty(), "{errors:?}");
    // The other finding has the shorter proof, and so comes first.
    Repro::of(&run, 2).unwrap().write(&out.join("repro")).unwrap();
    report::page_of(text.as_ref(), &history, &from_value(results.clone()).unwrap(), &out.join("bare.html"))
        .unwrap();
    compare(run.path(), run.path(), &Options::default())
        .unwrap()
        .write_page(&out.join("compared.html"))
        .unwrap();
    Listing::read(out).unwrap().write_page().unwrap();

    for (path, file) in [
        (run.test_json(), test),
        (run.results_json(), results),
        (run.plan_json(), plan),
        (run.exchanges_json(), exchanges),
    ] {
        run.write_json(&path, &file).unwrap();
    }
}

fn suite_of(text: &str) -> SuiteFile {
    let run = json!({"verdict": "violation", "counts_as": "violation", "reasons": [text], "log": text});
    let row = json!({"name": text, "test": text, "options": {"client": text}, "judge": true, "runs": [run]});
    let file = json!({
        "name": text, "reasons": [text], "command": [text], "seeds": [0], "rows": [row], "notes": {text: [text]},
        "baselines": {text: [{"changes": {"file": text}, "rerun": text}]},
    });
    from_value(file).unwrap()
}

fn write_suite_and_audit(out: &Path, text: &str) {
    let file = suite_of(text);
    let row = json!({
        "promise": text, "source": text, "workload": text, "answer": "not-shown", "reasons": [text], "operations": 1, "races": 1,
    });
    let audit = json!({
        "verdict": "unknown", "target": text, "started": text, "command": [text], "promises": [row], "reasons": [text],
        "notes": {text: [text]},
    });
    let audit: Audit = from_value(audit).unwrap();

    let folder = SuiteFolder::create(out, "suite", Timestamp::UNIX_EPOCH).unwrap();
    folder.write_suite(&file).unwrap();
    for (name, contents) in [
        ("index.html", suite::page::render(&file).unwrap()),
        ("junit.xml", suite::junit::render(&file).unwrap()),
        ("summary.md", suite::summary::render(&file)),
        ("audit.json", json_file(&audit).unwrap()),
        ("audit.html", audit.page().unwrap()),
        ("audit.md", Summary::of_audit(&audit, &SuiteRuns::default()).markdown()),
    ] {
        fs::write(folder.path().join(name), contents).unwrap();
    }
}

fn write_app(out: &Path, text: &str) {
    let exchange = json!({"operation": text, "retry": false, "request": text, "response": text, "status": 500, "error": text});
    let deviation = json!({
        "kind": text, "effect": text, "operation": text, "tables": [text], "shape": text, "occurrence": 1,
        "explanation": text, "rule": text, "source": text, "remedy": text, "exchanges": [exchange],
    });
    let tally = json!({"runs": 2, "failed": 2});
    let finding = json!({
        "status": "confirmed", "allowed": false, "deviations": [deviation], "with": tally, "without": tally,
        "result": {"ending": text, "failed_tests": [text], "output": [text]},
    });
    let file = AppFile {
        command: vec![text.to_owned()],
        set_up: Some(text.to_owned()),
        reasons: vec![text.to_owned()],
        findings: vec![from_value(finding).unwrap()],
        ..AppFile::default()
    };

    let errors = AppFolder::create(out, Timestamp::UNIX_EPOCH).unwrap().publish(&file, None);
    assert!(errors.is_empty(), "{errors:?}");
}

fn is_xml(text: &str) -> bool {
    // XML 1.0's production `Char`, which the parser does not check.
    if !text.chars().all(|c| matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)) {
        return false;
    }

    let mut reader = quick_xml::Reader::from_str(text);
    loop {
        match reader.read_event() {
            Ok(quick_xml::events::Event::Eof) => return true,
            Ok(_) => {}
            Err(_) => return false,
        }
    }
}

/// Whether each code block ends, and the sample's tag is only inside them.
fn is_markdown(text: &str) -> bool {
    let mut fence = None;
    for line in text.split(['\n', '\r']) {
        let backticks = line.len() - line.trim_start_matches('`').len();
        match fence {
            Some(length) if backticks >= length => fence = None,
            None if backticks >= 3 => fence = Some(backticks),
            None if line.contains("<forged>") => return false,
            _ => {}
        }
    }
    fence.is_none()
}

/// Whether the sample's tags are text.
fn is_html(text: &str) -> bool {
    !text.contains("<forged>") && text.matches("<script").count() == text.matches("</script>").count()
}

fn is_python(text: &str) -> bool {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, text).unwrap();
    Command::new("python3").args(["-m", "ast"]).arg(file.path()).output().unwrap().status.success()
}

/// Checks the reports below a path, and returns how many there are.
fn inspect(path: &Path, sample: &Sample, problems: &mut Vec<String>) -> usize {
    if path.is_dir() && !path.is_symlink() {
        return path.read_dir().unwrap().map(|entry| inspect(&entry.unwrap().path(), sample, problems)).sum();
    }

    let parses: fn(&str) -> bool = match path.extension().and_then(|extension| extension.to_str()) {
        Some("json") => |text| serde_json::from_str::<Value>(text).is_ok(),
        Some("xml") => is_xml,
        Some("md") => is_markdown,
        Some("html") => is_html,
        Some("py") => is_python,
        _ => return 0,
    };
    let text = fs::read_to_string(path).unwrap();
    if !parses(&text) {
        problems.push(format!("{} is malformed", path.display()));
    }
    if let Some(at) = sample.parts.iter().find_map(|part| text.find(&part[1..])) {
        let around =
            &text[text.floor_char_boundary(at.saturating_sub(80))..text.floor_char_boundary(at + 200)];
        problems.push(format!("{} holds the secret: {around}", path.display()));
    }
    1
}

#[test]
fn every_report_parses_and_holds_no_secret() {
    let mut problems = Vec::new();
    for seed in 0..sample(SEEDS) {
        let sample = Sample::new(seed);
        let out = tempfile::TempDir::with_prefix(format!("seed-{seed}-")).unwrap();
        write_run(out.path(), &sample.text);
        write_suite_and_audit(out.path(), &sample.text);
        write_app(out.path(), &sample.text);

        assert_eq!(inspect(out.path(), &sample, &mut problems), 25);
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn a_supplied_secret_is_removed_whole() {
    for (line, stored) in [
        ("c --password Q7&mZx -v", "c --password REDACTED -v"),
        (r"c --password a\ b\;c; d", "c --password REDACTED; d"),
        (r"c --password 'a'\'' b' -v", "c --password 'REDACTED' -v"),
        (r#"c --password "a\" b" -v"#, r#"c --password "REDACTED" -v"#),
        ("c '--password=a b' -v", "c '--password=REDACTED' -v"),
        ("c --dsn \"host=h password=x\" -v", "c --dsn \"host=h password=REDACTED\" -v"),
        ("token=a&b&user=me", "token=REDACTED&user=me"),
        (r#"sh -c "c --password \"a b\"" x"#, r#"sh -c "c --password \"REDACTED\"" x"#),
        (r"sh -c 'c --password '\''a b'\''' x", r"sh -c 'c --password '\''REDACTED'\''' x"),
        (r#"sh -c 'c --password "a b&1"' --host 'h'"#, r#"sh -c 'c --password "REDACTED"' --host 'h'"#),
        (r#"c '{"password":"a b","user":"me"}'"#, r#"c '{"password":"REDACTED","user":"me"}'"#),
        (r#"c "{\"api_key\": \"a b\"}" -v"#, r#"c "{\"api_key\": \"REDACTED\"}" -v"#),
        ("c --max-tokens 100 --token 100", "c --max-tokens 100 --token REDACTED"),
    ] {
        assert_eq!(redacted(line), stored);
    }

    let arguments =
        ["env", "TOKEN=a b", "pytest", "--password", "$a; 'b", "--api-key=c& d", "-v"].map(String::from);
    assert_eq!(
        redacted_arguments(&arguments).join(" "),
        "env TOKEN=REDACTED pytest --password REDACTED --api-key=REDACTED -v"
    );
}

#[test]
fn a_urls_password_is_redacted_as_written_and_decoded() {
    let mut secrets = SecretSet::default();
    secrets.add_line("db://me:test@h redis://:p%40ss+1234@h:1");

    assert_eq!(secrets.redact("pytest -ptest db://me:test@h"), "pytest -pREDACTED db://me:REDACTED@h");
    assert_eq!(secrets.redact("p%40ss+1234 p@ss+1234"), "REDACTED REDACTED");
}

#[test]
fn a_secret_that_is_a_plain_word_stays_only_in_paths_and_names() {
    let mut secrets = SecretSet::default();
    secrets.add("cockroach");
    secrets.register();

    for name in
        ["--cluster cockroach.toml", "runs/cockroach", "cockroachdb.py", "cockroach://h", "--cockroach"]
    {
        assert_eq!(masked(name), name);
    }
    assert_eq!(masked("-pcockroach, x=cockroach or cockroach."), "-pREDACTED, x=REDACTED or REDACTED.");
    assert_eq!(masked_output("login me/cockroach"), "login me/REDACTED");
    assert_eq!(
        redacted("cockroach.py me/cockroach --x-cockroach cockroach://h/cockroach.py"),
        "cockroach.py me/REDACTED --x-REDACTED cockroach://h/REDACTED.py"
    );

    let stored = json_file(&json!({"cockroach": ["cockroach", "as cockroach"]})).unwrap();
    assert_eq!(stored.parse::<Value>().unwrap(), json!({"cockroach": ["cockroach", "as REDACTED"]}));
}

#[test]
fn a_rebuilt_report_quotes_no_log_that_may_hold_a_forgotten_secret() {
    let out = tempfile::tempdir().unwrap();
    let run = support::run(out.path(), 24, true);
    write_log(&run, "the login is Xk29forgotten\n");
    let page = || fs::read_to_string(report::build(&run).unwrap()).unwrap();
    assert!(page().contains("Xk29forgotten"));

    let original = fs::read(run.test_json()).unwrap();
    for field in [
        ("/options/cluster", json!("of-an-earlier-release.toml")),
        ("/logs_may_hold_secrets", json!(true)),
        ("/seed", json!("damaged")),
    ] {
        fs::write(run.test_json(), &original).unwrap();
        plant(&run.test_json(), &[field]);
        assert!(!page().contains("Xk29forgotten") && page().contains("it may hold a secret"));
    }
}

#[test]
fn the_command_that_reruns_a_case_can_be_copied_from_a_suites_summary() {
    let command = "growler test --endpoint http://h:1 --case 'a_b[0]'";
    let summary = suite::summary::render(&suite_of(command));
    assert!(summary.contains(&format!("rerun one case:\n\n```sh\n{command}\n```\n")), "{summary}");
}
