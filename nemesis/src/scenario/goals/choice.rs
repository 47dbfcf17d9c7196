//! Chooses the goal that the next scenario serves. The first rule that yields a goal applies:
//!
//! 0. The opening restart, if the run has one.
//! 1. When time is short, a goal whose first step injects a kind of fault that has yet to take effect.
//! 2. A goal that uses a neglected kind: one that has yet to take effect, or one that the user added to the default ones and
//!    that is short of its share of the time.
//! 3. A long lag or its repetition, once only their time is left.
//! 4. A disk site that is due, if crashes at sites have had less than a third of the time. Many bugs show only in some crashes
//!    at their site.
//! 5. A cheap scenario of the catalogue that has yet to run.
//! 6. After half a minute, an open pair, if pairs have had less than a third.
//! 7. A goal that is not met.
//! 8. Once all are met: random scenarios, and in between any goal again.
//!
//! Within a rule, a periodic call that is not due comes last. Otherwise the goal that is least met for its cost wins, so the pairs
//! precede the long lag and the second round. Among equals, crashes at disk sites share the time with the other scenarios, which
//! keep their order. Among the sites of one activity, the kinds of call take turns.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

use super::aim::{Aim, Situation};
use super::pairs::best_gain;
use super::{Goal, Goals};
use crate::fault::properties::Property;
use crate::fault::registry::DEFAULT_FAULTS;
use crate::scenario::activity::Activity;
use crate::scenario::catalogue::POWER_LOSS;
use crate::scenario::combination::Pair;

/// Pairs get no share before this time, because the disk sites need all of a short run.
const PAIRS_AFTER: Duration = Duration::from_secs(30);

/// The least comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    must_wait: bool,
    /// What the goal will have cost after its next try.
    cost: u32,
    /// The time that crashes at sites have had, or else that of the other scenarios.
    time_of_family: Duration,
    is_site: bool,
    tries: u32,
    /// How many open pairs its scenario would cover.
    gain: Reverse<usize>,
    /// Its position in the list. Sites with the same call share one.
    position: usize,
}

