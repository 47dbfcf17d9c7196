//! When a finding happened, and the faults, changes and leaders of that time. The report and the bug report share it.
//!
//! It shows what coincided with the finding, not what caused it. A finding's *moment*, or *span*, is the period from the write
//! that was missed to the wrong response. *Changes* are maintenance commands and the creation of an index. A *tenure* is a
//! period in which a node claimed to lead a partition.

mod changes;
mod crashes;
mod faults;
mod moment;
mod promises;
mod times;
mod undone;

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::anomaly::{NODE_CRASHED, NOT_RECOVERED};
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::details::Details;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::Operation;
use growler_plan::{FaultEntry, Plan, TOLD};

use self::changes::Change;
pub(crate) use self::moment::missed_write;
use self::undone::Rarity;
use crate::files::contents::Contents;
use crate::files::leaders::Tenure;
use crate::files::phase_kind::PhaseKind;
use crate::text::narrative::{Step, tell};
use crate::text::visible::visible;
use crate::text::words::{displayed, duration, join_and, sentence_case};
use crate::verdict::{Crash, RecoveryMiss, WHOLE};

/// How long a healed fault counts as recent.
const RECENT_NS: u64 = 5_000_000_000;
/// How long after a fault ends a response of its node counts as "just after" that fault.
pub(crate) const SOON_NS: u64 = 1_000_000_000;
const TITLE_CHARS_MAX: usize = 80;
/// How many of the file changes that one power loss discarded are named in a summary.
const UNDONE_NAMED: usize = 4;
/// How many power losses a summary describes.
const POWER_LOSSES_NAMED: usize = 2;

