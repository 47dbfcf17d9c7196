//! Breaks each rule of the checker in turn, and sees whether the comparison with the oracle notices.
//!
//! `tools/measure/mutations/run.sh`, or `cargo run -p growler-checker --example mutations`
//!
//! A test that cannot fail is no test, and neither is a fuzzer that would pass a broken checker. So the
//! checker is copied, one rule of it is broken as [`rules`] says, and `fuzz` and then `exhaustive` are run on
//! the copy until one of them notices; for the rules of isolation it is the test that tries every order of transactions.
//! Before that, the copy as it is must pass.
//!
//! | option | meaning |
//! |---|---|
//! | `--histories N` | random histories at most, 3,000,000 if not given |
//! | `--only TEXT` | only rules with this in their name |
//! | `--file TEXT` | only rules of files with this in their path |

#![allow(clippy::print_stdout, reason = "an example talks to people")]

mod rules;

use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Output};
use std::time::{Duration, Instant};

use rules::Rule;

/// A broken checker may also search for ever. A round that takes so many times as long as with the checker as it is, and
/// so much longer, was noticed.
const PATIENCE: (u32, Duration) = (3, Duration::from_secs(60));
/// Or remember for ever: what wants so much memory, in KiB, was noticed too.
const ROOM: u32 = 4 << 20;

struct Options {
    histories: u64,
    only: String,
    file: String,
}

fn options() -> Option<Options> {
    let mut options = Options { histories: 3_000_000, only: String::new(), file: String::new() };
    let mut arguments = std::env::args().skip(1);
    while let Some(name) = arguments.next() {
        let value = arguments.next()?;
        match name.as_str() {
            "--histories" => options.histories = value.parse().ok()?,
            "--only" => options.only = value,
            "--file" => options.file = value,
            _ => return None,
        }
    }
    Some(options)
}

fn main() -> ExitCode {
    let Some(options) = options() else {
        println!("usage: mutations [--histories N] [--only TEXT] [--file TEXT]");
        return ExitCode::from(254);
    };
    match try_all(&options) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(reason) => {
            println!("{reason}");
            ExitCode::from(254)
        }
    }
}

/// Whether every rule was caught.
fn try_all(options: &Options) -> Result<bool, String> {
    let rules: Vec<Rule> = rules::read()?
        .into_iter()
        .filter(|rule| rule.name.contains(&options.only) && rule.file.contains(&options.file))
        .collect();
    let mut copy = Copy::new(rules::root())?;
    for notices in [Notices::Oracle, Notices::Isolation] {
        if rules.iter().any(|rule| Notices::mistakes_of(rule) == notices) {
            copy.measure(notices, options.histories)?;
        }
    }
    println!("{} rules; the checker as it is passes", rules.len());
    let mut missed = 0;
    for rule in &rules {
        let path = copy.at.join(&rule.file);
        let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        write(&path, &rule.broken(&text)?)?;
        let outcome = copy.compare(Notices::mistakes_of(rule), options.histories, ROUNDS);
        write(&path, &text)?;
        let file = rule.file.rsplit('/').next().unwrap_or_default();
        missed += usize::from(!matches!(outcome, Ok(Some(_))));
        let told = match outcome {
            Ok(Some(caught)) => caught,
            Ok(None) => "NOT CAUGHT".to_owned(),
            Err(reason) => format!("NOT TRIED: {reason}"),
        };
        println!("{file} | {} | {told}", rule.name);
    }
    println!("{} of {} caught", rules.len() - missed, rules.len());
    Ok(missed == 0)
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    fs::write(path, text).map_err(|error| format!("{}: {error}", path.display()))
}

/// The random histories are compared in so many rounds, so that one that never ends is told from many that do.
const ROUNDS: u64 = 10;

/// What has to notice a broken rule.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Notices {
    /// The examples that compare items with an oracle.
    Oracle,
    /// The test that compares transactions with every order of them.
    Isolation,
}

