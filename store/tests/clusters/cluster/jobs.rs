//! Runs the nodes' tasks and disk jobs, and lets a test stall one job.

use std::fmt;

use growler_store::world::{Job, OneThread, Spawn, Task};
use parking_lot::Mutex;

type Condition = Box<dyn Fn() -> bool + Send>;

#[derive(Default)]
pub(crate) struct Jobs {
    condition: Mutex<Option<Condition>>,
    stalled: Mutex<Option<Job>>,
}

impl Jobs {
    /// Stalls the first job that is submitted while the condition holds.
    pub(crate) fn stall_when(&self, condition: impl Fn() -> bool + Send + 'static) {
        *self.condition.lock() = Some(Box::new(condition));
    }

    pub(crate) fn take_stalled(&self) -> Option<Job> {
        self.stalled.lock().take()
    }
}

impl fmt::Debug for Jobs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Jobs").finish_non_exhaustive()
    }
}

impl Spawn for Jobs {
    fn task(&self, task: Task) {
        OneThread.task(task);
    }

    fn blocking(&self, job: Job) {
        if self.condition.lock().take_if(|holds| holds()).is_some() {
            *self.stalled.lock() = Some(job);
        } else {
            OneThread.blocking(job);
        }
    }
}
