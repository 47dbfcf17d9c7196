//! The run over time: phases, findings, faults, outages, recoveries, leaders, charts and availability, stacked on one axis.
//!
//! A *track* is one row of bars along that axis. A fault's *window* is the period in which it was active, in nanoseconds.

use std::collections::BTreeMap;
use std::ops::Range;

use growler_checker::collections::index_sort::IndexSort;
use growler_plan::{FaultEntry, FaultOutcome, TOLD};
use minijinja::value::Serde;
use minijinja::{Value, context};

use super::axis::Axis;
use super::charts::charts;
use super::findings::Findings;
use crate::analysis::availability::{Availability, Part, Second};
use crate::analysis::finding_context::{title, titles};
use crate::files::contents::Contents;
use crate::files::leaders::Tenure;
use crate::files::test_file::{Outage, Phase};
use crate::series::Series;
use crate::text::narrative::fault_sentence;
use crate::text::visible::visible;
use crate::text::words::{abridged, duration, grouped, seconds};
use crate::verdict::Results;

/// The most rows for one partition's leaders, or one kind of fault. Further concurrent bars share the last row.
const ROWS_MAX: usize = 4;

/// The data of `tracks.html`. Each bar has its `interval` on the axis, and `about` is its tooltip.
pub(super) fn tracks(
    contents: &Contents<'_>,
    findings: &Findings,
    series: &Series,
    availability: &Availability,
    axis: Axis,
) -> Value {
    let mut windows: Vec<_> =
        contents.faults().filter_map(|fault| Some((fault.window(axis.run_ns)?, fault))).collect();
    windows.index_sort_by_key(|(window, _)| *window);
    let outages = contents.test.iter().flat_map(|test| &test.outages);
    context! {
        ticks => Serde(axis.ticks()),
        phases => phases(contents, axis),
        anomalies => anomalies(findings),
        unlisted_anomalies => unlisted_anomalies(contents, findings, axis),
        bands => windows.iter().map(|&((from, to), fault)| band(from, to, fault, axis)).collect::<Value>(),
        band_labels => band_labels(&windows, axis),
        outages => outages.map(|one| outage(one, axis)).collect::<Value>(),
        faults => fault_tracks(contents, axis),
        marks => marks(&windows, axis),
        recoveries => recoveries(contents, axis),
        leaders => leader_tracks(&contents.leaders, axis),
        charts => Serde(charts(series, axis)),
        availability => availability.in_order().map(|part| strip(part, axis)).collect::<Value>(),
    }
}

/// The hue of a kind of fault, in degrees. The usual kinds are far apart, and none is red, which marks findings.
fn hue(kind: &str) -> u16 {
    match kind {
        "partition" => 45,
        "kill" => 275,
        "pause" => 205,
        "clock" => 130,
        "power-loss" => 320,
        "delay" => 170,
        _ => 80,
    }
}

/// The shade behind the rows while a fault is active.
fn band(from_ns: u64, to_ns: u64, fault: &FaultEntry, axis: Axis) -> Value {
    context! { interval => Serde(axis.interval(from_ns, to_ns)), hue => hue(&fault.fault) }
}

fn phases(contents: &Contents<'_>, axis: Axis) -> Value {
    let bar = |phase: &Phase| {
        let label = visible(&phase.name);
        let about = format!("{label}: {} to {}", seconds(phase.start_ns), seconds(phase.end_ns));
        context! { interval => Serde(axis.interval(phase.start_ns, phase.end_ns)), label, about }
    };
    contents.phases().iter().filter(|phase| phase.end_ns > phase.start_ns).map(bar).collect()
}

/// A mark for each finding that has a time. They are in reverse order, so that the most important are drawn on top.
fn anomalies(findings: &Findings) -> Value {
    let marks = findings.periods().into_iter().rev().map(|(finding, kind, period)| {
        let (from, to) = (seconds(period.from_ns), seconds(period.to_ns));
        let about = format!("{finding}. {}: {from} to {to}", visible(kind));
        context! { interval => Serde(period.interval), about, finding }
    });
    marks.collect()
}

