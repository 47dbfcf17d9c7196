//! Measures what a run's load covered, from one chunk of its history at a time.

use growler_checker::accounting::final_coverage::RunCoverage;
use growler_checker::history::{Event, EventType, History, Operation};
use growler_checker::verdict::Dropped;
use growler_plan::Plan;

use super::contention::{Exposure, ExposureSum};
use super::coverage::{Coverage, operations_during};
use super::final_reads::Ending;
use super::outcomes::Outcomes;
use crate::history::expected_rejections::ExpectedRejections;
use crate::history::long::{LongHistory, Operations};

/// The facts about a run that are needed to measure the coverage of its load.
#[derive(Debug, Clone)]
pub struct LoadCoverage {
    /// When the set-up ended. Earlier operations are ignored.
    pub from_ns: u64,
    /// The faults as they happened.
    pub plan: Plan,
    /// The workload's functions.
    pub functions: Vec<String>,
    /// The requested kinds of fault.
    pub faults: Vec<String>,
    /// When the final reads began, if they did.
    pub final_reads_ns: Option<u64>,
    /// The read-only functions of a custom model.
    pub reads: Option<&'static [&'static str]>,
    /// Classifies errors as rejections, as for [`super::FailureReason::table`].
    pub is_refusal: fn(&str, &str) -> bool,
    /// The failures that are expected with `leader-only`. They do not count as rejections of invalid requests.
    pub expected: ExpectedRejections,
}

impl LoadCoverage {
    fn of_load<'o, 'h>(&self, operations: &'o [Operation<'h>]) -> &'o [Operation<'h>] {
        &operations[operations.partition_point(|operation| operation.start_ns() < self.from_ns)..]
    }

    /// Measures what the load in `history` covered: functions, faults, rejections, contention and final reads. If `long`, a
    /// history too long for memory, is given, it is scanned instead, and `history` is a sample of it. The caller adds the
    /// requirements, such as `--min-ok`.
    #[must_use]
    pub fn measure(&self, history: &History<'_>, long: Option<&LongHistory>) -> Coverage {
        let mut coverage = Coverage::of(&[], &self.plan, &self.functions, &self.faults, 0);
        let sample = self.of_load(history.operations());
        let mut final_reads =
            self.final_reads_ns.map(|from_ns| RunCoverage::new(sample, from_ns, self.reads));
        let mut outcomes = Outcomes::default();
        let mut contention = ExposureSum::default();
        let mut earlier_ns = None;

        let mut add = |chunk: &History<'_>| {
            let events = &chunk.events()[chunk.events().partition_point(|event| event.time < self.from_ns)..];
            let operations = self.of_load(chunk.operations());
            let is_ok = |event: &&Event| event.kind == EventType::Ok && event.session().is_some();
            coverage.never_ok.retain(|f| !events.iter().filter(is_ok).any(|event| event.f == *f));
            for (kind, covered) in &mut coverage.faults {
                covered.invoked += operations_during(events, &self.plan, kind, earlier_ns);
            }
            earlier_ns = earlier_ns.max(operations.last().map(Operation::start_ns));
            self.expected.others(events, operations).for_each(|rest| outcomes.add(rest, self.is_refusal));
            contention.add(operations, &[]);
            final_reads.iter_mut().for_each(|reads| reads.add(operations));
        };
        match long {
            Some(long) => long.scan_from(0, &mut add),
            None => add(history),
        }

        let refused = outcomes.refused();
        let ending = final_reads.map(|reads| Ending::stored(reads.finish(), false));
        Coverage { refused, ending, exposure: Some(contention.exposure), ..coverage }
    }

    /// Counts the writes of the load that overlapped another write to their key. `dropped` lists the observations that the
    /// checker excluded, whose writes count as unacknowledged.
    #[must_use]
    pub fn contention(&self, operations: Operations<'_>, dropped: &[Dropped]) -> Exposure {
        let mut contention = ExposureSum::default();
        operations.each_chunk(&mut |chunk| contention.add(self.of_load(chunk), dropped));
        contention.exposure
    }
}
