//! The run over time: phases, faults, recoveries, leaders, charts and availability, stacked on one axis.

use std::collections::BTreeMap;

use serde::Serialize;

use super::axis::{Axis, Interval, Tick};
use super::charts::{Chart, charts};
use super::findings;
use crate::analysis::availability::{Availability, Part, Second, in_order};
use crate::files::contents::Contents;
use crate::files::leaders::Tenure;
use crate::narrative::fault_sentence;
use crate::plan::{FaultEntry, FaultOutcome};
use crate::series::Series;
use crate::text::visible::visible;
use crate::text::words::{duration, grouped, seconds, share};

/// The most rows in a leader track. Further concurrent claims share the last row.
const LEADER_ROWS_MAX: usize = 4;

/// Everything that is drawn along the time axis.
#[derive(Debug, Serialize)]
pub(super) struct Tracks {
    ticks: Vec<Tick>,
    phases: Vec<PhaseBar>,
    anomalies: Vec<AnomalyMark>,
    /// When any fault was active, for the shading behind the charts.
    shades: Vec<Interval>,
    faults: Vec<FaultTrack>,
    recoveries: Vec<RecoveryBar>,
    leaders: Vec<LeaderTrack>,
    charts: Vec<Chart>,
    availability: Vec<Strip>,
}

#[derive(Debug, Serialize)]
pub(super) struct PhaseBar {
    place: Interval,
    label: String,
    /// The tooltip.
    about: String,
}

/// The time span of an anomaly.
#[derive(Debug, Serialize)]
struct AnomalyMark {
    place: Interval,
    about: String,
    /// The number of its finding, if the page shows it.
    finding: Option<usize>,
}

/// The time from a heal until the system served again.
#[derive(Debug, Serialize)]
struct RecoveryBar {
    place: Interval,
    label: String,
    about: String,
    /// The room for the label: from the bar's end to the next heal.
    after: Interval,
}

#[derive(Debug, Serialize)]
struct LeaderTrack {
    partition: String,
    /// More than one where several nodes claimed to lead at once.
    rows: usize,
    claims: Vec<Claim>,
}

#[derive(Debug, Serialize)]
struct Claim {
    place: Interval,
    node: String,
    about: String,
    row: usize,
}

/// The windows of one kind of fault.
#[derive(Debug, Serialize)]
struct FaultTrack {
    kind: String,
    windows: Vec<Window>,
}

#[derive(Debug, Serialize)]
struct Window {
    place: Interval,
    label: String,
    about: String,
    outcome: &'static str,
    /// False for one that was only planned.
    active: bool,
}

/// The seconds of one node or partition.
#[derive(Debug, Serialize)]
struct Strip {
    what: &'static str,
    name: String,
    share: String,
    /// Runs of equal seconds: `served` or `refused`.
    runs: Vec<StripRun>,
}

#[derive(Debug, Serialize)]
struct StripRun {
    place: Interval,
    state: &'static str,
}

pub(super) fn tracks(
    contents: &Contents<'_>,

    series: &Series,
    availability: &Availability,
    axis: Axis,
) -> Tracks {
    let windows = contents.faults().filter_map(|fault| fault.window(axis.run_ns));
    Tracks {
        ticks: axis.ticks(),
        phases: phases(contents, axis),
        anomalies: anomalies(contents, axis),
        shades: windows.map(|(from, to)| axis.interval(from, to)).collect(),
        faults: fault_tracks(contents, axis),
        recoveries: recoveries(contents, axis),
        leaders: leader_tracks(&contents.leaders, axis),
        charts: charts(series, axis.run_ns),
        availability: strips(availability, axis),
    }
}

fn phases(contents: &Contents<'_>, axis: Axis) -> Vec<PhaseBar> {
    let phases = contents.phases().iter().filter(|phase| phase.end_ns > phase.start_ns);
    let labelled = phases.map(|phase| PhaseBar {
        place: axis.interval(phase.start_ns, phase.end_ns),
        label: visible(&phase.name).into_owned(),
        about: format!("{}: {} to {}", visible(&phase.name), seconds(phase.start_ns), seconds(phase.end_ns)),
    });
    labelled.collect()
}

/// The anomalies in reverse order, so that the most important are drawn on top.
fn anomalies(contents: &Contents<'_>, axis: Axis) -> Vec<AnomalyMark> {
    let told: Vec<_> = findings::shown(contents).map(|(_, anomaly)| anomaly).collect();
    let number = |anomaly| told.iter().position(|told| std::ptr::eq(*told, anomaly)).map(|at| at + 1);
    let marks = findings::anomalies(contents).filter_map(|(_, anomaly)| {
        let ops = contents.proof(anomaly);
        let from = ops.iter().map(|op| op.start_ns()).min()?;
        let to = ops.iter().filter_map(|op| op.end_ns()).max().unwrap_or(from);
        let about = format!("{}: {} to {}", visible(&anomaly.kind), seconds(from), seconds(to));
        Some(AnomalyMark { place: axis.interval(from, to), about, finding: number(anomaly) })
    });
    let mut marks: Vec<_> = marks.collect();
    marks.reverse();
    marks
}

