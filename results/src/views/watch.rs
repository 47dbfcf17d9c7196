//! The page of `growler watch`: its windows, availability, outages, marks and findings on one time axis.
//!
//! The watch reports its events to a [`Timeline`], which [`page`] draws. Both have a bounded size, however long the watch runs:
//! [`requests`] widens its periods, [`windows`] merges old windows, and [`events`] keeps the first and the latest of each kind.

mod events;
mod page;
mod requests;
mod windows;

use std::path::Path;
use std::time::Duration;

use growler_checker::history::Key;
use jiff::Timestamp;

use self::events::{Event, Events, Kind};
use self::requests::Requests;
use self::windows::{Window, Windows};
use super::summary::data::Summary;
use super::summary::diagnostic::Diagnostic;
use crate::analysis::meaning;
use crate::files::contents::ReportError;
use crate::files::directory::start_in_name;
use crate::files::run::replace_file;
use crate::text::visible::without_secrets;
use crate::text::words::{clip, clipped};
use crate::verdict::{Results, Verdict};

/// How often the page of a running watch reloads itself. The watch must write it at least as often.
pub const REFRESH: Duration = Duration::from_secs(15);

/// The most findings, and the most notes, that are shown of one window. Its report has all.
const FINDINGS_MAX: usize = 2;
const NOTES_MAX: usize = 3;

const TEXT_CHARS_MAX: usize = 400;

/// The sentence of an alarm for the anomaly `kind` of the system `target`, in the words of `growler list anomalies`.
#[must_use]
pub fn violation_sentence(target: &str, kind: &str, key: Option<&Key>) -> String {
    let on_key = key.map(|key| format!(" on key {}", clipped(&key.to_string()))).unwrap_or_default();
    let title = Some(meaning::title(kind)).filter(|title| !title.is_empty());
    format!("{target} had a violation{on_key}: {}", title.unwrap_or(kind))
}

/// What the page takes from the check of a window.
#[derive(Debug)]
pub struct Checked {
    /// The verdict as which the window counts.
    pub verdict: Verdict,
    findings: Vec<Diagnostic>,
    /// Why it did not pass, unless its findings or an outage say that.
    reason: Option<String>,
    notes: Vec<String>,
}

impl Checked {
    /// A window with these results and their summary. `has_outage` means that an outage explains any failure but a violation.
    #[must_use]
    pub fn of(results: &Results, summary: Summary, has_outage: bool) -> Self {
        let failing = summary.findings.into_iter().filter(|finding| !finding.is_accepted());
        let findings: Vec<_> = failing.take(FINDINGS_MAX).collect();
        let is_explained = !findings.is_empty() || has_outage || results.verdict == Verdict::Interrupted;
        let reason = results.reasons.first().filter(|_| !is_explained).map(|reason| shortened(&reason.text));
        let notes = summary.notes.iter().take(NOTES_MAX).map(|note| shortened(note)).collect();
        Self { verdict: results.verdict, findings, reason, notes }
    }

    /// A window that has no results, for this reason.
    #[must_use]
    pub fn without_results(verdict: Verdict, why: &str) -> Self {
        Self { verdict, findings: Vec::new(), reason: Some(shortened(why)), notes: Vec::new() }
    }

    /// Counts the window as a violation, which the monitor saw while it ran.
    pub fn count_live_violation(&mut self) {
        self.verdict = Verdict::Violation;
        if self.findings.is_empty() {
            let why = self.reason.take().map(|why| format!(": {why}")).unwrap_or_default();
            self.reason =
                Some(format!("an alarm reported a violation, which the check could not repeat{why}"));
        }
    }
}

fn shortened(text: &str) -> String {
    clip(&without_secrets(text), TEXT_CHARS_MAX)
}

/// All that the page shows.
#[derive(Debug, Clone)]
pub struct Timeline {
    target: String,
    tested: String,
    started: Timestamp,
    verdict: Option<Verdict>,
    has_ended: bool,
    /// The latest window that has begun.
    current: Window,
    windows: Windows,
    requests: Requests,
    events: Events,
}

impl Timeline {
    /// The timeline of a watch of the system `target`. `tested` names the workload and the consistency model.
    #[must_use]
    pub fn new(target: &str, tested: &str, started: Timestamp) -> Self {
        Self {
            target: target.to_owned(),
            tested: tested.to_owned(),
            started,
            verdict: None,
            has_ended: false,
            current: Window::default(),
            windows: Windows::default(),
            requests: Requests::default(),
            events: Events::default(),
        }
    }

