//! Typical mistakes lead to the right command, and no hint names an option that lifts a safeguard.

use std::collections::BTreeSet;
use std::process::Stdio;

use tempfile::TempDir;

use crate::support::fixture::unpack_into;
use crate::support::ports::reserve_address;
use crate::support::{code, growler, stderr, stdout};

const USAGE: i32 = 254;
const ENVIRONMENT: i32 = 4;

/// Listed apart from growler's own list, so that a name cannot drop out of both.
const SAFEGUARDS: [&str; 5] = ["allow-remote", "allow-commands", "yes", "baseline-update", "skip-impossible"];
const SAFEGUARDS_OF_CLEAN: [&str; 2] = ["run", "watch"];

const SUITE: &str = "name = 's'\n[[test]]\nname = 'a'\n";
const CLUSTER: &str = "[nodes.n1]\nrun = 'true'\n";

/// A command line, and a part of its error.
const COMMAND_LINES: &[(&str, &str)] = &[
    // Commands
    ("run", "did you mean `growler test`?"),
    ("help run", "did you mean `growler test`?"),
    ("analyze", "did you mean `growler check`?"),
    ("tset", "did you mean `growler test`?"),
    ("store mpa", "did you mean `growler store map`?"),
    ("workloads", "did you mean `growler list workloads`?"),
    ("version", "did you mean `growler --version`?"),
    ("suite.toml", "`growler suite suite.toml`"),
    ("--time 5s test", "`--time` must follow a command, such as `growler test`"),
    // Options
    ("test --duration 5s", "did you mean `--time`?"),
    ("-v test --time-limit=5", "did you mean `--time`?"),
    ("test -time 5s", "did you mean `--time`?"),
    ("check run --duration 5s", "did you mean `--check-time`?"),
    ("test --nemesis kill", "did you mean `--faults`?"),
    ("audit --nemesis kill", "did you mean `--faults`?"),
    ("test --consistency eventual", "did you mean `--promise`?"),
    ("check run --consistency-models serializable", "did you mean `--promise`?"),
    ("test --model register", "`--workload` chooses the data model"),
    ("test --endpoint-url x", "did you mean `--endpoint`?"),
    ("test --concurency 5", "did you mean `--concurrency`?"),
    ("test --junit report.xml", "runs/latest/junit.xml"),
    ("suite suite.toml --junit report.xml", "runs/latest/junit.xml"),
    ("suite suite.toml --allow stale-read", "write `allow = ...` under [defaults]"),
    ("suite suite.toml --duration 5s", "write `time = ...` under [defaults]"),
    ("suite suite.toml --seed 7", "did you mean `--seeds`?"),
    ("audit --allow stale-read", "`--baseline FILE`"),
    ("audit --workload bank", "did you mean `--only`?"),
    ("audit --promise eventual", "an option of other commands, such as `growler test`"),
    ("replay run --time 5s", "`growler replay RUN -- --time ...`"),
    ("replay run -- --duration 5s", "did you mean `--time`?"),
    // Operands
    ("test http://localhost:0", "`--endpoint URL`"),
    ("audit localhost:0", "`--endpoint URL`"),
    ("test bank", "did you mean `--workload bank`?"),
    ("test --faults kill bank", "did you mean `--workload bank`?"),
    ("test --faults kill suite.toml", "growler suite suite.toml"),
    ("test --node 3", "`--nodes`"),
    ("suite suite.toml --seeed 3", "did you mean `--seeds`?"),
    ("test --faults kill pause", "separate the values of `--faults` with commas"),
    ("app npm test", "`growler app -- npm test`"),
    ("report", "runs/latest"),
    ("shrink", "runs/latest"),
    ("suite", "The suite file"),
    ("list", "one of workloads, faults, "),
    // Values
    ("list nemeses", "did you mean `faults`?"),
    ("list workload", "did you mean `workloads`?"),
    ("test --faults all", "name each kind, as in `--faults partition,kill,pause,clock`"),
    ("test --faults crash", "did you mean `kill`?"),
    ("test --faults halves", "it is one of the plans, for `growler test --plan`"),
    ("audit --faults bank", "it is one of the workloads, for `growler test --workload`"),
    ("test --workload register,api", "the api workload runs only alone"),
    ("test --set partition=3", "did you mean `partitions`?"),
    ("test --workload append", "did you mean `list-append`?"),
    // Files
    ("test --cluster suite.toml", "suite.toml is a suite file: run it with `growler suite suite.toml`"),
    ("test suite.toml", "`growler suite suite.toml`"),
    ("check suite.toml", "`growler suite suite.toml`"),
    ("suite cluster.toml", "`growler test --cluster cluster.toml`"),
    ("test cluster.toml", "`growler test --cluster cluster.toml`"),
    ("check run/index.html", "run/index.html is not a history: pass its directory, run"),
    ("check run/results.json", "pass its directory, run"),
    ("export run/index.html --format jsonl", "pass its directory, run"),
];

