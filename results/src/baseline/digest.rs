//! A summary of how one or more runs differ from their baseline. Every report begins with it.
//!
//! The *baseline* records a system's known failures, and the *gate* fails a run that is worse. A *case* is one test of the
//! workload `api`. `Changes` holds one run's differences.

use std::collections::BTreeMap;
use std::fmt::Display;

use serde::Serialize;

use super::causes::Cause;
use super::changes::{Change, Changes};
use super::notes;
use crate::text::words::{clip, count, counted, distinct};

/// The HTML template that renders the [`Digest`] in the template variable `summary`.
pub(crate) const TEMPLATE: (&str, &str) = ("baseline.html", include_str!("baseline.html"));

const UNRECORDED: &str = "unrecorded";

/// How many entries plain text shows of a list that does not fail the gate.
const OTHERS_MAX: usize = 2;

/// The limits on how much of a list of differences is printed.
#[derive(Debug, Clone, Copy)]
struct Extent {
    /// The most causes of the new failures.
    causes_max: usize,
    /// Whether a cause says how its example fails.
    is_detailed: bool,
    /// The most entries of another list that fails the gate.
    urgent_max: usize,
    /// The most characters of an entry.
    chars_max: usize,
}

const FULL: Extent = Extent { causes_max: 10, is_detailed: true, urgent_max: 5, chars_max: 236 };
/// In a short summary, an entry has about one line. The findings below it show the details more clearly.
const SHORT: Extent = Extent { causes_max: 5, is_detailed: false, urgent_max: 2, chars_max: 92 };

/// The note with the command that reruns one case.
pub(crate) fn rerun_note(command: &str) -> String {
    format!("rerun one case: {command}")
}

/// The differences from a baseline as text: a headline with totals, lists of differences with the most urgent first, and notes.
#[derive(Debug, Serialize)]
pub struct Digest {
    /// The file and the totals.
    pub headline: String,
    /// Whether a run fails the gate. The regressions then come before all other reasons for the verdict.
    pub(crate) is_red: bool,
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
    /// The causes of the entries, the most severe first. Only the new failures have them.
    #[serde(serialize_with = "sentences")]
    causes: Vec<Cause>,
}

/// A page gets each cause in its short and its detailed form.
fn sentences<S: serde::Serializer>(causes: &[Cause], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(causes.iter().map(|cause| [cause.describe(false), cause.describe(true)]))
}

impl Digest {
    /// The digest of runs that share a baseline. `None` if `runs` is empty.
    #[must_use]
    pub fn of(runs: &[Changes]) -> Option<Self> {
        Self::of_part(runs, &[])
    }

    /// The digest of only some `runs` of a command. An update would accept the regressions of `all` its runs.
    pub(crate) fn of_part(runs: &[Changes], all: &[&Changes]) -> Option<Self> {
        let first = runs.first()?;
        let mut lists = lists(runs, first.update);

        // The first list, "new", always gets a total, even if it is empty.
        let others = lists.iter().skip(1).filter(|list| !list.entries.is_empty());
        let mut totals: Vec<String> = lists.iter().take(1).chain(others).map(List::total).collect();
        totals.push(format!("{} known", count(known(runs) as u64)));
        lists.retain(|list| !list.entries.is_empty());
        // An unrecorded violation that fails the gate may be worse than all that is new.
        let strict = runs.iter().filter(|run| run.strict).flat_map(|run| &run.unrecorded);
        let unrecorded = strict.filter(|change| !change.warning).map(Change::severity).max();
        if unrecorded > lists.first().and_then(|list| Some(list.causes.first()?.severity())) {
            lists.sort_by_key(|list| list.label != UNRECORDED);
        }

        let updated = match runs.iter().filter(|run| run.written).count() {
            0 => "",
            written if written < runs.len() => " partly updated",
            _ => " updated",
        };
        let headline = format!("baseline {}{updated}: {}", first.file, totals.join(", "));
        let may_update = !runs.iter().chain(all.iter().copied()).any(Changes::has_wrong_data);
        Some(Self {
            headline,
            is_red: runs.iter().any(Changes::is_worse),
            lists,
            notes: notes::of(runs, may_update),
        })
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
        let total = format!("{} {}", count(self.entries.len() as u64), self.label);
        match (self.entries.len(), self.causes.len()) {
            (0, _) => format!("nothing {}", self.label),
            (entries, causes) if (1..entries).contains(&causes) => {
                format!("{total} from {}", counted(causes, "cause"))
            }
            _ => total,
        }
    }

    /// A line for each of the first causes, or else entries, and one that counts the rest.
    fn lines(&self, extent: Extent) -> Vec<String> {
        let (mut lines, urgent_max, rest): (Vec<_>, _, _) = if self.causes.is_empty() {
            (
                self.entries.iter().map(|entry| clip(entry, extent.chars_max)).collect(),
                extent.urgent_max,
                "more",
            )
        } else {
            let sentences = self.causes.iter().map(|cause| cause.describe(extent.is_detailed));
            (sentences.collect(), extent.causes_max, "more causes")
        };
        let most = if self.is_urgent { urgent_max } else { OTHERS_MAX };
        // Counting a single remaining entry would take as much space as showing it.
        if lines.len() > most + 1 {
            let others = count((lines.len() - most) as u64);
            lines.splice(most.., [format!("… and {others} {rest} in the report")]);
        }
        lines.iter().map(|line| format!("{}: {line}", self.label)).collect()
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
            causes: Cause::all(runs),
            entries: [entries(runs, |run| &run.new), lost].concat(),
        },
        List {
            label: "undecided",
            meaning: "recorded cases that did not finish, features that were neither served nor rejected, and rises that may be chance",
            is_urgent: true,
            is_routine: false,
            causes: Vec::new(),
            entries: [
                entries(runs, |run| &run.undecided),
                entries(runs, |run| &run.undecided_features),
                entries(runs, |run| &run.undecided_rises),
            ]
            .concat(),
        },
        List {
            label: UNRECORDED,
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
