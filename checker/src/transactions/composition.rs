//! Which isolation levels hold for a history if they hold for each of its groups of keys, which no transaction spans.
//!
//! A violation in a group is always one in the history, since other transactions only add edges. Conversely, a level
//! *composes* if every forbidden cycle implies one within a group. Data dependencies join transactions with a key in
//! common, so only the level's order can lead from one group to another.
//!
//! - Without an order, or with real time per item, no edge leaves a group. Such levels compose.
//! - Real time composes, as linearizability does (Herlihy and Wing, 1990). If A precedes B and C precedes D, then A
//!   precedes D or C precedes B. Either edge closes a part of a cycle that had both, and that part has one real-time edge
//!   less. It has no new data dependency, and no new pair of adjacent anti-dependencies, so it is forbidden too. A cycle
//!   with at most one real-time edge lies within a group.
//! - Session order does not compose, and so neither does causal consistency. One client writes x and then misses y, while
//!   another writes y and then misses x. Each key is serializable in session order, but both together are not.
//!
//! The isolation check uses this to merge the results of groups that were checked separately. A level's *order* is what it
//! respects besides data dependencies: nothing, session order, real time per item (key), or real time.

use std::collections::BTreeMap;

use serde_json::Value;

use super::phenomena::{LEVELS, Level, Within};

/// The name of the stat that lists the levels which hold. The next two list the violated and the undecided levels.
pub(crate) const ALLOWED: &str = "allowed";
pub(super) const REFUTED: &str = "refuted";
pub(super) const UNDECIDED: &str = "undecided";
/// The name of the stat that lists the levels which no response could have violated, with the reasons.
pub(super) const UNTESTED: &str = "could_not_be_refuted";
/// The entry of the stat `UNTESTED` which says that no level was tested. It implies all other entries.
pub(super) const NOTHING_TESTED: &str = "anything: no transaction read";

type Stats = BTreeMap<String, Value>;

impl Level {
    /// Whether a history satisfies this level if each group of keys does: true unless the level's order is session order.
    pub(crate) fn composes(&self) -> bool {
        match self.within {
            Within::Nothing | Within::Items | Within::RealTime => true,
            Within::Sessions => false,
        }
    }
}

/// Merges the lists of allowed, violated, undecided and untested levels in `more`, which are for other groups of keys, into
/// `stats`, and removes them from `more`. A level is violated if it is in either. It is allowed if it holds in both, and so
/// does a level at least as strong that composes. Otherwise it is undecided.
pub(crate) fn add_levels(stats: &mut Stats, more: &mut Stats) {
    let ours = Levels::take(stats);
    let theirs = Levels::take(more);

    let mut sum =
        Levels { untested: untested_in_both(&ours.untested, &theirs.untested), ..Levels::default() };
    for level in LEVELS {
        let name = Value::from(level.name);
        if ours.refuted.contains(&name) || theirs.refuted.contains(&name) {
            sum.refuted.push(name);
        } else if ours.proves(level) && theirs.proves(level) && is_proven_together(level, &ours, &theirs) {
            sum.allowed.push(name);
        } else {
            sum.undecided.push(name);
        }
    }

    sum.put(stats);
}

/// Whether `level` holds for both groups together: it, or a stronger level, composes and holds in each group.
fn is_proven_together(level: &Level, ours: &Levels, theirs: &Levels) -> bool {
    let mut composing = LEVELS.iter().filter(|other| other.composes());

    composing.any(|other| {
        other.strength().includes(level.strength()) && ours.proves(other) && theirs.proves(other)
    })
}

fn untested_in_both(ours: &[Value], theirs: &[Value]) -> Vec<Value> {
    match (ours, theirs) {
        ([only], other) | (other, [only]) if only == NOTHING_TESTED => other.to_vec(),
        _ => ours.iter().filter(|reason| theirs.contains(reason)).cloned().collect(),
    }
}

/// The stats that list isolation levels by result: those that hold, are violated, are undecided, or were not tested.
#[derive(Default)]
struct Levels {
    allowed: Vec<Value>,
    refuted: Vec<Value>,
    undecided: Vec<Value>,
    untested: Vec<Value>,
}

impl Levels {
    fn take(stats: &mut Stats) -> Self {
        let [allowed, refuted, undecided, untested] =
            [ALLOWED, REFUTED, UNDECIDED, UNTESTED].map(|name| match stats.remove(name) {
                Some(Value::Array(list)) => list,
                _ => Vec::new(),
            });

        Self { allowed, refuted, undecided, untested }
    }

    fn proves(&self, level: &Level) -> bool {
        self.allowed.iter().any(|name| name == level.name)
    }

    fn put(self, stats: &mut Stats) {
        stats.insert(ALLOWED.to_owned(), self.allowed.into());
        stats.insert(REFUTED.to_owned(), self.refuted.into());

        for (name, list) in [(UNDECIDED, self.undecided), (UNTESTED, self.untested)] {
            stats.extend((!list.is_empty()).then(|| (name.to_owned(), list.into())));
        }
    }
}
