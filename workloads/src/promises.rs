//! Maps a store's replication mode, settings and faults to the strongest consistency model that it promises each workload.
//!
//! Violating a model that a system never promised proves nothing, so `--promise` defaults to the model that it does promise. The first row of
//! [`PROMISES`] that applies decides; if it promises nothing, the user must name a model. [`GUARANTEES`] says which of
//! the four session guarantees the quorum mode gives, and why it lacks the others.
//!
//! Rows state only what follows from a store's design. Measurements belong in reports.

mod guarantees;

use std::collections::BTreeMap;

use growler_checker::history::Rules;
use serde::Serialize;

use crate::builtin::WORKLOADS;
use crate::descriptor::Descriptor;
use crate::descriptor::promised::{CONVERGES, LINEARIZABLE, NO_HINT, NO_REPAIR, ONE_REGION};
pub use crate::descriptor::promised::{Row, When};
pub use guarantees::{GUARANTEES, Guarantee, GuaranteeRow};

/// What is tested, as far as promises go.
#[derive(Debug, Clone, Copy)]
pub struct System<'a> {
    /// Replication mode of the bundled store. None: endpoints.
    pub store: Option<&'a str>,
    /// All its settings.
    pub settings: &'a BTreeMap<String, String>,
    /// The kinds of fault of the run, with `kill` and `clock` if another kind implies them.
    pub faults: &'a [String],
}

/// The rows of a workload that is not built in.
const GENERAL: [Row; 5] = [LINEARIZABLE, NO_REPAIR, NO_HINT, CONVERGES, ONE_REGION];

/// What is promised: the rows of each descriptor, and then the general ones. The first row that applies decides.
pub(crate) const PROMISES: &[Row] = &rows::<{ count_rows() }>();

const fn own_rows(workload: &Descriptor) -> &'static [Row] {
    match &workload.dynamodb {
        Some(binding) => binding.promised,
        None => &[],
    }
}

const fn count_rows() -> usize {
    let (mut count, mut rest) = (GENERAL.len(), WORKLOADS);
    while let [workload, others @ ..] = rest {
        count += own_rows(workload).len();
        rest = others;
    }
    count
}

const fn rows<const N: usize>() -> [Row; N] {
    let (mut rows, mut filled, mut rest) = ([ONE_REGION; N], 0, WORKLOADS);
    while let [workload, others @ ..] = rest {
        let mut own = own_rows(workload);
        while let [row, later @ ..] = own {
            rows[filled] = Row { workloads: std::slice::from_ref(&workload.name), ..*row };
            filled += 1;
            own = later;
        }
        rest = others;
    }
    rows.split_at_mut(filled).1.copy_from_slice(&GENERAL);
    rows
}

impl System<'_> {
    /// What a setting is; nothing, where the store has none of this name.
    fn setting(&self, name: &str) -> &str {
        self.settings.get(name).map(String::as_str).unwrap_or_default()
    }

    fn number(&self, name: &str) -> u32 {
        self.setting(name).parse().unwrap_or_default()
    }

    /// Whether a part of a row's condition holds.
    #[must_use]
    pub fn has(&self, when: When) -> bool {
        let (n, r, w) = (self.number("n"), self.number("r"), self.number("w"));
        let injected = |fault: &str| self.faults.iter().any(|kind| kind == fault);
        match when {
            When::Set(name, value) => self.setting(name) == value,
            When::Overlap => r + w > n,
            When::NoOverlap => r + w <= n,
            When::ReadsAll => r >= n,
            When::WritesAll => w >= n,
            When::Fault(fault) => injected(fault),
            When::No(fault) => !injected(fault),
            When::Faults => !self.faults.is_empty(),
        }
    }

    fn all(&self, when: &[When]) -> bool {
        when.iter().all(|when| self.has(*when))
    }

    /// The properties of this system that checks rely on.
    #[must_use]
    pub fn rules(&self) -> Rules {
        let quorum = self.store == Some("quorum");
        Rules { lww: quorum && self.has(When::Set("resolve", "lww")), ordered_writes: !quorum }
    }

    /// The row that says what this system promises to a workload.
    #[must_use]
    pub fn promise(&self, workload: &str) -> &'static Row {
        const LAST: &Row = &PROMISES[PROMISES.len() - 1];
        let applies = |row: &&Row| row.store == self.store && row.is_for(workload) && self.all(row.when);
        PROMISES.iter().find(applies).unwrap_or(LAST)
    }
}

impl Row {
    fn is_for(&self, workload: &str) -> bool {
        self.workloads.is_empty() || self.workloads.contains(&workload)
    }
}

impl std::fmt::Display for When {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Set(name, value) => write!(f, "{name}={value}"),
            Self::Overlap => f.write_str("r+w>n"),
            Self::NoOverlap => f.write_str("r+w≤n"),
            Self::ReadsAll => f.write_str("r=n"),
            Self::WritesAll => f.write_str("w=n"),
            Self::Fault(fault) => write!(f, "with {fault} faults"),
            Self::No(fault) => write!(f, "without {fault} faults"),
            Self::Faults => f.write_str("with faults"),
        }
    }
}

/// A condition in words; nothing where there is none.
fn words(when: &[When]) -> String {
    when.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// One row of [`PROMISES`] or [`GUARANTEES`], as `growler list workloads` shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Listed {
    /// The system: a style, or `endpoint`.
    pub system: &'static str,
    /// When.
    pub when: String,
    /// What is promised; `nothing`.
    pub promise: &'static str,
    /// Why.
    pub why: &'static str,
}

/// What a workload may promise on which system, row by row. The first that applies counts.
#[must_use]
pub fn of_workload(workload: &str, stores: &[&str]) -> Vec<Listed> {
    let runs = |row: &&Row| row.store.is_none_or(|store| stores.contains(&store)) && row.is_for(workload);
    let mut listed: Vec<Listed> = Vec::new();
    for row in PROMISES.iter().filter(runs) {
        let system = row.store.unwrap_or("endpoint");
        // What comes after a row without a condition never counts.
        if !listed.iter().any(|earlier| earlier.system == system && earlier.when.is_empty()) {
            let promise = row.promise.unwrap_or("nothing");
            listed.push(Listed { system, when: words(row.when), promise, why: row.why });
        }
    }
    listed
}

/// Which session guarantees the quorum mode gives, row by row. Of each guarantee the first row that applies
/// counts.
#[must_use]
pub fn of_sessions() -> Vec<Listed> {
    let listed = |row: &GuaranteeRow| {
        let promise = if row.holds { row.guarantee.name() } else { row.guarantee.name_of_absence() };
        Listed { system: "quorum", when: words(row.when), promise, why: row.why }
    };
    GUARANTEES.iter().map(listed).collect()
}

#[cfg(test)]
mod tests;
