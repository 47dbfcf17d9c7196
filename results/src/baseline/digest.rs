//! A summary of how one or more runs differ from their baseline. Every report begins with it.
//!
//! The *baseline* records a system's known failures, and the *gate* fails a run that is worse. A *case* is one test of the
//! workload `api`. `Changes` holds one run's differences.

use std::collections::BTreeMap;
use std::fmt::Display;

use growler_checker::anomaly::dynamodb::SERVER_CRASH;
use serde::Serialize;

use super::changes::Changes;
use crate::text::words::{clip, count, counted, distinct};

/// The HTML template that renders the [`Digest`] in the template variable `summary`.
pub(crate) const TEMPLATE: (&str, &str) = ("baseline.html", include_str!("baseline.html"));

/// How many entries plain text shows of a list that does not fail the gate.
const OTHERS_MAX: usize = 2;

/// The limits on how much of a list of differences is printed.
#[derive(Debug, Clone, Copy)]
struct Extent {
    /// The most entries of a list that fails the gate.
    urgent_max: usize,
    /// The most characters of an entry.
    chars_max: usize,
}

const FULL: Extent = Extent { urgent_max: 5, chars_max: 236 };
/// In a short summary, an entry has about one line. The findings below it show the details more clearly.
const SHORT: Extent = Extent { urgent_max: 2, chars_max: 92 };

/// The note with the command that reruns one case.
pub(crate) fn rerun_note(command: &str) -> String {
    format!("rerun one case: {command}")
}

pub(crate) fn left_undecided(cases: &str, example: &str) -> String {
    format!("timeouts, errors or a cap left {cases} undecided, such as {example}")
}

/// The differences from a baseline as text: a headline with totals, lists of differences with the most urgent first, and notes.
#[derive(Debug, Serialize)]
pub struct Digest {
    /// The file and the totals.
    pub headline: String,
    lists: Vec<List>,
    notes: Vec<String>,
}

#[derive(Debug, Serialize)]
struct List {
    label: &'static str,
    meaning: &'static str,
    /// Whether it keeps the gate from passing.
    is_urgent: bool,
    /// Whether a short summary shows only its total, without the entries.
    is_routine: bool,
    entries: Vec<String>,
    /// If the entries are grouped by cause: the first of each group, with the group's size.
    #[serde(skip)]
    causes: Vec<String>,
}

impl Digest {
    /// The digest of runs that share a baseline. `None` if `runs` is empty.
    #[must_use]
    pub fn of(runs: &[Changes]) -> Option<Self> {
        let first = runs.first()?;
        let mut lists = lists(runs, first.update);

        // The first list, "new", always gets a total, even if it is empty.
        let others = lists.iter().skip(1).filter(|list| !list.entries.is_empty());
        let mut totals: Vec<String> = lists.iter().take(1).chain(others).map(List::total).collect();
        totals.push(format!("{} known", count(known(runs) as u64)));
        lists.retain(|list| !list.entries.is_empty());

        let updated = match runs.iter().filter(|run| run.written).count() {
            0 => "",
            written if written < runs.len() => " partly updated",
            _ => " updated",
        };
        let headline = format!("baseline {}{updated}: {}", first.file, totals.join(", "));
        Some(Self { headline, lists, notes: notes(runs) })
    }

    /// The lines below the headline: the first entries of each list, and then the notes.
    #[must_use]
    pub fn details(&self) -> Vec<String> {
        let entries = self.lists.iter().flat_map(|list| list.lines(FULL));
        entries.chain(self.notes.iter().cloned()).collect()
    }

    /// The lines below the headline in a short summary: fewer and shorter entries than `details` has, without the routine lists,
    /// and then the notes.
    pub(crate) fn essentials(&self) -> Vec<String> {
        let lists = self.lists.iter().filter(|list| !list.is_routine);
        let entries = lists.flat_map(|list| list.lines(SHORT));
        entries.chain(self.notes.iter().cloned()).collect()
    }

    /// The headline, and the indented details.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let details = self.details().into_iter().map(|line| format!("  {line}"));
        std::iter::once(self.headline.clone()).chain(details).collect()
    }
}

impl List {
    fn total(&self) -> String {
        match self.entries.len() {
            0 => format!("nothing {}", self.label),
            entries => format!("{} {}", count(entries as u64), self.label),
        }
    }