/// A suite file, and the beginning of its error after the file's name.
const SUITE_FILES: &[(&str, &str)] = &[
    (
        "[defaults]\ntiem = '5s'\n[[test]]\nname = 'a'",
        "3: [defaults]: `growler test` has no option `tiem`; did you mean `time`?",
    ),
    (
        "[defaults]\nnemesis = 'kill'\n[[test]]\nname = 'a'",
        "3: [defaults]: `growler test` has no option `nemesis`; did you mean `faults`?",
    ),
    (
        "[defaults]\nworkload = 'bnak'\n[[test]]\nname = 'a'",
        "3: [defaults]: unknown workload `bnak`; did you mean `bank`?",
    ),
    (
        "[defaults]\nseeds = 3\n[[test]]\nname = 'a'",
        "3: [defaults]: `seeds` is no option of `growler test`; it belongs at the top",
    ),
    (
        "[[test]]\nname = 'a'\n[test.options]\nkeys = 4\ntiem = '5s'",
        "6: row `a`: `growler test` has no option `tiem`",
    ),
    (
        "[[test]]\nname = 'a'\nworkload = 'bank'",
        "4: unknown field `workload`; it is an option of `growler test`: write `options.workload = ...`",
    ),
    ("[[test]]\nname = 'a'\njugde = false", "4: unknown field `jugde`; did you mean `judge`?"),
    (
        "time = '5s'\n[[test]]\nname = 'a'",
        "2: unknown field `time`; it is an option of `growler test`: move it under [defaults]",
    ),
];

/// The same for a cluster file.
const CLUSTER_FILES: &[(&str, &str)] = &[
    ("[nodes.n1]\ncommand = 'true'", "2: unknown field `command`; did you mean `run`?"),
    ("run = 'true'\n[nodes.n1]", "1: unknown field `run`; it belongs under [node]"),
    ("[nodes.n1]\nfailover = '5s'", "2: unknown field `failover`; it belongs at the top"),
    ("network = 'namespace'\n[nodes.n1]", "1: unknown value `namespace`; did you mean `namespaces`?"),
];

/// A working directory with a suite file and a cluster file.
struct Place(TempDir);

impl Place {
    fn new() -> Self {
        let place = Self(tempfile::tempdir().unwrap());
        place.write("suite.toml", SUITE);
        place.write("cluster.toml", CLUSTER);
        place
    }

    /// Adds a recorded run, as `run`.
    fn with_run(self) -> Self {
        let directory = self.0.path();
        unpack_into(directory, "7994766", "runs", "./register");
        std::fs::rename(directory.join("register"), directory.join("run")).unwrap();
        self.write("run/index.html", "<!doctype html>");
        self
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }

    /// All that growler prints for this command line, which must end with this exit code.
    fn output(&self, line: &str, exit_code: i32) -> String {
        let words: Vec<_> = line.split_whitespace().collect();
        let output = growler(&words).current_dir(self.0.path()).stdin(Stdio::null()).output().unwrap();
        let text = stderr(&output) + &stdout(&output);
        assert_eq!(code(output.status), exit_code, "growler {line}: {text}");
        text
    }
}

#[test]
fn a_wrong_command_line_leads_to_the_right_one() {
    let place = Place::new().with_run();
    for (line, hint) in COMMAND_LINES {
        let error = place.output(line, USAGE);
        assert!(error.contains(hint), "growler {line} should say \"{hint}\": {error}");
        assert!(error.matches("tip:").count() <= 1, "growler {line}: {error}");
    }
}

#[test]
fn a_weak_resemblance_draws_no_suggestion() {
    let place = Place::new();
    for line in ["test --reason x", "test --faults fill-up", "test --workload resolve", "restart"] {
        let error = place.output(line, USAGE);
        assert!(!error.contains("tip:") && !error.contains("did you mean"), "growler {line}: {error}");
    }
}

#[test]
fn a_mistake_in_a_file_is_reported_at_its_line() {
    let place = Place::new();
    for (text, expected) in SUITE_FILES {
        place.write("wrong.toml", &format!("name = 's'\n{text}"));
        let error = place.output("suite wrong.toml --dry-run", USAGE);
        assert!(error.contains(&format!("wrong.toml:{expected}")), "{text}: {error}");
    }
    for (text, expected) in CLUSTER_FILES {
        place.write("wrong.toml", text);
        let error = place.output("test --cluster wrong.toml --dry-run", USAGE);
        assert!(error.contains(&format!("wrong.toml:{expected}")), "{text}: {error}");
    }
}

