//! The workload `unique-ids`: clients ask for IDs, and no ID may be returned twice.
//!
//! They ask once more after the recovery, or a fault that lasts until the end of the load would be untested.

use std::time::Duration;

use crate::descriptor::{Descriptor, External, Object, Scenario, model_checks};
use crate::generator::prelude::*;
use crate::generator::{FinalSweeps, Progress, Sweep};

pub(crate) static UNIQUE_IDS: Descriptor = Descriptor {
    name: "unique-ids",
    about: "An ID generator: no ID is returned twice",
    model: "unique-ids",
    scenario: Scenario { functions: &[GENERATE], races: true, checks: model_checks },
    external: Some(External {
        position: 11,
        object: Object::IdSource,
        needs: &[GENERATE],
        promises: &["linearizable"],
        generator: |_| Box::new(Requests(FinalSweeps::new())),
    }),
    ..Descriptor::EMPTY
};

const GENERATE: &str = "generate";

/// The final IDs through each node. A source that starts over first repeats those of the probes, which are not recorded.
const FINAL_IDS: u32 = 50;

struct Requests(FinalSweeps<FinalIds>);

impl Generator for Requests {
    fn next(&mut self, context: &Context) -> Next {
        let next = self.0.next(context, || vec![FinalIds { left: FINAL_IDS }]);
        next.unwrap_or_else(|| Next::Op(invocation(GENERATE, Value::Null)))
    }

    fn update(&mut self, event: &Event) {
        self.0.update(event);
    }

    fn finish(&mut self) {
        self.0.end_load();
    }
}

#[derive(Clone)]
struct FinalIds {
    left: u32,
}

impl Sweep for FinalIds {
    fn request(&self) -> Invocation {
        invocation(GENERATE, Value::Null)
    }

    fn advance(&mut self, _id: &Value, _now: Duration) -> Progress {
        self.left -= 1;
        if self.left == 0 { Progress::Done } else { Progress::More }
    }
}
