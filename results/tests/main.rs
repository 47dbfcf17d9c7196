//! The integration tests of histories, verdicts and reports, in one binary. Declare each new test file here.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod api_findings;
mod bare_history;
mod baseline;
mod batches;
mod cause;
mod comparison;
mod contradictions;
mod export;
mod failed_requests;
mod foreign_files;
mod formats;
mod history;
mod kafka;
mod key_groups;
mod left_out;
mod long_histories;
mod maelstrom;
mod objectives;
#[path = "../../tools/support/test-modules/oracle_scale.rs"]
mod oracle_scale;
mod parsers;
mod perfetto;
mod ranges;
mod report;
mod run_folder;
mod runs_index;
mod secrets;
mod sequential_objectives;
mod spellings;
mod stored;
mod suite;
mod support;
mod table_diagrams;
mod unexamined;
mod watch;
