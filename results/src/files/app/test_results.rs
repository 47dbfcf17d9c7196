//! Reads the tests in an application's own JUnit XML.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use encoding_rs::{Encoding, UTF_8};
use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use crate::text::words::clip;

const FILE_BYTES_MAX: u64 = 64 << 20;
const NAME_CHARS_MAX: usize = 300;

/// The deepest nesting of directories and of test suites. Deeper directories are an error, and deeper suites' names are dropped.
const DEPTH_MAX: usize = 32;

/// A test case in a report.
#[derive(Debug, PartialEq, Eq)]
pub struct ReportedTest {
    /// The suites that enclose it, outermost first.
    pub suites: Vec<String>,
    /// Its class and name.
    pub name: String,
    /// How it ended.
    pub outcome: TestOutcome,
}

/// How a test case ended.
#[derive(Debug, PartialEq, Eq)]
pub enum TestOutcome {
    /// It ran without a failure.
    Passed,
    /// It did not run to its end, and did not fail.
    Skipped,
    /// With a failure or an error.
    Failed {
        /// The `message` attribute of its first failure.
        message: String,
        /// That failure's text, which is usually a stack trace.
        trace: String,
    },
}

/// Reads the tests in a JUnit file, or in all `.xml` files under a directory. Returns `None` if there is no report.
///
/// Files last modified before `since` belong to an earlier run, and are ignored.
///
/// # Errors
/// A message that says which report cannot be read, and why.
pub fn reported_tests(path: &Path, since: SystemTime) -> Result<Option<Vec<ReportedTest>>, String> {
    let is_directory = path.is_dir();
    let mut files = if is_directory { xml_files(path, DEPTH_MAX)? } else { vec![path.to_owned()] };
    files.retain(|file| is_written_since(file, since));
    files.sort();

    let mut all: Option<Vec<ReportedTest>> = None;
    for file in files {
        let read = text_of(&file).and_then(|xml| tests_in(&xml));
        match read.map_err(|why| unreadable(&file, &why))? {
            Some(tests) => all.get_or_insert_default().extend(tests),
            // Build tools put other XML beside their reports.
            None if is_directory => {}
            None => return Err(unreadable(&file, "it is not JUnit XML")),
        }
    }
    Ok(all)
}

fn unreadable(path: &Path, why: &str) -> String {
    format!("cannot read {}: {why}", path.display())
}

fn is_written_since(file: &Path, since: SystemTime) -> bool {
    file.metadata().is_ok_and(|found| found.is_file() && found.modified().is_ok_and(|at| at >= since))
}

/// Finds the `.xml` files under `directory`, and fails if it has more than `depth` levels, counting itself. Symbolic links to
/// directories are not followed, since they may form a cycle.
fn xml_files(directory: &Path, depth: usize) -> Result<Vec<PathBuf>, String> {
    let failed = |error: std::io::Error| unreadable(directory, &error.to_string());
    let deeper = depth.checked_sub(1).ok_or_else(|| unreadable(directory, "it is nested too deeply"))?;

    let mut files = Vec::new();
    for entry in directory.read_dir().map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let path = entry.path();
        if entry.file_type().map_err(failed)?.is_dir() {
            files.extend(xml_files(&path, deeper)?);
        } else if path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("xml")) {
            files.push(path);
        }
    }
    Ok(files)
}

fn text_of(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? as u64 > FILE_BYTES_MAX {
        return Err("it is larger than 64 MiB".to_owned());
    }
    // Invalid bytes, as in a test's captured output, are replaced, so that they do not hide the results.
    Ok(declared_encoding(&bytes).unwrap_or(UTF_8).decode(&bytes).0.into_owned())
}

/// The encoding that an XML declaration names. One that could be read as ASCII is not in UTF-16, whatever it says.
fn declared_encoding(xml: &[u8]) -> Option<&'static Encoding> {
    let Ok(Event::Decl(declaration)) = Reader::from_reader(xml).read_event() else { return None };
    Encoding::for_label(&declaration.encoding()?.ok()?).map(Encoding::output_encoding)
}