/// The subject of a finding: the operations of its counterexample, a node's crash, a missed recovery, or failed final reads.
#[derive(Debug)]
pub(crate) enum Occurrence<'a> {
    Operations(Vec<Step<'a>>),
    Crash(&'a Crash),
    Recovery(&'a RecoveryMiss),
    /// Final reads that got no response.
    FinalReads,
}

/// The circumstances of one finding.
#[derive(Debug)]
pub(crate) struct Situation<'a> {
    pub(crate) occurrence: Occurrence<'a>,
    /// The start and end of the finding's [`moment`], in nanoseconds since the run began.
    pub(crate) span: (u64, u64),
    /// The period of all the operations that the report shows for the finding.
    pub(crate) surroundings: (u64, u64),
    /// The faults that were active at some time of the span.
    pub(crate) active: Vec<&'a FaultEntry>,
    /// The faults that ended shortly before the span, each with the gap in ns, the latest first. If none is recent or active, it
    /// has the last one.
    pub(crate) healed: Vec<(&'a FaultEntry, u64)>,
    /// The leaders of each partition during the span. Partitions with overlapping claims come first, then those whose leader
    /// changed.
    pub(crate) leadership: Vec<Leadership<'a>>,
    /// The maintenance commands and changes of tables during the span, the rarest first.
    pub(crate) changes: Vec<Change>,
    /// How many of `changes` are rarer in the run than the active faults.
    striking_changes: usize,
    pub(crate) end_ns: u64,
    wrong: Option<&'a Operation<'a>>,
    /// The tenure as leader that the node of the wrong response had just begun, or was about to begin.
    new_tenure: Option<&'a Tenure>,
    /// The kills, power losses and failed syncs that may have caused it.
    crashes: Vec<&'a FaultEntry>,
    knows_all_faults: bool,
    /// How long the run waited for the replicas before the final reads.
    waited_ns: Option<u64>,
    /// Whether the span begins at a write that a replica missed. Nodes may still avoid a replica that has just returned.
    begins_at_missed_write: bool,
}

impl<'a> Situation<'a> {
    /// Gathers the circumstances of a finding. `None` if it has no time. `is_detailed`
    /// allows a pass over the history, which dates a set's lost element more precisely.
    pub(crate) fn of(contents: &'a Contents<'a>, finding: &Finding, is_detailed: bool) -> Option<Self> {
        let end_ns = contents.end_ns();
        let details = contents.details(finding, is_detailed && moment::has_elements(contents));
        let (occurrence, surroundings) = occurrence(contents, finding, end_ns)?;
        let (from, to) = moment_of(contents, finding, &details, &occurrence).unwrap_or(surroundings);
        let to = to.max(from);
        let before = |fault: &FaultEntry| from.checked_sub(fault.window(u64::MAX)?.1).filter(|ns| *ns > 0);
        let mut healed: Vec<_> =
            contents.faults().filter_map(|fault| Some((fault, before(fault)?))).collect();
        healed.index_sort_by_key(|(_, ns)| *ns);
        let active: Vec<_> = contents.faults().filter(|fault| fault.overlaps(from, to, u64::MAX)).collect();
        let recent = healed.partition_point(|(_, ns)| *ns <= RECENT_NS);
        healed.truncate(recent.max(usize::from(active.is_empty())));
        let partitions: BTreeSet<&str> = match &occurrence {
            Occurrence::Operations(steps) => {
                steps.iter().filter_map(|step| step.op.partition()).collect_tree()
            }
            Occurrence::Recovery(miss) if miss.partition != WHOLE => [miss.partition.as_str()].into(),
            _ => BTreeSet::new(),
        };
        // The last tenures end with the run, and a crash may be noticed later.
        let within = (from.min(end_ns), to.min(end_ns));
        let mut leadership = Leadership::during(&contents.leaders, &partitions, within);
        leadership.retain(|one| !is_shared(contents, one.partition));
        let wrong = moment::first_wrong(contents, &finding.facts, &details);
        let new_tenure = wrong.and_then(|wrong| new_tenure(&contents.leaders, &leadership, wrong));
        let knows_all_faults = contents.knows_all_faults();
        let crashes = match &occurrence {
            Occurrence::Operations(steps) => crashes::before_response(contents, &details, steps),
            Occurrence::Crash(crash) => crashes::before_exit(contents, crash),
            Occurrence::Recovery(_) | Occurrence::FinalReads => {
                crashes::before_outage(contents.faults(), from)
            }
        };
        let changes = changes::during(contents, (from, to));
        // An outage may have begun before any change that overlaps it, so its faults come first.
        let is_outage = matches!(occurrence, Occurrence::Recovery(_) | Occurrence::FinalReads);
        let striking_changes =
            changes.partition_point(|change| !is_outage && change.stands_out(contents, &active, (from, to)));
        Some(Self {
            changes,
            striking_changes,
            occurrence,
            span: (from, to),
            surroundings,
            active,
            healed,
            leadership,
            end_ns,
            wrong,
            new_tenure,
            crashes,
            knows_all_faults,
            waited_ns: finding.waited_ns,
            begins_at_missed_write: missed_write(contents, &finding.facts).is_some(),
        })
    }

    /// Whether the moment shows when something went wrong, so that the finding can be grouped with others by time. It does not
    /// for findings of the `api` and `eventual` checks, which are independent of time or last until the final reads, nor for one
    /// whose operations include none of its proof.
    pub(crate) fn is_dated_closely(&self, facts: &Facts) -> bool {
        let lacks_proof =
            matches!(&self.occurrence, Occurrence::Operations(steps) if !steps.iter().any(|step| step.proof));
        !lacks_proof && !matches!(facts, Facts::Api(_) | Facts::Eventual(_))
    }

    /// Whether a fault was active or had ended before the finding, and so may have contributed. Notes from `growler mark` do not
    /// count.
    pub(crate) fn follows_fault(&self) -> bool {
        let mut faults = self.active.iter().chain(self.healed.iter().map(|(fault, _)| fault));
        faults.any(|fault| fault.fault != TOLD)
    }

    /// Describes the file changes that the nodes' disks lost before the finding. Each sentence covers one fault, and only the
    /// first few faults and their rarest changes are named.
    pub(crate) fn undone(&self, contents: &Contents<'_>) -> Vec<String> {
        let mut sentences = self.all_undone(contents, UNDONE_NAMED);
        sentences.truncate(POWER_LOSSES_NAMED);
        sentences
    }

    /// Describes the file changes that the nodes' disks lost before the finding: one sentence for each fault that lost some,
    /// which names up to `named_max` changes, the rarest first.
    pub(crate) fn all_undone(&self, contents: &Contents<'_>, named_max: usize) -> Vec<String> {
        if self.crashes.iter().all(|crash| crash.facts().undone.is_empty()) {
            return Vec::new();
        }
        let node =
            if let Occurrence::Crash(crash) = self.occurrence { Some(crash.node.as_str()) } else { None };
        Rarity::among(contents.faults()).sentences(&self.crashes, node, named_max)
    }

    /// The circumstances as clauses: `during partition n3; n1 and n3 both claimed to lead p0`. Empty if neither faults nor
    /// leaders are known.
    pub(crate) fn clauses(&self) -> String {
        Vec::from_iter(self.event_clauses().chain(self.detail_clauses())).join("; ")
    }

    /// The circumstances as clauses joined by semicolons, like `clauses`, but capitalized unless they begin with a node's name.
    pub(crate) fn summary(&self) -> String {
        let mut events = self.event_clauses();
        let first = events.next().as_deref().map(sentence_case);
        Vec::from_iter(first.into_iter().chain(events).chain(self.detail_clauses())).join("; ")
    }

    /// The clauses about faults and changes: first the changes that are rare in the run, then the faults, then the other
    /// changes.
    fn event_clauses(&self) -> impl Iterator<Item = String> {
        let (striking, usual) = self.changes.split_at(self.striking_changes);
        let clause = |change: &Change| change.clause.clone();
        striking.iter().map(clause).chain(self.fault_clause()).chain(usual.iter().map(clause))
    }

    fn detail_clauses(&self) -> impl Iterator<Item = String> {
        let clauses = [
            self.return_clause(),
            crashes::clause(&self.crashes),
            self.scenario_clause(),
            self.leader_clause(),
            self.election_clause(),
            self.wait_clause(),
        ];
        clauses.into_iter().flatten()
    }

    /// How long the run waited for the replicas, if the finding rests on final reads.
    pub(crate) fn wait_clause(&self) -> Option<String> {
        self.waited_ns.map(|ns| {
            format!("the final reads began {} after the key's last write and the last heal", duration(ns))
        })
    }

    /// A clause for a wrong response from a node that had just recovered from a fault:
    /// `n1 responded 4.25 ms after pause n1 ended`.
    fn return_clause(&self) -> Option<String> {
        // Without an active fault, `fault_clause` already names the fault that ended last.
        self.active.first()?;
        let wrong = self.wrong?;
        let node = wrong.node()?;

        let faults = self.active.iter().chain(self.healed.iter().map(|(fault, _)| fault));
        let own =
            faults.filter(|fault| fault.fault != TOLD && fault.targets.iter().any(|target| target == node));
        let ended =
            own.filter_map(|fault| Some((wrong.end_ns()?.checked_sub(fault.window(u64::MAX)?.1)?, fault)));
        let (ns, fault) = ended.filter(|(ns, _)| *ns < SOON_NS).min_by_key(|(ns, _)| *ns)?;
        Some(format!(
            "{} responded {} after {} ended",
            displayed(node, TITLE_CHARS_MAX),
            duration(ns),
            title(fault)
        ))
    }

    /// A clause that names the scenarios of the active faults, or else that of the last fault before the finding.
    fn scenario_clause(&self) -> Option<String> {
        let before = self.healed.first().filter(|_| self.active.is_empty()).map(|(fault, _)| fault);
        let names = self.active.iter().chain(before).filter_map(|fault| fault.facts().scenario);
        let mut names: Vec<_> = names.map(|name| displayed(&name, TITLE_CHARS_MAX)).collect();
        names.dedup();

        Some(match names.as_slice() {
            [] => return None,
            [only] if before.is_some() => format!("after scenario {only}"),
            [only] => format!("scenario {only}"),
            [first, last] => format!("scenarios {first} and {last}"),
            [first, .., last] => format!("{} scenarios, from {first} to {last}", names.len()),
        })
    }

    /// A clause for a wrong response from a newly elected leader: `n2 was first seen to lead 122 ms after its response`.
    fn election_clause(&self) -> Option<String> {
        let tenure = self.new_tenure?;
        let responded_ns = self.wrong?.end_ns()?;

        let node = displayed(&tenure.node, TITLE_CHARS_MAX);
        let gap = duration(tenure.from_ns.abs_diff(responded_ns));
        let side = if tenure.from_ns < responded_ns { "before" } else { "after" };
        Some(format!("{node} was first seen to lead {gap} {side} its response"))
    }

    fn leader_clause(&self) -> Option<String> {
        match self.leadership.as_slice() {
            [first, _, ..] if first.is_steady() => Some("no leader changed".to_owned()),
            // `election_clause` describes this tenure.
            [only] if self.new_tenure.is_some_and(|new| only.has_only(new)) => None,
            all => all.first().map(Leadership::summary),
        }
    }
}

/// Describes the file changes that the disks lost just before an outage that began at `began_ns`. It is for outages that are not
/// findings, and so have no `Situation`.
#[must_use]
pub fn undone_before_outage(plan: &Plan, began_ns: u64) -> Vec<String> {
    let crashes = crashes::before_outage(plan.faults.iter(), began_ns);
    Rarity::among(plan.faults.iter()).sentences(&crashes, None, UNDONE_NAMED)
}

/// A fault's name and targets, or the quoted text of a note from `growler mark`, shortened and escaped.
pub(crate) fn title(fault: &FaultEntry) -> String {
    match fault.particular().filter(|_| fault.fault == TOLD) {
        Some(text) => format!("the mark “{}”", displayed(text, TITLE_CHARS_MAX)),
        None => displayed(&fault.title(), TITLE_CHARS_MAX),
    }
}

/// A fault's title, marked as unconfirmed if there is no evidence that it took effect. It could otherwise be a false clue.
fn qualified_title(fault: &FaultEntry) -> String {
    title(fault) + if fault.is_unconfirmed() { " (unconfirmed)" } else { "" }
}

/// Lists the faults' titles: `kill n1, pause n2 and 3 more faults`.
pub(crate) fn titles(faults: &[&FaultEntry]) -> String {
    let named = if faults.len() > 3 { 2 } else { faults.len() };
    let mut titles: Vec<String> = faults[..named].iter().map(|fault| qualified_title(fault)).collect();
    titles.extend((faults.len() > named).then(|| format!("{} more faults", faults.len() - named)));
    titles.dedup();
    join_and(&titles, "and")
}

/// Like `titles`, but joins two faults with `and then` if the first ended before the second began.
fn titles_in_sequence(faults: &[&FaultEntry]) -> String {
    let windows: Vec<_> = faults.iter().filter_map(|fault| fault.window(u64::MAX)).collect();
    match (faults, &windows[..]) {
        ([first, second], [(_, ended), (began, _)]) if ended < began => {
            format!("{} and then {}", qualified_title(first), qualified_title(second))
        }
        _ => titles(faults),
    }
}

/// The tenure that the node of the response `wrong` began within `SOON_NS` of that response, in one of the partitions of
/// `leadership`. It may begin after the response, because polling notices an election late. A partition's first tenure is
/// ignored.
fn new_tenure<'a>(
    tenures: &'a [Tenure],
    leadership: &[Leadership<'_>],
    wrong: &Operation<'_>,
) -> Option<&'a Tenure> {
    let responded_ns = wrong.end_ns()?;
    let is_concerned = |tenure: &&Tenure| leadership.iter().any(|one| one.partition == tenure.partition);

    let mut own = tenures.iter().filter(is_concerned).filter(|tenure| Some(&*tenure.node) == wrong.node());
    own.find(|tenure| follows_another(tenures, tenure) && tenure.from_ns.abs_diff(responded_ns) < SOON_NS)
}

/// Whether several nodes claimed to lead the partition at the start of the main phase or of the first fault. They then lead
/// different shards, which is not a split brain.
fn is_shared(contents: &Contents<'_>, partition: &str) -> bool {
    let main = contents.test.as_ref().and_then(|test| PhaseKind::Main.find(&test.timings));
    let Some(main) = main else { return false };
    let first_fault_ns =
        contents.faults().filter_map(|fault| fault.window(u64::MAX)).map(|(start, _)| start).min();

    let tenures = contents.leaders.iter().filter(|tenure| tenure.partition == partition);
    let claims_at =
        |ns: u64| tenures.clone().filter(|tenure| (tenure.from_ns..tenure.to_ns).contains(&ns)).count();
    // A kill is dated when it is complete, and its nodes' claims have ended by then.
    [main.start_ns].into_iter().chain(first_fault_ns).any(|ns| claims_at(ns) > 1)
}

/// Whether `tenures` has an earlier tenure of the same partition as `tenure`. The first one shows no election, because that node
/// may have led long before polling began.
fn follows_another(tenures: &[Tenure], tenure: &Tenure) -> bool {
    tenures.iter().any(|other| other.partition == tenure.partition && other.from_ns < tenure.from_ns)
}

fn moment_of(
    contents: &Contents<'_>,
    finding: &Finding,
    details: &Details,
    occurrence: &Occurrence<'_>,
) -> Option<(u64, u64)> {
    let Occurrence::Operations(steps) = occurrence else { return None };

    let proof = steps.iter().filter(|step| step.proof).map(|step| &step.op);
    let start = proof.clone().map(Operation::start_ns).min();
    let end = proof.map(Operation::last_event_ns).max();
    moment::of(contents, finding, details).or(start.zip(end))
}

/// The subject of the finding, and its start and end in ns since the run began. `end_ns` is the end of the run. `None` if the
/// finding cites no operations and is not about a crash or a missed recovery.
fn occurrence<'a>(
    contents: &'a Contents<'a>,
    finding: &Finding,
    end_ns: u64,
) -> Option<(Occurrence<'a>, (u64, u64))> {
    if let Some(story) = tell(&finding.anomaly, contents.operations, None, end_ns) {
        return Some((Occurrence::Operations(story.steps), story.span));
    }
    // The checks of crashes and of recovery have one finding for each entry in test.json, in its order.
    let mut alike = contents.findings().iter().filter(|other| other.name() == finding.name());
    let position = alike.position(|other| std::ptr::eq(other, finding))?;
    let test = contents.test.as_ref()?;
    let end = test.end.as_ref()?;
    match (finding.name(), end.not_recovered.get(position)) {
        (NODE_CRASHED, _) => {
            end.crashed.get(position).map(|crash| (Occurrence::Crash(crash), (crash.at_ns, crash.at_ns)))
        }
        (NOT_RECOVERED, Some(miss)) => {
            let to = miss.recovered_ns.unwrap_or(miss.healed_ns + miss.allowed_ns).min(end_ns);
            Some((Occurrence::Recovery(miss), (miss.healed_ns, to)))
        }
        (NOT_RECOVERED, None) => {
            let phase = PhaseKind::FinalReads.find(&test.timings)?;
            Some((Occurrence::FinalReads, (phase.start_ns, phase.end_ns)))
        }
        _ => None,
    }
}

