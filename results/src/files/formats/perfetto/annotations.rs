//! What a trace shows of a run beside its history: findings, phases, faults, recoveries and leaders.

use std::collections::HashMap;
use std::io;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::history::{Event, History};
use growler_plan::FaultOutcome;
use serde_json::{Value, json};

use super::writer::{Slice, Writer};
use crate::files::contents::{Contents, ReportError};
use crate::files::run::RunFolder;
use crate::text::words::{clipped, counted_up};
use crate::verdict::Results;

/// The tracks that a run's other files add to its trace. The default is none, for a bare history.
#[derive(Debug, Default)]
pub struct Annotations {
    name: Option<String>,
    /// The spans of one track are adjacent.
    spans: Vec<Span>,
    /// The invocation indexes of each finding's operations, in the order of the findings' numbers.
    finding_ops: Vec<Vec<u64>>,
    warnings: Vec<String>,
}

#[derive(Debug)]
struct Span {
    track: String,
    from_ns: u64,
    to_ns: u64,
    slice: Slice,
}

impl Annotations {
    /// Builds the annotations from the files of `run`, whose history is `events`.
    ///
    /// # Errors
    /// [`ReportError`] if a newer growler wrote them. Missing and malformed files only cause [`Self::warnings`].
    pub fn of_run(run: &RunFolder, events: &[Event]) -> Result<Self, ReportError> {
        // The export itself rejects an invalid history.
        let history = History::new(events).unwrap_or_default();
        let contents = Contents::read(run, &history, Vec::new())?;
        let mut annotations =
            Self { name: contents.test.as_ref().map(|test| clipped(&test.name)), ..Self::default() };
        annotations.add_findings(&contents);
        for phase in contents.phases() {
            annotations.add("phases", "phase", (phase.start_ns, phase.end_ns), &phase.name, json!({}));
        }
        annotations.add_faults(&contents);
        annotations.add_recoveries(&contents);
        annotations.add_leaders(&contents);
        annotations.warnings = contents.notes;
        Ok(annotations)
    }

    /// Messages about the run's files that are missing or unreadable.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    fn add(
        &mut self,
        track: &str,
        category: &'static str,
        (from_ns, to_ns): (u64, u64),
        name: &str,
        args: Value,
    ) {
        let mut args = if let Value::Object(args) = args { args } else { serde_json::Map::new() };
        args.retain(|_, value| !value.is_null());
        let slice = Slice { name: name.to_owned(), category, args };
        self.spans.push(Span { track: track.to_owned(), from_ns, to_ns, slice });
    }

    fn add_findings(&mut self, contents: &Contents<'_>) {
        let end_ns = contents.end_ns();
        for (finding, number) in contents.results.iter().flat_map(Results::numbered).zip(1_usize..) {
            let anomaly = &finding.anomaly;
            let ops = contents.proof(anomaly);
            // A finding without operations is about the whole run.
            let from = ops.iter().map(|op| op.start_ns()).min().unwrap_or(0);
            let to = ops.iter().map(|op| op.last_event_ns()).max().unwrap_or(end_ns);
            let args = json!({
                "finding": number,
                "check": finding.check,
                "key": anomaly.key.as_ref().map(ToString::to_string),
                "explanation": anomaly.explanation,
                "ops": json!(anomaly.ops).to_string(),
            });
            self.add("findings", "finding", (from, to), &format!("finding {number}: {}", anomaly.kind), args);
            self.finding_ops.push(anomaly.ops.clone());
        }
    }

    fn add_faults(&mut self, contents: &Contents<'_>) {
        let end_ns = contents.end_ns();
        for fault in contents.faults() {
            let Some(window) = fault.window(end_ns) else { continue };
            let text = |value: &Value| (!value.is_null()).then(|| value.to_string());
            let args = json!({
                "outcome": fault.outcome.map(FaultOutcome::name),
                "reason": fault.reason,
                "detail": text(&fault.detail),
                "evidence": text(&fault.evidence),
            });
            self.add("faults", "fault", window, &fault.title(), args);
        }
    }

    fn add_recoveries(&mut self, contents: &Contents<'_>) {
        for recovery in contents.recoveries() {
            let (name, end) = match (recovery.recovered_ns, recovery.cut_short_ns) {
                (Some(end), _) if recovery.missed() => ("recovered too late", end),
                (Some(end), _) => ("recovery", end),
                (None, Some(end)) if !recovery.missed() => ("recovery (cut short)", end),
                (None, end) => ("not recovered", end.unwrap_or(recovery.deadline_ns)),
            };
            let args = json!({"deadline_ns": recovery.deadline_ns});
            self.add("recoveries", "recovery", (recovery.healed_ns, end), name, args);
        }
    }

    fn add_leaders(&mut self, contents: &Contents<'_>) {
        let mut tenures: Vec<_> = contents.leaders.iter().collect();
        tenures.index_sort_by_key(|&tenure| counted_up(&tenure.partition));
        for tenure in tenures {
            let track = match tenure.partition.as_str() {
                "" => "leader".to_owned(),
                partition => format!("leader of {partition}"),
            };
            self.add(&track, "leader", (tenure.from_ns, tenure.to_ns), &tenure.node, json!({}));
        }
    }

    pub(super) fn has_spans(&self) -> bool {
        !self.spans.is_empty()
    }

    pub(super) fn title(&self) -> String {
        self.name.as_ref().map_or_else(|| "history".to_owned(), |name| format!("growler: {name}"))
    }

    /// Maps an operation's invocation index to the numbers, from 1, of the findings that cite it.
    pub(super) fn findings_by_operation(&self) -> HashMap<u64, Vec<usize>> {
        let mut numbers: HashMap<u64, Vec<usize>> = HashMap::new();
        for (ops, number) in self.finding_ops.iter().zip(1..) {
            for &index in ops {
                numbers.entry(index).or_default().push(number);
            }
        }
        numbers
    }

    /// Writes the tracks. With `key`, findings on other keys are left out.
    pub(super) fn write(&self, writer: &mut Writer<'_>, key: Option<&str>) -> io::Result<()> {
        let is_chosen =
            |span: &&Span| key.zip(span.slice.args.get("key")).is_none_or(|(key, own)| own == key);
        for track in self.spans.chunk_by(|a, b| a.track == b.track) {
            let spans = track.iter().filter(is_chosen).map(|span| (span.from_ns, span.to_ns, &span.slice));
            writer.track(&track[0].track, spans.collect(), |slice| Ok(slice.clone()))?;
        }
        Ok(())
    }
}
