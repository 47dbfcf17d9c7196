//! The notes on the goals that a run did not reach.

use std::collections::BTreeSet;

use growler_nemesis::internal::{DiskCall, Obstacle, Omission, SiteTally, Until};

use crate::spec::TestSpec;
use crate::spec::hint::proposal;
use crate::terminal::counted;

/// How many goals a summary names for one obstacle.
const GOALS_NAMED: usize = 3;

/// How many sites a note names.
const SITES_NAMED: usize = 3;

/// One line for all of them. `plan.json` has each, and a dry run names those that the choice of faults rules out.
pub(super) fn note(omissions: &[Omission], spec: &TestSpec) -> Option<String> {
    let (disabled, others): (Vec<_>, Vec<_>) = omissions.iter().partition(|one| missing_kind(one).is_some());

    let mut parts = Vec::new();
    for (why, goals) in by_reason(others, spec) {
        parts.push(format!("{}, because {why}", abridged(&goals)));
    }
    if !disabled.is_empty() {
        let kinds = BTreeSet::from_iter(disabled.iter().copied().filter_map(missing_kind));
        let kinds = Vec::from_iter(kinds).join(", ");
        parts.push(format!("{}, for lack of these faults: {kinds}", counted(disabled.len(), "scenario")));
    }
    (!parts.is_empty()).then(|| format!("not reached: {}", parts.join("; ")))
}

/// A dry run's line for each obstacle, with all its scenarios.
pub(in crate::run) fn lines(omissions: &[Omission], spec: &TestSpec) -> Vec<String> {
    let groups = by_reason(omissions, spec).into_iter();
    groups.map(|(why, goals)| format!("not tested: {}, because {why}", goals.join(", "))).collect()
}

fn abridged(goals: &[&str]) -> String {
    match goals.split_at_checked(GOALS_NAMED) {
        Some((named, rest)) if rest.len() > 1 => {
            format!("{} and {} more goals", named.join(", "), rest.len())
        }
        _ => goals.join(", "),
    }
}

fn missing_kind(omission: &Omission) -> Option<&'static str> {
    if let Obstacle::Kind(kind) = omission.obstacle { Some(kind) } else { None }
}

fn by_reason<'a>(
    omissions: impl IntoIterator<Item = &'a Omission>,
    spec: &TestSpec,
) -> Vec<(String, Vec<&'a str>)> {
    let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
    for Omission { goal, obstacle } in omissions {
        let Some(why) = reason(obstacle, spec) else { continue };
        match groups.iter_mut().find(|(known, _)| *known == why) {
            Some((_, goals)) => goals.push(goal),
            None => groups.push((why, vec![goal])),
        }
    }
    groups
}

/// None if the nature of the target rules the goal out.
fn reason(obstacle: &Obstacle, spec: &TestSpec) -> Option<String> {
    match obstacle {
        Obstacle::External | Obstacle::BriefRun => None,
        Obstacle::Nodes(_) if spec.target.nodes().len() == 1 => None,
        Obstacle::Deadline(step) if step.deadline.is_none() && spec.target.cluster().is_some() => {
            let awaits_failover = matches!(step.until, Some(Until::Failover | Until::FirstCommit));
            let what = if awaits_failover {
                "no new leader acknowledged a write in time".to_owned()
            } else {
                obstacle.to_string()
            };
            Some(format!("{what} (a higher `failover` waits longer)"))
        }
        _ => Some(obstacle.to_string()),
    }
}

/// The sites for which a plan's crashes waited, and at which none struck. One that no node used may be misspelt.
pub(super) fn site_notes(sites: &[SiteTally]) -> Vec<String> {
    let missed = sites.iter().filter(|tally| tally.not_reached > 0 && tally.strikes == 0);
    let (late, unused): (Vec<_>, Vec<_>) = missed.partition(|tally| tally.under_load);

    let mut notes = Vec::new();
    if !late.is_empty() {
        let mut names = Vec::from_iter(late.iter().take(SITES_NAMED).map(|tally| tally.site.to_string()));
        names.extend(
            (late.len() > SITES_NAMED).then(|| format!("{} more in plan.json", late.len() - SITES_NAMED)),
        );
        notes.push(format!(
            "disk sites not reached in time, so the crash came by the clock: {}",
            names.join(", ")
        ));
    }

    let used =
        Vec::from_iter(sites.iter().filter(|tally| tally.under_load).map(|tally| tally.site.to_string()));
    let used = Vec::from_iter(used.iter().map(String::as_str));
    for tally in unused.iter().take(SITES_NAMED) {
        notes.push(unused_site_note(tally, &used));
    }
    notes
}

/// `used` are the sites that the nodes used under load.
fn unused_site_note(tally: &SiteTally, used: &[&str]) -> String {
    let site = tally.site.to_string();
    if tally.before_load {
        return format!(
            "the nodes used the disk site `{site}` only before the load, so the crash came by the clock"
        );
    }
    let exception = if tally.site.call == DiskCall::Write {
        ", unless through mmap, which has no crash points"
    } else {
        ""
    };
    format!(
        "no node used the disk site `{site}`{exception}, so the crash came by the clock; {}",
        proposal(&site, used)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::Arguments;

    #[test]
    fn one_line_has_every_reason_that_a_user_can_act_on() {
        let spec = TestSpec::of(&Arguments::of("--seed 1").unwrap().options().unwrap()).unwrap();
        let omission = |goal: &str, obstacle| Omission { goal: goal.to_owned(), obstacle };
        let mut omissions =
            Vec::from(["a", "b", "c", "d", "e"].map(|goal| omission(goal, Obstacle::OutOfTime)));
        omissions.push(omission("f", Obstacle::Kind("delay")));
        omissions.push(omission("g", Obstacle::NoEffect));
        omissions.push(omission("h", Obstacle::BriefRun));

        let expected = "not reached: a, b, c and 2 more goals, because the run ended first; g, because a fault had no effect; \
                        1 scenario, for lack of these faults: delay";
        assert_eq!(note(&omissions, &spec).unwrap(), expected);
        assert_eq!(note(&omissions[7..], &spec), None);
    }
}
