//! Turns the faults that the sweeps of the `transfers` check found into findings.
//!
//! The bounds are then checked again with those faults assumed, so that only the violations that they do not explain
//! remain.
//!
//! A *sweep* searches for an order of the transfers and reads (a *problem*). A *fault* is a read that fits none, with its
//! explanation. It is *lasting* if a faulty transfer explains it and the following reads show that too. A *suspect* is a
//! transfer that may be at fault. A balance's *bounds* are the least and the most that the acknowledged and the possible
//! transfers allow.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::bounds::{Bounds, OutOfBounds};
use super::lag::operation_of;
use super::problem::Problem;
use super::sweep::{End, Fault, Swept};
use super::symptom::Symptom;
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;
use crate::finding::absence::{Absence, Course};
use crate::finding::cause::{Cause, Evidence, MissedWrite, Persistence, causes};
use crate::finding::details::Suspect;
use crate::finding::facts::bank::{Balance, BankFacts, Reading};
use crate::finding::{Finding, Op};
use crate::history::Operation;
use crate::invariants::bank::{Balances, Transfer};
use crate::verdict::collector::Findings;

/// The most balances that a finding quotes.
const QUOTED: usize = 2;
/// The most transfers that a finding lists as suspects.
const SUSPECTS: usize = 6;

/// A fault that a sweep found, with its read resolved from an index in the problem to an operation of the history.
struct Found<'a, 'h> {
    read: Operation<'h>,
    /// The account, if a per-account search found the fault. `None` for the search over all accounts.
    account: Option<&'a str>,
    symptom: Symptom<'h>,
    is_proven: bool,
    /// The index of the operation at fault.
    culprit: u64,
    /// The number of reads that show it.
    count: usize,
    absence: Option<Absence>,
}

/// Where a sweep ended early.
#[derive(Clone, Copy)]
struct EarlyEnd<'a, 'h> {
    read: Operation<'h>,
    account: Option<&'a str>,
    end: End,
    absence: Option<Absence>,
}

pub(super) struct Causes<'a, 'h> {
    initial: &'a Balances,
    /// The transfers that did not fail, and the strong reads, by invocation.
    transfers: &'a [Transfer<'h>],
    reads: &'a [&'a Operation<'h>],
    found: Vec<Found<'a, 'h>>,
    /// The history indexes of the reads that are excluded because a fault explains them. With an account, only that
    /// balance is excluded.
    left_out: BTreeSet<(u64, Option<&'a str>)>,
    rest: Option<EarlyEnd<'a, 'h>>,
    /// The first read that a search refuted, with the account if it searched that one alone.
    refuted: Option<(Operation<'h>, Option<&'a str>)>,
}

