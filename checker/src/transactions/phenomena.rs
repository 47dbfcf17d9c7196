//! Isolation levels, defined by the phenomena that they forbid and the order that they respect.
//!
//! A dependency cycle proves that no serial order explains the results. Adya ("Weak Consistency", 1999) and Elle (Kingsbury
//! and Alvaro, VLDB 2020) classify cycles by their anti-dependencies; each phenomenon here is a special case of all that
//! follow it. A cycle may also need session or real-time edges, which only stronger levels respect. So a level is a pair:
//! the mildest phenomenon that it forbids, and an order.
//!
//! `dynamodb-region` is serializability with real time between transactions that share an item. Elle has no equivalent.
//! The suffixes `-process`, `-key-realtime` and `-realtime` name the order that closes a cycle. The check's `stats` list
//! each level as `refuted`, `allowed` or `undecided`, and name those that the history could not have violated.
//!
//! To name a cycle, read this module and `diagnosis/proof.rs`.

use super::graph::Relation;
use crate::anomaly;

/// A class of dependency cycles, the most severe first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phenomenon {
    /// Only write-write dependencies (G0).
    DirtyWrite,
    /// Write-write and write-read dependencies (G1c).
    CircularInformation,
    /// One transaction observed only some of another's writes.
    FracturedRead,
    /// Write-read dependencies, session order and one anti-dependency.
    MissedCause,
    /// One anti-dependency (G-single).
    Single,
    /// Several anti-dependencies, none of them adjacent (G-nonadjacent).
    Nonadjacent,
    /// Any dependencies (G2-item).
    Any,
}

impl Phenomenon {
    /// All phenomena, the most severe first.
    pub(crate) const ALL: [Self; 7] = [
        Self::DirtyWrite,
        Self::CircularInformation,
        Self::FracturedRead,
        Self::MissedCause,
        Self::Single,
        Self::Nonadjacent,
        Self::Any,
    ];
}

/// The order that transactions must respect in addition to their data dependencies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Within {
    /// None.
    Nothing,
    /// Each client's session order.
    Sessions,
    /// Real time, for transactions that have an item in common.
    Items,
    /// Real time.
    RealTime,
}

impl Within {
    /// All orders, weaker ones before those that include them.
    pub(crate) const ALL: [Self; 4] = [Self::Nothing, Self::Sessions, Self::Items, Self::RealTime];

    /// Whether respecting `self` implies respecting `other`.
    pub(crate) fn includes(self, other: Self) -> bool {
        other == Self::Nothing || self == other || self == Self::RealTime
    }

    /// The kind of dependency-graph edge that this order adds; `None` for `Nothing`.
    pub(crate) fn relation(self) -> Option<Relation> {
        match self {
            Self::Nothing => None,
            Self::Sessions => Some(Relation::Session),
            Self::Items => Some(Relation::Item),
            Self::RealTime => Some(Relation::RealTime),
        }
    }
}

/// A consistency model of transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Level {
    /// Its name after `--promise`.
    pub name: &'static str,
    /// The mildest phenomenon that it forbids. It also forbids all more severe ones.
    pub forbids: Phenomenon,
    /// The order that it respects.
    pub within: Within,
}

impl Level {
    /// Whether this level forbids a cycle of the class `phenomenon` that needs edges of the order `within`.
    pub(crate) fn is_refuted_by(&self, phenomenon: Phenomenon, within: Within) -> bool {
        self.strength().includes(Strength(phenomenon, within))
    }

    /// Whether a transaction must see the writes to its keys that completed before it began.
    pub(crate) fn forbids_stale_reads(&self) -> bool {
        self.strength().includes(Strength::STALE_READ)
    }

    pub(crate) fn strength(&self) -> Strength {
        Strength(self.forbids, self.within)
    }
}

/// A level that need not have a name: the mildest phenomenon that it forbids, and the order that it respects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Strength(pub(crate) Phenomenon, pub(crate) Within);

