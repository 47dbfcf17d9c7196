//! Which limit a throttled request met.
//!
//! The released [`Throttled`] cannot gain a field, so any limit but provisioned throughput is a suffix of its table's name,
//! after a character that no name contains.

use crate::mutation::Throttled;

const ON_DEMAND: &str = "#on-demand";
const QUEUE: &str = "#queue";

/// Why a request was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    /// `ProvisionedThroughput`, or the setting `capacity=N`.
    Provisioned,
    /// `OnDemandThroughput`.
    OnDemand,
    /// The node's queue was full, or the request waited too long in it.
    Queue,
}

impl Throttled {
    pub(crate) fn by(limit: Limit, table: &str, index: Option<String>, reads: bool) -> Self {
        let suffix = match limit {
            Limit::Provisioned => "",
            Limit::OnDemand => ON_DEMAND,
            Limit::Queue => QUEUE,
        };
        Self { table: [table, suffix].concat(), index, reads }
    }

    /// The limit, and the table's name.
    pub(crate) fn limit(&self) -> (Limit, &str) {
        let marked = |(limit, suffix)| Some((limit, self.table.strip_suffix(suffix)?));
        let found = [(Limit::OnDemand, ON_DEMAND), (Limit::Queue, QUEUE)].into_iter().find_map(marked);
        found.unwrap_or((Limit::Provisioned, &self.table))
    }

    /// What the client is told.
    pub(crate) fn message(&self) -> String {
        match self.limit().0 {
            Limit::Provisioned => self.to_string(),
            Limit::OnDemand => {
                String::from("Throughput exceeds the maximum OnDemandThroughput configured on table or index")
            }
            Limit::Queue => {
                String::from("Rate of requests exceeds the allowed throughput: the node is overloaded")
            }
        }
    }
}
