//! The throughput limits of a table and of its global indexes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::extras::{Extras, LIMITS_TAG};
use super::index::Index;
use super::schema::{Billing, TableSchema};

/// The most request units a second of an on-demand table or index. None is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OnDemand {
    pub(crate) read: Option<u64>,
    pub(crate) write: Option<u64>,
}

impl Extras {
    /// The on-demand limits of a global index, or of the table.
    pub(crate) fn on_demand(&self, index: Option<&str>) -> OnDemand {
        self.all_on_demand().remove(index.unwrap_or_default()).unwrap_or_default()
    }

    pub(crate) fn set_on_demand(&mut self, index: Option<&str>, limits: OnDemand) {
        let mut all = self.all_on_demand();
        all.insert(index.unwrap_or_default().to_owned(), limits);
        all.retain(|_, limits| *limits != OnDemand::default());
        self.set_setting(LIMITS_TAG, Some(&all).filter(|all| !all.is_empty()));
    }

    /// By index name. The table's own name is empty here.
    fn all_on_demand(&self) -> BTreeMap<String, OnDemand> {
        self.setting(LIMITS_TAG).unwrap_or_default()
    }
}

impl TableSchema {
    /// The read or write units a second of a global index or of the table, in either billing mode.
    pub(crate) fn limit(&self, index: Option<&Index>, reads: bool) -> Option<u64> {
        let (read, write) = match (self.billing, index) {
            (Billing::Provisioned { read, write }, None) => (Some(read), Some(write)),
            (Billing::Provisioned { .. }, Some(index)) => index.throughput.unzip(),
            (Billing::PayPerRequest, _) => {
                let limits = self.extras.on_demand(index.map(|index| index.name.as_str()));
                (limits.read, limits.write)
            }
        };
        if reads { read } else { write }
    }
}