/// A track for each kind of fault, in the order of their first windows.
fn fault_tracks(contents: &Contents<'_>, axis: Axis) -> Vec<FaultTrack> {
    let windows = contents.faults().filter_map(|fault| {
        let (from, to) = fault.window(axis.run_ns).or(fault.planned)?;
        let words: Vec<_> =
            fault.particular().into_iter().chain(fault.targets.iter().map(String::as_str)).collect();
        let window = Window {
            place: axis.interval(from, to),
            label: visible(&(words.join(" ") + fault.reach())).into_owned(),
            about: visible(&about_fault(fault, axis.run_ns)).into_owned(),
            outcome: outcome_name(fault),
            active: fault.window(axis.run_ns).is_some(),
        };
        Some((visible(&fault.fault).into_owned(), window))
    });
    grouped(windows).into_iter().map(|(kind, windows)| FaultTrack { kind, windows }).collect()
}

fn about_fault(fault: &FaultEntry, run_ns: u64) -> String {
    let reason = fault.reason.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
    format!("{}: {}{reason}", fault_sentence(fault, run_ns), outcome_name(fault))
}

pub(super) fn outcome_name(fault: &FaultEntry) -> &'static str {
    fault.outcome.map_or("planned", FaultOutcome::name)
}

fn recoveries(contents: &Contents<'_>, axis: Axis) -> Vec<RecoveryBar> {
    let recoveries = contents.recoveries().iter();
    let next_heals = recoveries.clone().skip(1).map(|next| next.healed_ns).chain([axis.run_ns]);
    let measured = recoveries.zip(next_heals).map(|(recovery, next_heal)| {
        let end = recovery.recovered_ns.or(recovery.cut_short_ns).unwrap_or(recovery.deadline_ns);
        let healed = recovery.healed_ns;
        let took = duration(end.saturating_sub(healed));
        let (label, words) = match (recovery.recovered_ns, recovery.cut_short_ns) {
            (Some(_), _) => (took.clone(), took),
            (None, Some(_)) => (format!("> {took}"), format!("cut short after {took}")),
            (None, None) => (format!("> {took}"), format!("not within {took}")),
        };
        let about = format!("healed at {}; every partition through every node: {words}", seconds(healed));
        RecoveryBar { place: axis.interval(healed, end), label, about, after: axis.interval(end, next_heal) }
    });
    measured.collect()
}

/// A track for each partition, `p2` before `p10`.
fn leader_tracks(tenures: &[Tenure], axis: Axis) -> Vec<LeaderTrack> {
    let mut partitions: BTreeMap<_, Vec<&Tenure>> = BTreeMap::new();
    for tenure in tenures {
        partitions.entry((tenure.partition.len(), &tenure.partition)).or_default().push(tenure);
    }
    partitions.into_iter().map(|((_, partition), tenures)| leader_track(partition, &tenures, axis)).collect()
}

fn leader_track(partition: &str, tenures: &[&Tenure], axis: Axis) -> LeaderTrack {
    let partition = visible(partition).into_owned();
    let led = if partition.is_empty() { "led".to_owned() } else { format!("led {partition}") };
    let mut busy_until = [0; LEADER_ROWS_MAX];
    let claims = tenures.iter().map(|tenure| {
        let row = busy_until.iter().position(|&until| until <= tenure.from_ns).unwrap_or(LEADER_ROWS_MAX - 1);
        busy_until[row] = tenure.to_ns;
        let node = visible(&tenure.node).into_owned();
        let about = format!("{node} {led} from {} to {}", seconds(tenure.from_ns), seconds(tenure.to_ns));
        Claim { place: axis.interval(tenure.from_ns, tenure.to_ns), node, about, row }
    });
    let claims: Vec<_> = claims.collect();
    LeaderTrack { partition, rows: claims.iter().map(|claim| claim.row + 1).max().unwrap_or(1), claims }
}

fn strips(availability: &Availability, axis: Axis) -> Vec<Strip> {
    let strip = |what, (name, part): (&String, &Part)| Strip {
        what,
        name: visible(name).into_owned(),
        share: share(part.overall.served, part.overall.asked),
        runs: runs(part, axis),
    };
    let nodes = in_order(&availability.nodes).map(|part| strip("node", part));
    let partitions = in_order(&availability.partitions).map(|part| strip("partition", part));
    nodes.chain(partitions).collect()
}

/// Joins equal seconds. Seconds without operations are left blank.
fn runs(part: &Part, axis: Axis) -> Vec<StripRun> {
    let mut runs = Vec::new();
    let mut from = 0;
    for chunk in part.seconds.chunk_by(PartialEq::eq) {
        let to = from + chunk.len() as u64;
        let place = axis.interval(from * part.second_ns, to * part.second_ns);
        match chunk[0] {
            Second::Unasked => {}
            Second::Served => runs.push(StripRun { place, state: "served" }),
            Second::Refused => runs.push(StripRun { place, state: "refused" }),
        }
        from = to;
    }
    runs
}