/// The leaders of one partition during a finding's moment.
#[derive(Debug)]
pub(crate) struct Leadership<'a> {
    /// Empty if the system names no partitions.
    pub(crate) partition: &'a str,
    /// The tenures that overlap the span, ordered by start.
    pub(crate) tenures: Vec<&'a Tenure>,
    /// The first two tenures that certainly overlap each other.
    pub(crate) overlap: Option<(&'a Tenure, &'a Tenure)>,
    span: (u64, u64),
}

impl<'a> Leadership<'a> {
    /// The leadership of each of `partitions` during `span`, or of all partitions if the tenures name none of these. Partitions
    /// with overlapping claims come first, then those without one steady leader.
    fn during(tenures: &'a [Tenure], partitions: &BTreeSet<&str>, span: (u64, u64)) -> Vec<Self> {
        let is_named = |tenure: &Tenure| partitions.contains(tenure.partition.as_str());
        let takes_all = !tenures.iter().any(is_named);
        let mut by_partition: BTreeMap<&str, Vec<&Tenure>> = BTreeMap::new();
        for tenure in tenures.iter().filter(|tenure| takes_all || is_named(tenure)) {
            let found = by_partition.entry(&tenure.partition).or_default();
            found.extend((tenure.from_ns <= span.1 && tenure.to_ns >= span.0).then_some(tenure));
        }
        let of = |(partition, tenures): (&'a str, Vec<&'a Tenure>)| {
            // Until two overlap, each tenure ends before the next, so neighbours are enough.
            let pair = tenures.windows(2).find(|pair| pair[1].from_ns < pair[0].confirmed_ns);
            Self { partition, overlap: pair.map(|pair| (pair[0], pair[1])), tenures, span }
        };
        let mut all: Vec<_> = by_partition.into_iter().map(of).collect();
        all.index_sort_by_key(|one| (one.overlap.is_none(), one.is_steady()));
        all
    }

