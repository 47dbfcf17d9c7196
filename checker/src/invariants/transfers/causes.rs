//! Turns the faults of the sweeps into findings, and checks the bounds again given their causes.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::bounds::{Bounds, OutOfBounds};
use super::problem::Problem;
use super::suspects::Suspect;
use super::sweep::{Cause, End, Fault};
use crate::anomaly::{ABORTED_READ, DOUBLE_APPLY, LOST_WRITE, NONLINEARIZABLE, STALE_READ};
use crate::collections::index_sort::IndexSort;
use crate::finding::facts::bank::{Balance, BankFacts, Reading};
use crate::finding::{Finding, Op};
use crate::history::Operation;
use crate::invariants::bank::{Balances, Transfer};
use crate::verdict::collector::Findings;

/// The most balances that a finding quotes.
const QUOTED: usize = 2;

/// A fault, in terms of the history.
struct Found<'a, 'h> {
    read: Operation<'h>,
    /// The account, if it was found by the search of that one alone.
    account: Option<&'a str>,
    cause: Cause<'h>,
    is_proven: bool,
    /// The index of the operation at fault.
    culprit: u64,
    /// The number of reads that show it.
    count: usize,
}

/// Where a sweep ended early.
#[derive(Clone, Copy)]
struct EarlyEnd<'a, 'h> {
    read: Operation<'h>,
    account: Option<&'a str>,
    end: End,
}

pub(super) struct Causes<'a, 'h> {
    initial: &'a Balances,
    /// The transfers that did not fail, and the strong reads, by invocation.
    transfers: &'a [Transfer<'h>],
    reads: &'a [&'a Operation<'h>],
    found: Vec<Found<'a, 'h>>,
    /// The reads that a cause explains: all of their balances, or that of one account.
    left_out: BTreeSet<(u64, Option<&'a str>)>,
    rest: Option<EarlyEnd<'a, 'h>>,
}

