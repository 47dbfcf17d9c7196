//! Hands captured exchanges to the checker, which decides what the history keeps of them.

use growler_checker::dynamodb::call::{Call, Schema};
use growler_checker::dynamodb::recording;
use growler_checker::history::Observation;

use crate::dynamodb::ClientFactory;
use crate::dynamodb::exchange::Exchange;
use crate::workload::Workload;

/// Turns the exchanges of a workload's operations into observations. Harmless oddities count among the clients' odd shapes.
#[derive(Debug, Clone)]
pub struct Observer {
    table: Schema,
    clients: ClientFactory,
}

impl Observer {
    /// None if the workload does not describe its table.
    #[must_use]
    pub fn new(workload: &dyn Workload, clients: &ClientFactory) -> Option<Self> {
        let table = workload.table();
        Some(Self { table: table.schema(table.layout?), clients: clients.clone() })
    }

    /// What the history keeps of one operation's exchanges. Takes their parsed responses.
    pub fn observe(&self, exchanges: &mut [Exchange]) -> Option<Observation> {
        let truncated = exchanges.iter().any(|exchange| exchange.truncated);
        recording::observe(&self.table, calls(exchanges), truncated, |at, what| {
            self.clients.note_odd(exchanges[at].api, what);
        })
    }

    /// Compares the descriptions that the set-up got with what it requested.
    pub fn observe_set_up(&self, exchanges: &mut [Exchange]) {
        recording::note_descriptions(&calls(exchanges), |at, what| {
            self.clients.note_odd(exchanges[at].api, what);
        });
    }
}

fn calls(exchanges: &mut [Exchange]) -> Vec<Call> {
    let call = |exchange: &mut Exchange| {
        let request = serde_json::from_slice(&exchange.request).unwrap_or_default();
        Call::new(exchange.api, request, exchange.parsed.take().unwrap_or_default(), exchange.error.clone())
    };
    exchanges.iter_mut().map(call).collect()
}
