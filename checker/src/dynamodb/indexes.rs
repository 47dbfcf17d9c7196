//! The check `indexes`: secondary indexes against the writes to their table.
//!
//! An *entry* is an item as an index returns it. The *deadline* is when the run stops waiting for a global index. It is *bounded*
//! if the run limits the lag (`--max-lag`); otherwise the last read is marked as eventually consistent.
//!
//! A strong read of a local index reflects every write that was acknowledged before it, and may or may not show a concurrent
//! one. That is weaker than linearizability: the table may show a write before the index does. A global index may lag, but
//! shows only what was written, and must match the table once the writes have stopped.
//!
//! An entry that outlives its item is an `orphaned-index-entry`. An item whose index key changes may be missed or repeated
//! between pages. If it vanishes from a single page, that is a warning without `--strict-indexes`.

pub mod backfill;
mod cursor;
mod entries;
mod lag;
mod overtaken;
mod versions;

use std::collections::BTreeMap;

use serde_json::Value;

use super::deadline;
use crate::anomaly::dynamodb::{MISSING_INDEX_ENTRY, STALE_INDEX_ENTRY, VANISHED_INDEX_ENTRY};
use crate::finding::facts::dynamodb::DynamodbFacts;
use crate::finding::facts::dynamodb::index::{IndexFacts, IndexRule};
use crate::finding::wording::{listed, shown, when};
use crate::finding::{Finding, Narrator};
use crate::history::{History, INDEX_READ, Operation};
use crate::sensitivity::{AMID_WRITES, CONCURRENT, Sampled, Sensitivity, SensitivityPlan, tallies};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};
use cursor::Skip;
use entries::{Comparison, IndexRead, is_successful};
pub use lag::WithIndexEntries;
use versions::{Requirement, Versions};

/// The name of the local index. All others are global.
pub const LOCAL_INDEX: &str = "lsi";

/// The check of secondary indexes.
#[derive(Debug, Clone, Copy)]
pub struct Indexes {
    strict: bool,
}

/// Whether a successful index read names its index and lists pages of entries.
pub(crate) fn is_well_formed(read: &Operation<'_>) -> bool {
    IndexRead::new(read).is_some()
}

/// The table's contents over time: the versions of each item, by the item's key.
struct Table<'h>(BTreeMap<String, Versions<'h>>);

impl<'h> Table<'h> {
    fn new(history: &History<'h>) -> Result<Self, u64> {
        let items = history.by_key().into_iter().filter_map(|(key, operations)| Some((key?, operations)));
        items
            .map(|(key, operations)| Ok((key.to_string(), Versions::new(&operations)?)))
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// Compares an index read with the items of the partitions that it covers. Returns an item's key and the broken rule for
    /// each missing, outdated or doubled entry. `requirement` says which writes the index has to reflect.
    fn compare(&self, read: &IndexRead<'h>, requirement: Requirement) -> Vec<(&str, IndexRule)> {
        let mut prefixes: Vec<_> =
            read.partitions.iter().filter_map(Value::as_str).map(|pk| format!("{pk}/")).collect();
        if prefixes.is_empty() {
            prefixes.push(String::new());
        }
        let covered = prefixes.into_iter().flat_map(|prefix| {
            self.0.range(prefix.clone()..).take_while(move |(key, _)| key.starts_with(&prefix))
        });
        let differing = covered.flat_map(|(key, versions)| {
            let values = read.entries.get(key.as_str()).map_or(&[][..], Vec::as_slice);
            let found = Comparison { read, requirement, key, versions }.discrepancies(values);
            found.into_iter().map(move |rule| (key.as_str(), rule))
        });
        differing.collect()
    }
}

fn facts(read: &IndexRead<'_>, rule: IndexRule) -> IndexFacts {
    IndexFacts {
        rule,
        read: (&read.operation).into(),
        index: read.index.to_owned(),
        is_local: read.index == LOCAL_INDEX,
        is_eventual: read.operation.is_eventual(),
    }
}

/// Describes how the entry of `key` in `read` breaks `rule`, for use in a warning or an undecided result.
fn sentence(history: &History<'_>, read: &IndexRead<'_>, key: &str, rule: &IndexRule) -> String {
    facts(read, rule.clone()).explain(&Narrator::new(history.operations()), &format!("key {key}"))
}

/// Adds a finding that the entry of `key` in `read` breaks `rule`. Findings about the same write are merged.
fn report(findings: &mut Findings, read: &IndexRead<'_>, key: &str, rule: IndexRule) {
    let (name, cause) = (rule.name(), rule.states().first().map(|write| write.operation));
    let cited = rule.states().into_iter().filter_map(|state| state.operation.index());
    let ops = cited.chain([read.operation.index]).collect();
    let mut finding = Finding::new(name, Some(&key.into()), ops, DynamodbFacts::Index(facts(read, rule)));
    finding.cause = cause;
    findings.add(finding);
}

impl Indexes {
    /// Creates the check. With `strict`, an item that vanishes from a single page while its index key changes is a
    /// violation, not a warning.
    #[must_use]
    pub fn new(strict: bool) -> Self {
        Self { strict }
    }

