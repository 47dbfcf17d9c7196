//! The builder of `growler test` commands.

use std::ffi::OsStr;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use super::{Running, SKIP_SENSITIVITY, growler};

/// Each default, with the options besides itself that displace it. The floors are low because a busy machine does little.
const DEFAULTS: [(&str, &str, &[&str]); 8] = [
    ("--workload", "register", &[]),
    ("--time", "2s", &[]),
    ("--rate", "100", &[]),
    ("--nodes", "1", &["--endpoint", "--cluster"]),
    ("--faults", "none", &["--plan"]),
    ("--min-ok", "1", &[]),
    ("--min-exposure", "0", &[]),
    ("--min-sensitivity", "0", &[]),
];

/// A cheap run: two seconds of one workload on one node, at a low rate and without faults. A test adds only what it needs.
#[derive(Clone)]
pub struct TestRun {
    given: Vec<String>,
    omitted: Vec<&'static str>,
    always_measures_sensitivity: bool,
}

impl TestRun {
    /// A run whose directory is created in `out`.
    pub fn new(out: impl AsRef<Path>) -> Self {
        let run = Self { given: Vec::new(), omitted: Vec::new(), always_measures_sensitivity: false };
        run.option("--out", out.as_ref())
    }

    /// Adds options that are separated by whitespace.
    pub fn options(self, words: &str) -> Self {
        self.args(&Vec::from_iter(words.split_whitespace()))
    }

    /// Adds an option whose value may contain whitespace.
    pub fn option(self, name: &str, value: impl AsRef<OsStr>) -> Self {
        self.args(&[name, value.as_ref().to_str().unwrap()])
    }

    pub fn args(mut self, arguments: &[&str]) -> Self {
        self.given.extend(arguments.iter().map(ToString::to_string));
        self
    }

    /// Adds an option unless it has been given.
    pub fn or_default(self, name: &str, value: &str) -> Self {
        if self.has(name) { self } else { self.option(name, value) }
    }

    pub fn endpoint(self, url: &str) -> Self {
        self.option("--endpoint", url)
    }

    /// Leaves these options, separated by whitespace, to growler's own defaults.
    pub fn without(mut self, names: &'static str) -> Self {
        for name in names.split_whitespace() {
            assert!(DEFAULTS.iter().any(|(default, ..)| *default == name), "{name} has no default here");
            self.omitted.push(name);
        }
        self
    }

    /// Lets the clients send as fast as they can, which a test of contention or of the closed loop needs.
    pub fn unthrottled(self) -> Self {
        self.without("--rate")
    }

    /// Measures sensitivity even though no minimum depends on it.
    pub fn measuring_sensitivity(mut self) -> Self {
        self.always_measures_sensitivity = true;
        self
    }

    /// What follows `growler test`.
    pub fn arguments(&self) -> Vec<&str> {
        let mut arguments = Vec::from_iter(self.given.iter().map(String::as_str));
        for (name, value, conflicts) in DEFAULTS {
            let is_displaced = self.has(name) || conflicts.iter().any(|other| self.has(other));
            if !is_displaced && !self.omitted.contains(&name) {
                arguments.extend([name, value]);
            }
        }
        arguments
    }

    fn has(&self, name: &str) -> bool {
        self.given.iter().any(|word| word.split('=').next() == Some(name))
    }

    pub fn command(&self) -> Command {
        let mut command = growler(&["test"]);
        command.args(self.arguments()).stdin(Stdio::null());
        if self.always_measures_sensitivity {
            command.env_remove(SKIP_SENSITIVITY);
        }
        command
    }

    /// Runs it to its end.
    pub fn output(&self) -> Output {
        self.command().output().unwrap()
    }

    /// Starts it in the background.
    pub fn start(&self) -> Running {
        Running::of(self.command())
    }
}
