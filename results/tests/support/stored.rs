//! Reports on results that went through their file.

use std::fs;

use growler_checker::history::Event;
use growler_results::views::report;
use growler_results::{Results, RunFolder};

/// The report of a directory with only this history and these results. The loader gives the findings the facts that they lack.
pub(crate) fn page(events: &[Event], results: &Results) -> String {
    let out = tempfile::tempdir().unwrap();
    let run = RunFolder::create(out.path(), "stored", jiff::Timestamp::UNIX_EPOCH).unwrap();
    super::write_history(&run, events);
    run.write_json(&run.results_json(), results).unwrap();
    fs::read_to_string(report::build(&run).unwrap()).unwrap()
}
