//! Keeps the watch's page current: `watch-<first window>.html`, beside the windows' directories.
//!
//! It is written soon after each event, and otherwise every [`REFRESH`]. A failed write leaves the old page, and is tried again.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use growler_clock::Moment;
use growler_results::verdict::Verdict;
use growler_results::views::watch::{REFRESH, Timeline};
use jiff::Timestamp;
use parking_lot::Mutex;

use crate::spec::TestSpec;
use crate::terminal::{say, warn};

/// The shortest time between two writes.
const TICK: Duration = Duration::from_secs(1);

pub(super) struct Page {
    timeline: Mutex<Timeline>,
    /// Known once the first window has its directory.
    path: OnceLock<PathBuf>,
    has_news: AtomicBool,
    /// Whether the last write failed. It is locked during a write, so that an older page never replaces a newer one.
    has_failed: Mutex<bool>,
}

/// The wall-clock time of a past moment.
pub(super) fn time_of(moment: Moment) -> Timestamp {
    let now = Timestamp::now();
    now.checked_sub(moment.age()).unwrap_or(now)
}

impl Page {
    pub(super) fn new(spec: &TestSpec, target: &str) -> Self {
        let tested = format!("{}, {}", spec.workload.name, spec.promise);
        Self {
            timeline: Mutex::new(Timeline::new(target, &tested, Timestamp::now())),
            path: OnceLock::new(),
            has_news: AtomicBool::new(false),
            has_failed: Mutex::new(false),
        }
    }

    /// Records an event. `change` gets the present time.
    pub(super) fn record(&self, change: impl FnOnce(&mut Timeline, Timestamp)) {
        change(&mut self.timeline.lock(), Timestamp::now());
        self.has_news.store(true, Ordering::Relaxed);
    }

    pub(super) fn begin_window(&self, number: u64, folder: &Path) {
        self.record(|timeline, now| timeline.begin_window(number, folder, now));
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        if self.path.set(folder.with_file_name(format!("watch-{name}.html"))).is_ok() {
            self.announce();
        }
    }

    pub(super) fn count_request(&self, at: Timestamp, is_served: bool) {
        self.timeline.lock().count_request(at, is_served);
    }

    pub(super) fn has_mark_or_outage(&self, window: u64) -> bool {
        self.timeline.lock().has_mark_or_outage(window)
    }

    /// Writes the page whenever it is due. It never returns.
    pub(super) async fn keep_current(self: Arc<Self>) {
        let mut written = Instant::now();
        loop {
            tokio::time::sleep(TICK).await;
            if self.has_news.swap(false, Ordering::Relaxed) || written.elapsed() >= REFRESH {
                let page = Arc::clone(&self);
                let _ = tokio::task::spawn_blocking(move || page.write()).await;
                written = Instant::now();
            }
        }
    }

    /// Writes the page for the last time, with the watch's verdict.
    pub(super) fn finish(&self, verdict: Verdict) {
        self.timeline.lock().finish(verdict);
        if self.write() {
            self.announce();
        }
    }

    fn announce(&self) {
        if let Some(path) = self.path.get() {
            say(&format!("page: {}", path.display()));
        }
    }

    /// Returns whether the page was written. Of several failures in a row, only the first is reported.
    fn write(&self) -> bool {
        let Some(path) = self.path.get() else { return false };
        let mut has_failed = self.has_failed.lock();
        // A copy, so that the load does not wait for the disk.
        let timeline = self.timeline.lock().clone();
        let written = timeline.write(path, Timestamp::now());
        if let Some(e) = written.as_ref().err().filter(|_| !*has_failed) {
            warn(&format!("warning: the watch's page is out of date: {e}"));
        }
        *has_failed = written.is_err();
        written.is_ok()
    }
}
