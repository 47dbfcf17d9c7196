//! The memory limit of `growler check`, `growler report` and the end of a run.
//!
//! Work runs in other threads while the main one watches the resident size, so it can report a verdict before the kernel
//! kills the process. The [`allocator`] keeps the abandoned work from growing meanwhile. Under an rlimit the kernel refuses
//! memory instead: then the allocator stops the thread that asked.
//!
//! The default is 90 % of what the machine, the cgroup and the rlimits leave. A limit should be at least 100 MB. A
//! command that reaches it keeps the violations found so far, and is otherwise `unknown`. A run still writes
//! `results.json`, and a report without operations.

mod allocator;
mod available;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;
use std::time::Duration;

pub use allocator::Allocator;
pub(crate) use allocator::{end_throttling, never_stop_this_thread, suit_pages_to};
pub(crate) use available::bytes as available;
use growler_results::files::write_permit::WritePermit;
use parking_lot::Mutex;

use crate::platform::ResidentSize;

/// The interval between checks of the resident size. A process grows by tens of megabytes in that time.
const POLL: Duration = Duration::from_millis(10);

/// Huge pages add tens of megabytes, which a lower limit cannot spare.
const HUGE_PAGES_FROM: u64 = 500_000_000;
/// The address space of the allocator's partly used pages.
const ALLOCATOR_PAGES: u64 = 48 << 20;
/// Address space that is set aside for reporting the verdict.
const RESERVE: u64 = 4 << 20;

/// The same for a run, which writes its reports too.
const RESERVE_OF_RUN: u64 = 16 << 20;

pub(crate) struct MemoryLimit {
    bytes: u64,
    is_given: bool,
    resident: &'static ResidentSize,
    reserve: Mutex<Vec<u8>>,
    reason: OnceLock<String>,
}

