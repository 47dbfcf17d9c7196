//! The notes on the goals that a run did not reach.
//!
//! A *scenario* is a short sequence of faults that waits for the cluster's reactions. A *goal* is a situation that a scenario
//! tries to provoke. An *omission* is a goal that was never reached, and its *obstacle* is the reason. A *site* is a kind of disk
//! call and its path, at which a node can be made to crash.

use std::collections::BTreeSet;

use growler_nemesis::scenario::crash_sites::SiteTally;
use growler_nemesis::scenario::omission::{Obstacle, Omission};
use growler_nemesis::scenario::step::Until;
use growler_nemesis::scenario::topology::{Topology, may_have_one_leader};
use growler_plan::site::DiskCall;

use crate::spec::TestSpec;
use crate::spec::hint::proposal;
use crate::terminal::counted;

/// How many goals a summary names for one obstacle.
const GOALS_NAMED: usize = 3;

/// How many sites a note names.
const SITES_NAMED: usize = 3;

/// One line on the goals that the run did not reach, grouped by reason. Those that need a kind of fault which the run lacks are
/// only counted. `None` if there is nothing to report.
pub(super) fn note(omissions: &[Omission], topology: Option<Topology>, spec: &TestSpec) -> Option<String> {
    let (disabled, mut others): (Vec<_>, Vec<_>) =
        omissions.iter().partition(|one| missing_kind(one).is_some());
    others.sort_by_key(|one| matches!(one.obstacle, Obstacle::CutShort | Obstacle::OutOfTime));

    let mut parts = Vec::new();
    for (why, goals) in by_reason(others, topology, spec) {
        parts.push(format!("{}, because {why}", abridged(&goals)));
    }
    if !disabled.is_empty() {
        let kinds = BTreeSet::from_iter(disabled.iter().copied().filter_map(missing_kind));
        let kinds = Vec::from_iter(kinds).join(", ");
        parts.push(format!("{}, for lack of these faults: {kinds}", counted(disabled.len(), "scenario")));
    }
    (!parts.is_empty()).then(|| format!("not reached: {}", parts.join("; ")))
}

/// A dry run's lines on the goals that cannot be tested: one for each reason, which names all its goals. Obstacles that need no
/// note are left out.
pub(in crate::run) fn lines(omissions: &[Omission], spec: &TestSpec) -> Vec<String> {
    let groups = by_reason(omissions, None, spec).into_iter();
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
    topology: Option<Topology>,
    spec: &TestSpec,
) -> Vec<(String, Vec<&'a str>)> {
    let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
    for Omission { goal, obstacle } in omissions {
        let Some(why) = reason(obstacle, topology, spec) else { continue };
        match groups.iter_mut().find(|(known, _)| *known == why) {
            Some((_, goals)) => goals.push(goal),
            None => groups.push((why, vec![goal])),
        }
    }
    groups
}

/// Says why `obstacle` kept a goal from being reached. `None` if that needs no note, because the nodes are external, the run is
/// brief, or there is only one node.
fn reason(obstacle: &Obstacle, topology: Option<Topology>, spec: &TestSpec) -> Option<String> {
    match obstacle {
        Obstacle::External | Obstacle::BriefRun => None,
        Obstacle::Nodes(_) if spec.target.nodes().len() == 1 => None,
        // The steps of a plan file are the user's own words.
        Obstacle::Deadline(step) if spec.faults.script().is_none() || step.deadline.is_none() => {
            let has_leader = may_have_one_leader(topology);
            let what =
                missed_condition(step.until, has_leader).map_or_else(|| obstacle.to_string(), str::to_owned);
            let is_adjustable = has_leader && step.deadline.is_none() && spec.target.cluster().is_some();
            Some(if is_adjustable { format!("{what} (a higher `failover` waits longer)") } else { what })
        }
        _ => Some(obstacle.to_string()),
    }
}

fn missed_condition(until: Option<Until>, has_leader: bool) -> Option<&'static str> {
    Some(match until? {
        Until::Failover | Until::FirstCommit if has_leader => "no new leader acknowledged a write in time",
        Until::Failover | Until::FirstCommit | Until::Writes | Until::ManyWrites | Until::LongLag => {
            "the other nodes acknowledged no write while a node was out"
        }
        Until::Serving => "a node did not serve again in time",
        Until::Emptied => "the keys could not be deleted in time",
        Until::Reread => "the deleted keys could not be read in time",
        Until::Read => "the latest writes could not be read back in time",
    })
}

/// Notes on the sites that planned crashes waited for, but at which none happened: one for all that the nodes used under load,
/// and one each for up to `SITES_NAMED` others, which may be misspelt.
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

/// The note on a disk site that no node used under load. It may suggest one of `used`, the sites that the nodes did use.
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

        let expected = "not reached: g, because a fault had no effect; a, b, c and 2 more goals, because the run ended first; \
                        1 scenario, for lack of these faults: delay";
        assert_eq!(note(&omissions, None, &spec).unwrap(), expected);
        assert_eq!(note(&omissions[7..], None, &spec), None);
    }
}