    fn has_only(&self, tenure: &Tenure) -> bool {
        matches!(self.tenures[..], [only] if std::ptr::eq(only, tenure))
    }

    /// Whether one node led throughout.
    fn is_steady(&self) -> bool {
        matches!(self.tenures[..], [only] if only.from_ns <= self.span.0 && only.to_ns >= self.span.1)
    }

    pub(crate) fn summary(&self) -> String {
        let (object, of) = (of_partition(" ", self.partition), of_partition(" of ", self.partition));
        let mut nodes: Vec<&str> = self.tenures.iter().map(|tenure| tenure.node.as_str()).collect();
        nodes.dedup();
        let summary = match (self.overlap, nodes.as_slice()) {
            (Some((first, second)), _) => {
                let (a, b) = ((&first.node).min(&second.node), (&first.node).max(&second.node));
                format!("{a} and {b} both claimed to lead{object}")
            }
            (None, []) => format!("no node was known to lead{object}"),
            (None, [node]) if self.is_steady() => format!("{node} reported itself as the leader{of}"),
            (None, [node]) => format!("{node} was the leader{of} for part of the time"),
            (None, [old, new]) => format!("the leader{of} changed from {old} to {new}"),
            (None, all) => format!("the leader{of} changed {} times", all.len() - 1),
        };
        visible(&summary).into_owned()
    }
}

/// A partition's name after `prefix`. Empty if it has no name.
pub(crate) fn of_partition(prefix: &str, partition: &str) -> String {
    if partition.is_empty() { String::new() } else { format!("{prefix}{partition}") }
}
