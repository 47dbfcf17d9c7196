//! An alarm, and what the commands are told about it.

use std::path::PathBuf;

use growler_checker::verdict::Anomaly;
use growler_results::views::watch::violation_sentence;
use serde::Serialize;

/// A condition that someone should look at.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Alarm {
    /// An anomaly's name, or another kebab-case word such as `endpoint-down`.
    #[serde(rename = "type")]
    pub(crate) kind: String,
    /// The same from the firing to the resolution, and when the condition returns.
    pub(crate) key: String,
    /// The URL, if it concerns one endpoint.
    pub(crate) endpoint: Option<String>,
    pub(crate) window: u64,
    /// The window's run directory. Its report may not be written yet.
    pub(crate) run: Option<PathBuf>,
    /// One sentence.
    pub(crate) explanation: String,
    /// As in `results.json`.
    pub(crate) anomaly: Option<Anomaly>,
    #[serde(skip)]
    pub(crate) evidence: Evidence,
}

/// What an alarm rests on, which decides when it is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Evidence {
    /// A lasting condition: it is sent when it begins.
    Condition,
    /// The online monitor: it waits a moment for the finding, so that both are sent as one.
    Preliminary,
    /// A check: the first of each type is sent even if its key is firing.
    Finding,
}

impl Alarm {
    /// Its key is its type.
    pub(crate) fn new(kind: &str, explanation: String, window: u64, run: Option<PathBuf>) -> Self {
        // The command may change its directory. JSON cannot hold a path that is not UTF-8.
        let run = run.map(|run| std::path::absolute(&run).unwrap_or(run).to_string_lossy().as_ref().into());
        let (kind, key, evidence) = (kind.to_owned(), kind.to_owned(), Evidence::Condition);
        Self { kind, key, endpoint: None, window, run, explanation, anomaly: None, evidence }
    }

    /// The alarm for an anomaly of the system `target`.
    pub(crate) fn of(target: &str, anomaly: &Anomaly, window: u64, run: Option<PathBuf>) -> Self {
        let sentence = violation_sentence(target, &anomaly.kind, anomaly.key.as_ref());
        let alarm = Self::new(&anomaly.kind, sentence, window, run);
        Self { anomaly: Some(anomaly.clone()), ..alarm }
    }

    pub(crate) fn keyed(self, key: &str) -> Self {
        Self { key: key.to_owned(), ..self }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Status {
    Firing,
    Resolved,
}

/// What a command reads, after `schema`. Times are in RFC 3339.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Notification {
    #[serde(flatten)]
    pub(super) alarm: Alarm,
    pub(super) status: Status,
    /// How often the firing was sent before. Zero in a resolution.
    pub(super) repeat: u64,
    /// When this was sent.
    pub(super) time: String,
    pub(super) starts_at: String,
    pub(super) ends_at: Option<String>,
    /// Whether it is a firing that tells something new.
    #[serde(skip)]
    pub(super) is_news: bool,
}

impl Notification {
    pub(super) fn line(&self) -> String {
        let Self { alarm: Alarm { kind, window, run, explanation, .. }, time, .. } = self;
        if self.status == Status::Resolved {
            return format!("RESOLVED {time} {}: {explanation}", self.alarm.key);
        }
        let run = run.as_ref().map_or(String::new(), |run| format!(" ({})", run.display()));
        let since =
            if self.repeat > 0 { format!("; firing since {}", self.starts_at) } else { String::new() };
        format!("ALARM {time} window {window}: {kind}: {explanation}{run}{since}")
    }
}
