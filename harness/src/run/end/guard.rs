//! Runs the steps after the load so that neither a lack of memory nor Ctrl-C can keep a run from writing its verdict.

use growler_results::files::recording::{Reading, Recording};
use growler_results::history::limits::Limits;
use growler_results::verdict::{Reason, Verdict};
use growler_results::{RecordedRun, RunFolder};
use growler_workloads::dynamodb::is_refusal;

use crate::checking::{Loaded, reading_progress};
use crate::interrupt::Interrupt;
use crate::memory::MemoryLimit;
use crate::run::progress::Progress;

/// The size of a history file from which Ctrl-C can interrupt the steps on it. A smaller one is read too quickly to need that.
const INTERRUPTIBLE_BYTES: u64 = 16 << 20;

pub(super) struct Guard {
    pub(super) memory: &'static MemoryLimit,
    interrupt: Interrupt,
}

impl Guard {
    pub(super) fn new(folder: &RunFolder, interrupt: &Interrupt) -> Self {
        let is_slow = folder.history().metadata().is_ok_and(|file| file.len() >= INTERRUPTIBLE_BYTES);
        Self {
            memory: MemoryLimit::of_run(),
            interrupt: if is_slow { interrupt.clone() } else { Interrupt::default() },
        }
    }

    /// Runs a step and returns its value. Fails if the step does (`environment`), if it panics (`internal`), if memory runs out
    /// (`unknown`), or if the user interrupts twice while the history is large (`interrupted`). The message of a failure begins
    /// with `loss`, which says what is then missing.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        loss: &str,
        step: impl FnOnce() -> Result<T, String> + Send + 'static,
    ) -> Result<T, Reason> {
        let (verdict, why) = tokio::select! {
            biased;
            () = self.interrupt.wait_insisted() => (Verdict::Interrupted, "interrupted twice".to_owned()),
            outcome = self.memory.guard(step) => match outcome {
                Ok(Ok(Ok(value))) => return Ok(value),
                Ok(Ok(Err(why))) => (Verdict::Environment, why),
                Ok(Err(_)) => (Verdict::Internal, "growler panicked".to_owned()),
                Err(why) => (Verdict::Unknown, why),
            },
        };
        Err(Reason::after_load(verdict, format!("{loss}: {why}")))
    }

    /// Reads the history back from its file, within the memory limit. If it is short, later steps can no longer be interrupted.
    pub(super) async fn read_back(
        &mut self,
        run: &RecordedRun,
        progress: &Progress,
    ) -> Result<Loaded, Reason> {
        const LOSS: &str = "the recorded history cannot be read back";
        let file = run.folder.history();
        let test = run.test.clone();
        let display = progress.clone();
        let limits = Limits::within(self.memory.room());

        let read = move || {
            let progress = reading_progress(|line| display.phase("check", line));
            let reading =
                Reading { limits, test: Some(&test), is_refusal, progress: &progress, ..Reading::default() };
            Ok(Recording::read(&file, reading)
                .map_err(|e| e.to_string())
                .and_then(|recording| Loaded::new(recording).map_err(|e| e.to_string())))
        };
        let loaded = self.run(LOSS, read).await?.map_err(|why| Reason::internal(format!("{LOSS}: {why}")))?;
        // A second Ctrl-C is meant to end a slow search. The other steps are quick for a short history, so let them finish.
        if loaded.long().is_none() && limits.is_short(loaded.history.events()) {
            self.interrupt = Interrupt::default();
        }
        Ok(loaded)
    }
}
