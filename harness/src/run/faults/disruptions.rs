//! What a run's faults provoked, and the notes on what they left untested.
//!
//! A *failover* is a change of leader, and a *full restart* is a time at which all nodes were dead at once. A *crash point* is a
//! kill at a chosen disk call. A *scenario* is a short sequence of faults that waits for the cluster's reactions.

use std::time::Duration;

use growler_checker::finding::{Note, NoteKind};
use growler_nemesis::fault::outage::Outage;
use growler_nemesis::fault::properties::Property;
use growler_nemesis::scenario::scheduler::ScenarioReport;
use growler_nemesis::scenario::step::{Scenario, ScenarioOutcome};
use growler_nemesis::scenario::topology::{Topology, may_have_one_leader};
use growler_plan::{Change, FaultEntry, FaultOutcome, Plan};
use growler_results::files::test_file::Disruptions;
use growler_results::verdict::node_events::{NodeEvent, Time};
use growler_results::verdict::nodes::failovers::FailoverCount;

use super::{maintenance, omissions};
use crate::spec::TestSpec;
use crate::terminal::counted;

/// The advice for a run that lost data, and in which all nodes were dead at once.
pub(crate) const IN_MEMORY: &str = "if this system keeps its data only in memory, killing all nodes erased it; then set \
                                    `max-unavailable` in the cluster file to a minority";

/// The longest list of goals that were not reached that a short summary shows.
const OMISSIONS_CHARS_MAX: usize = 120;

/// What a finished run recorded about its faults: the executed plan, the scenarios' report and the nodes' events.
pub(crate) struct FaultRecord<'a> {
    pub(crate) spec: &'a TestSpec,
    pub(crate) plan: &'a Plan,
    pub(crate) scenarios: &'a ScenarioReport,
    pub(crate) log: &'a [NodeEvent],
    pub(crate) main_start: Time,
    /// Whether a violation or Ctrl-C ended the run, so that nobody expects it to be complete.
    pub(crate) is_cut_short: bool,
}

