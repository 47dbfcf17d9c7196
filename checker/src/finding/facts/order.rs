//! The facts of orders that need not follow real time: sequential consistency, and the serial order of a bank.

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{clipped, listed};
use crate::history::Operation;

facts! {
    enum OrderFacts {
        /// The operations are in order of invocation.
        NoSequentialOrder { operations: Vec<Op> },
        NoSerialOrder { snapshots: Vec<Op>, respects: Respects },
    }

    /// The order that a serial order must respect.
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
            Self::NoSerialOrder { snapshots, respects } => {
                let order = match respects {
                    Respects::Nothing => "",
                    Respects::Sessions => " that respects each client's order",
                    Respects::RealTime => " that respects real time",
                };
                let clauses: Vec<String> = snapshots.iter().map(|&op| text.clause(op)).collect();
                format!("No order of the transfers{order} leads to these balances: {}.", listed(&clauses))
            }
        }
    }
}
