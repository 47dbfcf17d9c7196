//! Rebuilds the reports of run directories, without compiling the harness: for work on the report's pages.

use std::path::Path;

use growler_results::views::report;
use growler_results::{ReportError, RunFolder};

fn main() -> Result<(), ReportError> {
    for directory in std::env::args_os().skip(1) {
        report::build(&RunFolder::open(Path::new(&directory))?)?;
    }
    Ok(())
}
