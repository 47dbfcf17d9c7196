//! The planted bugs: mistakes that real replicated stores have made, to show that the harness finds them.
//!
//! Every bug is always compiled in, and has no effect unless a node is started with its name. Its code is where the real bug
//! would be, behind [`Bugs::has`]. The catalogue gives the anomalies that each must cause, the options of `growler test`
//! under which it does, and those under which it must not: without its fault, or where its mechanism is unused.

mod catalogue;

use std::fmt;
use std::str::FromStr;

use serde::Serialize;

use self::catalogue::CATALOGUE;

/// A planted bug. [`Bug::info`] describes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    AckBeforeQuorum,
    StaleLeaderRead,
    NoFsync,
    NoReplay,
    ConditionIgnored,
    SplitBrain,
    LeaseOnWallClock,
    DeletedComesBack,
    DecidedEarly,
    ImageReadApart,
    HintDropped,
    HintToWrongNode,
    ReadRepairOverwrites,
    PlainVersionVectors,
    VectorPrunedEarly,
    SiblingsCollapsed,
    TombstoneCollectedEarly,
    MerkleRangeSkipped,
    DuplicatesCounted,
    AcknowledgedBeforeW,
    NeverHandsBack,
    NodeBeforeTime,
    TrustsItsClock,
    LocalIndexApart,
    IndexForgetsOnFailover,
    IndexEntryStays,
    IndexOvertaken,
    StreamRecordLost,
    ExpiresRenewed,
    TornTransaction,
    TornRead,
    PresumedCancelled,
    TransactionRepeated,
    CheckNotHeld,
    CancelledLeaves,
    TokenLostOnFailover,
    TokenSeenLate,
    OldAfterCommit,
    ThrottledApplied,
    AddNotAtomic,
    UpdateInHalves,
    PageSkipsOne,
    SilenceNotNoticed,
    AnswersMixedUp,
    ThrottlesAllTables,
    RejectionsCharged,
    ForwarderResends,
    ZonesIgnored,
    ReplicaNotReplaced,
    RemovedReplicaReads,
    CatchUpSkipped,
    SplitLosesWrites,
    SplitForgetsTokens,
    SplitDropsIndexUpdates,
    SplitTruncatesShard,
    RangeDroppedEarly,
    LeavesBeforeHandoff,
    ReplicationCursorSkips,
    RegionsBreakTiesDifferently,
    RegionTombstoneDropped,
    OldWriteEchoes,
    StrongReadStaysLocal,
    RestoreMissesTail,
    RestoreTearsTransaction,
    RestoreSkipsIndex,
    UpdateReadsOwnWrites,
    ParenthesesIgnored,
    FilterBeforeLimit,
    NegativeKeysReversed,
    NestedUpdateNotAtomic,
    SetsReplayedAsLists,
}

/// What the catalogue says about a bug.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct BugInfo {
    /// The bug.
    #[serde(skip)]
    pub bug: Bug,
    /// Its name on the command line.
    pub name: &'static str,
    /// What it does, in a sentence.
    pub about: &'static str,
    /// The replication modes that have it.
    pub stores: &'static [&'static str],
    /// At least one of these anomalies appears, and no other. They are all that complete checks of ten seeds found. Empty
    /// while no workload exercises the bug.
    pub expect: &'static [&'static str],
    /// Arguments of `growler test` under which it shows, beside `--store` with one of `stores`.
    pub options: &'static [&'static str],
    /// Arguments of `growler test` under which it must not show: the run passes. The same as `options`, but
    /// without the faults that the bug needs, or with what it breaks switched off or not asked for.
    pub quiet: &'static [&'static str],
}

/// All planted bugs.
#[must_use]
pub fn catalogue() -> &'static [BugInfo] {
    &CATALOGUE
}

impl Bug {
    /// The bugs that replace how a leader proposes and reads. At most one can be enabled.
    pub(crate) const OF_LEADERS: [Self; 8] = [
        Self::AckBeforeQuorum,
        Self::StaleLeaderRead,
        Self::SplitBrain,
        Self::LeaseOnWallClock,
        Self::DecidedEarly,
        Self::AddNotAtomic,
        Self::UpdateInHalves,
        Self::NestedUpdateNotAtomic,
    ];

    fn replaces_proposals(self) -> bool {
        Self::OF_LEADERS.contains(&self)
    }

