//! The sessions that clients report in the field `session` of their responses.
//!
//! When a worker's session changes, its operations get a new `process` and a new `client` in the history. That also happens
//! when the client is restarted or another node's client serves the operation, even if the ID is the same, and without IDs
//! under `--promise sequential`. A `fail` or `info` may omit `session` if it is unchanged. The last digits of `client` still
//! name the worker: 2003 is the third session of worker 3. Workers with sessions stay at their node during its faults.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::Deserialize;
use serde_json::Value;

/// Numbers the sessions of a run. An ID counts only within its process: every process may call its first session 1.
#[derive(Default)]
pub(super) struct Sessions {
    /// Whether the clients report sessions. The first successful operation decides, which is a probe of the set-up.
    are_reported: OnceLock<bool>,
    count: AtomicU64,
}

/// The current session of one client process.
pub(super) struct Session {
    /// Null until the process has named one.
    id: Value,
    /// Unique in the run.
    pub(super) number: u64,
}

#[derive(Deserialize)]
struct Response {
    #[serde(default)]
    session: Value,
}

impl Sessions {
    pub(super) fn are_reported(&self) -> bool {
        self.are_reported.get() == Some(&true)
    }

    /// A new session, with a number that no other has.
    pub(super) fn fresh(&self) -> Session {
        Session { id: Value::Null, number: self.count.fetch_add(1, Ordering::Relaxed) }
    }

    /// Replaces `current` with a new session if `line`, the response to an operation, names another session ID. `is_ok` says
    /// whether that response is an `ok`.
    ///
    /// # Errors
    /// The response is malformed, or only some `ok` responses have a `session`. An unnoticed change of session would
    /// cause a false alarm.
    pub(super) fn follow(&self, current: &mut Session, line: &[u8], is_ok: bool) -> Result<(), String> {
        let id = serde_json::from_slice::<Response>(line).map_err(|e| e.to_string())?.session;
        let is_named = !id.is_null();
        if is_ok && *self.are_reported.get_or_init(|| is_named) != is_named {
            return Err("either every `ok` has a `session`, or none".to_owned());
        }
        if is_named && id != current.id {
            *current = Session { id, ..self.fresh() };
        }
        Ok(())
    }
}
