//! Where values come from: the check against a brute-force statement of its rule on random histories of every model and
//! promise, against simulated stores that are healthy, and by hand.

mod agreement;
mod by_hand;
mod healthy;
mod random;
mod refuted;
mod statement;

use growler_checker::verdict::Check;
use growler_checker::{checks_for, default_promise};

/// The check `provenance` of this data model.
fn check_of(model: &str) -> Box<dyn Check> {
    let checks = checks_for(model, default_promise(model)).unwrap();
    checks.into_iter().find(|check| check.name() == "provenance").expect("the model has this check")
}
