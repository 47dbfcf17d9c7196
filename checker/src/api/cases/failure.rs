//! A failure in the check `api`: a wrong response, with the requests that led to it.
//!
//! A *case* is a short sequence of requests, its *steps*. An *attempt* is one execution of it. A *violation* is a failure with
//! wrong data; any other failure is a *warning*. A failure is *minimal* if none of its requests can be left out. A *prefix*
//! starts each partition key of an attempt. A *baseline* stores the outcomes of cases, for comparison with later runs.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::signature::{FailureSignature, StepResult};
use crate::api::database::Database;
use crate::api::excerpts::Excerpts;
use crate::api::feature::Features;
use crate::api::mismatch::{Aspect, Difference, Kind, Mismatch};
use crate::api::request::{Call, Request, Schema};
use crate::api::value::Text;
use crate::api::wire::result_summary;

/// Characters of a wrong result that are kept. A digest stands for the rest.
const RESULT_MAX: usize = 100;

#[derive(Debug, Clone)]
pub struct Failure {
    /// The step that got the wrong response, counted from 0.
    pub step: usize,
    pub kind: Kind,
    pub difference: Difference,
    /// The features of the request at fault.
    pub features: Features,
    pub tables: Vec<Arc<Schema>>,
    /// The requests that led to the failure. The last one got the wrong response.
    pub requests: Vec<Arc<Request>>,
    /// The positions of the earlier requests that did not end as on DynamoDB.
    pub irregular: Vec<(usize, Irregularity)>,
    /// The other wrong steps, so that a known failure hides no new one.
    pub other_steps: Vec<StepResult>,
    /// The steps before a violation that had no result, from 1.
    pub(crate) steps_without_result: BTreeSet<usize>,
    pub ops: Vec<u64>,
    pub prefix: Option<Text>,
    /// An index or stream was still behind when the run stopped waiting. No bound on lag applied, so it may only be
    /// late.
    pub is_overdue: bool,
    /// The failing read got the same page twice, with the same cursor.
    pub has_repeated_page: bool,
    /// The failure is a violation, and an earlier step had no result or only server errors.
    pub(crate) follows_undecided_step: bool,
    /// `requests` reproduced the failure on fresh keys.
    pub is_reproduced: bool,
    /// None of `requests` can be left out.
    pub is_minimal: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Warning,
    Overdue,
    Violation,
    Crash,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Irregularity {
    Accepted,
    Rejected,
    ServerError,
}

impl Failure {
    #[must_use]
    pub fn new(database: &Database, mismatch: &Mismatch, requests: Vec<Arc<Request>>, ops: Vec<u64>) -> Self {
        let schemas = database.tables().map(|table| &table.schema);
        let used = schemas.filter(|schema| {
            requests.iter().flat_map(|request| request.tables()).any(|name| *name == schema.name)
        });

        Self {
            step: 0,
            kind: mismatch.kind,
            difference: mismatch.difference.clone(),
            features: mismatch.features,
            tables: used.cloned().collect(),
            requests,
            ops,
            irregular: Vec::new(),
            other_steps: Vec::new(),
            steps_without_result: BTreeSet::new(),
            prefix: None,
            is_overdue: false,
            has_repeated_page: false,
            follows_undecided_step: false,
            is_reproduced: false,
            is_minimal: false,
        }
    }

    pub(super) fn severity(&self) -> Severity {
        match self.kind {
            Kind::ServerCrash => Severity::Crash,
            _ if self.is_overdue => Severity::Overdue,
            kind if kind.is_violation() => Severity::Violation,
            _ => Severity::Warning,
        }
    }

    /// Whether this failure reproduces `original`: it has the same kind, or it is a wrongly stored item and `original` is a wrong
    /// condition, result, index entry or stream record, as which such an item can first show. False if this failure may only be
    /// lag (`is_overdue`), or follows a server error while `original` does not.
    #[must_use]
    pub fn reproduces(&self, original: &Self) -> bool {
        let is_stored = matches!(self.kind, Kind::WrongItem | Kind::RejectedRequestApplied);
        let is_symptom = matches!(
            original.kind,
            Kind::WrongConditionResult
                | Kind::WrongWriteResult
                | Kind::WrongReadResult
                | Kind::WrongIndexEntry
                | Kind::WrongStreamContent
        );
        let has_new_error = self.follows_server_error() && !original.follows_server_error();

        !self.is_overdue && !has_new_error && (self.kind == original.kind || (is_stored && is_symptom))
    }

    /// Whether this failure reproduces `original` with the same kind and the same symptom, ignoring keys and values.
    #[must_use]
    pub fn has_symptom_of(&self, original: &Self) -> bool {
        self.reproduces(original)
            && self.kind == original.kind
            && outline(&self.difference) == outline(&original.difference)
    }

    #[must_use]
    pub fn signature(&self) -> FailureSignature {
        FailureSignature {
            primary: self.step_result(),
            other_steps: self.other_steps.clone(),
            steps_without_result: self.steps_without_result.clone(),
        }
    }

    pub(super) fn step_result(&self) -> StepResult {
        StepResult { name: self.kind.name().to_owned(), result: self.result(), step: self.step + 1 }
    }

    /// Sets `other_steps` from the wrong steps in `results`. A violation ends its attempt, so it lists the earlier
    /// steps. A warning is the attempt's first, so it lists the later ones.
    pub(super) fn list_other_steps<'a>(&mut self, results: impl Iterator<Item = &'a StepResult>) {
        let own = self.step + 1;
        let side = if self.kind.is_violation() { Ordering::Less } else { Ordering::Greater };
        self.other_steps = results.filter(|result| result.step.cmp(&own) == side).cloned().collect();
    }