/// Parses the test cases of a JUnit document. Returns `None` for a complete XML document of another kind, and an error for
/// malformed or truncated XML.
fn tests_in(xml: &str) -> Result<Option<Vec<ReportedTest>>, String> {
    let mut reader = Reader::from_str(xml);
    reader.config_mut().expand_empty_elements = true;

    let mut tests = Vec::new();
    let mut suites = Vec::new();
    let mut case: Option<ReportedTest> = None;
    let mut is_junit = false;
    let mut open_elements = 0_usize;
    let mut has_root = false;
    loop {
        match reader.read_event().map_err(|error| error.to_string())? {
            Event::Start(tag) => {
                open_elements += 1;
                has_root = true;
                is_junit |= tag.local_name().as_ref().starts_with(b"testsuite");

                let unfailed =
                    case.as_mut().filter(|case| !matches!(case.outcome, TestOutcome::Failed { .. }));
                match (tag.local_name().as_ref(), unfailed) {
                    (b"testsuite", _) => suites.push(clip(attribute(&tag, "name").trim(), NAME_CHARS_MAX)),
                    (b"testcase", _) => tests.extend(case.replace(test_of(&tag, &suites))),
                    (b"skipped", Some(case)) => case.outcome = TestOutcome::Skipped,
                    (b"failure" | b"error", Some(case)) => {
                        let message = attribute(&tag, "message");
                        let trace = content(&mut reader, &tag)?;
                        case.outcome = TestOutcome::Failed { message, trace };
                        // `content` has consumed the end tag.
                        open_elements -= 1;
                    }
                    _ => {}
                }
            }
            Event::End(tag) => {
                open_elements = open_elements.saturating_sub(1);
                match tag.local_name().as_ref() {
                    b"testsuite" => drop(suites.pop()),
                    b"testcase" => tests.extend(case.take()),
                    _ => {}
                }
            }
            Event::Eof if !has_root => return Err("it is not JUnit XML".to_owned()),
            Event::Eof if open_elements > 0 => return Err("it is cut short".to_owned()),
            Event::Eof => return Ok(is_junit.then_some(tests)),
            _ => {}
        }
    }
}

fn test_of(case: &BytesStart<'_>, suites: &[String]) -> ReportedTest {
    let suites = suites.iter().take(DEPTH_MAX).filter(|suite| !suite.is_empty());
    ReportedTest { suites: suites.cloned().collect(), name: name_of(case), outcome: TestOutcome::Passed }
}

/// Reads the text up to the end of an element.
fn content(reader: &mut Reader<&[u8]>, element: &BytesStart<'_>) -> Result<String, String> {
    let mut text = String::new();
    loop {
        match reader.read_event().map_err(|error| error.to_string())? {
            Event::Text(part) => text.push_str(&String::from_utf8_lossy(&part)),
            Event::CData(part) => text.push_str(&String::from_utf8_lossy(&part)),
            Event::GeneralRef(name) => {
                text.push_str(&unescaped(&format!("&{};", String::from_utf8_lossy(&name))));
            }
            Event::End(tag) if tag.name() == element.name() => return Ok(text),
            Event::Eof => return Err("it ends within a failure".to_owned()),
            _ => {}
        }
    }
}

fn unescaped(raw: &str) -> String {
    quick_xml::escape::unescape(raw).map_or_else(|_| raw.to_owned(), String::from)
}

/// The unescaped value of an attribute, or an empty string if the tag lacks it.
fn attribute(tag: &BytesStart<'_>, name: &str) -> String {
    let found = tag.try_get_attribute(name).ok().flatten();
    found.map(|found| unescaped(&String::from_utf8_lossy(&found.value))).unwrap_or_default()
}

