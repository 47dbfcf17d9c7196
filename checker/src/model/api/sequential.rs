//! The check `api`: replays the requests of each table in the *reference model*, growler's own implementation of DynamoDB's
//! API, and reports each defect once.

use super::{cases, continuous, request};
use crate::history::History;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

pub(super) struct Api {
    /// Whether warnings are violations.
    pub(super) is_exact: bool,
}

impl Check for Api {
    fn name(&self) -> &'static str {
        "api"
    }

    fn check(&self, history: &History<'_>, _: &Budget, interim: &Interim<'_>) -> Report {
        let first = history.operations().first().and_then(|operation| request(operation, "api").ok());
        if first.is_none_or(|recorded| recorded.role.is_none()) {
            return continuous::check(history, self.is_exact);
        }

        match cases::check(history, self.is_exact) {
            Ok((report, cases)) => {
                interim.cases.get_or_init(|| cases);
                report
            }
            Err(reason) => Report::undecided(reason),
        }
    }
}