impl Goals {
    pub(super) fn choose(&self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<usize> {
        let opening = self.all.iter().position(|goal| goal.aim.is_opening() && goal.is_open(situation));
        if opening.is_some() {
            return opening;
        }

        let neglected = self.neglected_kinds(situation);
        let serves_neglected = |goal: &Goal| {
            let kinds = goal.aim.injected_kinds(goal.tries, situation);
            let soon_enough = if situation.is_urgent { 1 } else { kinds.len() };
            kinds.iter().take(soon_enough).any(|kind| neglected.contains(&kind.as_str()))
        };

        let of_neglected =
            (!neglected.is_empty()).then(|| self.best(serves_neglected, situation, rng)).flatten();
        of_neglected
            .or_else(|| self.choose_due_lag(situation, rng))
            .or_else(|| self.choose_neglected_site(situation, rng))
            .or_else(|| self.choose_from_first_round(situation, rng))
            .or_else(|| self.choose_neglected_pair(situation, rng))
            .or_else(|| self.best(|goal| goal.is_open(situation), situation, rng))
            .or_else(|| self.choose_surplus(situation, rng))
    }

    /// A restart cannot be cut short, and a slow one fills a short run. So kinds that outlast their heal wait for the others.
    fn neglected_kinds(&self, situation: &Situation<'_>) -> Vec<&str> {
        let mut kinds = Vec::from_iter(self.owed_kinds());
        if kinds.is_empty() && situation.settings.has_named_kinds {
            return self.kinds_short_of_time(situation.settings.request.kinds.len());
        }

        if !kinds.iter().all(|kind| Property::OutlastsHeal.holds_for(kind)) {
            kinds.retain(|kind| !Property::OutlastsHeal.holds_for(kind));
        }
        kinds
    }

    /// Those that have had less than half of an equal share among so many. The default kinds need no such floor, since most goals
    /// use them.
    fn kinds_short_of_time(&self, shares: usize) -> Vec<&str> {
        let least = self.spent.total / (2 * shares as u32).max(1);
        let is_default = |kind: &str| DEFAULT_FAULTS.contains(&kind) || kind == POWER_LOSS;
        let is_short = |kind: &str| self.spent.on_kinds.get(kind).is_none_or(|time| *time < least);

        let kinds = self.all.iter().filter(|goal| !goal.is_given_up()).filter_map(|goal| goal.aim.kind());
        kinds.filter(|kind| !is_default(kind) && is_short(kind)).collect()
    }

    fn choose_due_lag(&self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<usize> {
        let Situation { settings, sites, now, .. } = *situation;
        let is_due = |goal: &Goal| match goal.aim {
            Aim::LongLag => settings.is_lag_due(now, settings.time_of_lags(!sites.is_empty())),
            Aim::CrashesAfterLongLag => settings.is_lag_due(now, self.spent.on_lag),
            _ => false,
        };
        self.best(|goal| !situation.is_urgent && is_due(goal) && goal.is_open(situation), situation, rng)
    }

    fn choose_from_first_round(&self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<usize> {
        let Situation { topology, settings, .. } = *situation;
        let is_waiting = |goal: &Goal| {
            matches!(goal.aim, Aim::BuiltIn(built_in) if built_in.is_in_first_round(topology, settings))
                && goal.tries == 0
                && goal.is_open(situation)
        };
        self.best(is_waiting, situation, rng)
    }

    fn choose_neglected_pair(&self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<usize> {
        let are_neglected = self.spent.total >= PAIRS_AFTER && 3 * self.spent.on_pairs < self.spent.total;
        let is_pair = |goal: &Goal| matches!(goal.aim, Aim::Pair(_)) && goal.is_open(situation);
        are_neglected.then(|| self.best(is_pair, situation, rng)).flatten()
    }

    fn choose_neglected_site(&self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<usize> {
        let are_neglected = 3 * self.spent.on_sites < self.spent.total;
        let is_site = |goal: &Goal| goal.aim.activity().is_some() && !goal.aim.must_wait(situation);
        are_neglected.then(|| self.best(is_site, situation, rng)).flatten()
    }

    fn choose_surplus(&self, situation: &Situation<'_>, rng: &mut ChaCha8Rng) -> Option<usize> {
        let position = |aim: Aim| {
            self.all.iter().position(|goal| goal.aim == aim && goal.aim.obstacle(situation).is_none())
        };
        let chosen = match rng.random_range(0..4) {
            0 => self.best(|_| true, situation, rng),
            1 => position(Aim::Chain).filter(|index| !self.all[*index].is_given_up()),
            _ => None,
        };
        let episode = position(Aim::Episode).filter(|_| self.episodes.is_some());
        chosen.or(episode).or_else(|| self.best(|_| true, situation, rng))
    }

    /// The best of the wanted goals that a scenario could serve now.
    fn best(
        &self,
        is_wanted: impl Fn(&Goal) -> bool,
        situation: &Situation<'_>,
        rng: &mut ChaCha8Rng,
    ) -> Option<usize> {
        // Most of the first lag's scenario was the lag itself.
        let has_time_to_repeat = situation.settings.time_left(situation.now) >= self.spent.on_lag * 3 / 4;
        let goals = self.all.iter().enumerate().filter(|(_, goal)| {
            is_wanted(goal)
                && goal.can_be_served(situation)
                && (has_time_to_repeat || goal.aim != Aim::CrashesAfterLongLag)
        });
        let open_pairs = self.open_pairs();
        let ranked =
            Vec::from_iter(goals.map(|(index, _)| (self.rank(index, &open_pairs, situation), index)));

        let index = any_of_least(&ranked, rng)?;
        match self.all[index] {
            Goal { aim: Aim::Site(_, activity), tries, .. } => {
                any_of_least(&self.calls_in_turn(ranked, activity, tries), rng)
            }
            _ => Some(index),
        }
    }

    /// The sites of this activity that have had at most so many `tries`, each costlier by the tries that its kind of call has had.
    /// Otherwise the ten syncs of a start would keep its one `truncate` waiting.
    fn calls_in_turn(
        &self,
        ranked: Vec<(Rank, usize)>,
        activity: Activity,
        tries: u32,
    ) -> Vec<(Rank, usize)> {
        let call_of = |goal: &Goal| match &goal.aim {
            Aim::Site(site, during) if *during == activity => Some(site.call),
            _ => None,
        };
        let mut turns = BTreeMap::<_, u32>::new();
        for (call, goal) in self.all.iter().filter_map(|goal| Some((call_of(goal)?, goal))) {
            *turns.entry(call).or_default() += goal.tries;
        }

        let in_turn = |(rank, index): (Rank, usize)| {
            let call = call_of(&self.all[index]).filter(|_| rank.tries <= tries)?;
            Some((Rank { cost: rank.cost.saturating_mul(turns[&call] + 1), ..rank }, index))
        };
        ranked.into_iter().filter_map(in_turn).collect()
    }

    fn rank(&self, index: usize, open_pairs: &[Pair], situation: &Situation<'_>) -> Rank {
        let goal = &self.all[index];
        let cost = goal.aim.demand(situation).cost;
        let rank = Rank {
            must_wait: goal.aim.must_wait(situation),
            cost: (goal.tries.max(goal.reached) + 1).saturating_mul(cost),
            time_of_family: self.spent.total - self.spent.on_sites,
            is_site: false,
            tries: goal.tries,
            gain: Reverse(if let Aim::Pair(pair) = goal.aim {
                best_gain(pair, open_pairs, situation)
            } else {
                0
            }),
            position: index,
        };
        match &goal.aim {
            Aim::Site(site, _) | Aim::TornWrite(site) => Rank {
                time_of_family: self.spent.on_sites,
                is_site: true,
                position: site.call as usize,
                ..rank
            },
            _ => rank,
        }
    }
}

/// The index of a random one of the goals with the least rank.
fn any_of_least(ranked: &[(Rank, usize)], rng: &mut ChaCha8Rng) -> Option<usize> {
    let (least, _) = ranked.iter().min()?;
    let equals = Vec::from_iter(ranked.iter().filter(|(rank, _)| rank == least));
    equals.choose(rng).map(|(_, index)| *index)
}
