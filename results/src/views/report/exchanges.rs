//! The *exchanges* that the HTML report shows under a finding. An exchange is one recorded request with its response.

use growler_checker::verdict::Anomaly;
use serde::Serialize;

use crate::files::contents::Contents;
use crate::files::exchanges::body::layout;
use crate::files::exchanges::{Exchange, of_finding};
use crate::files::test_file::shell_quoted;
use crate::text::visible::visible;

/// How many exchanges start unfolded.
const OPEN_MAX: usize = 4;

#[derive(Debug, Default, Serialize)]
pub(super) struct Section {
    primary: Vec<Row>,
    /// The less important exchanges: other pages of the same read, and nearby writes.
    secondary: Vec<Row>,
    missing: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Row {
    /// The index of its operation.
    op: Option<u64>,
    api: String,
    caption: String,
    request: String,
    response: Option<String>,
    open: bool,
}

/// Whether the run's requests went through growler's own client.
fn has_exchanges(contents: &Contents<'_>) -> bool {
    contents.test.as_ref().is_some_and(|test| !test.has_external_client())
}

/// The `growler repro` command for finding `number`. `None` if growler's own client did not send the run's requests.
pub(super) fn command(contents: &Contents<'_>, folder: &str, number: usize) -> Option<String> {
    has_exchanges(contents).then(|| format!("growler repro {} --finding {number}", shell_quoted(folder)))
}

/// The exchanges of `anomaly`, which is finding `number` of the report, with a note on any that are missing. `None` if
/// the run has no results, or growler's own client did not send its requests. If `unfolds`, the first `OPEN_MAX` of the
/// exchanges that the finding is directly about start unfolded.
pub(super) fn section(
    contents: &Contents<'_>,
    number: usize,
    anomaly: &Anomaly,
    unfolds: bool,
) -> Option<Section> {
    let results = contents.results.as_ref().filter(|_| has_exchanges(contents))?;
    let mut section = Section::default();
    match of_finding(contents.exchanges.as_ref(), results, number, anomaly) {
        Ok(finding) => {
            section.missing.clone_from(&finding.missing);
            for exchange in &finding.exchanges {
                match exchange.is_primary() {
                    true => section.primary.push(row(exchange, unfolds && section.primary.len() < OPEN_MAX)),
                    false => section.secondary.push(row(exchange, false)),
                }
            }
        }
        Err(reason) => section.missing.push(format!("None: {reason}.")),
    }
    Some(section)
}

fn row(exchange: &Exchange, open: bool) -> Row {
    Row {
        op: exchange.op,
        api: exchange.api.clone(),
        caption: visible(&exchange.caption()).into_owned(),
        request: layout(&exchange.request),
        response: exchange.response.as_deref().map(layout),
        open,
    }
}