impl Notices {
    fn mistakes_of(rule: &Rule) -> Self {
        if rule.file.contains("/transactions/") { Self::Isolation } else { Self::Oracle }
    }
}

/// A copy of the checker, in a workspace of its own.
struct Copy {
    at: PathBuf,
    /// How long a round of each comparison may take; zero: for ever.
    patience: [Duration; 2],
}

/// The binary of the checker's tests.
const TESTS: &str = "checker";

/// The filter that selects the tests of isolation.
const ISOLATION: &str = "isolation::";

/// The files outside the checker that its tests include.
const INCLUDED: [&str; 3] = [
    "bench/src/simulation_replicas.rs",
    "docs/guides/generated-requests.md",
    "tools/support/test-modules/oracle_scale.rs",
];

fn copy_file(from: &Path, to: &Path) -> std::io::Result<()> {
    if let Some(directory) = to.parent() {
        fs::create_dir_all(directory)?;
    }
    fs::copy(from, to).map(drop)
}

/// The comparisons, which are examples of the checker.
const COMPARISONS: [&str; 2] = ["fuzz", "exhaustive"];

impl Copy {
    fn new(root: &Path) -> Result<Self, String> {
        let target = std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root.join("target"), PathBuf::from);
        let at = target.join("mutations");
        let from = root.join("checker");
        let copied = fs::remove_dir_all(at.join("checker"))
            .or_else(|error| if error.kind() == std::io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
            .and_then(|()| copy_folder(&from, &at.join("checker")))
            .and_then(|()| INCLUDED.iter().try_for_each(|file| copy_file(&root.join(file), &at.join(file))))
            .and_then(|()| fs::copy(root.join("Cargo.lock"), at.join("Cargo.lock")).map(drop));
        copied.map_err(|error| format!("the checker cannot be copied to {}: {error}", at.display()))?;
        let manifest = fs::read_to_string(root.join("Cargo.toml")).map_err(|error| error.to_string())?;
        let lines = manifest.lines().map(|line| match line.split_once(" = ") {
            Some((name @ ("members" | "default-members"), _)) => format!("{name} = [\"checker\"]\n"),
            _ => format!("{line}\n"),
        });
        write(&at.join("Cargo.toml"), &lines.collect::<String>())?;
        Ok(Self { at, patience: [Duration::ZERO; 2] })
    }

    /// Sees that the checker as it is passes, and how long a round takes then.
    fn measure(&mut self, notices: Notices, histories: u64) -> Result<(), String> {
        match notices {
            Notices::Oracle => COMPARISONS.iter().try_for_each(|command| self.build_example(command))?,
            Notices::Isolation => self.build("test", &["--no-run", "--test", TESTS])?,
        }
        let begin = Instant::now();
        if let Some(caught) = self.compare(notices, histories, 1)? {
            return Err(format!("the checker as it is does not pass: {caught}"));
        }
        self.patience[notices as usize] = begin.elapsed() * PATIENCE.0 + PATIENCE.1;
        Ok(())
    }

    fn build_example(&self, name: &str) -> Result<(), String> {
        self.build("build", &["--example", name])
    }

    /// Builds a program. It need not be fast, and what one rule did not change is not built again.
    fn build(&self, command: &str, arguments: &[&str]) -> Result<(), String> {
        let output =
            self.cargo(command).args(arguments).output().map_err(|error| format!("cargo: {error}"))?;
        if output.status.success() {
            return Ok(());
        }
        Err(format!("the broken checker does not build:\n{}", String::from_utf8_lossy(&output.stderr)))
    }

