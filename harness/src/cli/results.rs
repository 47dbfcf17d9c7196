//! Prints a verdict and its summary on the terminal.

use std::path::Path;

use growler_results::views::summary::data::Summary;

use crate::terminal::{layout, print, print_lines, print_verdict};

/// Prints the verdict and its summary.
pub(crate) fn print_summary(summary: &Summary) {
    print_verdict(summary.verdict());
    print_lines(summary.lines(layout()));
}

/// Prints the verdict, its summary, the path of the HTML report if there is one, and the result `directory`. Scripts read the
/// directory from the last line.
pub(crate) fn print_with_directory(summary: &Summary, directory: &Path) {
    print_summary(summary);
    let page = directory.join("index.html");
    if page.is_file() {
        print(&format!("report: {}", page.display()));
    }
    print(&directory.display().to_string());
}