fn name_of(case: &BytesStart<'_>) -> String {
    let class = attribute(case, "classname");
    let name = attribute(case, "name");

    // Jest repeats the name as the class.
    let whole = if name.starts_with(&class) { name } else { format!("{class}: {name}") };
    clip(whole.trim(), NAME_CHARS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const XML: &str = r#"<?xml version="1.0"?><testsuites><testsuite name="s">
        <testcase classname="shop" name="passes"/>
        <testcase classname="shop" name="café &amp; bar"><failure message="no">x &lt;&#10;<![CDATA[&y]]></failure><error/></testcase>
        <testcase classname="shop" name="skipped"><skipped/></testcase>
        <testcase classname="a b" name="a b"><error/></testcase></testsuite></testsuites>"#;

    fn read(path: &Path) -> Result<Option<Vec<ReportedTest>>, String> {
        reported_tests(path, SystemTime::UNIX_EPOCH)
    }

    fn failed(message: &str, trace: &str) -> TestOutcome {
        TestOutcome::Failed { message: message.to_owned(), trace: trace.to_owned() }
    }

    #[test]
    fn tests_are_named_in_any_common_encoding() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("report.xml");
        let utf16 =
            |encode: fn(u16) -> [u8; 2]| format!("\u{feff}{XML}").encode_utf16().flat_map(encode).collect();
        let declared = |name: &str| XML.replace("?>", &format!(r#" encoding="{name}"?>"#));
        let latin1 = declared("ISO-8859-1").chars().map(|c| u8::try_from(c).unwrap()).collect();
        let with_bom = format!("\u{feff}{}", XML.replace('\n', "\r\n")).into();
        let with_noise = [XML.as_bytes(), b"<!-- \xff -->"].concat();
        let encodings: [Vec<u8>; 7] = [
            XML.into(),
            with_bom,
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
            latin1,
            declared("utf-16").into(),
            with_noise,
        ];
        let expected = [
            ("shop: passes", TestOutcome::Passed),
            ("shop: café & bar", failed("no", "x <\n&y")),
            ("shop: skipped", TestOutcome::Skipped),
            ("a b", failed("", "")),
        ];
        let expected = expected.map(|(name, outcome)| ReportedTest {
            suites: vec!["s".to_owned()],
            name: name.to_owned(),
            outcome,
        });

        for bytes in encodings {
            std::fs::write(&path, bytes).unwrap();
            for named in [&path, directory.path()] {
                assert_eq!(read(named).unwrap().unwrap(), expected);
            }
        }
    }

    #[test]
    fn reports_in_subdirectories_are_read_with_their_suites_and_other_xml_is_passed_over() {
        let directory = tempfile::tempdir().unwrap();
        let inner = directory.path().join("test/unit");
        std::fs::create_dir_all(&inner).unwrap();
        std::fs::write(directory.path().join("coverage.xml"), "<coverage><line/></coverage>").unwrap();
        assert_eq!(read(directory.path()), Ok(None));

        let nested = r#"<testsuite name="a"><testsuite name="b"><testcase name="t"/></testsuite><testcase name="t"/></testsuite>"#;
        std::fs::write(inner.join("TEST-shop.xml"), nested).unwrap();
        let tests = read(directory.path()).unwrap().unwrap();
        assert_eq!(Vec::from_iter(tests.iter().map(|test| test.suites.join("/"))), ["a/b", "a"]);
    }

    #[test]
    fn an_earlier_file_is_no_report_and_a_damaged_one_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("report.xml");
        std::fs::write(&path, XML).unwrap();
        let later = SystemTime::now() + std::time::Duration::from_secs(60);
        assert_eq!(reported_tests(&path, later), Ok(None));

        let cut = XML.strip_suffix("</testsuite></testsuites>").unwrap();
        for (text, why) in [("{}", "not JUnit"), ("", "not JUnit"), (cut, "cut short")] {
            std::fs::write(&path, text).unwrap();
            for named in [&path, directory.path()] {
                assert!(read(named).unwrap_err().contains(why), "{text}");
            }
        }
    }
}