    fn cargo(&self, what: &str) -> Command {
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        cargo
            .current_dir(&self.at)
            .env("CARGO_TARGET_DIR", self.at.join("target"))
            .env("CARGO_PROFILE_RELEASE_OPT_LEVEL", "1")
            .env("CARGO_PROFILE_RELEASE_LTO", "off")
            .env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "256")
            .env("CARGO_PROFILE_RELEASE_DEBUG", "false")
            .env("CARGO_PROFILE_RELEASE_STRIP", "false")
            .env("CARGO_INCREMENTAL", "1")
            .env("ORACLE_TIMES", "1")
            .args([what, "--release", "--offline", "--quiet", "-p", "growler-checker"]);
        cargo
    }

    /// Runs the test of isolation; which part of it failed, if one did.
    fn test(&self) -> Result<Option<String>, String> {
        self.build("test", &["--no-run", "--test", TESTS])?;
        let mut cargo = self.cargo("test");
        cargo.args(["--test", TESTS, "--", "--include-ignored", ISOLATION]);
        let output = run(&cargo, self.patience[Notices::Isolation as usize])?;
        if output.status.success() {
            return Ok(None);
        }
        let text = String::from_utf8_lossy(&output.stdout);
        let failed = text.lines().find_map(|line| line.strip_prefix("---- ")?.strip_suffix(" stdout ----"));
        Ok(Some(format!("caught by {}", failed.unwrap_or("not ending"))))
    }

    /// Runs so many rounds of each comparison, of all that these histories make; how the checker was caught, if it was.
    fn compare(&self, notices: Notices, histories: u64, rounds: u64) -> Result<Option<String>, String> {
        if notices == Notices::Isolation {
            return self.test();
        }
        let histories = histories / ROUNDS;
        // A tenth as many of three operations, of which there are some 30 million.
        let shares = (300_000_000 / histories.max(1)).max(ROUNDS);
        for command in COMPARISONS {
            self.build_example(command)?;
            let path = self.at.join("target/release/examples").join(command);
            for round in 1..=rounds {
                let arguments = match command {
                    "fuzz" => format!("--largest 10 --smallest 0 --histories {histories} --seed {round}"),
                    _ => format!("--operations 3 --share {round}/{shares}"),
                };
                if let Some(caught) = caught(&path, &arguments, self.patience[notices as usize])? {
                    return Ok(Some(format!("caught {caught} ({command}, round {round})")));
                }
            }
        }
        Ok(None)
    }
}

/// How `timeout` ends where a program did not.
const ENDLESS: i32 = 124;

/// Runs a command to its end, and ends it with all that it started if that takes too long.
fn run(command: &Command, patience: Duration) -> Result<Output, String> {
    let mut limited = Command::new("timeout");
    limited.arg(patience.as_secs().to_string()).arg(command.get_program()).args(command.get_args());
    limited.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    if let Some(folder) = command.get_current_dir() {
        limited.current_dir(folder);
    }
    limited.output().map_err(|error| format!("timeout: {error}"))
}

/// Runs a comparison; how it ended, unless it passed.
fn caught(path: &Path, arguments: &str, patience: Duration) -> Result<Option<String>, String> {
    let mut limited = Command::new("sh");
    limited.args(["-c", &format!("ulimit -v {ROOM}; exec \"$0\" \"$@\"")]);
    limited.args([path.as_os_str(), "--stop".as_ref()]).args(arguments.split(' '));
    let output = run(&limited, patience)?;
    let text = String::from_utf8_lossy(&output.stdout);
    match output.status.code() {
        Some(0) => Ok(None),
        Some(1) => {
            let first = text.lines().find_map(|line| line.strip_prefix("history "));
            let number = first.and_then(|line| line.split(':').next()?.parse::<u64>().ok());
            let number = number.ok_or_else(|| format!("{} does not say which history", path.display()))?;
            Ok(Some(format!("by history {}", number + 1)))
        }
        Some(101) => Ok(Some("by a panic".to_owned())),
        Some(ENDLESS) => Ok(Some("by not ending".to_owned())),
        // How Rust ends where there is no memory, or no stack.
        None if output.status.signal() == Some(6) => Ok(Some("by an abort".to_owned())),
        _ => Err(format!("{} ended with {}", path.display(), output.status)),
    }
}

fn copy_folder(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
