//! Turns text that was written for the terminal into Markdown.

pub(super) fn table<const N: usize>(
    header: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let mut lines = vec![format!("| {} |", header.join(" | ")), format!("|{}", "---|".repeat(N))];
    for row in rows {
        // A bar ends a cell even inside a code span.
        lines.push(format!("| {} |", row.map(|cell| cell.replace('|', "\\|")).join(" | ")));
    }

    assert!(lines.len() > 2, "the table of {header:?} is empty");
    lines.join("\n")
}

pub(super) fn code(text: &str) -> String {
    format!("`{text}`")
}

/// The text on one line, with markup escaped outside its code spans, and the manual's paths as links.
pub(super) fn prose(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut spans: Vec<String> = line.split('`').map(str::to_owned).collect();

    for span in spans.iter_mut().step_by(2) {
        *span = span.split(' ').map(plain_word).collect::<Vec<_>>().join(" ");
    }

    spans.join("`")
}

fn plain_word(word: &str) -> String {
    let (bare, punctuation) = word.split_at(word.trim_end_matches(['.', ',', ';', ':', ')', ']']).len());

    if let Some(path) = bare.strip_prefix("docs/") {
        // Every page is one directory below the manual's root.
        format!("[{path}](../{path}){punctuation}")
    } else if bare.starts_with("--") {
        code(bare) + punctuation
    } else {
        word.replace('<', "\\<").replace('*', "\\*")
    }
}

#[test]
fn terminal_text_is_not_taken_for_markup() {
    assert_eq!(prose("<a>\n `<b> --c` --d."), "\\<a> `<b> --c` `--d`.");
    assert_eq!(prose("See docs/guides/audits.md."), "See [guides/audits.md](../guides/audits.md).");
    assert_eq!(table(["a"], [[code("b|c")]]), "| a |\n|---|\n| `b\\|c` |");
}
