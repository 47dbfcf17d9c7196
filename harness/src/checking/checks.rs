//! Runs the checks of a history so that the caller can stop waiting for them.
//!
//! A search can take minutes, so the checks run in a thread of their own. Those that have not finished when the caller stops
//! waiting are *unknown*. The thread ends with its current check or with the process, so the history must be `'static`.

use std::path::{Path, PathBuf};
use std::pin::pin;

use growler_checker::Evaluation;
use growler_checker::evaluation::batches::{Observer, Standing, Storage, evaluate_stored};
use growler_checker::evaluation::{Finished, Plan, Progress};
use growler_checker::finding::{Note, NoteKind};
use growler_checker::history::History;
use growler_checker::model::descriptor::ModelKind;
use growler_checker::verdict::{Budget, Report};
use growler_results::history::long::LongHistory;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tracing::info;

use super::loaded::SAID_EVERY;
use crate::memory::MemoryLimit;

/// The name of the linearizability check.
pub(crate) const LINEARIZABLE: &str = "linearizable";

/// The memory reserved for threads and the allocator, besides the state of a search.
const OVERHEAD: u64 = 32 << 20;

/// The checks to run, and the history to run them on.
pub(crate) struct Checks {
    pub(crate) plan: Plan,
    pub(crate) history: &'static History<'static>,
    /// The whole history, if it is too long for the memory. `history` is then only a sample of it.
    pub(crate) long: Option<&'static LongHistory>,
    /// The history's file, which the report of a bug in growler names.
    pub(crate) file: PathBuf,
    /// The memory limit. Searches give up before they reach it, so that they still return what they found on other keys.
    pub(crate) memory: Option<&'static MemoryLimit>,
}

/// A message from the checking thread: the violations that the current check has found so far, or its final result.
enum Step {
    Found(Box<Violations>),
    Finished(Box<Finished>),
}

/// The violations of a running check, not yet verified.
struct Violations {
    report: Report,
    /// Whether the check has examined the whole history.
    is_complete: bool,
}

/// The observer for checking a history whole. It sends each check's violations and result from the checking thread to the caller,
/// and limits each search to the memory that is left.
struct Reporter {
    steps: UnboundedSender<Step>,
    memory: Option<&'static MemoryLimit>,
    is_short_of_memory: bool,
    began: Instant,
}

/// The bytes that a search may use: half of what the limit leaves after `OVERHEAD`, because a growing hash table briefly exists
/// twice. `u64::MAX` without a limit.
fn search_bytes(memory: Option<&MemoryLimit>) -> u64 {
    memory.map_or(u64::MAX, |memory| memory.left().saturating_sub(OVERHEAD) / 2)
}

/// The observer for checking a long history in batches. It publishes the results so far, limits each search to the memory that is
/// left, and stops the checks once the caller no longer waits.
struct Publisher {
    standing: watch::Sender<Standing>,
    memory: Option<&'static MemoryLimit>,
}

impl Observer for Publisher {
    fn allow(&mut self, usual: Budget) -> Option<Budget> {
        self.memory.into_iter().for_each(MemoryLimit::reclaim);

        // Allow at least `OVERHEAD`: batches are sized to leave that room, though the allocator may still hold it from
        // the last one.
        let bytes = search_bytes(self.memory).max(OVERHEAD);
        (!self.standing.is_closed()).then_some(Budget { bytes: usual.bytes.min(bytes), ..usual })
    }

    fn advanced(&mut self, standing: Standing) {
        self.standing.send_replace(standing);
    }
}

impl Progress for Reporter {
    fn budget(&mut self, _check: &'static str, usual: Budget) -> Option<Budget> {
        let bytes = search_bytes(self.memory);
        self.is_short_of_memory = bytes < usual.bytes;
        self.began = Instant::now();
        (!self.steps.is_closed()).then_some(Budget { bytes: usual.bytes.min(bytes), ..usual })
    }

    fn refuted(&mut self, check: &'static str, report: &dyn Fn() -> Report) {
        info!("{check}: a violation found after {:.1?}", self.began.elapsed());
        let _ = self.steps.send(Step::Found(Box::new(Violations { report: report(), is_complete: false })));
    }

    fn found(&mut self, check: &'static str, report: &dyn Fn() -> Report) {
        info!("{check}: violations found in {:.1?}", self.began.elapsed());
        // The receiver is gone once the time is over.
        let _ = self.steps.send(Step::Found(Box::new(Violations { report: report(), is_complete: true })));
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
        let _ = self.steps.send(Step::Finished(Box::new(outcome)));
    }
}

impl Checks {
    /// Runs the checks. Those that are unfinished when `over` resolves are unknown, for the reason that it returns.
    /// `say` receives progress messages.
    pub(crate) async fn run(self, over: impl Future<Output = String>, say: impl Fn(&str)) -> Evaluation {
        let file = self.file.clone();
        let mut evaluation = match self.long {
            Some(long) => self.run_in_batches(long, over, say).await,
            None => self.run_at_once(over, say).await,
        };
        evaluation
            .defects
            .iter_mut()
            .for_each(|defect| *defect = with_advice(defect, &evaluation.model, &file));
        evaluation
    }

    async fn run_in_batches(
        self,
        long: &'static LongHistory,
        over: impl Future<Output = String>,
        say: impl Fn(&str),
    ) -> Evaluation {
        let Self { plan, history, memory, .. } = self;
        let (standing, latest) = watch::channel(Standing::new(&plan, long.extent()));
        let (done, mut ended) = tokio::sync::oneshot::channel();
        let work = move || {
            drop(done.send(evaluate_stored(plan, history, long, &mut Publisher { standing, memory })));
        };
        let conclude = |why: &str| latest.borrow().clone().conclude(why);
        if let Err(error) = std::thread::Builder::new().name("checks".to_owned()).spawn(work) {
            return conclude(&crate::memory::no_thread(&error));
        }

        let mut over = pin!(over);
        let outcome = loop {
            tokio::select! {
                biased;
                outcome = &mut ended => break outcome,
                why = &mut over => return conclude(&why),
                () = sleep(SAID_EVERY) => say(&latest.borrow().progress()),
            }
        };
        match outcome {
            // The thread ended normally, so any check that is still unfinished ran out of memory.
            Ok(Ok(())) => {
                conclude(&format!("out of memory: {}", memory.map(MemoryLimit::advice).unwrap_or_default()))
            }
            Ok(Err(why)) => conclude(&why),
            Err(_) => {
                let mut evaluation = conclude("it did not finish");
                evaluation.defects.push("the checks crashed".to_owned());
                evaluation
            }
        }
    }

    async fn run_at_once(self, over: impl Future<Output = String>, say: impl Fn(&str)) -> Evaluation {
        let Self { plan, history, memory, .. } = self;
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
                        Some(Step::Found(violations)) => found = Some(*violations),
                        Some(Step::Finished(outcome)) => break *outcome,
                        None => {
                            evaluation.defects.push(format!("the check {name} crashed"));
                            stopped = Some("it did not finish".to_owned());
                        }
                    },
                    why = &mut over => stopped = Some(why),
                    () = sleep(SAID_EVERY) => say(&format!("{name}: checking for {} s", began.elapsed().as_secs())),
                }
            };
            evaluation.finished(name, outcome);
        }

        evaluation
    }
}

/// The outcome of the check `name`, which was cut short for the reason `why`. It is unknown unless it had `found` violations,
/// which are then reported with a note that they are unconfirmed.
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
