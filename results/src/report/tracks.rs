//! The run over time: phases, faults, recoveries, leaders, charts and availability, stacked on one axis.

use std::collections::BTreeMap;

use minijinja::value::Serde;
use minijinja::{Value, context};

use super::axis::Axis;
use super::charts::charts;
use super::findings;
use crate::analysis::availability::{Availability, Part, Second};
use crate::files::contents::Contents;
use crate::files::leaders::Tenure;
use crate::files::test_file::Phase;
use crate::narrative::fault_sentence;
use crate::plan::{FaultEntry, FaultOutcome};
use crate::series::Series;
use crate::text::visible::visible;
use crate::text::words::{duration, grouped, seconds, share};

/// The most rows in a leader track. Further concurrent claims share the last row.
const LEADER_ROWS_MAX: usize = 4;

/// The data of `tracks.html`. Each bar has its `place` on the axis, and `about` is its tooltip.
pub(super) fn tracks(
    contents: &Contents<'_>,
    series: &Series,
    availability: &Availability,
    axis: Axis,
) -> Value {
    let windows = contents.faults().filter_map(|fault| fault.window(axis.run_ns));
    context! {
        ticks => Serde(axis.ticks()),
        phases => phases(contents, axis),
        anomalies => anomalies(contents, axis),
        // The shading behind the charts, while any fault was active.
        shades => windows.map(|(from, to)| Serde(axis.interval(from, to))).collect::<Value>(),
        faults => fault_tracks(contents, axis),
        recoveries => recoveries(contents, axis),
        leaders => leader_tracks(&contents.leaders, axis),
        charts => Serde(charts(series, axis.run_ns)),
        availability => availability.in_order().map(|part| strip(part, axis)).collect::<Value>(),
    }
}

fn phases(contents: &Contents<'_>, axis: Axis) -> Value {
    let bar = |phase: &Phase| {
        let label = visible(&phase.name);
        let about = format!("{label}: {} to {}", seconds(phase.start_ns), seconds(phase.end_ns));
        context! { place => Serde(axis.interval(phase.start_ns, phase.end_ns)), label, about }
    };
    contents.phases().iter().filter(|phase| phase.end_ns > phase.start_ns).map(bar).collect()
}

/// The anomalies in reverse order, so that the most important are drawn on top. Those that the page shows have the number of
/// their `finding`.
fn anomalies(contents: &Contents<'_>, axis: Axis) -> Value {
    let shown: Vec<_> = findings::shown(contents).map(|(_, anomaly)| anomaly).collect();
    let number = |anomaly| shown.iter().position(|shown| std::ptr::eq(*shown, anomaly)).map(|at| at + 1);
    let marks = findings::anomalies(contents).filter_map(|(_, anomaly)| {
        let ops = contents.proof(anomaly);
        let from = ops.iter().map(|op| op.start_ns()).min()?;
        let to = ops.iter().filter_map(|op| op.end_ns()).max().unwrap_or(from);
        let about = format!("{}: {} to {}", visible(&anomaly.kind), seconds(from), seconds(to));
        Some(context! { place => Serde(axis.interval(from, to)), about, finding => number(anomaly) })
    });
    let mut marks: Vec<_> = marks.collect();
    marks.reverse();
    marks.into()
}

/// A track for each kind of fault, in the order of their first windows. A fault that was only planned is not `active`.
fn fault_tracks(contents: &Contents<'_>, axis: Axis) -> Value {
    let windows = contents.faults().filter_map(|fault| {
        let (from, to) = fault.window(axis.run_ns).or(fault.planned)?;
        let words: Vec<_> =
            fault.particular().into_iter().chain(fault.targets.iter().map(String::as_str)).collect();
        let window = context! {
            place => Serde(axis.interval(from, to)),
            label => visible(&(words.join(" ") + fault.reach())),
            about => visible(&about_fault(fault, axis.run_ns)),
            outcome => outcome_name(fault),
            active => fault.window(axis.run_ns).is_some(),
        };
        Some((visible(&fault.fault), window))
    });
    grouped(windows).into_iter().map(|(kind, windows)| context! { kind, windows }).collect()
}

fn about_fault(fault: &FaultEntry, run_ns: u64) -> String {
    let reason = fault.reason.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
    format!("{}: {}{reason}", fault_sentence(fault, run_ns), outcome_name(fault))
}

pub(super) fn outcome_name(fault: &FaultEntry) -> &'static str {
    fault.outcome.map_or("planned", FaultOutcome::name)
}

/// A bar from each heal until the system served again. Its label goes `after` it, up to the next heal.
fn recoveries(contents: &Contents<'_>, axis: Axis) -> Value {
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
        let [place, after] =
            [(healed, end), (end, next_heal)].map(|(from, to)| Serde(axis.interval(from, to)));
        context! { place, label, about, after }
    });
    measured.collect()
}

/// A track for each partition, `p2` before `p10`.
fn leader_tracks(tenures: &[Tenure], axis: Axis) -> Value {
    let mut partitions: BTreeMap<_, Vec<&Tenure>> = BTreeMap::new();
    for tenure in tenures {
        partitions.entry((tenure.partition.len(), &tenure.partition)).or_default().push(tenure);
    }
    partitions.into_iter().map(|((_, partition), tenures)| leader_track(partition, &tenures, axis)).collect()
}

/// It has several rows if several nodes claimed to lead at once.
fn leader_track(partition: &str, tenures: &[&Tenure], axis: Axis) -> Value {
    let partition = visible(partition);
    let led = if partition.is_empty() { "led".to_owned() } else { format!("led {partition}") };
    let mut busy_until = [0; LEADER_ROWS_MAX];
    let mut rows: usize = 1;
    let claims = tenures.iter().map(|tenure| {
        let row = busy_until.iter().position(|&until| until <= tenure.from_ns).unwrap_or(LEADER_ROWS_MAX - 1);
        busy_until[row] = tenure.to_ns;
        rows = rows.max(row + 1);
        let node = visible(&tenure.node);
        let about = format!("{node} {led} from {} to {}", seconds(tenure.from_ns), seconds(tenure.to_ns));
        context! { place => Serde(axis.interval(tenure.from_ns, tenure.to_ns)), node, about, row }
    });
    let claims: Value = claims.collect();
    context! { partition, rows, claims }
}

/// The seconds of one node or partition, with equal ones joined into runs. Seconds without operations are left blank.
fn strip((what, name, part): (&str, &String, &Part), axis: Axis) -> Value {
    let mut runs = Vec::new();
    let mut from = 0;
    for chunk in part.seconds.chunk_by(PartialEq::eq) {
        let to = from + chunk.len() as u64;
        let place = Serde(axis.interval(from * part.second_ns, to * part.second_ns));
        match chunk[0] {
            Second::Unasked => {}
            Second::Served => runs.push(context! { place, state => "served" }),
            Second::Refused => runs.push(context! { place, state => "refused" }),
        }
        from = to;
    }
    context! { what, name => visible(name), share => share(part.overall.served, part.overall.asked), runs }
}
