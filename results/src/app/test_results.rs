//! Reads the failed tests from an application's own JUnit XML.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::time::SystemTime;

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use crate::text::words::clip;

const FILE_BYTES_MAX: u64 = 64 << 20;
const NAME_CHARS_MAX: usize = 300;

/// A test case with a failure or an error.
#[derive(Debug)]
pub struct FailedTest {
    /// Its class and name.
    pub name: String,
    /// The `message` attribute of its first failure.
    pub message: String,
    /// That failure's text, which is usually a stack trace.
    pub trace: String,
}

/// The failed tests in a file, or in the `.xml` files of a directory, sorted by name and each once.
/// Files from before `since` are an earlier run's.
///
/// # Errors
/// Why there is no such file, or it cannot be read.
pub fn failed_tests(path: &Path, since: SystemTime) -> Result<Vec<FailedTest>, String> {
    let mut files = match path.read_dir() {
        Ok(entries) => {
            let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
            paths.filter(|path| path.extension().is_some_and(|extension| extension == "xml")).collect()
        }
        Err(_) => vec![path.to_owned()],
    };
    files.retain(|file| {
        file.metadata().is_ok_and(|found| found.is_file() && found.modified().is_ok_and(|at| at >= since))
    });
    if files.is_empty() {
        return Err(format!("the command did not write {}", path.display()));
    }
    files.sort();
    let mut failed = BTreeMap::new();
    for file in files {
        let read = text_of(&file).and_then(|xml| add_failures(&xml, &mut failed));
        read.map_err(|why| format!("cannot read {}: {why}", file.display()))?;
    }
    Ok(failed.into_values().collect())
}

fn text_of(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? as u64 > FILE_BYTES_MAX {
        return Err("it is larger than 64 MiB".to_owned());
    }
    let utf16 = |units: &[u8], decode: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&units.as_chunks().0.iter().copied().map(decode).collect::<Vec<_>>())
    };
    Ok(match &bytes[..] {
        [0xff, 0xfe, units @ ..] => utf16(units, u16::from_le_bytes),
        [0xfe, 0xff, units @ ..] => utf16(units, u16::from_be_bytes),
        // Other files are usually Latin-1, whose bytes are code points.
        _ => String::from_utf8(bytes)
            .unwrap_or_else(|other| other.as_bytes().iter().copied().map(char::from).collect()),
    })
}

fn add_failures(xml: &str, failed: &mut BTreeMap<String, FailedTest>) -> Result<(), String> {
    let mut reader = Reader::from_str(xml);
    reader.config_mut().expand_empty_elements = true;
    let mut case = None;
    let mut is_junit = false;

    loop {
        match reader.read_event().map_err(|error| error.to_string())? {
            Event::End(tag) if tag.local_name().as_ref() == b"testcase" => case = None,
            Event::Start(tag) => match tag.local_name().as_ref() {
                b"testcase" => case = Some(name_of(&tag)),
                b"failure" | b"error" => {
                    let Some(name) = case.take() else { continue };
                    let message = attribute(&tag, "message");
                    let trace = content(&mut reader, &tag)?;
                    failed.entry(name.clone()).or_insert(FailedTest { name, message, trace });
                }
                name => is_junit |= name.starts_with(b"testsuite"),
            },
            Event::Eof => return if is_junit { Ok(()) } else { Err("it is not JUnit XML".to_owned()) },
            _ => {}
        }
    }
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

/// Empty if the tag has no such attribute.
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

    #[test]
    fn failed_tests_are_named_in_any_common_encoding() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("report.xml");
        let utf16 =
            |encode: fn(u16) -> [u8; 2]| format!("\u{feff}{XML}").encode_utf16().flat_map(encode).collect();
        let latin1 = XML.chars().map(|c| u8::try_from(c).unwrap()).collect();
        let with_bom = format!("\u{feff}{}", XML.replace('\n', "\r\n")).into();
        let encodings: [Vec<u8>; 5] =
            [XML.into(), with_bom, utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), latin1];
        for bytes in encodings {
            std::fs::write(&path, bytes).unwrap();
            for named in [&path, directory.path()] {
                let tests = failed_tests(named, SystemTime::UNIX_EPOCH).unwrap();
                let fields =
                    Vec::from_iter(tests.into_iter().map(|test| [test.name, test.message, test.trace]));
                assert_eq!(fields, [["a b", "", ""], ["shop: café & bar", "no", "x <\n&y"]]);
            }
        }
    }

    #[test]
    fn an_earlier_or_foreign_file_is_an_error() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, XML).unwrap();
        let later = SystemTime::now() + std::time::Duration::from_secs(60);
        assert!(failed_tests(file.path(), later).unwrap_err().contains("did not write"));
        std::fs::write(&file, "{}").unwrap();
        assert!(failed_tests(file.path(), SystemTime::UNIX_EPOCH).unwrap_err().contains("not JUnit"));
    }
}