/// Marks on the time axis for the wrong responses that the report counts but does not list as findings. Each 500th of the
/// axis has at most one.
fn unlisted_anomalies(contents: &Contents<'_>, findings: &Findings, axis: Axis) -> Value {
    const PARTS: u64 = 500;

    let listed = findings.count();
    let mut marks = BTreeMap::new();
    for (at, finding) in contents.results.iter().flat_map(Results::numbered).enumerate() {
        let details = contents.details(finding, false);
        let indexes = details.wrong.filter(|_| at >= listed).into_iter().chain(details.unlisted);

        for op in indexes.filter_map(|index| contents.operation(index)).filter(|_| contents.has_times()) {
            let ns = op.start_ns();
            let about = format!("{}, not listed: {}", visible(finding.name()), seconds(ns));
            let mark = context! { interval => Serde(axis.interval(ns, ns)), about, op => op.index };
            marks.entry(ns / (axis.run_ns / PARTS).max(1)).or_insert(mark);
        }
    }
    marks.into_values().collect()
}

/// A label for each stretch in which the same faults were active: one fault's title, or the kinds of several. `windows` are in
/// the order of their starts.
fn band_labels(windows: &[((u64, u64), &FaultEntry)], axis: Axis) -> Value {
    let mut edges: Vec<u64> = windows.iter().flat_map(|&((from, to), _)| [from, to]).collect();
    edges.sort_unstable();
    edges.dedup();

    let mut waiting = windows.iter().peekable();
    let mut active: Vec<&((u64, u64), &FaultEntry)> = Vec::new();
    let mut labels = Vec::new();
    for (&from, &to) in edges.iter().zip(edges.iter().skip(1)) {
        active.extend(std::iter::from_fn(|| waiting.next_if(|((start, _), _)| *start <= from)));
        active.retain(|((_, end), _)| *end > from);
        let faults: Vec<&FaultEntry> = active.iter().map(|(_, fault)| *fault).collect();
        let Some(last) = faults.last() else { continue };

        let kinds = grouped(faults.iter().map(|fault| (visible(kind_of(fault)), ())));
        let kinds: Vec<_> = kinds.into_iter().map(|(kind, _)| kind).collect();
        let label = if faults.len() == 1 { title(last) } else { kinds.join(", ") };
        let each = active.iter().map(|((start, end), fault)| {
            format!("{}: {} to {}", titles(&[*fault]), seconds(*start), seconds(*end))
        });
        let about = abridged(&each.collect::<Vec<_>>());
        labels.push(
            context! { interval => Serde(axis.interval(from, to)), label, about, hue => hue(&last.fault) },
        );
    }
    labels.into()
}

/// The kind of a fault for display. An annotation from `growler mark` is stored as `told`, but shown as `mark`.
fn kind_of(fault: &FaultEntry) -> &str {
    if fault.fault == TOLD { "mark" } else { &fault.fault }
}

/// The bar of an outage. Its label gives the whole length, even if the outage began in an earlier window.
fn outage(outage: &Outage, axis: Axis) -> Value {
    let interval = axis.interval(outage.start_ns, outage.end_ns);
    let label =
        format!("outage of {}{}", duration(outage.length_ns), if outage.is_over { "" } else { " so far" });
    context! { interval => Serde(interval), label, about => visible(&outage.explanation) }
}

/// The tracks of each kind of fault, with several for a kind whose faults overlap. A fault that never began is drawn at
/// its planned time, with `active` false. Annotations from `growler mark` are omitted.
fn fault_tracks(contents: &Contents<'_>, axis: Axis) -> Value {
    let windows = contents.faults().filter(|fault| fault.fault != TOLD).filter_map(|fault| {
        let (from, to) = fault.window(axis.run_ns).or(fault.planned.map(Into::into))?;
        let words: Vec<_> =
            fault.particular().into_iter().chain(fault.targets.iter().map(String::as_str)).collect();
        let window = context! {
            interval => Serde(axis.interval(from, to)),
            label => visible(&(words.join(" ") + fault.reach())),
            about => visible(&about_fault(fault, axis.run_ns)),
            outcome => outcome_name(fault),
            active => fault.window(axis.run_ns).is_some(),
        };
        Some((visible(&fault.fault), (from..to, window)))
    });

    let mut tracks = Vec::new();
    for (kind, bars) in grouped(windows) {
        tracks.extend(
            rows(bars)
                .into_iter()
                .map(|windows| context! { kind => kind.clone(), hue => hue(&kind), windows }),
        );
    }
    tracks.into()
}