    /// A line for each of the first entries, and one that counts the rest.
    fn lines(&self, Extent { urgent_max, chars_max }: Extent) -> Vec<String> {
        let Self { label, is_urgent, .. } = self;
        let entries = if self.causes.is_empty() { &self.entries } else { &self.causes };
        let most = if *is_urgent { urgent_max } else { OTHERS_MAX };
        // Counting a single remaining entry would take as much space as showing it.
        let (shown, others) = entries.split_at(if entries.len() > most + 1 { most } else { entries.len() });

        let mut lines: Vec<_> =
            shown.iter().map(|entry| format!("{label}: {}", clip(entry, chars_max))).collect();
        if !others.is_empty() {
            lines.push(format!("{label}: … and {} more in the report", count(others.len() as u64)));
        }
        lines
    }
}

fn lists(runs: &[Changes], is_update: bool) -> Vec<List> {
    let is_strict = runs.iter().any(|run| run.strict && run.unrecorded.iter().any(|one| !one.warning));
    let has_incomparable = runs.iter().any(|run| run.incomparable_cases().next().is_some());
    // Lost features come before the unsupported cases, because one lost operation can account for thousands of cases.
    let lost = [entries(runs, |run| &run.lost_features), entries(runs, |run| &run.unsupported)].concat();
    let lost = Vec::from_iter(lost.iter().map(|name| format!("{name}: no longer supported")));
    let gained =
        entries(runs, |run| &run.gained_features).into_iter().map(|name| format!("{name}: now supported"));

    // An anomaly is only "not seen" if no other run of the workload showed it.
    let seen = entries(runs, |run| &run.known);
    let mut not_seen = entries(runs, |run| &run.not_seen);
    not_seen.retain(|entry| !seen.contains(entry));

    vec![
        List {
            label: "new",
            meaning: "failures that differ from the baseline",
            is_urgent: !is_update,
            is_routine: false,
            causes: new_causes(runs, &lost),
            entries: [entries(runs, |run| &run.new), lost].concat(),
        },
        List {
            label: "undecided",
            meaning: "recorded cases that did not finish, and features that were neither served nor rejected",
            is_urgent: true,
            is_routine: false,
            causes: Vec::new(),
            entries: [entries(runs, |run| &run.undecided), entries(runs, |run| &run.undecided_features)]
                .concat(),
        },
        List {
            label: "unrecorded",
            meaning: "failures of random cases, and of cases, steps or rules that the baseline lacks",
            is_urgent: is_strict || has_incomparable,
            is_routine: !is_strict && !has_incomparable,
            causes: Vec::new(),
            entries: entries(runs, |run| &run.unrecorded),
        },
        List {
            label: "added",
            meaning: "failures of cases or steps that the baseline lacked",
            is_urgent: false,
            is_routine: true,
            causes: Vec::new(),
            entries: entries(runs, |run| &run.added),
        },
        List {
            label: "fixed",
            meaning: "cases or steps that now pass, and features that the server has gained",
            is_urgent: false,
            is_routine: runs.iter().any(Changes::is_worse),
            causes: Vec::new(),
            entries: entries(runs, |run| &run.fixed).into_iter().chain(gained).collect(),
        },
        List {
            label: "not seen",
            meaning: "recorded anomalies that did not show, and may still be there",
            is_urgent: false,
            is_routine: false,
            causes: Vec::new(),
            entries: not_seen,
        },
    ]
}

/// A line for each cause of the new failures, followed by the lines in `lost`, which name what the server no longer supports.
/// Empty if no two failures share a cause.
fn new_causes(runs: &[Changes], lost: &[String]) -> Vec<String> {
    if runs.iter().flat_map(|run| &run.new).all(|change| change.same_cause_as.is_none()) {
        return Vec::new();
    }

    let mut lines = Vec::new();
    for run in runs {
        let prefix = if runs.len() > 1 { format!("{}: ", run.workload) } else { String::new() };
        for group in run.new.chunk_by(|_, next| next.same_cause_as.is_some()) {
            let size = if group.len() > 1 {
                format!("{} such as ", counted(group.len(), "case"))
            } else {
                String::new()
            };
            lines.push(format!("{prefix}{size}{}", group[0]));
        }
    }
    distinct(lines.iter().chain(lost))
}

/// The distinct entries of the list that `list` selects, from all runs. If there are several runs, each entry names its workload.
fn entries<T: Display>(runs: &[Changes], list: fn(&Changes) -> &Vec<T>) -> Vec<String> {
    let mut entries = Vec::new();
    for run in runs {
        let prefix = if runs.len() > 1 { format!("{}: ", run.workload) } else { String::new() };
        entries.extend(list(run).iter().map(|entry| format!("{prefix}{entry}")));
    }
    // A suite may run a workload several times.
    distinct(entries.iter())
}

/// The number of anomalies and cases that failed as recorded. Each counts once, however many runs showed it.
fn known(runs: &[Changes]) -> usize {
    let mut cases: BTreeMap<&str, usize> = BTreeMap::new();
    for run in runs {
        let most = cases.entry(&run.workload).or_default();
        *most = run.known_cases.max(*most);
    }
    entries(runs, |run| &run.known).len() + cases.values().sum::<usize>()
}