    pub(super) fn find(self, history: &History<'_>, mut findings: Findings) -> Report {
        match Table::new(history) {
            Ok(table) => {
                let mut skipping = self.check_reads(history, &table, &mut findings);
                skipping.extend(check_convergence(history, &table, &mut findings));
                cursor::blame(history, &skipping).into_iter().for_each(|finding| findings.add(finding));
            }
            Err(index) => {
                findings.undecided(format!("event {index}: indexes need plain writes of unique integers"));
            }
        }
        findings.report()
    }

    /// Reports entries that no write explains in any successful index read, and compares each strong read of the local index
    /// with the acknowledged writes. Records stats and the warning about vanished entries. Returns the strong local reads that
    /// lack an entry.
    fn check_reads<'h>(
        self,
        history: &History<'h>,
        table: &Table<'h>,
        findings: &mut Findings,
    ) -> Vec<Skip<'h>> {
        let mut skipping = Vec::new();
        let (mut reads, mut single_pages, mut vanished, mut example) = (0_u64, 0_u64, 0_u64, None);
        for operation in history.operations().iter().filter(is_successful) {
            let Some(read) = IndexRead::new(operation) else {
                let index = operation.index;
                findings
                    .undecided(format!("event {index}: an index read needs `via` and pages of [key, value]"));
                continue;
            };
            reads += 1;
            for (key, values) in &read.entries {
                let phantoms =
                    values.iter().filter_map(|value| entries::phantom(&read, key, table.0.get(*key), value));
                phantoms.for_each(|found| report(findings, &read, key, found));
            }
            if read.index != LOCAL_INDEX || operation.is_eventual() {
                continue;
            }
            single_pages += u64::from(read.pages == 1);
            let differences = table.compare(&read, Requirement::Acknowledged);
            skipping.extend(Skip::of(&read, &differences));
            for (key, found) in differences {
                if found.name() == VANISHED_INDEX_ENTRY && !self.strict {
                    vanished += 1;
                    example.get_or_insert_with(|| sentence(history, &read, key, &found));
                } else {
                    report(findings, &read, key, found);
                }
            }
        }
        findings.stat("index_reads", reads);
        if let Some(example) = example {
            findings.stat("vanished_entries", vanished);
            findings.warning(format!(
                "warning: {VANISHED_INDEX_ENTRY}, {vanished} times in {single_pages} single-page queries \
                 (--strict-indexes makes this fail). {example}"
            ));
        }
        skipping
    }
}

/// The message for a global index whose last `read` still has `differences` from the table, by key. It calls an entry probably
/// lost if the index has applied later writes.
fn describe_deadline<'h>(
    history: &History<'h>,
    table: &Table<'h>,
    read: &IndexRead<'h>,
    differences: &[(&str, IndexRule)],
) -> String {
    let (subject, lacking) =
        (format!("global index {}", read.index), describe_lag(history, read, differences));
    match overtaken::describe(history, |key| table.0.get(key), read, differences) {
        Some(lost) => {
            let when = when(&read.operation, true);
            format!("{subject} had not caught up at the deadline {when}. {lost} {lacking}")
        }
        None => deadline::missed(&subject, &read.operation, &lacking),
    }
}

/// Names the entries in which a global index differs from the table, and describes the first.
fn describe_lag(history: &History<'_>, read: &IndexRead<'_>, differences: &[(&str, IndexRule)]) -> String {
    let names: Vec<_> = differences.iter().map(|(key, found)| format!("{key} ({})", found.name())).collect();
    let first =
        differences.first().map(|(key, found)| sentence(history, read, key, found)).unwrap_or_default();
    format!("Differing entries ({}): {}. {first}", names.len(), listed(&names))
}