    /// Adds a window, whose directory `folder` is beside the page.
    pub fn begin_window(&mut self, number: u64, folder: &Path, now: Timestamp) {
        let name = folder.file_name().map(|name| name.to_string_lossy().into_owned());
        self.current = Window { number, folder: name };
        // The times in a window count from the one in its name.
        self.windows.begin(self.current.clone(), start_in_name(folder).unwrap_or(now));
    }

    /// Notes that a window has ended, and waits for its check.
    pub fn end_window(&mut self, number: u64, now: Timestamp) {
        self.windows.end(number, now);
    }

    /// Adds the result of a window's check. `so_far` is the watch's verdict with it.
    pub fn add_checked(&mut self, number: u64, checked: Checked, so_far: Verdict, now: Timestamp) {
        self.verdict = Some(so_far);
        let Checked { verdict, findings, reason, mut notes } = checked;
        let (window, began, ended) = self.windows.set_verdict(number, verdict, now);
        if let Some(text) = reason {
            let event = Event::new(Kind::Problem, verdict.name(), text, began, window.clone());
            self.events.add(Event { to: Some(ended), ..event });
        }
        for finding in findings {
            let shown = finding.shown_ns.and_then(|ns| began.checked_add(Duration::from_nanos(ns)).ok());
            let at = shown.unwrap_or(ended);
            let event = Event::new(Kind::Finding, &finding.kind, finding.heading(), at, window.clone());
            let notes = std::mem::take(&mut notes);
            self.events.add(Event { finding: Some(finding), notes, ..event });
        }
    }

    /// Counts a request or a probe.
    pub fn count_request(&mut self, at: Timestamp, is_served: bool) {
        self.requests.count(milliseconds(self.started, at), is_served);
    }

    /// Adds a mark. One without an end `to` lasts until [`Self::end_mark`].
    pub fn add_mark(&mut self, text: &str, from: Timestamp, to: Option<Timestamp>) {
        let event = Event::new(Kind::Mark, text, shortened(text), from, self.current.clone());
        self.events.add(Event { to, ..event });
    }

    /// Ends the open mark with this text.
    pub fn end_mark(&mut self, text: &str, now: Timestamp) {
        self.events.end(Kind::Mark, text, now, self.current.number);
    }

    /// Adds an outage, which lasts until [`Self::end_outage`] is called with the same `key`.
    pub fn begin_outage(&mut self, key: &str, symptom: &str, began: Timestamp) {
        let event = Event::new(Kind::Outage, key, shortened(symptom), began, self.current.clone());
        self.events.add(Event { to: None, ..event });
    }

    /// Ends the open outage with this key.
    pub fn end_outage(&mut self, key: &str, now: Timestamp) {
        self.events.end(Kind::Outage, key, now, self.current.number);
    }

    /// Adds an alarm of the type `kind` that is about neither an outage nor one window.
    pub fn add_alarm(&mut self, kind: &str, explanation: &str, now: Timestamp) {
        self.events.add(Event::new(Kind::Problem, kind, shortened(explanation), now, self.current.clone()));
    }

    /// Whether a mark or an outage fell into this window.
    #[must_use]
    pub fn has_mark_or_outage(&self, window: u64) -> bool {
        [Kind::Mark, Kind::Outage]
            .into_iter()
            .flat_map(|kind| self.events.of(kind))
            .any(|one| one.touches(window))
    }

    /// Ends the watch with this verdict.
    pub fn finish(&mut self, verdict: Verdict) {
        (self.verdict, self.has_ended) = (Some(verdict), true);
    }

    /// Replaces the page at `path`. It links to those reports of windows that exist beside it.
    ///
    /// # Errors
    /// [`ReportError`] when it cannot be written. The old page is then unchanged.
    pub fn write(&self, path: &Path, now: Timestamp) -> Result<(), ReportError> {
        let html = page::render(self, path.parent().unwrap_or(Path::new("")), now)?;
        Ok(replace_file(path, html.as_bytes())?)
    }
}

/// The time from `from` to `to`. 0 if the wall clock was set back.
fn milliseconds(from: Timestamp, to: Timestamp) -> u64 {
    u64::try_from(to.as_millisecond() - from.as_millisecond()).unwrap_or(0)
}
