//! The fencing tokens of the models `mutex` and `leased-mutex`: numbers that an `acquire` returns, and that must grow with each
//! grant. Only integers of up to 64 bits are compared, and any other token is reported.

use serde_json::Value;

use crate::finding::wording::quoted;
use crate::finding::{Note, NoteKind};
use crate::history::{History, Outcome};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::interim::Interim;
use crate::verdict::summands::{Counted, Summands};
use crate::verdict::{Budget, Check, Report, Validity};

/// A token as an integer that can be compared. `None` unless it fits in `i64` or `u64`.
pub(super) fn token(value: &Value) -> Option<i128> {
    value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from))
}

/// Whether a value was a number in the history file. That includes big integers, which the JSON readers keep as a string
/// of digits followed by `N`.
fn is_number(value: &Value) -> bool {
    const BIG_INTEGER_DIGITS: usize = 19;

    let Some(integer) = value.as_str().and_then(|text| text.strip_suffix('N')) else {
        return value.is_number();
    };
    let digits = integer.trim_start_matches('-');
    digits.len() >= BIG_INTEGER_DIGITS && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Wraps a lock's check, and adds to its report the fencing tokens that cannot be compared: a number makes a valid result
/// unknown, and other tokens get a note.
pub(super) struct Fenced<C>(pub(super) C);

impl<C: Check> Check for Fenced<C> {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let mut report = self.0.check(history, budget, interim);
        report_incomparable(history, &mut report, interim);
        report
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        self.0.sensitivity(history, plan)
    }
}

/// Adds to `report` the tokens of successful acquires that are not 64-bit integers. Any other number was meant to be compared,
/// so it makes a valid result unknown. Otherwise they get one note with their count, since they may just name their holders;
/// the count is also stored in `interim`. Does nothing if all tokens are null.
fn report_incomparable(history: &History<'_>, report: &mut Report, interim: &Interim<'_>) {
    let grants = history.operations().iter().filter(|op| op.f() == "acquire" && op.outcome() == Outcome::Ok);
    let tokens: Vec<(u64, &Value)> =
        grants.filter_map(|grant| Some((grant.index, grant.result()?))).collect();
    let incomparable: Vec<_> = tokens.iter().filter(|(_, value)| token(value).is_none()).collect();

    if let Some((index, value)) = incomparable.iter().find(|(_, value)| is_number(value)) {
        report.valid = report.valid.max(Validity::Unknown);
        report.unknown.push(format!(
            "the fencing token {} of operation {index} cannot be compared: use an integer of up to 64 bits, or a string \
             if the token only names the holder",
            quoted(value)
        ));
    } else if !incomparable.is_empty() && tokens.iter().any(|(_, value)| !value.is_null()) {
        let before = "grants without an integer token are not checked for order: ";
        let mut summands = Summands::default();
        let text = summands.count(before, Counted::new(before, incomparable.len() as u64, ""));
        interim.summands.get_or_init(|| summands);
        report.notes.push(Note::new(NoteKind::BlindSpot, text));
    }
}
