//! Released names that growler itself no longer uses, re-exported at their old paths. See CHANGELOG.md.

use serde_json::Value;

use crate::anomaly::{Anomaly, AnomalyKind};
use crate::finding::wording::clipped;
use crate::history::Operation;
use crate::initial::{Begun, registers};
use crate::model::descriptor::initial_value;
use crate::model::descriptor_of;
use crate::provenance::Provenance;
use crate::specification::set::Elements;

/// An entry of the anomaly catalogue.
#[deprecated(note = "use `AnomalyKind`")]
pub type Kind = AnomalyKind;

/// How versions are ordered.
#[deprecated(note = "use `history::{Order, Rules}`")]
pub mod order {
    pub use crate::history::{Order, Rules};
}

impl Operation<'_> {
    /// Whether the system under test served the operation, even if its condition failed.
    #[deprecated(note = "use `is_served`")]
    #[must_use]
    pub fn served(&self) -> bool {
        self.is_served()
    }
}

impl Elements {
    /// Whether `self` minus `others` equals `set`.
    #[deprecated(note = "use `is_but_for`, which ignores `others` on both sides")]
    #[must_use]
    pub fn is_without(&self, others: &Self, set: &Self) -> bool {
        self.is_but_for(&[others], set) && set.iter().all(|element| !others.has(element))
    }
}

impl Provenance {
    /// Creates the provenance check for the data model named `model`. None if that model has no such check.
    #[must_use]
    pub fn of(model: &str) -> Option<Self> {
        descriptor_of(model).provenance.map(Self::new)
    }
}

impl Begun {
    /// Maps `findings` in the rewritten history, which begins with synthetic operations that set up the initial state, back to
    /// the original history: restores its indexes and values, and drops the synthetic operations.
    ///
    /// This edits finished sentences, so it may alter a value that looks like part of one. Prefer
    /// [`Options::initial`](crate::Options::initial).
    pub fn restore(&self, findings: &mut [Anomaly]) {
        for found in findings {
            found.explanation = self.with_own_events(&found.explanation);
            if let Some(initial) = &self.swapped {
                registers::swap_dependencies(found, initial);
                let reasons = found.dependencies.iter_mut().map(|step| &mut step.because);
                reasons
                    .chain([&mut found.explanation])
                    .for_each(|text| *text = with_own_values(text, initial));
            }
            self.renumber(found);
        }
    }

    /// Maps the event indexes in a sentence, such as `(events 2 to 3)`, back to the original history. Those of an initial
    /// operation become `(initial state)`.
    fn with_own_events(&self, sentence: &str) -> String {
        let (mut edited, mut rest) = (String::new(), sentence);
        while let Some((before, after)) = rest.split_once("(event") {
            let Some((span, behind)) = after.split_once(')') else { break };
            let numbers = span.split(' ').filter_map(|word| word.parse().ok());
            let own: Option<Vec<String>> = numbers.map(|at| Some(self.own(at)?.to_string())).collect();
            edited += before;
            edited += &match own.as_deref() {
                None => "(initial state)".to_owned(),
                Some([one]) => format!("(event {one})"),
                Some([from, to]) => format!("(events {from} to {to})"),
                Some(_) => format!("(event{span})"),
            };
            rest = behind;
        }
        edited + rest
    }
}

/// Swaps null and a register's initial value in phrases such as `read null from key "x"` and `wrote 0 to key "x"`.
fn with_own_values(sentence: &str, initial: &Value) -> String {
    let parts: Vec<&str> = sentence.split(" key ").collect();
    let edit = |(part, next): (&&str, Option<&&str>)| {
        let swapped = next.and_then(|next| {
            let key = match next.strip_prefix('"') {
                Some(_) => serde_json::Deserializer::from_str(next).into_iter().next()?.ok()?,
                None => next.split([' ', ',', '.']).next()?.into(),
            };
            let value = format!(" {}", clipped(&initial_value(&key, initial)?.to_string()));
            let (start, preposition) = part.rsplit_once(' ')?;
            let swap =
                |old: &str, new: &str| Some(format!("{}{new} {preposition}", start.strip_suffix(old)?));
            swap(" null", &value).or_else(|| swap(&value, " null"))
        });
        swapped.unwrap_or_else(|| (*part).to_owned())
    };
    let next = parts.iter().skip(1).map(Some).chain([None]);
    parts.iter().zip(next).map(edit).collect::<Vec<_>>().join(" key ")
}
