//! Chooses the rules of the next run, so that it answers the questions of as many tests as possible.
//!
//! Each test values a plan by what it can learn from it. The planner adds or removes one rule at a time, while that raises
//! the sum.

use growler_workloads::deviation::Rule;

use super::super::batch::Retries;
use super::evidence::{Evidence, Lead, Question};
use super::trial::RuleSet;

/// A test must pass to clear its other suspects, which takes more runs than repeating its failure.
const CLEARING: f64 = 2.0;
/// Halving a lead is worth more than a repeat, since it may be a repeat as well.
const HALVING: f64 = 2.0;

/// The rounds over all rules. Later ones gain little.
const PASSES_MAX: usize = 8;

/// The best plan that `fits` into one run. It is empty if no run can help.
pub(super) fn plan(
    questions: &[Question],
    evidence: &Evidence,
    fits: &dyn Fn(&[&Rule]) -> bool,
) -> Vec<Rule> {
    let leads = questions.iter().flat_map(|question| &question.leads);
    let mut candidates: RuleSet =
        leads.flat_map(|lead| lead.rules.iter().chain(&lead.needs.other_suspects)).copied().collect();
    candidates.extend(questions.iter().flat_map(|question| &question.hidden));

    let mut plan = Plan { evidence, is_chosen: vec![false; evidence.rules.len()] };
    let mut best = 0.0;
    for _ in 0..PASSES_MAX {
        let before = best;
        for &rule in &candidates {
            plan.toggle(rule);
            let value = plan.value(questions);
            if value > best && fits(&plan.rules()) {
                best = value;
            } else {
                plan.toggle(rule);
            }
        }
        if best <= before {
            break;
        }
    }
    plan.rules().into_iter().cloned().collect()
}

struct Plan<'e> {
    evidence: &'e Evidence,
    is_chosen: Vec<bool>,
}

impl Plan<'_> {
    fn toggle(&mut self, rule: usize) {
        self.is_chosen[rule] = !self.is_chosen[rule];
    }

    fn chosen(&self) -> impl Iterator<Item = usize> {
        (0..self.is_chosen.len()).filter(|&rule| self.is_chosen[rule])
    }

    fn rules(&self) -> Vec<&Rule> {
        self.chosen().map(|rule| &self.evidence.rules[rule]).collect()
    }

    fn count(&self, rules: &RuleSet) -> usize {
        rules.iter().filter(|&&rule| self.is_chosen[rule]).count()
    }

    /// The part of these rules that the plan has.
    fn share(&self, rules: &RuleSet) -> f64 {
        self.count(rules) as f64 / rules.len().max(1) as f64
    }

    /// A test with several leads needs the most runs, so it weighs more.
    fn value(&self, questions: &[Question]) -> f64 {
        let is_light = self.chosen().map(|rule| self.evidence.retries[rule]).sum::<Retries>().are_tolerated();
        questions
            .iter()
            .map(|question| question.leads.len().max(1) as f64 * self.value_for(question, is_light))
            .sum()
    }

    fn value_for(&self, question: &Question, is_light: bool) -> f64 {
        if self.count(&question.obstacles) > 0 {
            return 0.0;
        }

        let touched: Vec<_> = question.leads.iter().filter(|lead| self.count(&lead.rules) > 0).collect();
        match touched[..] {
            [] => {
                let shares = question.leads.iter().map(|lead| self.share(&lead.needs.other_suspects));
                let of_leads = shares.sum::<f64>() / question.leads.len().max(1) as f64;
                CLEARING * of_leads.max(self.share(&question.hidden))
            }
            [lead] if lead.rules.len() > 1 => {
                let share = self.share(&lead.rules);
                HALVING * 2.0 * share.min(1.0 - share)
            }
            [lead] => self.value_of_repeat(lead, is_light),
            // Its failure would not tell which lead is right.
            _ => 0.0,
        }
    }

    fn value_of_repeat(&self, lead: &Lead, is_light: bool) -> f64 {
        let needs = &lead.needs;
        let separation = if needs.companions.is_empty() { 0.0 } else { 1.0 - self.share(&needs.companions) };
        f64::from(u8::from(needs.repeats > 0)) + f64::from(u8::from(needs.light_run && is_light)) + separation
    }
}
