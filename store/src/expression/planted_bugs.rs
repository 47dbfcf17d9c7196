//! The planted bugs of expressions: see [`crate::bugs`]. A healthy node never runs this code.

use super::ast::{Condition, SetOperand, SetValue, Update};
use crate::item::Item;

impl Update {
    /// `update-reads-own-writes`: evaluates each SET action on the result of those before it.
    pub(crate) fn evaluate_in_order(&mut self, mut item: Item) {
        for (path, value) in &mut self.set {
            // An action that fails is left to the real evaluation.
            let Ok(result) = value.evaluate(&item) else { return };
            *value = SetValue::Operand(SetOperand::Value(result));
            let action = Self { set: vec![(path.clone(), value.clone())], ..Self::default() };
            let Ok(next) = action.apply(&item) else { return };
            item = next;
        }
    }
}

impl Condition {
    /// `parentheses-ignored`: the condition as if it had been written without parentheses.
    pub(crate) fn without_parentheses(self) -> Self {
        Self::Or(self.terms().into_iter().map(Self::And).collect())
    }

    /// The operands in their written order, split at each `OR`.
    fn terms(self) -> Vec<Vec<Self>> {
        match self {
            Self::Or(operands) => operands.into_iter().flat_map(Self::terms).collect(),
            Self::And(operands) => operands.into_iter().fold(vec![Vec::new()], |mut terms, operand| {
                let mut next = operand.terms().into_iter();
                if let (Some(last), Some(first)) = (terms.last_mut(), next.next()) {
                    last.extend(first);
                }
                terms.extend(next);
                terms
            }),
            Self::Not(operand) => {
                let mut terms = operand.terms();
                if let Some(first) = terms.iter_mut().flatten().next() {
                    *first = Self::Not(Box::new(first.clone()));
                }
                terms
            }
            operand => vec![vec![operand]],
        }
    }
}
