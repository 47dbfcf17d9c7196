//! The workload `unique-ids`: clients ask for IDs, and no ID may be returned twice.

use crate::descriptor::{ExternalOnly, Object, Scenario, model_checks};
use crate::generator::prelude::*;
use crate::workload::Description;

pub(crate) static UNIQUE_IDS: ExternalOnly = ExternalOnly {
    description: Description {
        name: "unique-ids",
        about: "An ID generator: no ID is returned twice",
        stores: &[],
        model: "unique-ids",
        promises: &["linearizable"],
        needs: &[GENERATE],
        lags: false,
    },
    scenario: Scenario { functions: &[GENERATE], races: true, checks: model_checks },
    object: Object::IdSource,
    generator: |_| Box::new(Requests { is_over: false }),
};

const GENERATE: &str = "generate";

struct Requests {
    is_over: bool,
}

impl Generator for Requests {
    fn next(&mut self, _context: &Context) -> Next {
        if self.is_over { Next::Done } else { Next::Op(invocation(GENERATE, Value::Null)) }
    }

    fn update(&mut self, _event: &Event) {}

    fn finish(&mut self) {
        self.is_over = true;
    }
}