/// Distributes bars, each given with its period, over at most `ROWS_MAX` rows. In order of their starts, each goes into
/// the first row in which it overlaps no other, or else into the last row.
fn rows(mut bars: Vec<(Range<u64>, Value)>) -> Vec<Vec<Value>> {
    bars.index_sort_by_key(|(times, _)| times.start);

    let mut rows = vec![Vec::new(); ROWS_MAX];
    let mut busy_until = [0; ROWS_MAX];
    for (times, bar) in bars {
        rows[take_row(&mut busy_until, times)].push(bar);
    }
    rows.retain(|row| !row.is_empty());
    rows
}

fn take_row(busy_until: &mut [u64; ROWS_MAX], times: Range<u64>) -> usize {
    let row = busy_until.iter().position(|&until| until <= times.start).unwrap_or(ROWS_MAX - 1);
    busy_until[row] = times.end;
    row
}

/// A bar for each annotation among `windows` that the user added with `growler mark`.
fn marks(windows: &[((u64, u64), &FaultEntry)], axis: Axis) -> Value {
    let mark = |&((from, to), fault): &((u64, u64), &FaultEntry)| {
        let label = visible(fault.particular().unwrap_or_default());
        let until = if to > from { format!(" to {}", seconds(to)) } else { String::new() };
        let about = format!("mark {label}: {}{until}", seconds(from));
        context! { interval => Serde(axis.interval(from, to)), label, about }
    };
    windows.iter().filter(|(_, fault)| fault.fault == TOLD).map(mark).collect()
}

fn about_fault(fault: &FaultEntry, run_ns: u64) -> String {
    let reason = fault.reason.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
    let scenario = fault.facts().scenario.map(|name| format!("; scenario {name}")).unwrap_or_default();
    format!("{}: {}{reason}{scenario}", fault_sentence(fault, run_ns), outcome_name(fault))
}

pub(super) fn outcome_name(fault: &FaultEntry) -> &'static str {
    fault.outcome.map_or(if fault.actual.is_some() { "recorded" } else { "planned" }, FaultOutcome::name)
}

/// A bar from each healing of a fault until the system served again, or else until the measurement was cut short or
/// reached its deadline. A bar's `after` is the room for its label, from its end to the next healing.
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
        let [interval, after] =
            [(healed, end), (end, next_heal)].map(|(from, to)| Serde(axis.interval(from, to)));
        context! { interval, label, about, after }
    });
    measured.collect()
}

/// A track of leaders for each partition, `p2` before `p10`.
fn leader_tracks(tenures: &[Tenure], axis: Axis) -> Value {
    let mut partitions: BTreeMap<_, Vec<&Tenure>> = BTreeMap::new();
    for tenure in tenures {
        partitions.entry((tenure.partition.len(), &tenure.partition)).or_default().push(tenure);
    }
    partitions.into_iter().map(|((_, partition), tenures)| leader_track(partition, &tenures, axis)).collect()
}

/// The track of one partition's leaders. It has several rows if several nodes claimed leadership at once.
fn leader_track(partition: &str, tenures: &[&Tenure], axis: Axis) -> Value {
    let partition = visible(partition);
    let led = if partition.is_empty() { "led".to_owned() } else { format!("led {partition}") };
    let mut busy_until = [0; ROWS_MAX];
    let mut rows: usize = 1;
    let claims = tenures.iter().map(|tenure| {
        let row = take_row(&mut busy_until, tenure.from_ns..tenure.to_ns);
        rows = rows.max(row + 1);
        let node = visible(&tenure.node);
        let about = format!("{node} {led} from {} to {}", seconds(tenure.from_ns), seconds(tenure.to_ns));
        context! { interval => Serde(axis.interval(tenure.from_ns, tenure.to_ns)), node, about, row }
    });
    let claims: Value = claims.collect();
    context! { partition, rows, claims }
}

/// The availability strip of one node or partition: a bar for each run of seconds with the same state. Seconds without
/// operations are left blank.
fn strip((what, name, part): (&str, &String, &Part), axis: Axis) -> Value {
    let mut runs = Vec::new();
    let mut from = 0;
    for chunk in part.seconds.chunk_by(PartialEq::eq) {
        let to = from + chunk.len() as u64;
        let interval = Serde(axis.interval(from * part.second_ns, to * part.second_ns));
        match chunk[0] {
            Second::Unasked => {}
            Second::Served => runs.push(context! { interval, state => "served" }),
            Second::Refused => {
                let about =
                    format!("{} s with failed requests", (to - from) * (part.second_ns / 1_000_000_000));
                runs.push(context! { interval, state => "refused", about });
            }
        }
        from = to;
    }
    context! { what, name => visible(name), runs }
}
