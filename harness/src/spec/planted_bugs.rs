//! Warns of planted bugs that a run may not trigger.
//!
//! A *planted bug* is a deliberate defect of the bundled store, which `--bug` enables.
//!
//! A bug shows only with a certain workload, fault or settings (`growler list bugs`). Without them, a pass would
//! suggest that growler misses the bug, so the run says what is lacking. That is not an error, because a test may also
//! verify that a bug stays hidden under other options.

use growler_checker::anomaly::admits;
use growler_store::bugs::{Bug, BugInfo};

use super::TestSpec;

impl TestSpec {
    /// A warning for each enabled planted bug that this run's options may not trigger. A bug is skipped if an anomaly that it
    /// causes is among the anomaly names in `found`.
    pub(crate) fn unseen_bugs(&self, found: &[&str]) -> Vec<String> {
        // `api` names an anomaly after the wrong response, not after its cause, and finds none in a store without a bug.
        let has_shown_in_api = self.workload.name == "api" && !found.is_empty();
        let names =
            self.target.store().into_iter().flat_map(|store| &store.bugs).filter(|_| !has_shown_in_api);
        let planted = names.filter_map(|name| Some(name.parse::<Bug>().ok()?.info()));
        planted.filter(|bug| !has_shown(bug, found)).filter_map(|bug| about(bug, self)).collect()
    }
}

fn has_shown(bug: &BugInfo, found: &[&str]) -> bool {
    bug.expect.iter().any(|expected| found.iter().any(|name| admits(expected, name)))
}

fn about(bug: &BugInfo, spec: &TestSpec) -> Option<String> {
    let holds = |option: &&[&str]| holds(option[0], option[1], spec);
    let words = |options: &[&[&str]]| options.concat().join(" ");
    let options = |all: &'static [&'static str]| all.chunks_exact(2).collect::<Vec<_>>();
    let (shows, quiet) = (options(bug.options), options(bug.quiet));
    let name = bug.name;
    let missing: Vec<_> = shows.iter().copied().filter(|option| !holds(option)).collect();
    // The runs in which a bug must stay hidden have no faults. If a run matches both sets of options, the longer one
    // decides.
    let is_quiet = spec.faults.kinds.is_empty() && quiet.iter().all(holds);
    if is_quiet && (!missing.is_empty() || quiet.len() > shows.len()) {
        let (quiet, shows) = (words(&quiet), words(&shows));
        return Some(format!("the planted bug {name} cannot be triggered with {quiet}; use {shows}"));
    }
    let missing = (!missing.is_empty()).then(|| words(&missing))?;
    Some(format!("the planted bug {name} may not be triggered; use {missing}"))
}

/// Whether the run has the option `name` with this value; for `--faults`, at least these kinds. Only `--workload`, `--promise`,
/// `--faults` and `--set` are compared. Others, which only make a bug likelier, always count as present.
fn holds(name: &str, value: &str, spec: &TestSpec) -> bool {
    match name {
        "--workload" => spec.lanes().iter().any(|lane| lane.workload.name == value),
        "--promise" => spec.promise == value,
        "--faults" => {
            value == "none"
                || value.split(',').all(|kind| spec.faults.kinds.iter().any(|fault| fault == kind))
        }
        "--set" => value.split_once('=').is_none_or(|(setting, wanted)| {
            let is = spec.target.store().and_then(|store| store.settings.get(setting));
            is.is_some_and(|value| value == wanted)
        }),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};

    use super::*;
    use crate::spec::TestOptions;

    /// What a run with these options says of its planted bugs.
    fn said(arguments: &[&str]) -> Vec<String> {
        spec(arguments).unseen_bugs(&[])
    }

    fn spec(arguments: &[&str]) -> TestSpec {
        let command = TestOptions::augment_args(Command::new("test").no_binary_name(true));
        let matches = command.try_get_matches_from(arguments).unwrap();
        TestSpec::of(&TestOptions::from_arg_matches(&matches).unwrap()).unwrap()
    }

    #[test]
    fn every_bug_is_silent_about_the_options_under_which_it_shows_and_speaks_where_it_must_not() {
        for bug in growler_store::bugs::catalogue() {
            assert!(!bug.expect.is_empty(), "{}", bug.name);
            for store in bug.stores {
                let planted = ["--bug", bug.name, "--store", store];
                assert_eq!(said(&[&planted[..], bug.options].concat()), Vec::<String>::new(), "{}", bug.name);
                let quiet = said(&[&planted[..], bug.quiet].concat()).join("");
                assert!(quiet.contains("cannot be triggered with --workload"), "{}: {quiet}", bug.name);
            }
        }
    }

    #[test]
    fn a_finding_ends_only_the_warning_of_its_own_bug() {
        let spec = spec(&["--bug", "ack-before-quorum"]);
        assert_eq!(spec.unseen_bugs(&["wrong-item"]).len(), 1);
        assert!(spec.unseen_bugs(&["lost-write"]).is_empty());
    }

    #[test]
    fn any_finding_of_api_ends_the_warning() {
        let spec = spec(&["--bug", "condition-ignored", "--workload", "api"]);
        assert_eq!(spec.unseen_bugs(&[]).len(), 1);
        assert!(spec.unseen_bugs(&["wrong-item"]).is_empty());
    }

    #[test]
    fn what_is_missing_is_named() {
        let said = said(&["--bug", "lease-on-wall-clock", "--faults", "partition"]).join("");
        assert!(said.contains("may not be triggered"), "{said}");
        assert!(said.contains("use --faults partition,clock --set reads=lease"), "{said}");
    }
}
