//! Searches for a linearization of an object's operations, as they were recorded or with most of them weakened.
//!
//! An *entry* is an operation that constrains the order, and its *job* is its form in the search, with the interval in which it
//! may take effect. To *weaken* an operation is to ignore its response and make its effect optional. A *step* is one transition
//! of the model, and is *slow* if another process computes it.

use super::{Entry, Modelled, Vocabulary, Weak};
use crate::history::Moment;
use crate::linearizability::general::{self, Answer, Input, Job, Limits, Outcome, Unguided};

impl<V: Vocabulary> Modelled<V> {
    /// Searches for an order with all entries but `members` weakened. `Answer::Not` means that the members prove a
    /// violation. Also returns the steps used.
    pub(super) fn prove(&self, entries: &[Entry<V::Op>], members: &[usize], limits: Limits) -> (Answer, u64) {
        let (answer, steps) = self.solve_jobs(self.weakened(entries, members), limits);
        // Building the problem visits every entry, however short the search.
        (answer, steps + entries.len() as u64)
    }

    /// The jobs of `entries`, with all but those at the indices `strong` weakened. Omits weakened reads, weakened jobs that the
    /// model says cannot help, and jobs called after the last response of a `strong` entry.
    pub(super) fn weakened(&self, entries: &[Entry<V::Op>], strong: &[usize]) -> Vec<Job<V::Op>> {
        let mut is_strong = vec![false; entries.len()];
        strong.iter().for_each(|&at| is_strong[at] = true);
        let calls: Vec<&V::Op> = strong.iter().map(|&at| &entries[at].said.op).collect();
        let can_help = self.vocabulary.can_help(&calls);
        let job = |(entry, is_strong): (&Entry<V::Op>, bool)| match &entry.said.weak {
            _ if is_strong => Some(entry.job()),
            Weak::Anytime(op) | Weak::InTime(op) if can_help(op) => entry.weak_job(),
            _ => None,
        };
        let jobs = entries.iter().zip(is_strong).filter_map(job);

        // A job that is called after the last strong response cannot explain any strong response.
        let responses = strong.iter().map(|&at| &entries[at]).filter(|entry| entry.must);
        let last = responses.map(|entry| entry.ret).max().unwrap_or(Moment::START);
        jobs.filter(|job| job.call <= last).collect()
    }

    /// Looks for an answer without the general search, and also returns the steps used.
    pub(super) fn solve_directly(&self, jobs: &[Job<V::Op>], limits: Limits) -> (Option<Answer>, u64) {
        if let Some(found) = self.vocabulary.unexplained(jobs) {
            return (Some(Answer::Not { at: jobs[found.job].ret }), jobs.len() as u64);
        }
        if self.vocabulary.has_slow_steps() {
            return (None, 0);
        }
        let (answer, spent) = self.vocabulary.decide(jobs, limits);
        (answer, spent + answer.map_or(0, |_| jobs.len() as u64))
    }

    pub(super) fn solve_jobs(&self, mut jobs: Vec<Job<V::Op>>, limits: Limits) -> (Answer, u64) {
        let spent = match self.solve_directly(&jobs, limits) {
            (Some(answer), steps) => return (answer, steps),
            (None, spent) => spent,
        };
        // The constant spares the built-in models a second copy of the engine.
        if const { V::OBJECT_KIND.is_none() } && self.vocabulary.has_slow_steps() {
            return self.solve_by_requests(&[self.vocabulary.initial()], &jobs, limits);
        }

        let limits = Limits { steps: limits.steps.saturating_sub(spent), ..limits };
        self.vocabulary.tighten(&mut jobs);
        let model = self.vocabulary.narrowed(&jobs);
        let Outcome { answer, steps, .. } = general::search(&model, &Unguided, &jobs, limits);
        (answer, spent + steps)
    }

    /// Searches for an order of `jobs` from any of the `initial` states, passing upcoming slow steps to the model in batches.
    /// Returns the answer and the steps used.
    pub(super) fn solve_by_requests(
        &self,
        initial: &[V::State],
        jobs: &[Job<V::Op>],
        limits: Limits,
    ) -> (Answer, u64) {
        let outcome = Input::new(&self.vocabulary, initial, jobs)
            .with_prefetch(&|steps| self.vocabulary.prefetch(steps))
            .search(&Unguided, limits);
        (outcome.answer, outcome.steps)
    }
}
