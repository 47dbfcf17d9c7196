//! The facts of orders that need not follow real time: sequential consistency, and the serial order of a bank.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. A
//! *snapshot* is a read of all accounts at once.

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{clipped, listed};
use crate::history::Operation;
use crate::history::payload::key_name;

facts! {
    enum OrderFacts {
        /// The operations are in order of invocation.
        NoSequentialOrder { operations: Vec<Op> },
        /// The snapshots are in order of invocation. `own` is the last transfer that session order puts before the last
        /// snapshot.
        NoSerialOrder { snapshots: Vec<Op>, respects: Respects, own: Option<Op> },
        /// Every serial order overdraws an account. An order that gets furthest does so at `transfer`.
        Overdraft { transfer: Op, respects: Respects },
    }

    /// Which order of the operations a serial order must preserve: none, each client's own, or real time.
    choice Respects { Nothing, Sessions, RealTime }
}

impl OrderFacts {
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        match self {
            Self::NoSequentialOrder { operations } => {
                let clause = |&op: &Op| match text.find(op).and_then(Operation::key) {
                    Some(key) if anomaly.key.is_none() => {
                        format!("on key {}, {}", clipped(&key.to_string()), text.clause(op))
                    }
                    _ => text.clause(op),
                };
                let clauses: Vec<String> = operations.iter().map(clause).collect();
                let claim = match clauses.len() {
                    1 => "No write that may have taken effect explains this response",
                    _ => "No order that keeps each process's operations in sequence explains these responses",
                };
                format!("{claim}: {}.", listed(&clauses))
            }
            Self::NoSerialOrder { snapshots, respects, own } => {
                let order = respects.clause();
                let (earlier, last) = snapshots.split_at(snapshots.len().saturating_sub(SNAPSHOTS_SHOWN));
                let mut sentence = format!(
                    "No order of the transfers{order} leads to these balances: {}",
                    listed(&differences(last, *own, text))
                );
                if !earlier.is_empty() {
                    sentence = format!("{sentence}; and those of {} earlier snapshots", earlier.len());
                }
                match own {
                    Some(own) => format!("{sentence}. Before that last read, {}.", text.clause(*own)),
                    None => format!("{sentence}."),
                }
            }
            Self::Overdraft { transfer, respects } => format!(
                "Every transfer requires sufficient funds, but each order of the transfers{} makes a balance \
                 negative or contradicts a snapshot. One runs out of funds when {}.",
                respects.clause(),
                text.clause(*transfer)
            ),
        }
    }
}

impl Respects {
    /// The relative clause that follows "order of the transfers" in a sentence, with a leading space. Empty for `Nothing`.
    fn clause(self) -> &'static str {
        match self {
            Self::Nothing => "",
            Self::Sessions => " that respects each client's order",
            Self::RealTime => " that respects real time",
        }
    }
}

const SNAPSHOTS_SHOWN: usize = 4;
const ACCOUNTS_SHOWN: usize = 6;

/// A clause for each snapshot, with only the accounts that `transfer` names and the first few in which the snapshots differ. If
/// there are no such accounts, each snapshot is described whole.
fn differences(snapshots: &[Op], transfer: Option<Op>, text: &Narrator<'_, '_>) -> Vec<String> {
    let balances = |op: &Op| text.find(*op)?.result()?.as_object();
    let all: Vec<_> = snapshots.iter().filter_map(balances).collect();
    let argument = transfer.and_then(|op| text.find(op)).map(Operation::argument);
    let mut accounts: Vec<String> =
        ["from", "to"].into_iter().filter_map(|side| argument?.get(side).map(key_name)).collect();
    let differs = |name: &&String| all.iter().any(|other| other.get(*name) != all[0].get(*name));
    let others = all.iter().take(1).flat_map(|first| first.keys()).filter(differs);
    let others: Vec<String> =
        others.filter(|name| !accounts.contains(name)).take(ACCOUNTS_SHOWN).cloned().collect();
    accounts.extend(others);
    let clause = |op: &Op| match balances(op).filter(|_| !accounts.is_empty()) {
        Some(held) => {
            let balance = |name: &String| Some(format!("{} in {}", held.get(name)?, clipped(name)));
            let shown: Vec<String> = accounts.iter().filter_map(balance).collect();
            text.did(*op, &format!("read {}", shown.join(", ")))
        }
        None => text.clause(*op),
    };
    snapshots.iter().map(clause).collect()
}
