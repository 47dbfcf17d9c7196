//! The history as data for the page's scripts: every operation, in compressed columns, up to a size limit.
//!
//! `page/history.js` decodes it. A register operation takes about 9 bytes, so the limit holds some two million. Of a
//! longer history the page keeps what [`priority`] ranks first, and says what it left out.

mod columns;
mod form;
mod priority;
mod slots;
#[cfg(test)]
mod tests;

use growler_checker::history::Operation;
use growler_checker::verdict::Anomaly;
use serde::Serialize;

use crate::files::contents::Contents;
use crate::series::Series;
use crate::text::visible::visible;
use crate::text::words::count;
use priority::{Ranking, citations};

/// The most that the history adds to the page, in bytes.
const BYTES_MAX: usize = 20_000_000;

/// The data that the report's scripts read: the encoded operations, and their counts and latencies per time bucket. Times
/// are in microseconds.
#[derive(Debug, Serialize)]
pub(super) struct Data {
    run_us: u64,
    bucket_us: u64,
    /// By bucket, of all operations: ok, fail, info, and quantiles of latency.
    ok: Vec<u64>,
    fail: Vec<u64>,
    info: Vec<u64>,
    p50: Vec<Option<u64>>,
    p99: Vec<Option<u64>>,
    /// The name of each finding, in the order of their numbers.
    anomalies: Vec<String>,
    /// The operations, in the encoding of [`columns`].
    history: String,
}

/// Builds the data for the page's scripts, and a sentence that says which operations it holds. `anomalies` are in the order of
/// their numbers.
pub(super) fn data(
    contents: &Contents<'_>,
    anomalies: &[&Anomaly],
    series: &Series,
    run_ns: u64,
) -> (Data, String) {
    let (history, sentence) = match contents.abridged {
        Some(_) => encode_excerpt(contents, anomalies),
        None => encode_within(contents.operations, anomalies, BYTES_MAX),
    };
    let buckets = &series.buckets;
    let data = Data {
        run_us: run_ns / 1000,
        bucket_us: series.bucket_ns / 1000,
        ok: buckets.iter().map(|b| b.ok).collect(),
        fail: buckets.iter().map(|b| b.fail).collect(),
        info: buckets.iter().map(|b| b.info).collect(),
        p50: buckets.iter().map(|b| b.latency.map(|l| l.p50_ns / 1000)).collect(),
        p99: buckets.iter().map(|b| b.latency.map(|l| l.p99_ns / 1000)).collect(),
        anomalies: anomalies.iter().map(|anomaly| visible(&anomaly.kind).into_owned()).collect(),
        history,
    };
    (data, sentence)
}

/// Encodes all loaded operations of a history of which only an excerpt was loaded, without a size limit. Also returns the
/// sentence that says which operations the report holds.
fn encode_excerpt(contents: &Contents<'_>, anomalies: &[&Anomaly]) -> (String, String) {
    let all = contents.counts().ops;
    let which = match contents.long() {
        Some(_) => {
            ", since the history is long: its beginning, examples of each kind, and those near findings. \
             Diagrams that need more are omitted"
        }
        None => ", and its charts are empty",
    };
    let is_cut = contents.abridged.is_some_and(|(recording, _)| recording.is_cut());
    let more = if is_cut { "more than " } else { "" };
    let held = count(contents.operations.len() as u64);
    let sentence = format!(
        "This report holds {held} of {more}{} operations{which}. The history file has them all.",
        count(all)
    );
    let encoded = columns::encode(
        contents.operations.iter(),
        all as usize,
        &citations(anomalies),
        &sentence,
        usize::MAX,
    );
    (encoded.unwrap_or_default(), sentence)
}

/// Encodes as many operations as fit into `limit` bytes. Also returns the sentence that says which operations the
/// report holds.
fn encode_within(operations: &[Operation<'_>], anomalies: &[&Anomaly], limit: usize) -> (String, String) {
    let citations = citations(anomalies);
    let all = operations.len();
    let sentence = match all {
        0 => "The history has no operations.".to_owned(),
        1 => "This report holds the history's only operation.".to_owned(),
        _ => format!("This report holds all {} operations.", count(all as u64)),
    };
    let mut estimate = match columns::encode(operations.iter(), all, &citations, &sentence, limit) {
        Ok(encoded) => return (encoded, sentence),
        Err(estimate) => estimate,
    };
    let ranking = Ranking::new(operations, &citations);
    // The size is known only after compression, so retry with an estimate of how many fit. The safety margin grows with
    // each attempt, which bounds their number.
    for percent in [98, 96, 92, 84, 68, 50, 25, 10, 1] {
        let kept = estimate * percent / 100;
        let sentence = ranking.sentence(kept, limit);
        let chosen = ranking.first(kept).into_iter().map(|position| &operations[position]);
        match columns::encode(chosen, all, &citations, &sentence, limit) {
            Ok(encoded) => return (encoded, sentence),
            Err(smaller) => estimate = smaller,
        }
    }
    let sentence = ranking.sentence(0, limit);
    let nothing = columns::encode([].iter(), all, &citations, &sentence, usize::MAX);
    (nothing.unwrap_or_default(), sentence)
}
