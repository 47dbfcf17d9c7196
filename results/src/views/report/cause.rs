//! The context of a finding: the faults, the leaders and the nodes' log lines at its time.
//!
//! The section lists the faults that were active, or were healed in the 5 s before. Two nodes that both claim
//! leadership are not a violation: an isolated leader keeps its claim until it learns of its successor. Log lines are
//! merged in the order in which growler captured them, so skewed clocks do not matter. Logs without capture times are
//! only linked.

mod excerpt;
mod links;
mod markers;
mod table;

use growler_plan::{FaultEntry, FaultOutcome};
use serde::Serialize;

use crate::analysis::finding_context::{Leadership, Situation};
use crate::files::contents::Contents;
use crate::text::narrative::fault_sentence;
use crate::text::visible::visible;
use crate::text::words::{clipped, displayed, duration, seconds};
use crate::verdict::Crash;
use links::Link;
pub(super) use links::node_logs;
use table::Table;

pub(super) const STYLE: &str = include_str!("page/cause.css");

/// The most entries in a list of faults, partitions or tenures.
const LISTED_MAX: usize = 8;
/// The most undone changes to a disk that are listed for one power loss.
const UNDONE_MAX: usize = 20;
const SENTENCE_CHARS_MAX: usize = 240;

/// The data of a finding's section "At that moment": the faults, crashes, leaders and log lines at its time.
#[derive(Debug, Serialize)]
pub(super) struct Cause {
    when: String,
    knows_all_faults: bool,
    active: Vec<String>,
    healed: Vec<String>,
    /// The crashes up to that time, which explain why a node logged nothing.
    crashes: Vec<String>,
    /// Sentences on the changes that power losses had undone on the nodes' disks.
    undone: Vec<String>,
    leaders: Vec<Leader>,
    /// The number of partitions that are left out of `leaders`.
    more_partitions: usize,
    log: Table,
    links: Vec<Link>,
}

#[derive(Debug, Serialize)]
struct Leader {
    summary: String,
    is_contested: bool,
    tenures: Vec<String>,
}

pub(super) fn cause(contents: &Contents<'_>, situation: &Situation<'_>) -> Cause {
    let (from, to) = situation.span;
    let sentence = |fault: &FaultEntry| {
        let sentence = displayed(&fault_sentence(fault, situation.end_ns), SENTENCE_CHARS_MAX);
        let is_unproven = fault.outcome == Some(FaultOutcome::Indeterminate);
        if is_unproven { sentence + " (no evidence that it took effect)" } else { sentence }
    };
    let healed = |(fault, ns): &(&FaultEntry, u64)| format!("{} earlier: {}", duration(*ns), sentence(fault));
    let crashes: Vec<_> = contents.crashes().filter(|crash| crash.at_ns <= to).collect();
    let crash = |crash: &&Crash| format!("{} at {}", visible(&clipped(&crash.node)), seconds(crash.at_ns));
    Cause {
        when: if from == to { seconds(from) } else { format!("{} to {}", seconds(from), seconds(to)) },
        knows_all_faults: contents.knows_all_faults(),
        active: listed(situation.active.iter().map(|fault| sentence(fault))),
        healed: listed(situation.healed.iter().map(healed)),
        crashes: listed(crashes.iter().map(crash)),
        undone: listed(situation.all_undone(contents, UNDONE_MAX).into_iter()),
        leaders: situation.leadership.iter().take(LISTED_MAX).map(leader).collect(),
        more_partitions: situation.leadership.len().saturating_sub(LISTED_MAX),
        log: table::table(contents, situation),
        links: links::of_finding(&contents.logs),
    }
}

fn leader(leadership: &Leadership<'_>) -> Leader {
    let mut summary = leadership.summary();
    if let Some((first, second)) = leadership.overlap {
        summary += &format!(
            " from {} to {}",
            seconds(second.from_ns),
            seconds(first.confirmed_ns.min(second.confirmed_ns).max(second.from_ns))
        );
    }
    let tenures = leadership.tenures.iter().map(|tenure| {
        format!("{} from {} to {}", visible(&tenure.node), seconds(tenure.from_ns), seconds(tenure.to_ns))
    });
    Leader { summary, is_contested: leadership.overlap.is_some(), tenures: listed(tenures) }
}

fn listed(entries: impl ExactSizeIterator<Item = String>) -> Vec<String> {
    let more = entries.len().saturating_sub(LISTED_MAX);
    entries.take(LISTED_MAX).chain((more > 0).then(|| format!("and {more} more"))).collect()
}
