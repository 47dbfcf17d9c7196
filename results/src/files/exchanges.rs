//! The requests and responses behind each finding (`docs/guides/debugging.md#bug-reports`).
//!
//! During a run every exchange goes to the [`ExchangeLog`]. After the checks, [`collect()`] copies those of the findings
//! to `exchanges.json`, and the log is discarded.
//!
//! A finding has the exchanges of its operations, and of up to six writes to the same items that overlapped or preceded
//! them. Bodies are kept as text. Padding is abbreviated: `⟨1000×-⟩` stands for 1000 hyphens. No header other than the
//! request id is kept. Credentials and signatures that a server echoes become `(redacted)`.
//!
//! | limit | what is kept beyond it |
//! |---|---|
//! | during the run: 256 MiB compressed, or a quarter of the free disk space | the start and the end of the run, half each |
//! | `exchanges.json`: 100 findings, 12 MiB | the first findings, which include one of each type before a second of any |
//! | a finding: 60 operations, about 512 KiB | the proof before its context |
//! | an operation: 16 calls | the pages closest to the finding's key |
//! | a page: 16 KiB | its first and last entry, those of the finding's key, and their neighbours |
//! | a body: 65,536 characters | its start |

use growler_checker::verdict::Anomaly;
use serde::{Deserialize, Serialize};

use crate::text::words::{duration, seconds};
use crate::verdict::{Results, Verdict};

pub(crate) mod body;
mod collect;
pub(crate) mod items;
mod log;
mod ring;
#[cfg(test)]
mod tests;

pub use collect::collect;
pub use log::{ExchangeLog, RawExchange};

/// The requests and responses of a run's findings.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExchangesFile {
    /// The calls that defined the run's tables.
    pub(crate) set_up: Vec<Exchange>,
    /// The exchanges of each finding, in the order of the findings' numbers. Findings beyond the file's size limit are omitted.
    pub(crate) findings: Vec<FindingExchanges>,
}

/// The exchanges (requests with their responses) of one finding.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(crate) struct FindingExchanges {
    /// The finding's number, from 1, in the report and in `growler repro --finding`.
    pub(crate) number: usize,
    /// The check that lists the finding in `results.json`.
    pub(crate) check: String,
    /// The anomaly's `type` in `results.json`.
    #[serde(rename = "type")]
    pub(crate) kind: String,
    /// The anomaly's `ops` in `results.json`.
    pub(crate) ops: Vec<u64>,
    /// The exchanges, in the order of their operations. Within an operation, those that concern the finding's key come first.
    pub(crate) exchanges: Vec<Exchange>,
    /// Which exchanges are missing, and why. Absent if none is.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) missing: Vec<String>,
}

/// Why an exchange was kept.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Role {
    /// Its operation is in the anomaly's `ops`.
    #[default]
    Proof,
    /// Its operation is in the anomaly's `context`.
    Context,
    /// It is a write that overlapped or closely preceded the anomaly's operations.
    Nearby,
    /// It defined a table.
    SetUp,
}

/// One request and its response.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(crate) struct Exchange {
    /// The API call, such as `PutItem`.
    pub(crate) api: String,
    /// Why the exchange was kept.
    pub(crate) role: Role,
    /// The `index` of its operation's invocation in the history. Absent if it belongs to no operation, as in the set-up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) op: Option<u64>,
    /// This call's position, from 1, and the number of calls that its operation made. Absent if the operation made only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) call: Option<[usize; 2]>,
    /// True if other calls of the operation are more relevant to the finding's key, and otherwise absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) secondary: bool,
    /// The node that the request was sent to.
    pub(crate) node: String,
    /// When the request was sent, in ns since the run began.
    pub(crate) sent_ns: u64,
    /// When the response arrived or the client gave up, in ns since the run began.
    pub(crate) received_ns: u64,
    /// The request's body. In both bodies, `⟨1000×-⟩` stands for 1000 times the character `-`.
    pub(crate) request: String,
    /// The HTTP status. Absent if no response arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) status: Option<u16>,
    /// The response's `x-amzn-RequestId` header. Absent if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) request_id: Option<String>,
    /// The response's body. Absent if none arrived, or it was not captured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) response: Option<String>,
    /// The error's name, as in the history. Absent if there was no error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<String>,
    /// True if part of a long body was omitted, and otherwise absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) shortened: bool,
}

impl Exchange {
    /// Whether the report shows the exchange expanded by default: the finding cites its operation, and no other call of that
    /// operation is more relevant.
    pub(crate) fn is_primary(&self) -> bool {
        self.role <= Role::Context && !self.secondary
    }

    /// A one-line description, such as `operation 12, call 2 of 5, to n1 at 0.958 s: HTTP 200 after 1.20 ms, request id 4F…`.
    pub(crate) fn caption(&self) -> String {
        let op = self.op.map(|op| format!("operation {op}, ")).unwrap_or_default();
        let call = self.call.map(|[nth, all]| format!("call {nth} of {all}, ")).unwrap_or_default();
        let status = self.status.map_or_else(|| "no response".to_owned(), |status| format!("HTTP {status}"));
        let error = self.error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
        let id = self.request_id.as_ref().map(|id| format!(", request id {id}")).unwrap_or_default();
        let shortened = if self.shortened { ", body shortened" } else { "" };
        let (sent, latency) =
            (seconds(self.sent_ns), duration(self.received_ns.saturating_sub(self.sent_ns)));
        format!("{op}{call}to {} at {sent}: {status}{error} after {latency}{id}{shortened}", self.node)
    }
}

/// The stored exchanges of `anomaly`, matched by its name and operations. Among several matches, it picks the one nearest to
/// `number`, the finding's number in the report. The error tells the user why there are none.
pub(crate) fn of_finding<'f>(
    file: Option<&'f ExchangesFile>,
    results: &Results,
    number: usize,
    anomaly: &Anomaly,
) -> Result<&'f FindingExchanges, &'static str> {
    if anomaly.ops.is_empty() && anomaly.context.is_empty() {
        return Err("this finding is not about particular requests");
    }
    let file = file.ok_or(match results.verdict {
        Verdict::Pass => "a passing run keeps no exchanges; run the test without --allow and --expect",
        _ => "the run has no readable exchanges.json, which older releases of growler did not write; run the test again",
    })?;
    let same =
        file.findings.iter().filter(|finding| finding.kind == anomaly.kind && finding.ops == anomaly.ops);
    if let Some(finding) = same.min_by_key(|finding| finding.number.abs_diff(number)) {
        return Ok(finding);
    }
    match file.findings.iter().find(|finding| finding.number == number) {
        Some(_) => Err("exchanges.json does not match results.json"),
        None => Err(
            "exchanges.json reached its size limit before this finding; choose an earlier one of this kind",
        ),
    }
}
