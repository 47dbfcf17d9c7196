//! The findings, outages, marks and other problems of a watch. Each kind has a limit of its own, so that none pushes out another.

use jiff::Timestamp;

use super::milliseconds;
use super::windows::Window;
use crate::views::summary::diagnostic::Diagnostic;

/// Of each kind, this many of the first are kept, and as many of the latest.
const KEPT: usize = 50;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Finding,
    Outage,
    Mark,
    /// A window that failed for another reason, or another alarm.
    Problem,
}

impl Kind {
    pub(super) const ALL: [Self; 4] = [Self::Finding, Self::Outage, Self::Mark, Self::Problem];

    pub(super) fn noun(self) -> &'static str {
        match self {
            Self::Finding => "finding",
            Self::Outage => "outage",
            Self::Mark => "mark",
            Self::Problem => "problem",
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct Event {
    pub(super) kind: Kind,
    /// The name of an anomaly, a verdict or an alarm's type. For a mark or an outage, what identifies it while it is open.
    pub(super) name: String,
    pub(super) text: String,
    pub(super) from: Timestamp,
    /// None while it lasts.
    pub(super) to: Option<Timestamp>,
    /// The window in which it was noticed.
    pub(super) window: Window,
    /// The number of the window in which it ended.
    pub(super) last_window: u64,
    pub(super) finding: Option<Diagnostic>,
    pub(super) notes: Vec<String>,
}

impl Event {
    /// An event without a length.
    pub(super) fn new(kind: Kind, name: &str, text: String, from: Timestamp, window: Window) -> Self {
        let (name, last_window) = (name.to_owned(), window.number);
        Self { kind, name, text, from, to: Some(from), window, last_window, finding: None, notes: Vec::new() }
    }

    pub(super) fn touches(&self, window: u64) -> bool {
        self.window.number <= window && (self.to.is_none() || window <= self.last_window)
    }

    pub(super) fn length_ms(&self, now: Timestamp) -> u64 {
        milliseconds(self.from, self.to.unwrap_or(now))
    }
}

#[derive(Debug, Clone, Default)]
struct Log {
    kept: Vec<Event>,
    omitted: u64,
    /// The sum of the lengths of those that were omitted.
    omitted_ms: u64,
}

/// By [`Kind`].
#[derive(Debug, Clone, Default)]
pub(super) struct Events([Log; Kind::ALL.len()]);

impl Events {
    pub(super) fn add(&mut self, event: Event) {
        let log = &mut self.0[event.kind as usize];
        log.kept.push(event);
        if log.kept.len() > 2 * KEPT {
            // One that still lasts goes only if all do.
            let ended = log.kept[KEPT..2 * KEPT].iter().position(|old| old.to.is_some());
            let old = log.kept.remove(KEPT + ended.unwrap_or(0));
            log.omitted += 1;
            log.omitted_ms += old.length_ms(old.from);
        }
    }

    /// Ends the open event of this kind and name, in the window with this number.
    pub(super) fn end(&mut self, kind: Kind, name: &str, now: Timestamp, window: u64) {
        let mut kept = self.0[kind as usize].kept.iter_mut();
        if let Some(event) = kept.find(|event| event.to.is_none() && event.name == name) {
            (event.to, event.last_window) = (Some(now), window);
        }
    }

    /// Those that are kept, in the order in which they were added.
    pub(super) fn of(&self, kind: Kind) -> &[Event] {
        &self.0[kind as usize].kept
    }

    pub(super) fn omitted(&self, kind: Kind) -> u64 {
        self.0[kind as usize].omitted
    }

    pub(super) fn count(&self, kind: Kind) -> u64 {
        self.of(kind).len() as u64 + self.omitted(kind)
    }

    /// The sum of the lengths of all events of a kind.
    pub(super) fn length_ms(&self, kind: Kind, now: Timestamp) -> u64 {
        self.of(kind).iter().map(|event| event.length_ms(now)).sum::<u64>() + self.0[kind as usize].omitted_ms
    }
}