    fn follows_server_error(&self) -> bool {
        self.irregular.iter().any(|(_, irregularity)| *irregularity == Irregularity::ServerError)
    }

    /// Whether the failing request has a deadline, which makes it the last read of a wait for an index or stream to catch up.
    #[must_use]
    pub fn is_at_deadline(&self) -> bool {
        self.requests.last().is_some_and(|request| request.deadline().is_some())
    }

    /// If the failure is a wrong item, sets `features` to those of the last write, whichever key that write names. Call this only
    /// on a minimal failure: there the item is right without the last write, so that write did the damage.
    pub(super) fn blame_last_write(&mut self) {
        let last_write = self.requests.iter().rfind(|request| !request.writes().is_empty());
        if let Some(request) = last_write.filter(|_| self.kind == Kind::WrongItem) {
            self.features = Features::of(request);
        }
    }

    /// Describes the wrong result in one line, as `ASPECT: VALUE`, without the prefix and other details that vary between runs.
    /// Text beyond `RESULT_MAX` characters is replaced by a digest.
    #[must_use]
    pub fn result(&self) -> String {
        let Difference { aspect, member, actual, .. } = &self.difference;
        let value = match actual {
            Value::String(outcome) => outcome.clone(),
            _ if self.depends_on_placement() => deviation(&self.difference).to_owned(),
            _ if self.has_mangled_key() => "one with another key".to_owned(),
            _ => self.without_prefix(actual.to_string()),
        };

        let aspect = json!(aspect);
        let member = member.map(|at| format!(" of member {}", at + 1)).unwrap_or_default();
        abridged(format!("{}{member}: {value}", aspect.as_str().unwrap_or_default()))
    }

    /// The expected results, cut to the part in which the actual result differs. None if they depend on the order
    /// of a Scan or of equal index keys, which the server chooses.
    pub(crate) fn expected_result(&self) -> Option<String> {
        if self.depends_on_placement() {
            return None;
        }
        let difference =
            serde_json::from_str(&self.without_prefix(json!(self.difference).to_string())).ok()?;
        Some(Excerpts::of(&difference, result_summary).expected)
    }

    /// Whether both sent the same requests, apart from their prefixes and tables.
    pub(super) fn has_requests_of(&self, other: &Self) -> bool {
        self.summaries().eq(other.summaries())
    }

    fn summaries(&self) -> impl Iterator<Item = String> {
        self.requests.iter().map(|request| self.without_prefix(request.summary()))
    }

    /// Whether the wrong result can vary between runs. Which items a wrong page or segment holds depends on the order
    /// of a Scan, or of equal index keys, and the server chooses that order.
    fn depends_on_placement(&self) -> bool {
        let Some(Call::Search(search)) = self.requests.last().map(|request| &request.call) else {
            return false;
        };
        let has_free_order = search.key.is_empty() || search.index.is_some();
        let is_divided = search.limit.is_some() || search.segments.is_some();

        match self.difference.aspect {
            Aspect::Items | Aspect::Count | Aspect::ScannedCount | Aspect::PageSize => {
                has_free_order && is_divided
            }
            Aspect::Order => has_free_order,
            _ => false,
        }
    }

    /// Whether a stream record has a wrongly encoded key. Such a key still holds the attempt's prefix, but in a form
    /// that `without_prefix` cannot remove, so it would differ between runs.
    fn has_mangled_key(&self) -> bool {
        let record = self.difference.actual.to_string();
        let is_record = self.difference.aspect == Aspect::Record && !self.difference.actual.is_null();
        is_record && self.prefix.is_some() && self.without_prefix(record.clone()) == record
    }

    fn without_prefix(&self, json: String) -> String {
        match &self.prefix {
            Some(prefix) => {
                json.replace(prefix.as_str(), "").replace(&STANDARD.encode(prefix.as_bytes()), "")
            }
            None => json,
        }
    }
}

/// Summarizes a difference without its data: the aspect of the response that is wrong, and either the actual outcome or one of
/// "missing", "unexpected", "different", "too few" and "too many".
fn outline(difference: &Difference) -> (Aspect, &str) {
    let expects_nothing = difference.expected.iter().all(Value::is_null);
    let word = match &difference.actual {
        Value::String(outcome) => outcome,
        Value::Null => "missing",
        _ if expects_nothing => "unexpected",
        Value::Array(_) | Value::Number(_) => deviation(difference),
        Value::Object(_) | Value::Bool(_) => "different",
    };
    (difference.aspect, word)
}

/// How the size of a wrong list or count compares with the expected one: "too few", "too many", or "different" if equal.
fn deviation(difference: &Difference) -> &'static str {
    match size(&difference.actual).cmp(&difference.expected.first().map_or(0, size)) {
        Ordering::Less => "too few",
        Ordering::Equal => "different",
        Ordering::Greater => "too many",
    }
}

fn size(value: &Value) -> u64 {
    match value {
        Value::Array(list) => list.len() as u64,
        Value::Object(members) => members.len() as u64,
        other => other.as_u64().unwrap_or(0),
    }
}

fn abridged(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(RESULT_MAX) {
        let digest = fnv1a(&text);
        text.replace_range(end.., &format!("… {digest:08x}"));
    }
    text
}

/// The 32-bit FNV-1a hash of `text`. Baselines store it, so it must never change.
fn fnv1a(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}
