//! The requests and responses shown under a finding.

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
    /// Other pages, and nearby writes.
    secondary: Vec<Row>,
    missing: Vec<String>,
    /// The `growler repro` command for this finding.
    command: String,
}

#[derive(Debug, Serialize)]
struct Row {
    api: String,
    caption: String,
    request: String,
    response: Option<String>,
    open: bool,
}

/// None for a history that is not a run's, or an external client's. `unfolds`: the first exchanges start unfolded.
pub(super) fn section(
    contents: &Contents<'_>,
    folder: &str,
    number: usize,
    anomaly: &Anomaly,
    unfolds: bool,
) -> Option<Section> {
    let results =
        contents.test.as_ref().filter(|test| !test.has_external_client()).and(contents.results.as_ref())?;
    let command = format!("growler repro {} --finding {number}", shell_quoted(folder));
    let mut section = Section { command, ..Section::default() };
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
        api: exchange.api.clone(),
        caption: visible(&exchange.caption()).into_owned(),
        request: layout(&exchange.request),
        response: exchange.response.as_deref().map(layout),
        open,
    }
}