impl Strength {
    /// The weakest level that forbids a stale read.
    pub(crate) const STALE_READ: Self = Self(Phenomenon::Single, Within::Items);

    /// The weakest level that forbids a lost update.
    pub(crate) const LOST_UPDATE: Self = Self(Phenomenon::Single, Within::Nothing);

    /// The anomaly name of the mildest cycles that violate this level, such as `G-single-realtime`.
    pub(crate) fn name(self) -> &'static str {
        let names: [&str; 4] = match self.0 {
            Phenomenon::DirtyWrite => anomaly::G0,
            Phenomenon::CircularInformation => anomaly::G1C,
            Phenomenon::FracturedRead => [anomaly::FRACTURED_READ; 4],
            Phenomenon::MissedCause => [anomaly::CAUSALITY_VIOLATED; 4],
            Phenomenon::Single => anomaly::G_SINGLE,
            Phenomenon::Nonadjacent => anomaly::G_NONADJACENT,
            Phenomenon::Any => anomaly::G2_ITEM,
        };
        names[self.1 as usize]
    }

    /// Whether a history that satisfies `self` satisfies `other`.
    pub(crate) fn includes(self, other: Self) -> bool {
        other.0 <= self.0 && self.1.includes(other.1)
    }
}

const fn level(name: &'static str, forbids: Phenomenon, within: Within) -> Level {
    Level { name, forbids, within }
}

/// All levels, weaker ones before those that include them.
pub const LEVELS: &[Level] = &[
    level("read-uncommitted", Phenomenon::DirtyWrite, Within::Nothing),
    level("strong-session-read-uncommitted", Phenomenon::DirtyWrite, Within::Sessions),
    level("strong-read-uncommitted", Phenomenon::DirtyWrite, Within::RealTime),
    level("read-committed", Phenomenon::CircularInformation, Within::Nothing),
    level("strong-session-read-committed", Phenomenon::CircularInformation, Within::Sessions),
    level("strong-read-committed", Phenomenon::CircularInformation, Within::RealTime),
    level("read-atomic", Phenomenon::FracturedRead, Within::Nothing),
    level("causal", Phenomenon::MissedCause, Within::Sessions),
    level("snapshot-isolation", Phenomenon::Nonadjacent, Within::Nothing),
    level("strong-session-snapshot-isolation", Phenomenon::Nonadjacent, Within::Sessions),
    level("strong-snapshot-isolation", Phenomenon::Nonadjacent, Within::RealTime),
    level("serializable", Phenomenon::Any, Within::Nothing),
    level("strong-session-serializable", Phenomenon::Any, Within::Sessions),
    level("dynamodb-region", Phenomenon::Any, Within::Items),
    level("strict-serializable", Phenomenon::Any, Within::RealTime),
];

/// The isolation level with this `--promise` name; `None` if there is none.
#[must_use]
pub fn find(name: &str) -> Option<&'static Level> {
    LEVELS.iter().find(|level| level.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_come_after_those_that_they_include() {
        for (at, level) in LEVELS.iter().enumerate() {
            for stronger in &LEVELS[..at] {
                let includes = level.forbids <= stronger.forbids && stronger.within.includes(level.within);
                assert!(!includes, "{} includes {} and comes before it", stronger.name, level.name);
            }
        }
    }

    #[test]
    fn a_level_is_refuted_by_what_is_worse_and_by_no_order_that_it_does_not_keep() {
        let snapshot = find("snapshot-isolation").unwrap();
        assert!(snapshot.is_refuted_by(Phenomenon::Single, Within::Nothing));
        assert!(!snapshot.is_refuted_by(Phenomenon::Any, Within::Nothing), "write skew");
        assert!(!snapshot.is_refuted_by(Phenomenon::Single, Within::RealTime), "a stale snapshot");
        let region = find("dynamodb-region").unwrap();
        assert!(region.is_refuted_by(Phenomenon::Any, Within::Items));
        assert!(
            !region.is_refuted_by(Phenomenon::DirtyWrite, Within::Sessions),
            "clients without an item in common"
        );
    }
}