#[test]
fn an_unwritable_directory_is_reported_once() {
    let place = Place::new();
    for command in ["test", "suite suite.toml"] {
        let error = place.output(&format!("{command} --out suite.toml/runs"), ENVIRONMENT);
        assert_eq!(error.matches("os error").count(), 1, "{error}");
        assert!(error.contains("--out"), "{error}");
    }
}

#[test]
fn a_refused_connection_leads_to_the_option_that_waits() {
    let place = Place::new();
    let test = format!("test --endpoint http://{}", reserve_address());
    for (options, advises) in [("", true), ("--faults connection", true), ("--wait 100ms", false)] {
        let output = place.output(&format!("{test} {options}"), ENVIRONMENT);
        assert_eq!(output.contains("add --wait 30s"), advises, "{options}: {output}");
    }
}

#[test]
fn a_suite_notes_an_allowed_anomaly_that_no_run_found() {
    let place = Place::new();
    let load = "time = '4s'\nrate = 200\nnodes = 1\nfaults = 'none'\nworkload = 'cas-register'";
    let floors = "min-ok = 1\nmin-exposure = 0\nmin-sensitivity = 0";
    let bug = "bug = 'condition-ignored'\nallow = ['torn-item', 'condition-held-though-it-failed']";
    place.write("allow.toml", &format!("{SUITE}[defaults]\n{load}\n{floors}\n{bug}"));

    let output = place.output("suite allow.toml", 0);
    assert!(output.contains("no run that allows torn-item found it"), "{output}");
    assert!(!output.contains("no run that allows condition"), "{output}");
}

/// The name without its first, middle or last letter, with a doubled one, in capitals, and each of its parts.
fn misspellings(name: &str) -> BTreeSet<String> {
    let places = [0, name.len() / 2, name.len() - 1];
    let shortened = places.map(|at| format!("{}{}", &name[..at], &name[at + 1..]));
    let others = [format!("{}{name}", &name[..1]), name.to_uppercase(), name.replace('-', "_")];
    shortened.into_iter().chain(others).chain(name.split('-').map(str::to_owned)).collect()
}

/// Each command below this one, with the words that name it.
fn commands(command: &clap::Command, words: &str) -> Vec<(String, clap::Command)> {
    let inner =
        command.get_subcommands().flat_map(|inner| commands(inner, &format!("{words} {}", inner.get_name())));
    inner.chain([(words.to_owned(), command.clone())]).collect()
}

#[test]
fn no_misspelt_option_draws_a_safeguard() {
    let place = Place::new();
    for (words, command) in commands(&growler::command(), "") {
        let options: Vec<_> = command.get_arguments().filter_map(clap::Arg::get_long).collect();
        let own: &[&str] = if command.get_name() == "clean" { &SAFEGUARDS_OF_CLEAN } else { &[] };
        let safeguards = [&SAFEGUARDS, own].concat();
        for option in options.iter().filter(|option| option.starts_with("allow-")) {
            assert!(safeguards.contains(option), "add --{option} to the safeguards");
        }

        // These commands also suggest the options of `growler test`. The others could only name another command's.
        let starts_tests = ["suite", "replay", "shrink"].contains(&command.get_name());
        let close = safeguards.iter().filter(|name| starts_tests || options.contains(name));
        let mut wrong: BTreeSet<_> = close.flat_map(|name| misspellings(name)).collect();
        wrong.extend(safeguards.iter().map(ToString::to_string));
        for word in wrong.iter().filter(|word| !options.contains(&word.as_str())) {
            let error = place.output(&format!("{words} --{word}"), USAGE);
            let (_, advice) = error.split_once('\n').unwrap();
            let named = safeguards
                .iter()
                .find(|name| advice.contains(&format!("--{name}")) || advice.contains(&format!("`{name}")));
            assert_eq!(named, None, "growler{words} --{word}: {error}");
        }
    }
}

#[test]
fn no_misspelt_key_draws_a_safeguard() {
    let place = Place::new().with_run();
    for name in ["allow-remote", "baseline-update", "skip-impossible"] {
        let is_option = |word: &String| ["allow", "baseline"].contains(&word.as_str());
        for word in misspellings(name).iter().filter(|word| !is_option(word)) {
            place.write("wrong.toml", &format!("{SUITE}options.{word} = true"));
            for line in ["suite wrong.toml --dry-run", &format!("replay run --dry-run -- --{word}")] {
                let error = place.output(line, USAGE);
                assert!(!error.replace(&format!("{word}`;"), "").contains(name), "{word}: {error}");
            }
        }
    }
    for word in misspellings("max-unavailable") {
        place.write("wrong.toml", &format!("{word} = 2\n{CLUSTER}"));
        let error = place.output("test --cluster wrong.toml --dry-run", USAGE);
        assert!(!error.replace(&format!("`{word}`;"), "").contains("max-unavailable"), "{word}: {error}");
    }
}
