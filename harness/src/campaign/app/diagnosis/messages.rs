//! Recognizes the headings and error messages that common runtimes and test runners print.

const MESSAGE_LINES: usize = 6;

/// The name of the failed test whose report begins with this line.
pub(super) fn heading(line: &str) -> Option<&str> {
    let (marker, rest) = line.trim().split_once(' ')?;
    let name = match marker {
        // Jest and Node.js.
        "●" | "✖" if rest != "Console" && rest != "failing tests:" => rest,
        // Vitest.
        "FAIL" if rest.contains(" > ") => rest,
        // Python's unittest.
        "FAIL:" | "ERROR:" if rest.ends_with(')') => rest,
        // Go.
        "---" => rest.strip_prefix("FAIL: ")?.split(' ').next()?,
        // Rust.
        "----" => rest.strip_suffix(" stdout ----")?,
        // TAP.
        "not" => rest.strip_prefix("ok ")?.split_once(" - ")?.1,
        // pytest, which also separates frames with `_ _ _`.
        _ if marker.starts_with('_') && rest.ends_with('_') => rest.trim_end_matches(['_', ' ']),
        // Mocha, RSpec and PHPUnit.
        _ if marker.strip_suffix(')')?.parse::<u32>().is_ok() => rest,
        _ => return None,
    };
    Some(name.trim()).filter(|name| !name.is_empty())
}

/// Whether the line begins something that is no failure, such as a summary or a test's log.
pub(super) fn ends_section(line: &str) -> bool {
    line.starts_with("===")
        || line.starts_with("test at ")
        || line.contains("-- Captured ")
        || line.trim() == "● Console"
}

/// The message of the error that these lines report, if they follow a known convention.
pub(super) fn error_message(lines: &[String]) -> Option<Vec<String>> {
    if let Some(marked) = pytest_message(lines) {
        return Some(first_lines(&marked));
    }

    let start = after_traceback(lines).or_else(|| lines.iter().position(|line| names_error(line)))?;
    Some(first_lines(&lines[start..]))
}

/// The last lines that pytest marked with `E`. Earlier ones are about errors that were handled.
fn pytest_message(lines: &[String]) -> Option<Vec<String>> {
    let mut blocks = lines.rsplit(|line| line != "E" && !line.starts_with("E  "));
    let block = blocks.find(|block| block.iter().any(|line| line != "E"))?;
    Some(block.iter().filter_map(|line| line.strip_prefix("E  ")).map(str::to_owned).collect())
}

/// The line that follows Python's last traceback.
fn after_traceback(lines: &[String]) -> Option<usize> {
    let frame = lines.iter().rposition(|line| line.starts_with("  File \""))?;
    Some(frame + lines[frame..].iter().position(|line| !line.starts_with(' '))?)
}

fn names_error(line: &str) -> bool {
    let word = line.split_whitespace().next().unwrap_or_default().trim_end_matches(':');
    ["Error", "error", "Exception", "panic"].iter().any(|name| word.ends_with(name))
        || line.contains(" panicked at ")
}

/// Whether the line is a frame, a rule, or an excerpt of code such as `> 12 | expect(…)`.
fn follows_message(line: &str) -> bool {
    let is_excerpt = line
        .split_once(" |")
        .is_some_and(|(margin, _)| margin.trim_matches(['>', ' ']).parse::<u32>().is_ok());
    is_excerpt || ["at ", "❯ ", "-----", "goroutine "].iter().any(|start| line.starts_with(start))
}

/// The message with which these lines begin.
pub(super) fn first_lines(lines: &[String]) -> Vec<String> {
    let message = lines.iter().map(|line| line.trim()).take_while(|line| !follows_message(line));
    message.take(MESSAGE_LINES).map(str::to_owned).collect()
}

/// The best guess at a message that follows no convention.
pub(super) fn final_lines(lines: &[String]) -> Vec<String> {
    let text: Vec<_> = lines.iter().filter(|line| !follows_message(line.trim())).cloned().collect();
    first_lines(&text[text.len().saturating_sub(MESSAGE_LINES)..])
}
