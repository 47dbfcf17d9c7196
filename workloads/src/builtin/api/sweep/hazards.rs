//! Valid requests that are known to crash a server. They run last, because a dead server hides its other defects.

use growler_checker::api::{Action, Call, Condition};

use super::notation::{Address, at, path, string, touch};
use super::samples::document;
use super::{Sweep, syntax};

pub(super) const AREA: &str = "hazard";

pub(super) fn add(sweep: &mut Sweep) {
    let address = Address::first();
    let into_itself = Call::Write(address.update(&[Action::Set(path("m.q"), at("m"))]));
    sweep.add_in(
        syntax::EXPRESSION,
        &format!("{AREA}/copy-into-itself"),
        &[address.put(document())],
        &into_itself,
        &[address.read()],
    );

    for (state, operand) in [("present", "k"), ("missing", "q")] {
        let conditions = [
            ("begins-with", Condition::BeginsWith(path("a"), at(operand))),
            ("in", Condition::In(at("a"), vec![at(operand)])),
        ];
        for (operator, condition) in conditions {
            let call = Call::Write(address.write_if(touch(), condition));
            sweep.add_in(
                syntax::EXPRESSION,
                &format!("{AREA}/{operator}/{state}-operand"),
                &[address.store(string("kept"))],
                &call,
                &[],
            );
        }
    }
}