/// Checks that each global index matches the table after the last write. A difference is a violation only in a read
/// that is not marked eventual, which is the read at a bounded deadline. Without such a read, an index that is not seen to match
/// is reported as undecided or not tested. Returns the reads at a bounded deadline that lack an entry.
fn check_convergence<'h>(history: &History<'h>, table: &Table<'h>, findings: &mut Findings) -> Vec<Skip<'h>> {
    let (operations, mut skipping) = (history.operations(), Vec::new());
    let writes = operations.iter().filter(|operation| operation.f() == "write");
    let quiet = writes.map(|write| write.ret.unwrap_or(write.call)).max().unwrap_or(0);
    let mut by_index: BTreeMap<&str, Vec<&Operation<'h>>> = BTreeMap::new();
    for read in operations.iter().filter(|read| read.f() == INDEX_READ && read.via() != Some(LOCAL_INDEX)) {
        by_index.entry(read.via().unwrap_or_default()).or_default().push(read);
    }
    for (index, reads) in by_index {
        let due = reads.iter().copied().filter(|read| !read.is_eventual());
        let mut is_decided = false;
        for read in due.filter(is_successful).filter_map(IndexRead::new) {
            is_decided |= read.operation.call > quiet;
            let differences = table.compare(&read, Requirement::Observed);
            skipping.extend(Skip::of(&read, &differences));
            for (key, found) in differences {
                report(findings, &read, key, found);
            }
        }
        let last = reads
            .iter()
            .copied()
            .rfind(is_successful)
            .filter(|read| read.call > quiet)
            .and_then(IndexRead::new);
        let differences = last
            .filter(|read| !is_decided && read.partitions.is_empty())
            .map(|read| (table.compare(&read, Requirement::Observed), read));
        if is_decided || differences.as_ref().is_some_and(|(found, _)| found.is_empty()) {
            continue;
        }
        let is_final = |read: &&Operation<'_>| !read.is_eventual() || deadline::is_unbounded(read);
        match reads.iter().copied().rfind(is_final).filter(|read| !read.was_capped()) {
            Some(read) if is_successful(&read) => {
                findings.undecided(match differences {
                    Some((found, last)) => describe_deadline(history, table, &last, &found),
                    None => deadline::missed(&format!("global index {index}"), read, ""),
                });
            }
            Some(read) => {
                findings
                    .undecided(format!("the final read of index {index} failed: {}", shown(read.error())));
            }
            None => {
                findings.not_tested(format!("the convergence of index {index}, because the run ended first"));
            }
        }
    }
    skipping
}

impl Check for Indexes {
    fn name(&self) -> &'static str {
        "indexes"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, interim: &Interim<'_>) -> Report {
        interim.features.get_or_init(|| backfill::support(history));
        let mut report = self.find(history, Findings::new());
        report.notes.extend(backfill::note(history));
        report
    }

    /// Measures how many mutations the check detects. Each drops an entry of the local index, or replaces it with the previous
    /// version.
    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        let table = Table::new(history).ok()?;
        let local =
            history.operations().iter().filter(is_successful).filter(|read| read.via() == Some(LOCAL_INDEX));
        let reads: Vec<_> = local.filter_map(IndexRead::new).collect();
        let mut by_kind: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for read in &reads {
            for (key, values) in &read.entries {
                let Some((versions, value)) = table.0.get(*key).zip(values[0].as_i64()) else { continue };
                let suffix = if versions.is_written_during(&read.operation) { AMID_WRITES } else { "" };
                let older = versions.before(value).and_then(|version| version.value).map(Value::from);
                for (kind, entry) in [(MISSING_INDEX_ENTRY, None)]
                    .into_iter()
                    .chain(older.map(|old| (STALE_INDEX_ENTRY, Some(old))))
                {
                    let comparison =
                        Comparison { read, requirement: Requirement::Acknowledged, key, versions };
                    by_kind.entry(format!("{kind}{suffix}")).or_default().push((comparison, entry));
                }
            }
        }
        let kinds = by_kind.iter().map(|(name, mutations)| Sampled::of(name, mutations, plan)).collect();
        let kinds = tallies(kinds, plan, |(comparison, entry)| {
            let Comparison { read, key, versions, .. } = *comparison;
            let phantom = entry.as_ref().and_then(|value| entries::phantom(read, key, Some(versions), value));
            let found = phantom.or_else(|| comparison.discrepancies(entry.as_ref().as_slice()).pop());
            found
                .filter(|found| self.strict || found.name() != VANISHED_INDEX_ENTRY)
                .map(drop)
                .ok_or(&CONCURRENT)
        });
        Some(Sensitivity { kinds })
    }
}
