//! Serves the pairs of a scenario's parts: with the combination that covers the most open ones, and with backgrounds for the
//! named scenarios.

use std::time::Duration;

use growler_plan::NodeName;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};

use super::Goals;
use super::aim::{Aim, Attempt, Situation};
use crate::scenario::combination::{Background, Combination, Pair, Target, has_met_background};
use crate::scenario::step::Scenario;
use crate::scenario::topology::may_have_one_leader;

/// The longest outage of a single node, which has no peer that could notice it.
const LONE_HOLD: Duration = Duration::from_secs(1);

/// A combination that is under way. With the target `EachNode`, it takes a scenario for each node.
pub(super) struct Series {
    combination: Combination,
    nodes_left: Vec<NodeName>,
    /// Whether all faults of its scenarios so far took effect.
    is_whole: bool,
}

impl Series {
    pub(super) fn has_more(&self) -> bool {
        !self.nodes_left.is_empty()
    }

    pub(super) fn next_scenario(&mut self, situation: &Situation<'_>) -> Scenario {
        let limit = if situation.view.members.len() > 1 { situation.failover } else { LONE_HOLD };
        self.combination.scenario(self.nodes_left.pop().as_ref(), situation.long_hold.min(limit))
    }

    /// Takes its latest scenario. Returns the combination if that has completed it.
    pub(super) fn note(&mut self, attempt: &Attempt<'_>) -> Option<Combination> {
        self.is_whole &= attempt.has_injected_all() && has_met_background(&attempt.record.steps);
        (self.is_whole && !self.has_more()).then_some(self.combination)
    }
}

impl Goals {
    /// The pairs that the run has yet to reach, and has not given up.
    pub(super) fn open_pairs(&self) -> Vec<Pair> {
        let open = self.all.iter().filter(|goal| goal.reached == 0 && !goal.is_given_up());
        open.filter_map(|goal| if let Aim::Pair(pair) = goal.aim { Some(pair) } else { None }).collect()
    }

    /// Begins the best combination that has this pair, and returns its first scenario.
    pub(super) fn combine(
        &mut self,
        pair: Pair,
        situation: &Situation<'_>,
        rng: &mut ChaCha8Rng,
    ) -> Option<Scenario> {
        let open = self.open_pairs();
        let mut candidates = combinations_with(pair, situation);
        candidates.shuffle(rng);
        let combination = candidates
            .into_iter()
            .max_by_key(|one| (gain(*one, &open, situation), one.target != Target::EachNode))?;

        let mut nodes_left = situation.view.members.clone();
        nodes_left.retain(|_| combination.target == Target::EachNode);
        nodes_left.shuffle(rng);
        Some(self.series.insert(Series { combination, nodes_left, is_whole: true }).next_scenario(situation))
    }

    /// Notes the combination with which a named scenario begins. It first gives the scenario a background, if it `takes_one`.
    pub(super) fn begin_named(
        &mut self,
        scenario: &mut Scenario,
        takes_one: bool,
        situation: &Situation<'_>,
        rng: &mut ChaCha8Rng,
    ) {
        let steps = &mut scenario.steps;
        let mut backgrounds = Vec::from(Background::ALL);
        backgrounds.retain(|one| {
            *one != Background::Nothing && one.is_possible(situation.settings) && one.fits(steps)
        });
        let open = self.open_pairs();
        let gain_of =
            |one: &Background| Combination::beginning(steps, *one).map(|one| gain(one, &open, situation));
        let most = backgrounds.iter().map(gain_of).max();
        backgrounds.retain(|one| takes_one && Some(gain_of(one)) == most);
        let background = backgrounds.choose(rng).copied().unwrap_or(Background::Nothing);

        // A scenario with a clock or a delay of its own is no combination without a background.
        let is_plain = Background::ALL.iter().all(|one| one.fits(steps));
        let combination = Combination::beginning(steps, background).filter(|_| is_plain);
        self.series =
            combination.map(|combination| Series { combination, nodes_left: Vec::new(), is_whole: true });
        background.add_to(steps);
    }
}

fn combinations_with(pair: Pair, situation: &Situation<'_>) -> Vec<Combination> {
    let mut all = situation.combinations();
    all.retain(|one| one.covers(pair, true));
    all
}

/// How many of the `open` pairs a combination covers.
fn gain(combination: Combination, open: &[Pair], situation: &Situation<'_>) -> usize {
    open.iter().filter(|pair| combination.covers(**pair, may_have_one_leader(situation.topology))).count()
}

/// The most `open` pairs that a combination with this one covers.
pub(super) fn best_gain(pair: Pair, open: &[Pair], situation: &Situation<'_>) -> usize {
    combinations_with(pair, situation).into_iter().map(|one| gain(one, open, situation)).max().unwrap_or(0)
}