impl FaultRecord<'_> {
    /// Counts the run's failovers, full restarts, scenarios, crash points and successful maintenance commands. `None` if no fault
    /// took a node out, and the run has no maintenance commands and requires neither failovers nor a crash point.
    pub(crate) fn disruptions(&self) -> Option<Disruptions> {
        let mut disruptions = Disruptions {
            failovers: self.failovers(),
            min_failovers: self.spec.options.min_failovers.unwrap_or(0),
            full_restarts: self.full_restarts().len() as u64,
            ..Disruptions::default()
        };
        let scenarios = self.scenarios.scenarios.iter();
        disruptions.scenarios =
            scenarios.filter(|scenario| has_taken_effect(scenario, self.plan)).count() as u64;

        let sites = &self.scenarios.sites;
        disruptions.crash_points =
            self.outages().filter(|(fault, _)| fault.facts().strike().is_some()).count() as u64;
        disruptions.needs_crash_point = self.spec.faults.names_crash_point();
        disruptions.sites_struck = sites.iter().filter(|tally| tally.strikes > 0).count() as u64;
        disruptions.sites_seen = sites.iter().filter(|tally| tally.under_load).count() as u64;
        disruptions.longest_lag = self.scenarios.longest_lag;
        disruptions.maintenance = maintenance::successes(self.spec, self.log);

        let hits_nodes = self.spec.target.endpoints().is_none() && self.outages().next().is_some();
        (hits_nodes
            || disruptions.min_failovers > 0
            || disruptions.needs_crash_point
            || !disruptions.maintenance.is_empty())
        .then_some(disruptions)
    }

    pub(crate) fn notes(&self) -> Vec<Note> {
        if self.is_cut_short {
            return Vec::new();
        }

        let mut notes = Vec::from_iter(self.failover_note());
        let (omitted, details) = self.omission_note().map(shortened).unzip();
        notes.extend(omitted);
        if self.spec.faults.script().is_some() {
            notes.extend(omissions::site_notes(&self.scenarios.sites));
        }
        if self.scenarios.unreached > 0 {
            notes.push(format!(
                "the run ended before the last {} of the plan; give it more --time",
                counted(self.scenarios.unreached, "scenario")
            ));
        }

        let gaps = notes.into_iter().map(|text| Note::new(NoteKind::NotReached, text));
        let failed_commands = maintenance::notes(self.spec, self.log);
        self.topology_note().into_iter().chain(gaps).chain(details.flatten()).chain(failed_commands).collect()
    }

    fn omission_note(&self) -> Option<String> {
        let mut omissions = self.scenarios.omissions.clone();
        // Other scenarios kill all nodes too, so the bare name would contradict the count of full restarts.
        if self.spec.faults.script().is_none() && !self.full_restarts().is_empty() {
            for omission in omissions.iter_mut().filter(|omission| omission.goal == "full-restart") {
                "the scenario full-restart as a whole".clone_into(&mut omission.goal);
            }
        }
        omissions::note(&omissions, self.scenarios.topology, self.spec)
    }

    fn failovers(&self) -> Option<u64> {
        self.spec.target.reports_leaders().then(|| FailoverCount::since(self.main_start).of(self.log))?
    }

    /// The injected faults that made nodes unavailable, each with its actual start and end in nanoseconds since the run began.
    fn outages(&self) -> impl Iterator<Item = (&FaultEntry, [u64; 2])> + Clone {
        let installed =
            self.plan.faults.iter().filter(|fault| fault.outcome == Some(FaultOutcome::Installed));
        installed
            .filter(|fault| Outage::of(fault).is_some())
            .filter_map(|fault| Some((fault, fault.completed()?)))
    }

    /// The start, in nanoseconds, of each kill that left all members dead at once.
    pub(crate) fn full_restarts(&self) -> Vec<u64> {
        let mut kills: Vec<_> =
            self.outages().filter(|(fault, _)| Property::Kills.holds_for(&fault.fault)).collect();
        kills.sort_unstable_by_key(|(_, [start, _])| *start);

        let mut active = Vec::new();
        let mut times = Vec::new();
        for (fault, [start, end]) in kills {
            let members = self.members(start);
            active.retain(|(_, until)| *until > start);
            let were_dead = are_all_dead(&members, &active);
            active.push((fault, end));
            times.extend((!were_dead && are_all_dead(&members, &active)).then_some(start));
        }
        times
    }

    fn members(&self, at_ns: u64) -> Vec<String> {
        let mut members = self.spec.target.founders();
        let changes =
            self.plan.faults.iter().filter(|fault| fault.actual.is_some_and(|(start, _)| start <= at_ns));
        for change in changes.filter(|fault| Property::UsesSpares.holds_for(&fault.fault)) {
            members.retain(|node| !change.targets.contains(node));
            if change.facts().change != Some(Change::Leave) {
                members.extend(change.targets.iter().cloned());
            }
        }
        members
    }

    fn topology_note(&self) -> Option<Note> {
        self.spec.target.cluster()?;
        let observed = match self.scenarios.topology? {
            Topology::SeveralLeaders => "several nodes claimed to lead at once",
            Topology::NoSingleLeader => "no node's absence stopped the writes at once",
            Topology::OneLeader => return None,
        };
        let text = format!("{observed}, so the scenarios took each node for the leader in turn");
        Some(Note::new(NoteKind::Detail, text))
    }

    fn failover_note(&self) -> Option<String> {
        let file = self.spec.target.cluster().filter(|file| file.nodes.len() > 1)?;
        self.outages().next()?;
        if !may_have_one_leader(self.scenarios.topology) {
            return None;
        }

        let Some(failovers) = self.failovers() else {
            let note = "failovers were not counted: if only one node leads at a time, give the cluster file a `leads` command or URL";
            return self.spec.faults.scenarios.is_some().then(|| note.to_owned());
        };
        if failovers > 0 {
            return None;
        }

        let of_leaders =
            self.outages().filter(|(fault, _)| fault.targets.iter().any(|node| self.has_led(node)));
        let longest =
            of_leaders.map(|(_, [start, end])| Duration::from_nanos(end.saturating_sub(start))).max();
        let why = match longest {
            Some(longest) => {
                let seconds = longest.as_secs_f64();
                format!(
                    "`leads` showed no other node taking over while the leader was out, for up to {seconds:.1} s; {}",
                    self.remedy()
                )
            }
            None if file.nodes.keys().any(|node| self.has_led(node)) => {
                "no fault took the leader out".to_owned()
            }
            None => "`leads` never held for any node".to_owned(),
        };
        Some(format!("failover was not tested: {why}"))
    }

    fn has_led(&self, wanted: &str) -> bool {
        self.log.iter().any(|event| matches!(event, NodeEvent::Leads { node, .. } if node == wanted))
    }

    fn remedy(&self) -> &'static str {
        match &self.spec.faults {
            faults if faults.scenarios.is_none() && faults.plan.is_some() => {
                "if a failover takes longer, plan longer faults"
            }
            _ if self.spec.options.fault_window.is_some() => {
                "if a failover takes longer, raise --fault-window"
            }
            _ if self.spec.load.longest.is_none() => {
                "if it takes longer, set a higher `failover` and enough --time"
            }
            _ => "if it takes longer, set a higher `failover`",
        }
    }
}