impl MemoryLimit {
    /// Makes the calling thread the watcher. Without a number, the limit is nine tenths of what is available.
    pub(crate) fn watch(bytes: Option<u64>) -> &'static Self {
        static RESIDENT: OnceLock<ResidentSize> = OnceLock::new();
        let mut limit = Self {
            bytes: u64::MAX,
            is_given: bytes.is_some(),
            resident: RESIDENT.get_or_init(ResidentSize::open),
            reserve: Mutex::default(),
            reason: OnceLock::new(),
        };
        let default = || Some(available::bytes()?.saturating_add(limit.resident()) / 10 * 9);
        limit.bytes = bytes.or_else(default).unwrap_or(u64::MAX);
        if limit.bytes < HUGE_PAGES_FROM {
            crate::platform::disable_huge_pages();
        }
        limit.set_aside(RESERVE);
        allocator::watch();
        Box::leak(Box::new(limit))
    }

    /// The default limit, for the end of one run.
    pub(crate) fn of_run() -> &'static Self {
        let limit = Self::watch(None);
        limit.set_aside(RESERVE_OF_RUN.min(limit.room() / 4));
        limit
    }

    /// Frees what was set aside.
    pub(crate) fn release(&self) {
        *self.reserve.lock() = Vec::new();
    }

    /// If even that is refused, the work will be too.
    fn set_aside(&self, bytes: u64) {
        let _ = self.reserve.lock().try_reserve_exact(bytes as usize);
    }

    /// How much more the work should plan to use. An rlimit also counts memory that is not resident. A given limit is trusted.
    pub(crate) fn room(&self) -> u64 {
        self.left().min(
            available::under_rlimits()
                .map(|left| left - ALLOCATOR_PAGES.min(left / 2))
                .filter(|_| !self.is_given)
                .unwrap_or(u64::MAX),
        )
    }

    /// 0 where the kernel does not say.
    fn resident(&self) -> u64 {
        self.resident.bytes().unwrap_or(0)
    }

    /// How much more the process may use.
    pub(crate) fn left(&self) -> u64 {
        self.bytes.saturating_sub(self.resident())
    }

    /// Between two pieces of work, keeps what the first one freed from counting towards a limit that is near.
    pub(crate) fn reclaim(&self) {
        if self.left() < self.bytes / 2 {
            allocator::return_freed_memory();
        }
    }

    /// Why work was given up, if it was.
    pub(crate) fn reason(&self) -> Option<&str> {
        self.reason.get().map(String::as_str)
    }

    /// The reason, if memory has run out now or earlier.
    fn poll(&self) -> Option<&str> {
        let was_refused = allocator::was_refused();
        if was_refused || self.left() == 0 {
            allocator::throttle();
            self.release();
            self.reason.get_or_init(|| {
                if was_refused {
                    "out of memory: the system refused an allocation; raise `ulimit -v` or `ulimit -d`, or \
                     split the history"
                        .to_owned()
                } else {
                    format!("out of memory: {}", self.advice())
                }
            });
        }
        self.reason()
    }

    /// The limit, and what to do about it.
    pub(crate) fn advice(&self) -> String {
        let megabytes = self.bytes.div_ceil(1_000_000);
        let origin = if self.is_given { "" } else { " (90 % of the available memory)" };
        let remedy = if self.is_given { "raise --memory-limit" } else { "give growler more memory" };
        format!("the limit is {megabytes} MB{origin}; {remedy}, or split the history")
    }

    /// Ends, with the reason, once memory has run out.
    pub(crate) async fn reached(&self) -> String {
        loop {
            if let Some(reason) = self.poll() {
                return reason.to_owned();
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Does work in another thread. If memory runs out first, returns the reason; that thread then ends with the process.
    /// Once nobody waits for it, it can replace no file.
    pub(crate) async fn guard<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<std::thread::Result<T>, String> {
        if let Some(reason) = self.poll() {
            return Err(reason.to_owned());
        }
        let (done, outcome) = tokio::sync::oneshot::channel();
        let work = move || drop(done.send(catch_unwind(AssertUnwindSafe(work))));
        let permit = WritePermit::default();
        std::thread::Builder::new().spawn(permit.bind(work)).map_err(|e| no_thread(&e))?;
        tokio::select! {
            biased;
            Ok(outcome) = outcome => Ok(outcome),
            reason = self.reached() => Err(reason),
        }
    }

    /// [`Self::guard`] outside a runtime. It passes a panic on.
    pub(crate) fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, String> {
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_time().build().map_err(|e| e.to_string())?;
        Ok(runtime.block_on(self.guard(work))?.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    }
}

/// Why a thread did not start. Under an rlimit, there may be no room for its stack.
pub(crate) fn no_thread(error: &std::io::Error) -> String {
    match available::rlimit() {
        Some(_) => format!(
            "no thread could be started ({error}), probably because growler is out of memory and the system \
             refused an allocation; raise `ulimit -v` or `ulimit -d`"
        ),
        None => format!("no thread could be started: {error}"),
    }
}

/// Reads `500MB` or `1.5GiB`. A bare number is rejected, since its author hardly meant bytes.
pub(crate) fn size(text: &str) -> Result<u64, String> {
    let bytes = text.parse::<bytesize::ByteSize>().ok().map(|size| size.as_u64());
    bytes
        .filter(|&bytes| bytes > 0 && text.contains(char::is_alphabetic))
        .ok_or_else(|| "expected a size such as 500MB or 4GiB".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_needs_a_unit() {
        for (text, bytes) in
            [("500MB", 500_000_000), ("1.5 GiB", 3 << 29), ("2g", 2_000_000_000), ("64Mi", 64 << 20)]
        {
            assert_eq!(size(text), Ok(bytes), "{text}");
        }
        for text in ["", "500", "MB", "0MB", "-1GB", "1XB", "1MBs", "1ü", "nanMB", "1,500MB"] {
            assert!(size(text).is_err(), "{text}");
        }
    }
}
