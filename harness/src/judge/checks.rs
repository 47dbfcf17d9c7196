//! Evaluates a history for a caller who will not wait for ever.
//!
//! A search can take minutes, so the checks run in a thread of their own. Those that have not finished when the caller stops
//! waiting are *unknown*. The thread ends with its current check or with the process, so the history must be `'static`.

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;

use growler_checker::Evaluation;
use growler_checker::finding::{Note, NoteKind};
use growler_checker::history::History;
use growler_checker::internal::{Finished, ModelKind, Plan, Progress, Report};
use growler_checker::verdict::Budget;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::{Instant, sleep};
use tracing::info;

use crate::memory::MemoryLimit;

/// The check of linearizability, which a monitor may anticipate.
pub(crate) const LINEARIZABLE: &str = "linearizable";

/// The time between two signs of life.
const SAID_EVERY: Duration = Duration::from_secs(10);

/// What threads and the allocator take beside the state of a search.
const OVERHEAD: u64 = 32 << 20;

/// What is to be checked.
pub(crate) struct Checks {
    pub(crate) plan: Plan,
    pub(crate) history: &'static History<'static>,
    /// Where the history is kept.
    pub(crate) file: PathBuf,
    /// A limit that searches give up before, so that they still return what they found on other keys.
    pub(crate) memory: Option<&'static MemoryLimit>,
}

/// What the checking thread reports about the current check.
enum Step {
    Found(Violations),
    Finished(Finished),
}

/// The violations of a running check, not yet verified.
struct Violations {
    report: Report,
    /// Whether the check has examined the whole history.
    is_complete: bool,
}

/// The checking thread's end of the channel.
struct Reporter {
    steps: UnboundedSender<Step>,
    memory: Option<&'static MemoryLimit>,
    is_short_of_memory: bool,
    began: Instant,
}

impl Progress for Reporter {
    fn budget(&mut self, _check: &'static str, usual: Budget) -> Option<Budget> {
        // A table that grows is there twice while it moves.
        let bytes = self.memory.map_or(u64::MAX, |memory| memory.left().saturating_sub(OVERHEAD) / 2);
        self.is_short_of_memory = bytes < usual.bytes;
        self.began = Instant::now();
        (!self.steps.is_closed()).then_some(Budget { bytes: usual.bytes.min(bytes), ..usual })
    }

    fn refuted(&mut self, check: &'static str, report: &dyn Fn() -> Report) {
        info!("{check}: a violation found after {:.1?}", self.began.elapsed());
        let _ = self.steps.send(Step::Found(Violations { report: report(), is_complete: false }));
    }

    fn found(&mut self, check: &'static str, report: &dyn Fn() -> Report) {
        info!("{check}: violations found in {:.1?}", self.began.elapsed());
        // Nobody listens once the time is over.
        let _ = self.steps.send(Step::Found(Violations { report: report(), is_complete: true }));
    }

    fn finished(&mut self, check: &'static str, mut outcome: Finished) {
        info!("{check}: checked in {:.1?}", self.began.elapsed());
        if let Some(memory) =
            self.memory.filter(|_| self.is_short_of_memory && !outcome.report.unknown.is_empty())
        {
            outcome
                .remarks
                .push(Note::remark(format!("searches had a reduced memory budget: {}", memory.advice())));
        }
        let _ = self.steps.send(Step::Finished(outcome));
    }
}

impl Checks {
    /// Runs the checks. Those that are unfinished when `over` ends are unknown, for the reason that it gives. `say` hears
    /// which check is being waited for, and for how long.
    pub(crate) async fn run(
        self,
        over: impl Future<Output = String>,
        say: impl Fn(&str, Duration),
    ) -> Evaluation {
        let Self { plan, history, file, memory } = self;
        let names: Vec<_> = plan.checks.iter().map(|check| check.name()).collect();
        let mut evaluation = plan.begin();
        let (steps, mut received) = unbounded_channel();
        let mut reporter = Reporter { steps, memory, is_short_of_memory: false, began: Instant::now() };
        let thread = std::thread::Builder::new().name("checks".to_owned());
        let started = thread.spawn(move || plan.run(history, &mut reporter));
        let mut stopped = started.err().map(|e| crate::memory::no_thread(&e));
        let mut over = pin!(over);
        for name in names {
            let began = Instant::now();
            let mut found = None;
            let outcome = loop {
                if let Some(why) = &stopped {
                    break unfinished(name, found, why);
                }
                tokio::select! {
                    biased;
                    step = received.recv() => match step {
                        Some(Step::Found(violations)) => found = Some(violations),
                        Some(Step::Finished(outcome)) => break outcome,
                        None => {
                            evaluation.defects.push(format!("the check {name} crashed"));
                            stopped = Some("it did not finish".to_owned());
                        }
                    },
                    why = &mut over => stopped = Some(why),
                    () = sleep(SAID_EVERY) => say(name, began.elapsed()),
                }
            };
            evaluation.finished(name, outcome);
        }
        evaluation.defects.iter_mut().for_each(|what| *what = with_advice(what, &evaluation.model, &file));
        evaluation
    }
}

/// The outcome of a check that was cut short. Violations whose verification did not end stand, as they do when the verifier
/// cannot decide.
fn unfinished(name: &str, found: Option<Violations>, why: &str) -> Finished {
    let Some(Violations { mut report, is_complete }) = found else { return Report::undecided(why).into() };
    if !is_complete {
        report.unknown.push(why.to_owned());
    }

    let note =
        Note::new(NoteKind::NotConfirmed, format!("the violations that the check {name} found ({why})"));
    Finished { remarks: vec![note], ..report.into() }
}

fn with_advice(defect: &str, model: &str, file: &Path) -> String {
    if ModelKind::of(model).is_custom() {
        return format!(
            "{defect}. This is a bug in the model {model} or in growler, not in the system under test"
        );
    }
    format!(
        "{defect}. This is a bug in growler, not in the system under test: please report it with the \
         history, which is kept in {}",
        file.display()
    )
}

#[cfg(test)]
mod tests;