impl<'a, 'h> Causes<'a, 'h> {
    pub(super) fn new(
        initial: &'a Balances,
        transfers: &'a [Transfer<'h>],
        reads: &'a [&'a Operation<'h>],
    ) -> Self {
        Self { initial, transfers, reads, found: Vec::new(), left_out: BTreeSet::new(), rest: None }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.found.is_empty() && self.rest.is_none()
    }

    /// Records the result of a sweep over all accounts, or over one.
    pub(super) fn add(
        &mut self,
        problem: &Problem<'h>,
        account: Option<&'a str>,
        faults: Vec<Fault<'h>>,
        end: End,
    ) {
        let operation = |read: usize| problem.reads[read].operation;
        for Fault { read, cause, is_proven, .. } in faults {
            let (read, mut count) = (operation(read), 1);
            let culprit = match &cause {
                Cause::Stale { first, .. } | Cause::Losses { first, .. } => operation(*first).index,
                Cause::Passing(suspects) | Cause::PersistentError { suspects, .. } => {
                    suspects[0].effect.operation.index
                }
                Cause::Unknown => read.index,
            };
            if let Cause::PersistentError { until, .. } = cause {
                let during = read.ret..until.map_or(Some(usize::MAX), |until| operation(until).ret);
                count = problem.reads.iter().filter(|other| during.contains(&Some(other.ret))).count();
            } else {
                self.left_out.insert((read.index, account));
            }
            self.found.push(Found { read, account, cause, is_proven, culprit, count });
        }
        if let End::Unexplained { read, .. } | End::Stopped(read) = end {
            self.rest = Some(EarlyEnd { read: operation(read), account, end });
        }
    }

    /// The problem of one account, given the causes.
    pub(super) fn problem_of(&self, account: &str) -> Problem<'h> {
        let reads: Vec<_> = self.reads.iter().copied().filter(|read| self.counts(read, account)).collect();
        Problem::new(&[account], self.initial, &self.with_faults(None, |name| name == account), &reads)
    }

    fn counts(&self, read: &Operation<'_>, account: &str) -> bool {
        [None, Some(account)].iter().all(|&account| !self.left_out.contains(&(read.index, account)))
    }

    /// The transfers of the `wanted` accounts, and the effects of all lasting faults but one.
    fn with_faults(&self, except: Option<usize>, wanted: impl Fn(&str) -> bool) -> Vec<Transfer<'h>> {
        let is_wanted = |transfer: &&Transfer<'h>| wanted(&transfer.from) || wanted(&transfer.to);
        let mut transfers: Vec<_> = self.transfers.iter().filter(is_wanted).cloned().collect();
        for (_, found) in self.found.iter().enumerate().filter(|&(at, _)| Some(at) != except) {
            if let Cause::PersistentError { suspects, until } = &found.cause {
                transfers.push(suspects[0].effect.clone());
                transfers.extend(until.map(|_| suspects[0].effect.reversed()));
            }
        }
        transfers.index_sort_by_key(|transfer| transfer.operation.call);
        transfers
    }

    /// Reports the causes that are proven, by the search or by the bounds. `wrong` has the balances outside their bounds.
    pub(super) fn report(&self, wrong: &[OutOfBounds<'h>], findings: &mut Findings) {
        let transfers = self.with_faults(None, |_| true);
        let all = Bounds::check(self.initial, &transfers, self.reads, |_, _| true).wrong;
        let remaining = if self.left_out.is_empty() {
            all.clone()
        } else {
            Bounds::check(self.initial, &transfers, self.reads, |read, account| self.counts(read, account))
                .wrong
        };
        let mut by_read: BTreeMap<u64, Vec<OutOfBounds<'h>>> = BTreeMap::new();
        all.into_iter().for_each(|one| by_read.entry(one.read.index).or_default().push(one));
        let (before, mut unproven, mut counted) = (findings.count(), BTreeMap::new(), BTreeSet::new());
        let losses = self.losses(&by_read);
        for (at, found) in self.found.iter().enumerate() {
            let found = losses.get(&at).unwrap_or(found);
            let proof = match &found.cause {
                Cause::PersistentError { suspects, .. } => self.proof_of(at, &suspects[0].effect, &remaining),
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
        // Until a lasting fault is known, the bounds say more about the rest than `unknown` does.
        let is_lasting = |found: &Found<'_, '_>| matches!(found.cause, Cause::PersistentError { .. });
        let is_reported = findings.count() > before;
        if !is_reported || self.rest.is_none() || !self.found.iter().any(is_lasting) {
            let wrong = if is_reported || !remaining.is_empty() { &remaining } else { wrong };
            self.report_rest(wrong, findings);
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

    /// The stale reads that together show a loss, by their place in `found`. Snapshots and other reads are searched apart,
    /// so each search may see a single miss at its end.
    fn losses(&self, by_read: &BTreeMap<u64, Vec<OutOfBounds<'h>>>) -> BTreeMap<usize, Found<'a, 'h>> {
        let as_loss = |(at, found): (usize, &Found<'a, 'h>)| {
            let Cause::Stale { missed: Some(missed), first, is_last: true, .. } = found.cause else {
                return None;
            };
            let cause = Cause::Losses { missed: Some(missed), first };
            let lasts = by_read.get(&found.read.index)?.iter().any(|wrong| wrong.lasts);
            lasts.then_some((at, Found { cause, culprit: missed.index, ..*found }))
        };
        let mut losses: BTreeMap<_, _> = self.found.iter().enumerate().filter_map(as_loss).collect();
        let mut reads: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
        for loss in losses.values() {
            reads.entry(loss.culprit).or_default().insert(loss.read.index);
        }
        losses.retain(|_, loss| reads[&loss.culprit].len() > 1);
        losses
    }

    /// The first balances that are outside their bounds unless a lasting fault is assumed.
    fn proof_of(
        &self,
        at: usize,
        effect: &Transfer<'_>,
        remaining: &[OutOfBounds<'h>],
    ) -> Vec<OutOfBounds<'h>> {
        let is_affected = |account: &str| effect.from == account || effect.to == account;
        let counts = |read: &Operation<'_>, account: &str| is_affected(account) && self.counts(read, account);
        let anyway: BTreeSet<_> = remaining.iter().map(|wrong| (wrong.read.index, wrong.account)).collect();
        let mut wrong =
            Bounds::check(self.initial, &self.with_faults(Some(at), is_affected), self.reads, counts).wrong;
        wrong.retain(|wrong| {
            wrong.read.ret >= self.found[at].read.ret && !anyway.contains(&(wrong.read.index, wrong.account))
        });
        wrong.chunk_by(is_same_read).next().unwrap_or_default().to_vec()
    }

    fn finding(&self, found: &Found<'_, 'h>, proof: &[OutOfBounds<'h>]) -> Finding {
        let read = proof.first().map_or(found.read, |wrong| wrong.read);
        let accounts = match &found.cause {
            Cause::Passing(suspects) | Cause::PersistentError { suspects, .. } if found.account.is_none() => {
                vec![&*suspects[0].effect.from, &*suspects[0].effect.to]
            }
            _ => Vec::from_iter(found.account),
        };
        let reading = if proof.is_empty() { quoted(&read, &accounts) } else { reading(proof) };
        let names =
            |suspects: &[Suspect<'_>]| suspects.iter().map(|suspect| suspect.name).collect::<Vec<_>>();
        let (names, cited, facts) = match &found.cause {
            Cause::Stale { missed, also_fits, .. } => {
                let missed = missed.map(|missed| missed.index);
                let facts = BankFacts::StaleBalances { missed: missed.map(Op::Index), reading };
                ([&[STALE_READ], &also_fits[..]].concat(), missed, facts)
            }
            Cause::Losses { missed, .. } => {
                let missed = missed.map(|missed| missed.index);
                let facts = BankFacts::LostTransfer { transfer: missed.map(Op::Index), reading };
                (vec![LOST_WRITE], missed, facts)
            }
            // A transfer that shows only after later ones is not lost, and the balances without it never existed.
            Cause::PersistentError { suspects, until: Some(_) } if suspects[0].name == LOST_WRITE => {
                (vec![NONLINEARIZABLE], Some(found.culprit), self.unexplained(&read, reading))
            }
            Cause::Passing(suspects) | Cause::PersistentError { suspects, .. } => {
                let transfer = Op::Index(found.culprit);
                let facts = match suspects[0].name {
                    ABORTED_READ => BankFacts::FailedTransferApplied { transfer, reading },
                    DOUBLE_APPLY => BankFacts::RepeatedTransfer { transfer, reading },
                    _ => BankFacts::LostTransfer { transfer: Some(transfer), reading },
                };
                (names(suspects), Some(found.culprit), facts)
            }
            Cause::Unknown => (vec![NONLINEARIZABLE], None, self.unexplained(&read, reading)),
        };
        let finding =
            Finding::new(NONLINEARIZABLE, None, vec![read.index], facts).named_after_mildest(&names);
        let context = cited.into_iter().chain(self.before(&found.read));
        Finding { count: found.count as u64, ..finding.with_context(context).caused_by(found.culprit) }
    }

    /// The index of the last read that began and completed before this one began.
    fn before(&self, read: &Operation<'_>) -> Option<u64> {
        let begun = &self.reads[..self.reads.partition_point(|other| other.call < read.call)];
        begun.iter().rfind(|other| other.ret < Some(read.call)).map(|other| other.index)
    }

    fn unexplained(&self, read: &Operation<'_>, reading: Reading) -> BankFacts {
        BankFacts::UnexplainedBalances { earlier: self.before(read).map(Op::Index), reading }
    }

    /// Reports what the sweeps left open as one finding, with the name that the bounds allow.
    fn report_rest(&self, wrong: &[OutOfBounds<'h>], findings: &mut Findings) {
        let by_read: Vec<_> = wrong.chunk_by(is_same_read).collect();
        let lasting: Vec<_> = by_read.iter().filter(|read| read.iter().any(|wrong| wrong.lasts)).collect();
        let is_unexplained = self.rest.is_some_and(|rest| matches!(rest.end, End::Unexplained { .. }));
        let (name, read, facts) = match (lasting.first().copied().or(by_read.first()), self.rest) {
            (Some(&proof), _) => {
                let (read, reading) = (proof[0].read, reading(proof));
                if !is_unexplained && lasting.len() < 2 && proof.iter().all(|wrong| wrong.may_be_stale) {
                    (STALE_READ, read, BankFacts::StaleBalances { missed: None, reading })
                } else if !lasting.is_empty() && proof.iter().all(|wrong| wrong.may_be_loss) {
                    (LOST_WRITE, read, BankFacts::LostTransfer { transfer: None, reading })
                } else {
                    (NONLINEARIZABLE, read, self.unexplained(&read, reading))
                }
            }
            (None, Some(EarlyEnd { read, account, end: End::Unexplained { is_proven: true, .. } })) => {
                (NONLINEARIZABLE, read, self.unexplained(&read, quoted(&read, account.as_slice())))
            }
            (None, _) => return,
        };
        let finding = Finding::new(name, None, vec![read.index], facts).with_context(self.before(&read));
        findings.add(Finding { count: by_read.len().max(1) as u64, ..finding.caused_by(read.index) });
    }
}

pub(super) fn is_same_read(one: &OutOfBounds<'_>, other: &OutOfBounds<'_>) -> bool {
    one.read.index == other.read.index
}

/// The balances of one read that are outside their bounds. There must be one.
pub(super) fn reading(wrong: &[OutOfBounds<'_>]) -> Reading {
    let balance = |wrong: &OutOfBounds<'_>| Balance {
        account: wrong.account.to_owned(),
        observed: wrong.balance,
        expected: Some(wrong.bounds.into()),
    };
    Reading { read: (&wrong[0].read).into(), balances: wrong.iter().take(QUOTED).map(balance).collect() }
}

/// The balances that a read shows for these accounts.
fn quoted(read: &Operation<'_>, accounts: &[&str]) -> Reading {
    let balance = |&account: &&str| {
        let observed = read.result()?.get(account).and_then(Value::as_i64)?;
        Some(Balance { account: account.to_owned(), observed, expected: None })
    };
    Reading { read: read.into(), balances: accounts.iter().filter_map(balance).collect() }
}