impl<'a, 'h> Causes<'a, 'h> {
    pub(super) fn new(
        initial: &'a Balances,
        transfers: &'a [Transfer<'h>],
        reads: &'a [&'a Operation<'h>],
    ) -> Self {
        Self {
            initial,
            transfers,
            reads,
            found: Vec::new(),
            left_out: BTreeSet::new(),
            rest: None,
            refuted: None,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.found.is_empty() && self.rest.is_none() && self.refuted.is_none()
    }

    /// Records the result of a sweep of `problem`, which covers `account` alone or, with `None`, all accounts: its faults, its
    /// first read without an order, and where it ended early. The read of each fault that is not lasting is excluded from later
    /// searches.
    pub(super) fn add(&mut self, problem: &Problem<'h>, account: Option<&'a str>, swept: Swept<'h>) {
        let Swept { faults, end, refuted, absence: lasting } = swept;
        let operation = |read: usize| problem.reads[read].operation;
        self.refuted = self.refuted.or(refuted.map(|read| (operation(read), account)));

        for Fault { read, symptom, is_proven, .. } in faults {
            let read = operation(read);
            let culprit = match symptom {
                Symptom::OldState { first, .. } => operation(first).index,
                _ => symptom.transfer().unwrap_or(read.index),
            };

            let mut count = 1;
            if let Symptom::Lasting { until, .. } = symptom {
                let during = read.ret..until.map_or(Some(usize::MAX), |until| operation(until).ret);
                count = problem.reads.iter().filter(|other| during.contains(&Some(other.ret))).count();
            } else {
                self.left_out.insert((read.index, account));
            }
            let absence = match symptom {
                Symptom::OldState { missed: Some(missed), persistence: Persistence::Temporary, .. } => {
                    operation_of(missed, self.transfers).map(|missed| Absence::temporary(missed, &read))
                }
                _ => lasting,
            };
            self.found.push(Found { read, account, symptom, is_proven, culprit, count, absence });
        }
        if let End::Unexplained { read, .. } | End::Stopped(read) = end {
            self.rest = Some(EarlyEnd { read: operation(read), account, end, absence: lasting });
        }
    }

    /// The search problem for one account, with the faults found so far assumed and the reads that they explain
    /// excluded.
    pub(super) fn problem_of(&self, account: &str) -> Problem<'h> {
        let reads: Vec<_> = self.reads.iter().copied().filter(|read| self.counts(read, account)).collect();
        Problem::new(
            &[account],
            self.initial,
            &self.with_faults(None, usize::MAX, |name| name == account),
            &reads,
        )
    }

    /// The transfers, plus assumed transfers that model the lasting faults, and the reads of which no fault has excluded any
    /// balance.
    pub(super) fn remainder(&self) -> (Vec<Transfer<'h>>, Vec<&'a Operation<'h>>) {
        let excluded: BTreeSet<u64> = self.left_out.iter().map(|&(read, _)| read).collect();
        let reads = self.reads.iter().copied().filter(|read| !excluded.contains(&read.index));
        (self.with_faults(None, usize::MAX, |_| true), reads.collect())
    }

    /// Whether a read's balance of this account is still checked, because no fault has excluded it.
    fn counts(&self, read: &Operation<'_>, account: &str) -> bool {
        [None, Some(account)].iter().all(|&account| !self.left_out.contains(&(read.index, account)))
    }

    /// The transfers that touch an account for which `wanted` is true, plus assumed transfers that model the lasting faults,
    /// sorted by invocation. A fault that ends also gets its reversal. `except` is the index in `found` of a fault to leave out.
    /// Real transfers that began after the position `end` are left out too.
    fn with_faults(
        &self,
        except: Option<usize>,
        end: usize,
        wanted: impl Fn(&str) -> bool,
    ) -> Vec<Transfer<'h>> {
        let is_wanted = |transfer: &&Transfer<'h>| wanted(&transfer.from) || wanted(&transfer.to);
        let mut transfers: Vec<_> = self
            .transfers
            .iter()
            .take_while(|it| it.operation.call <= end)
            .filter(is_wanted)
            .cloned()
            .collect();
        for (_, found) in self.found.iter().enumerate().filter(|&(at, _)| Some(at) != except) {
            if let Symptom::Lasting { suspects, until } = &found.symptom {
                transfers.push(suspects[0].effect.clone());
                transfers.extend(until.map(|_| suspects[0].effect.reversed()));
            }
        }
        transfers.index_sort_by_key(|transfer| transfer.operation.call);
        transfers
    }

    /// Reports the faults that the search or the bounds prove. Unproven faults and unexplained reads make the rest
    /// `unknown`. `wrong` holds the balances that are outside their bounds when none of these faults is assumed.
    pub(super) fn report(&self, wrong: &[OutOfBounds<'h>], findings: &mut Findings) {
        let transfers = self.with_faults(None, usize::MAX, |_| true);
        let all =
            Bounds::check(self.initial, &transfers, self.reads, |read, account| self.counts(read, account))
                .wrong;
        let remaining: Vec<_> =
            all.iter().copied().filter(|wrong| self.counts(&wrong.read, wrong.account)).collect();
        let mut by_read: BTreeMap<u64, Vec<OutOfBounds<'h>>> = BTreeMap::new();
        all.into_iter().for_each(|one| by_read.entry(one.read.index).or_default().push(one));
        let (before, mut unproven, mut counted) = (findings.count(), BTreeMap::new(), BTreeSet::new());
        let losses = self.losses(&by_read);
        let anyway: FxHashSet<_> = remaining.iter().map(|wrong| (wrong.read.index, wrong.account)).collect();
        for (at, found) in self.found.iter().enumerate() {
            let found = losses.get(&at).unwrap_or(found);
            let proof = match &found.symptom {
                Symptom::Lasting { suspects, .. } => self.proof_of(at, &suspects[0].effect, &anyway),
                _ => by_read.get(&found.read.index).cloned().unwrap_or_default(),
            };
            let finding = self.finding(found, &proof);
            let name = finding.name().to_owned();
            if !found.is_proven && proof.is_empty() {
                unproven.entry(name).or_insert(found.read.index);
            } else if counted.insert((name, found.read.index, found.count)) {
                findings.add(finding);
            }
        }
        // Report the remaining violations of the bounds, unless a sweep ended early after a lasting fault. In that case
        // the rest is only `unknown`.
        let is_lasting = |found: &Found<'_, '_>| matches!(found.symptom, Symptom::Lasting { .. });
        let is_reported = findings.count() > before;
        if !is_reported || self.rest.is_none() || !self.found.iter().any(is_lasting) {
            let wrong = if is_reported || !remaining.is_empty() { &remaining } else { wrong };
            self.report_rest(wrong, is_reported, findings);
        }
        let rest = self.rest.map(|rest| rest.read.index).or(remaining.first().map(|wrong| wrong.read.index));
        let unproven = unproven.into_iter().filter(|(name, _)| !findings.has(name)).map(|(_, read)| read);
        if let Some(read) = unproven.chain(rest).min() {
            findings.undecided(format!(
                "the search found no order of the transfers and no single fault that explains the read at event {read}, so \
                 the reads from there on may hide other anomalies"
            ));
        }
    }

    /// Reclassifies stale reads as a lost transfer if at least `Persistence::RESPONSES` of them miss the same transfer, and each
    /// has a balance that never returns to its bounds. `by_read` holds the out-of-bounds balances by the history index of their
    /// read. Returns the replacement faults, by their index in `found`.
    ///
    /// Snapshots and other reads are searched separately, so each search alone may see too few misses to conclude this.
    fn losses(&self, by_read: &BTreeMap<u64, Vec<OutOfBounds<'h>>>) -> BTreeMap<usize, Found<'a, 'h>> {
        let as_loss = |(at, found): (usize, &Found<'a, 'h>)| {
            let Symptom::OldState { missed: Some(missed), first, persistence: Persistence::Unknown, .. } =
                found.symptom
            else {
                return None;
            };
            let symptom = Symptom::old_state(Some(missed), first, Persistence::Permanent);
            let lasts = by_read.get(&found.read.index)?.iter().any(|wrong| wrong.lasts);
            let transfer = operation_of(missed, self.transfers);
            let absence = transfer
                .and_then(|missed| Absence::lasting(Course::Unseen, missed, [&found.read].into_iter()));
            lasts.then_some((at, Found { symptom, culprit: missed.index, absence, ..*found }))
        };
        let mut losses: BTreeMap<_, _> = self.found.iter().enumerate().filter_map(as_loss).collect_tree();
        let mut reads: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
        for loss in losses.values() {
            reads.entry(loss.culprit).or_default().insert(loss.read.index);
        }
        losses.retain(|_, loss| reads[&loss.culprit].len() >= Persistence::RESPONSES);
        losses
    }

    /// The proof of the lasting fault `found[at]`, whose effect on the balances is `effect`: the balances that are outside their
    /// bounds without the fault but not with it, of the first read that has any. `anyway` has the read and account of those that
    /// are outside with all faults assumed. Empty if the bounds do not prove the fault.
    fn proof_of(
        &self,
        at: usize,
        effect: &Transfer<'_>,
        anyway: &FxHashSet<(u64, &str)>,
    ) -> Vec<OutOfBounds<'h>> {
        let is_affected = |account: &str| effect.from == account || effect.to == account;
        let counts = |read: &Operation<'_>, account: &str| is_affected(account) && self.counts(read, account);
        // Far beyond the end of the sweep, the balances are wrong by faults that are not known.
        let known = self.rest.map_or(usize::MAX, |rest| 2 * rest.read.call);
        let reads = &self.reads[..self.reads.partition_point(|read| read.call <= known)];
        let end = reads.iter().filter_map(|read| read.ret).max().unwrap_or(0);
        let mut wrong =
            Bounds::check(self.initial, &self.with_faults(Some(at), end, is_affected), reads, counts).wrong;
        wrong.retain(|wrong| {
            counts(&wrong.read, wrong.account)
                && wrong.read.ret >= self.found[at].read.ret
                && !anyway.contains(&(wrong.read.index, wrong.account))
        });
        wrong.chunk_by(is_same_read).next().unwrap_or_default().to_vec()
    }

    /// Builds the finding for a fault, which cites the first wrong read. `proof` holds the first balances that are
    /// outside their bounds, and these may belong to a later read.
    fn finding(&self, found: &Found<'_, 'h>, proof: &[OutOfBounds<'h>]) -> Finding {
        let Found { read, symptom, .. } = found;
        let accounts = match (found.account, symptom.suspects().first()) {
            (None, Some(suspect)) => vec![&*suspect.effect.from, &*suspect.effect.to],
            (account, _) => Vec::from_iter(account),
        };

        let earlier = self.before(read);
        let mut finding =
            named(symptom.evidence(), first_reading(read, &accounts, proof), symptom.transfer(), earlier);
        finding.count = found.count as u64;
        finding.absence = found.absence;
        finding.details.suspects = suspects(symptom);

        let suspected: Vec<u64> =
            finding.details.suspects.iter().filter_map(|suspect| suspect.op.index()).collect();
        with_proof(finding, proof).with_context(suspected).caused_by(found.culprit)
    }

    /// The history index of the last read that completed before this one began and is not excluded as wrong.
    fn before(&self, read: &Operation<'_>) -> Option<u64> {
        let begun = &self.reads[..self.reads.partition_point(|other| other.call < read.call)];
        begun
            .iter()
            .rfind(|other| other.ret < Some(read.call) && !self.left_out.contains(&(other.index, None)))
            .map(|other| other.index)
    }

    /// Reports the wrong reads that no fault explains as one finding, which cites the earliest. `wrong` holds the balances that
    /// are still outside their bounds. `is_reported` says that a fault already has a finding, which then accounts for the first
    /// read without an order.
    fn report_rest(&self, wrong: &[OutOfBounds<'h>], is_reported: bool, findings: &mut Findings) {
        let by_read: Vec<_> = wrong.chunk_by(is_same_read).collect();
        let lasting: Vec<_> =
            by_read.iter().copied().filter(|read| read.iter().any(|wrong| wrong.lasts)).collect();
        let proof = lasting.first().or(by_read.first()).copied().unwrap_or_default();

        let refuted = match self.rest {
            Some(EarlyEnd { read, account, end: End::Unexplained { is_proven: true, .. }, .. }) => {
                Some((read, account))
            }
            _ => self.refuted.filter(|_| !is_reported),
        };
        let outside = proof.first().map(|wrong| (wrong.read, None));
        let Some((read, account)) = outside.into_iter().chain(refuted).min_by_key(|(read, _)| read.ret)
        else {
            return;
        };

        let end = self.rest.map(|rest| rest.end);
        let mut evidence = evidence_of_bounds(proof, lasting.len());
        evidence.is_old_state &= !matches!(end, Some(End::Unexplained { .. }));

        let mut finding =
            named(evidence, first_reading(&read, account.as_slice(), proof), None, self.before(&read));
        finding.count = by_read.len().max(1) as u64;
        finding.absence = self.rest.and_then(|rest| rest.absence);
        finding.undiagnosed =
            matches!(end, Some(End::Stopped(_))) && causes(evidence).main == Cause::Unexplained;
        findings.add(with_proof(finding, proof).caused_by(read.index));
    }
}

/// What `proof`, the out-of-bounds balances of one read, shows about their cause: whether they fit an old state or a lost
/// transfer, and whether the error persists. `lasting` is the number of reads that are wrong about an account that never returns
/// to its bounds.
fn evidence_of_bounds(proof: &[OutOfBounds<'_>], lasting: usize) -> Evidence {
    let may_be_loss = !proof.is_empty() && proof.iter().all(|wrong| wrong.may_be_loss);
    Evidence {
        is_old_state: !proof.is_empty() && proof.iter().all(|wrong| wrong.may_be_stale),
        persistence: if lasting == 0 {
            Persistence::Temporary
        } else {
            Persistence::without_recovery(lasting, false)
        },
        missed: may_be_loss.then_some(MissedWrite::Update),
        failed_write_fits: false,
        repetition: None,
    }
}

/// Builds the finding for a wrong read, whose anomaly name is that of the cause which fits `evidence` best. `reading` is the read
/// with the balances to quote. `transfer` is the history index of the transfer at fault, and `earlier` that of the last correct
/// read.
pub(super) fn named(
    evidence: Evidence,
    reading: Reading,
    transfer: Option<u64>,
    earlier: Option<u64>,
) -> Finding {
    let causes = causes(evidence);
    let proof = Vec::from_iter(reading.read.index());
    let facts = match (causes.main, transfer.map(Op::Index)) {
        (Cause::Lag, missed) => BankFacts::StaleBalances { missed, reading },
        (Cause::LostWrite, transfer) => BankFacts::LostTransfer { transfer, reading },
        (Cause::FailedWrite, Some(transfer)) => BankFacts::FailedTransferApplied { transfer, reading },
        (Cause::RepeatedWrite, Some(transfer)) => BankFacts::RepeatedTransfer { transfer, reading },
        _ => BankFacts::UnexplainedBalances { earlier: earlier.map(Op::Index), reading },
    };

    let mut finding = Finding::new(causes.main.name(), None, proof, facts);
    finding.also_fits = causes.also_fits.iter().map(|cause| cause.name().to_owned()).collect();
    finding.with_context(transfer.into_iter().chain(earlier))
}

/// The finding of a wrong read whose cause has not been looked for yet.
pub(super) fn plain(reading: Reading) -> Finding {
    named(Symptom::Unknown.evidence(), reading, None, None)
}

/// Adds a read to the finding's operations. `proof` holds that read's out-of-bounds balances; if it is empty, nothing is added.
fn with_proof(mut finding: Finding, proof: &[OutOfBounds<'_>]) -> Finding {
    let ops = &mut finding.anomaly.ops;
    ops.extend(proof.first().map(|wrong| wrong.read.index));
    ops.sort_unstable();
    ops.dedup();
    finding
}

/// Up to `SUSPECTS` transfers that could explain a wrong read, each with a cause that fits. Those of the main cause come first.
fn suspects(symptom: &Symptom<'_>) -> Vec<Suspect> {
    let causes = causes(symptom.evidence());
    let mut suspects = Vec::new();
    if let Symptom::OldState { missed: Some(missed), .. } = symptom {
        suspects.push(Suspect::new(missed.index, causes.main));
    }

    for cause in causes.all() {
        let fitting = symptom.suspects().iter().filter(|suspect| suspect.assumption == cause);
        suspects.extend(fitting.map(|suspect| Suspect::new(suspect.effect.operation.index, cause)));
    }
    suspects.truncate(SUSPECTS);
    suspects
}

/// The balances of `read` for a finding to quote: the out-of-bounds ones if `proof` is about that read, or else those of
/// `accounts`.
fn first_reading(read: &Operation<'_>, accounts: &[&str], proof: &[OutOfBounds<'_>]) -> Reading {
    if proof.first().is_some_and(|wrong| wrong.read.index == read.index) {
        reading(proof)
    } else {
        quoted(read, accounts)
    }
}

pub(super) fn is_same_read(one: &OutOfBounds<'_>, other: &OutOfBounds<'_>) -> bool {
    one.read.index == other.read.index
}

/// A read with up to `QUOTED` of its out-of-bounds balances and their bounds, for a finding to quote. `wrong` must belong to one
/// read, and must not be empty.
pub(super) fn reading(wrong: &[OutOfBounds<'_>]) -> Reading {
    let balance = |wrong: &OutOfBounds<'_>| Balance {
        account: wrong.account.to_owned(),
        observed: wrong.balance,
        expected: Some(wrong.bounds.into()),
    };
    Reading { read: (&wrong[0].read).into(), balances: wrong.iter().take(QUOTED).map(balance).collect() }
}

/// A read with the balances that it shows for these accounts, without bounds, for a finding to quote. Skips accounts for which it
/// has no integer.
pub(super) fn quoted(read: &Operation<'_>, accounts: &[&str]) -> Reading {
    let balance = |&account: &&str| {
        let observed = read.result()?.get(account).and_then(Value::as_i64)?;
        Some(Balance { account: account.to_owned(), observed, expected: None })
    };
    Reading { read: read.into(), balances: accounts.iter().filter_map(balance).collect() }
}