/// The note on the goals that were not reached, as a short summary shows it. A long list becomes a detail.
fn shortened(note: String) -> (String, Option<Note>) {
    if note.chars().count() <= OMISSIONS_CHARS_MAX {
        return (note, None);
    }
    let short = "not reached: some goals of the scenarios (see -v or the report)";
    (short.to_owned(), Some(Note::new(NoteKind::Detail, note)))
}

/// Whether a scenario was completed, or ended early after one of its faults had taken effect. One that was refused, or hit a
/// follower in place of the leader, does not count.
fn has_taken_effect(scenario: &Scenario, plan: &Plan) -> bool {
    match scenario.outcome {
        Some(ScenarioOutcome::Completed) => true,
        Some(ScenarioOutcome::MaxUnavailable | ScenarioOutcome::NotLeader) => false,
        _ => {
            let [began, ended] = scenario.actual.unwrap_or_default();
            let installed = plan.faults.iter().filter(|fault| fault.outcome == Some(FaultOutcome::Installed));
            installed.filter_map(FaultEntry::completed).any(|[start, _]| (began..ended).contains(&start))
        }
    }
}

fn are_all_dead(members: &[String], kills: &[(&FaultEntry, u64)]) -> bool {
    members.iter().all(|node| kills.iter().any(|(kill, _)| kill.targets.contains(node)))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_long_list_of_goals_is_kept_as_a_detail() {
        let short = "not reached: a, because the run ended first";
        assert_eq!(shortened(short.to_owned()), (short.to_owned(), None));

        let long = short.repeat(3);
        let (shown, detail) = shortened(long.clone());
        assert!(shown.contains("-v") && !shown.contains("because"), "{shown}");
        assert_eq!(detail, Some(Note::new(NoteKind::Detail, long)));
    }

    #[test]
    fn a_scenario_that_ended_early_counts_only_if_a_fault_of_it_took_effect() {
        let plan: Plan = from_value(json!({ "faults": [
            { "fault": "kill", "planned": [12, 14], "actual": [12, 14], "outcome": "installed" },
            { "fault": "kill", "planned": [22, 24], "actual": [22, 24], "outcome": "indeterminate" },
        ] }))
        .unwrap();

        for (outcome, began, counts) in [
            ("completed", 20, true),
            ("no-effect", 10, true),
            ("no-effect", 20, false),
            ("out-of-time", 10, true),
            ("out-of-time", 30, false),
            ("not-leader", 10, false),
        ] {
            let scenario =
                json!({ "name": "s", "steps": [], "outcome": outcome, "actual": [began, began + 10] });
            assert_eq!(has_taken_effect(&from_value(scenario).unwrap(), &plan), counts, "{outcome} {began}");
        }
    }
}
