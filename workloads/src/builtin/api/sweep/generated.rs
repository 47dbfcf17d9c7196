//! Single requests that the grammar drew, pinned so that each pair of its features is in some case of the sweep.
//!
//! `generated.txt` has their numbers. The test `coverage::each_pair_of_features_is_in_the_sweep` adds to it with `PIN_CASES=1`.

use growler_checker::api::GENERATED;

use super::Sweep;
use crate::builtin::api::random;

pub(super) fn add(sweep: &mut Sweep) {
    let numbers = include_str!("generated.txt").split_whitespace().filter_map(|word| word.parse().ok());
    for number in numbers {
        if let Some(case) = random::single_request(number) {
            sweep.add(format!("{GENERATED}{}/{number}", case.tested.operation()), case.steps);
        }
    }
}
