//! Wraps text and aligns columns. Text is redacted and escaped first: a secret would not be recognized across two lines, and
//! escapes take room.

use textwrap::core::display_width;
use textwrap::{Options, WordSplitter};

use crate::text::visible::visible;

const GAP: &str = "  ";

/// If less room than this is left for the last column, a wrapped row continues near the left margin instead of under
/// that column.
const LAST_COLUMN_MIN: usize = 30;

/// Wraps a paragraph. The first line is indented by `first` and the others by `later`. An empty paragraph has no lines.
/// If the text has a link, no word is broken.
pub(super) fn wrapped(text: &str, first: &str, later: &str, width: usize) -> Vec<String> {
    let has_url = text.contains("https://");
    wrap(text, Options::new(width).initial_indent(first).subsequent_indent(later).break_words(!has_url))
}

/// Like [`wrapped`], but a long word stays whole, because it may be a path or a URL.
pub(super) fn wrapped_between_words(text: &str, first: &str, later: &str, width: usize) -> Vec<String> {
    wrap(text, Options::new(width).initial_indent(first).subsequent_indent(later).break_words(false))
}

fn wrap(text: &str, options: Options<'_>) -> Vec<String> {
    if text.is_empty() {
        return Vec::new();
    }
    let text = visible(text);
    let lines = textwrap::wrap(&text, options.word_splitter(WordSplitter::NoHyphenation));
    // Escape again: after wrapping, a line may begin with something that CI systems interpret as a command, such as
    // `::error::`.
    lines.iter().map(|line| visible(line).into_owned()).collect()
}

/// Aligns the cells of each column, and leaves out the columns that are empty. A row that is too wide wraps in its last
/// column.
pub(crate) fn columns(rows: &[Vec<String>], indent: &str, width: usize) -> Vec<String> {
    let rows: Vec<Vec<_>> = rows.iter().map(|row| row.iter().map(|cell| visible(cell)).collect()).collect();
    let mut widths = vec![0; rows.iter().map(Vec::len).max().unwrap_or(0)];
    for row in &rows {
        for (widest, cell) in widths.iter_mut().zip(row) {
            *widest = display_width(cell).max(*widest);
        }
    }

    let hanging = " ".repeat(hanging_indent(&widths, indent.len(), width));
    let mut lines = Vec::new();
    for row in &rows {
        let mut line = String::new();
        for (cell, widest) in row.iter().zip(&widths).filter(|(_, widest)| **widest > 0) {
            line += cell;
            line += &" ".repeat(widest - display_width(cell));
            line += GAP;
        }
        lines.extend(wrapped(line.trim_end(), indent, &hanging, width));
    }
    lines
}

/// The indent of a wrapped row's later lines, given the columns' `widths` and the first line's indent `margin`: the start
/// of the last column, or `margin` plus 4 if that leaves fewer than `LAST_COLUMN_MIN` characters within `width`.
fn hanging_indent(widths: &[usize], margin: usize, width: usize) -> usize {
    let used = widths.iter().filter(|widest| **widest > 0);
    let before_last: usize = used.rev().skip(1).map(|widest| widest + GAP.len()).sum();
    let start = margin + before_last;
    if start + LAST_COLUMN_MIN <= width { start } else { margin + 2 * GAP.len() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(cells: &[&[&str]]) -> Vec<Vec<String>> {
        cells.iter().map(|row| row.iter().map(ToString::to_string).collect()).collect()
    }

    #[test]
    fn columns_align_by_their_width_on_screen() {
        let rows = rows(&[&["日本", "", "a"], &["b\n", "", "c"], &["", "", "d"]]);
        assert_eq!(columns(&rows, "  ", 40), ["  日本  a", r"  b\n   c", "        d"]);
    }

    #[test]
    fn a_long_row_wraps_in_its_last_column_if_that_has_room() {
        let rows = rows(&[&["expected", "one two three four five six seven eight"]]);
        assert_eq!(
            columns(&rows, "", 40),
            ["expected  one two three four five six", "          seven eight"]
        );
        assert_eq!(columns(&rows, "", 30), ["expected  one two three four", "    five six seven eight"]);
    }

    #[test]
    fn wrapping_makes_no_command_of_a_value() {
        assert_eq!(wrapped("aaaaaaaa ::error::b", "", "  ", 12), ["aaaaaaaa", r"  \u003a:error::b"]);
    }
}
