//! `growler watch`: tests without end, one window after the other.

use clap::{Arg, Args};
use growler_results::verdict::Verdict;

use crate::campaign::watch::{WatchOptions, watch};
use crate::error::CommandError;
use crate::spec::TestOptions;

const EXAMPLES: &str = "Examples:
  growler watch --endpoint http://127.0.0.1:8000 --on-alarm ./page.sh   a canary
  growler watch --cluster cluster.toml --time 8h                        a soak test with faults

See docs/guides/watch.md.";

/// Options of `growler watch`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("time", |arg| with_help(arg, "Begin no window after this time [default: never]").default_value("0s").hide_default_value(true)))]
#[command(mut_arg("rate", |arg| with_help(arg, "Operations per second [default: 10 for an endpoint, else unlimited]")))]
#[command(mut_arg("min_ok", |arg| with_help(arg, "A window is vacuous with fewer `ok` operations than this").default_value("10")))]
#[command(mut_arg("min_exposure", |arg| arg.default_value("0")))]
#[command(mut_arg("fail_fast", |arg| with_help(arg, "Stop after the first window with a violation")))]
#[command(mut_arg("json", |arg| with_help(arg, "Print one line of JSON for each window")))]
#[command(mut_arg("max_requests", |arg| arg.hide(true)))]
#[command(mut_arg("max_write_units", |arg| arg.hide(true)))]
#[command(mut_arg("max_read_units", |arg| arg.hide(true)))]
#[command(mut_arg("client", |arg| arg.hide(true)))]
#[command(mut_arg("expect", |arg| arg.hide(true)))]
#[command(mut_arg("baseline", |arg| arg.hide(true)))]
#[command(mut_arg("baseline_update", |arg| arg.hide(true)))]
#[command(mut_arg("case", |arg| arg.hide(true)))]
pub(crate) struct WatchCommand {
    #[command(flatten)]
    watch: WatchOptions,

    #[command(flatten)]
    test: TestOptions,
}

/// Replaces the help of a `growler test` option that means something else in a watch.
fn with_help(arg: Arg, help: &'static str) -> Arg {
    arg.help(help).long_help(None::<&'static str>)
}

impl WatchCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        watch(self.watch, self.test)
    }
}