fn notes(runs: &[Changes]) -> Vec<String> {
    let of_runs: Vec<String> =
        runs.iter().flat_map(|run| [notes_on_cases(run), advice(run)].concat()).collect();
    let mut notes = distinct(of_runs.iter());

    // A workload with cases needs no note, because its verdict already reports the missing results.
    let absent = runs.iter().filter(|run| !run.recorded && !run.update && run.sweep == 0);
    let absent = distinct(absent.map(|run| &run.workload));
    if !absent.is_empty() {
        notes.push(format!(
            "the baseline has no results of {}; record them with --baseline-update",
            absent.join(", ")
        ));
    }

    let unwritten = runs.iter().filter(|run| run.update && !run.written);
    let unwritten: Vec<String> = unwritten.map(|run| unwritten_part(&run.workload, runs)).collect();
    let unwritten = distinct(unwritten.iter());
    if !unwritten.is_empty() {
        notes.push(format!(
            "not updated for {}: only a run that otherwise passes is recorded, or a case that may have crashed the server",
            unwritten.join(", ")
        ));
    }
    notes
}

/// Names the runs of `workload` that were not written to the baseline: `counter`, or `some runs of counter` if others were.
fn unwritten_part(workload: &str, runs: &[Changes]) -> String {
    let is_partly_written = runs.iter().any(|run| run.workload == workload && run.written);
    if is_partly_written { format!("some runs of {workload}") } else { workload.to_owned() }
}

/// Notes that tell the user how to record this run's fixes and lost support, and what to do about undecided cases and features.
fn advice(run: &Changes) -> Vec<String> {
    let has_fixes = !run.fixed.is_empty() || !run.gained_features.is_empty();
    let has_losses = !run.unsupported.is_empty() || !run.lost_features.is_empty();
    let mut notes = Vec::new();
    // An update would also accept the regressions.
    if has_fixes && !run.update && !run.is_worse() {
        notes.push("record the fixes with --baseline-update, so that the gate protects them".to_owned());
    }
    if !run.uncounted.is_empty() && !run.is_worse() {
        notes.push("the baseline lacks counts, so a known anomaly may have got worse; record them with --baseline-update".to_owned());
    }
    if has_losses && !run.update {
        notes.push("if the server is meant to support less, accept that with --baseline-update".to_owned());
    }
    if !run.undecided.is_empty() {
        notes.push(
            "if the server is up and a case stays undecided, raise the caps or --timeout, or list it under `skip`"
                .to_owned(),
        );
    }
    if !run.undecided_features.is_empty() {
        notes.push("to accept that a feature stays undecided, delete its entry from the baseline".to_owned());
    }
    notes
}

fn notes_on_cases(run: &Changes) -> Vec<String> {
    let mut notes = Vec::new();
    if run.unrecorded.iter().any(|change| !change.warning && change.before.is_none()) {
        let when = if run.strict { "because" } else { "only if" };
        notes.push(format!(
            "unrecorded violations fail the gate {when} the baseline has the whole sweep and no violation"
        ));
    }
    let has_crashed =
        run.new.iter().chain(&run.added).chain(&run.unrecorded).any(|one| one.name == SERVER_CRASH);
    if has_crashed {
        let remedy = if run.written {
            "later runs skip it, and any hazards after it"
        } else {
            "--baseline-update makes later runs skip it"
        };
        notes.push(format!("a case crashed the server, which needs a restart; {remedy}"));
    }
    // The missing cases need no note if a crash or the unfinished cases explain them, since those have their own notes.
    let is_explained = run.written && (has_crashed || run.lacking <= run.unfinished.len());
    if run.lacking > 0 && !is_explained {
        notes.push(format!(
            "the baseline lacks {} of {}; record them with --baseline-update",
            count(run.lacking as u64),
            counted(run.sweep, "case")
        ));
    }
    if let Some(first) = run.unfinished.first().filter(|_| run.written) {
        notes
            .push(format!("not recorded: {}", left_undecided(&counted(run.unfinished.len(), "case"), first)));
    }
    if run.outdated {
        notes.push(
            "the baseline is from an earlier release; an update of all its cases adds the newer rules"
                .to_owned(),
        );
    }
    if run.skipped > 0 {
        notes.push(format!("the baseline skips {}", counted(run.skipped, "case")));
    }
    if run.retired > 0 {
        notes.push(format!(
            "ignored: {} that this release's sweep does not have",
            counted(run.retired, "case")
        ));
    }
    notes
}
