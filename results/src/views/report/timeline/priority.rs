//! Chooses the operations that a report keeps when not all fit, and says what it left out.
//!
//! Operations are ranked in *tiers*: cited by a finding, near one in time, on a finding's key, failed or indeterminate, and
//! the rest. Within a tier, those closest in time to a finding come first, or the earliest if there are no findings. This
//! keeps whole periods, whereas a random sample could keep a read without the write that explains it.

use std::collections::{BTreeMap, HashSet};

use growler_checker::history::{Operation, Outcome};
use growler_checker::verdict::Anomaly;

use super::form::{Slot, Splitter};
use crate::text::words::{count, join_and, seconds};

/// An operation this close in time to one that a finding cites is in `Tier::Near`, whatever its key.
const NEAR_NS: u64 = 1_000_000_000;

/// The numbers of the findings that cite an operation, by its index.
pub(super) type Citations = BTreeMap<u64, Vec<usize>>;

/// Maps the index of each operation in a finding's proof or context to the numbers of those findings. `anomalies` are
/// numbered from 1, in the order given.
pub(super) fn citations(anomalies: &[&Anomaly]) -> Citations {
    let mut citations = Citations::new();
    for (anomaly, number) in anomalies.iter().zip(1..) {
        for &index in crate::text::proof::shown_proof(anomaly).iter().chain(&anomaly.context) {
            let numbers = citations.entry(index).or_default();
            if numbers.last() != Some(&number) {
                numbers.push(number);
            }
        }
    }
    citations
}

/// Why an operation is kept, the best reason first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tier {
    Cited,
    Near,
    SameKey,
    NotOk,
    Rest,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    tier: Tier,
    /// Nanoseconds from the closest operation of a finding, or from the start of the run.
    distance: u64,
    position: usize,
}

/// All operations, in the order in which they are kept.
pub(super) struct Ranking {
    ranks: Vec<Rank>,
    has_findings: bool,
}

impl Ranking {
    pub(super) fn new(operations: &[Operation<'_>], citations: &Citations) -> Self {
        let mut splitter = Splitter::default();
        let (mut keys, mut moments) = (HashSet::new(), Vec::new());
        for op in operations.iter().filter(|op| citations.contains_key(&op.index)) {
            moments.extend([op.start_ns()].into_iter().chain(op.end_ns()));
            splitter.split(op, &mut |slot| {
                if let Slot::Key(key) = slot {
                    keys.insert(key.to_owned());
                }
            });
        }
        moments.sort_unstable();
        let has_findings = !moments.is_empty();
        let mut shares_key = |op| {
            let mut shares = false;
            splitter.split(op, &mut |slot| shares |= matches!(slot, Slot::Key(key) if keys.contains(key)));
            shares
        };
        let mut ranks = Vec::with_capacity(operations.len());
        for (position, op) in operations.iter().enumerate() {
            let distance = distance(&moments, op).unwrap_or(op.start_ns());
            let tier = match op.outcome() {
                _ if citations.contains_key(&op.index) => Tier::Cited,
                _ if has_findings && distance <= NEAR_NS => Tier::Near,
                _ if has_findings && shares_key(op) => Tier::SameKey,
                Outcome::Fail | Outcome::Info => Tier::NotOk,
                Outcome::Ok => Tier::Rest,
            };
            ranks.push(Rank { tier, distance, position });
        }
        ranks.sort_unstable();
        Self { ranks, has_findings }
    }

    /// The positions of the `kept` operations of the highest priority, in ascending order.
    pub(super) fn first(&self, kept: usize) -> Vec<usize> {
        let mut positions: Vec<usize> = self.ranks[..kept].iter().map(|rank| rank.position).collect();
        positions.sort_unstable();
        positions
    }

    /// The sentence that says what the report leaves out if it keeps `kept` operations. `limit` is the size limit in bytes.
    pub(super) fn sentence(&self, kept: usize, limit: usize) -> String {
        let tiers = self.ranks[kept..].chunk_by(|one, other| one.tier == other.tier);
        let omitted: Vec<String> = tiers.map(|tier| self.describe(tier)).collect();
        format!(
            "This report holds {} of {} operations, since it limits the history to {} MB. It leaves out {}. \
             The history file has them all.",
            count(kept as u64),
            count(self.ranks.len() as u64),
            limit as f64 / 1e6,
            join_and(&omitted, "and"),
        )
    }

    /// Counts and describes the omitted operations of one tier. `ranks` must not be empty.
    fn describe(&self, ranks: &[Rank]) -> String {
        let what = match ranks[0].tier {
            Tier::Cited => return format!("{} cited by findings", count(ranks.len() as u64)),
            Tier::Near => "close to findings",
            Tier::SameKey => "on the keys of findings",
            Tier::NotOk if self.has_findings => "failed or indeterminate on other keys",
            Tier::NotOk => "failed or indeterminate",
            Tier::Rest if self.has_findings => "successful on other keys",
            Tier::Rest => "successful",
        };
        // Round down, so that "at least" and "or later" remain true.
        let bound = seconds(ranks[0].distance / 1_000_000 * 1_000_000);
        let number = count(ranks.len() as u64);
        if self.has_findings {
            format!("{number} {what} (at least {bound} from any finding)")
        } else {
            format!("{number} {what} (invoked at {bound} or later)")
        }
    }
}

/// The nanoseconds between the operation and the closest of the sorted times `moments`; 0 if one falls within it. `None`
/// if `moments` is empty.
fn distance(moments: &[u64], op: &Operation<'_>) -> Option<u64> {
    let (start, end) = (op.start_ns(), op.last_event_ns());
    let (before, after) = moments.split_at(moments.partition_point(|&moment| moment < start));
    let since = before.last().map(|moment| start - moment);
    since.into_iter().chain(after.first().map(|moment| moment.saturating_sub(end))).min()
}