    /// The bug's entry in the catalogue.
    #[must_use]
    pub fn info(self) -> &'static BugInfo {
        let position = CATALOGUE.iter().position(|info| info.bug == self).unwrap_or_default();
        &CATALOGUE[position]
    }
}

impl fmt::Display for Bug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.info().name)
    }
}

/// There is no bug of this name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no planted bug is called `{0}`: `growler list bugs` names them")]
pub struct UnknownBug(pub String);

impl FromStr for Bug {
    type Err = UnknownBug;

    fn from_str(name: &str) -> Result<Self, UnknownBug> {
        let info = CATALOGUE.iter().find(|info| info.name == name);
        info.map(|info| info.bug).ok_or_else(|| UnknownBug(name.to_owned()))
    }
}

/// The bugs enabled on a node, one bit each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bugs(u128);

impl Bugs {
    /// A healthy node.
    pub const NONE: Self = Self(0);

    /// A node with this bug.
    #[must_use]
    pub const fn with(bug: Bug) -> Self {
        Self::NONE.and(bug)
    }

    /// The same with one bug more.
    #[must_use]
    pub const fn and(self, bug: Bug) -> Self {
        Self(self.0 | 1 << bug as u32)
    }

    /// Whether this bug is on.
    #[must_use]
    pub const fn has(self, bug: Bug) -> bool {
        self.0 >> bug as u32 & 1 == 1
    }
}

/// Two bugs that one store cannot have at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the planted bugs `{one}` and `{other}` exclude each other: {why}")]
pub struct Exclusive {
    /// The one.
    pub one: Bug,
    /// The other.
    pub other: Bug,
    /// Why not both.
    pub why: &'static str,
}

/// Whether one store can have all of these bugs, and a run can show them.
///
/// # Errors
/// The first two that exclude each other.
pub fn together(bugs: &[Bug]) -> Result<(), Exclusive> {
    for (at, &one) in bugs.iter().enumerate() {
        for &other in &bugs[at + 1..] {
            let (a, b) = (one.info(), other.info());
            let why = if !a.stores.iter().any(|store| b.stores.contains(store)) {
                "no style of the store has both"
            } else if one.replaces_proposals() && other.replaces_proposals() {
                "both take the place of how a leader proposes and reads"
            } else if settings(a.options)
                .any(|(name, value)| settings(b.options).any(|(n, v)| n == name && v != value))
            {
                "they show under different options"
            } else {
                continue;
            };
            return Err(Exclusive { one, other, why });
        }
    }
    Ok(())
}

/// The options that can have only one value, with each `--set` under its own name. Faults accumulate.
fn settings(options: &'static [&'static str]) -> impl Iterator<Item = (&'static str, &'static str)> {
    let pairs = options.chunks(2).filter_map(|pair| Some((*pair.first()?, *pair.get(1)?)));
    let adds_up = |name: &str| ["--faults", "--allow"].contains(&name);
    pairs.filter(move |(name, _)| !adds_up(name)).map(|(name, value)| {
        if name == "--set" { value.split_once('=').unwrap_or((value, "")) } else { (name, value) }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_is_in_the_catalogue_once_and_found_by_its_name() {
        for info in catalogue() {
            assert_eq!(info.name.parse(), Ok(info.bug));
            assert_eq!(info.bug.info().name, info.name);
            assert_eq!(CATALOGUE.iter().filter(|other| other.bug == info.bug).count(), 1);
            assert_ne!(info.options, info.quiet, "{} cannot both show and not", info.name);
        }
        assert!("no-such-bug".parse::<Bug>().is_err());
    }

    #[test]
    fn bugs_are_planted_together_unless_they_exclude_each_other() {
        let bugs = Bugs::with(Bug::NoFsync).and(Bug::TrustsItsClock);
        let on: Vec<Bug> = CATALOGUE.iter().map(|info| info.bug).filter(|bug| bugs.has(*bug)).collect();
        assert_eq!(on, [Bug::NoFsync, Bug::TrustsItsClock]);
        let excluded = |bugs: &[Bug]| together(bugs).err().map(|why| (why.one, why.other));
        assert_eq!(excluded(&[Bug::ImageReadApart, Bug::StaleLeaderRead, Bug::NoFsync]), None);
        for (one, other) in [
            (Bug::ImageReadApart, Bug::HintDropped),
            (Bug::SplitBrain, Bug::AckBeforeQuorum),
            (Bug::ConditionIgnored, Bug::ImageReadApart),
        ] {
            assert_eq!(excluded(&[one, other]), Some((one, other)));
        }
    }
}
