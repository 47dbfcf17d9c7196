//! Recognizes the stack frames that common runtimes and test runners print.

use std::fmt;

const FRAMES_MAX: usize = 12;

/// They distinguish `shop.py:12` from `example.com:443`.
const EXTENSIONS: [&str; 24] = [
    "py", "js", "cjs", "mjs", "jsx", "ts", "cts", "mts", "tsx", "java", "kt", "scala", "groovy", "clj", "go",
    "rs", "rb", "php", "cs", "ex", "exs", "cpp", "swift", "sh",
];

/// What stands between a file and its line number: in Python, .NET, most others, and PHP.
const SEPARATORS: [&str; 4] = ["\", line ", ":line ", ":", "("];

const LIBRARY_PATHS: [&str; 12] = [
    "site-packages/",
    "dist-packages/",
    "lib/python",
    "node_modules/",
    "/pkg/mod/",
    "/src/runtime/panic.go",
    "/src/testing/testing.go",
    "/.cargo/",
    "/rustc/",
    "/gems/",
    "/lib/ruby/",
    "vendor/",
];

/// A JVM's frames have no directories.
const LIBRARY_PACKAGES: [&str; 10] = [
    "java.",
    "jdk.",
    "sun.",
    "org.junit.",
    "org.testng.",
    "org.assertj.",
    "org.apache.maven.",
    "org.gradle.",
    "software.amazon.",
    "com.amazonaws.",
];

#[derive(PartialEq)]
pub(super) struct Frame<'a> {
    file: &'a str,
    line: u32,
    function: Option<&'a str>,
}

impl<'a> Frame<'a> {
    /// The first source location in a line of text.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        text.match_indices('.').find_map(|(dot, _)| Self::with_extension_at(text, dot + 1))
    }

    fn with_extension_at(text: &'a str, extension: usize) -> Option<Self> {
        let end = extension + text[extension..].find(|c: char| !c.is_ascii_alphabetic())?;
        if !EXTENSIONS.contains(&&text[extension..end]) {
            return None;
        }

        let (head, tail) = text.split_at(end);
        let number = SEPARATORS.iter().find_map(|separator| tail.strip_prefix(separator))?;
        let after = number.trim_start_matches(|c: char| c.is_ascii_digit());
        let line = number[..number.len() - after.len()].parse().ok()?;

        // A path in quotes or parentheses may have spaces.
        let delimiter = if tail.starts_with('"') {
            head.rfind('"')
        } else if after.trim_start_matches(|c: char| c == ':' || c.is_ascii_digit()).starts_with(')') {
            head.rfind('(').or_else(|| head.rfind(' '))
        } else {
            head.rfind(' ')
        };
        let (before, file) = head.split_at(delimiter.map_or(0, |at| at + 1));
        Some(Self {
            file: file.trim_start_matches(['\'', '"', '[']),
            line,
            function: function(before, after),
        })
    }

    pub(super) fn is_in_library(&self) -> bool {
        let function = self.function.unwrap_or_default();
        LIBRARY_PATHS.iter().any(|path| self.file.contains(path))
            || LIBRARY_PACKAGES.iter().any(|package| function.starts_with(package))
    }

    fn is_python(&self) -> bool {
        self.file.ends_with(".py")
    }
}

impl fmt::Display for Frame<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)?;
        self.function.map_or(Ok(()), |function| write!(f, " in {function}"))
    }
}

/// The function's name in the text around a location: `LOCATION, in NAME` or `at NAME (LOCATION)`.
fn function<'a>(before: &'a str, after: &'a str) -> Option<&'a str> {
    if let Some(name) = after.trim_start_matches([',', ':', ' ']).strip_prefix("in ") {
        return Some(name.trim_matches(['`', '\'']));
    }

    let (name, _) = before.trim_start().strip_prefix("at ")?.split_once('(')?;
    Some(name.trim().trim_start_matches("async ").trim_start_matches("app//"))
}

/// The application's frames in these lines, innermost first, or else those of its libraries.
pub(super) fn stack(lines: &[String]) -> Vec<String> {
    let mut frames: Vec<_> = lines.iter().filter_map(|line| Frame::parse(line)).collect();
    if !frames.iter().all(Frame::is_in_library) {
        frames.retain(|frame| !frame.is_in_library());
    }
    if frames.iter().all(Frame::is_python) {
        frames.reverse();
    }

    let mut distinct = Vec::new();
    for frame in frames {
        if distinct.len() < FRAMES_MAX && !distinct.contains(&frame) {
            distinct.push(frame);
        }
    }
    distinct.iter().map(Frame::to_string).collect()
}
