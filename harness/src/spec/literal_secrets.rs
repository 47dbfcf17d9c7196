//! The secrets that are written out in a text of a cluster file.
//!
//! Such a text may be a script that writes a configuration file or runs SQL, so more forms count than in a command or a log.

use std::ops::Range;
use std::path::Path;

use growler_results::text::redaction::names::holds_secret;
use growler_results::text::secrets::values;

const QUOTES: [char; 2] = ['\'', '"'];

/// The byte ranges of the secrets in `text`, in order and without overlaps.
pub(super) fn literal_secrets(text: &str) -> Vec<Range<usize>> {
    let plain = with_templates_as('x', text);
    let mut found = values(&plain);
    found.extend(settings(&plain));
    found.extend(url_passwords(&plain));
    found.retain(|range| text.get(range.clone()).is_some_and(is_literal));
    found.sort_by_key(|range| range.start);
    found.dedup_by(|later, earlier| {
        let overlaps = later.start < earlier.end;
        earlier.end = if overlaps { earlier.end.max(later.end) } else { earlier.end };
        overlaps
    });
    found
}

/// Whether a value has characters of its own. A template, a path and a reference such as `$TOKEN` only say where a secret is.
pub(super) fn is_literal(value: &str) -> bool {
    let own = with_templates_as(' ', value);
    let is_path = own.trim_start().starts_with('/') && (own.starts_with(' ') || Path::new(value).exists());
    let is_reference = ["$", "./", "../"].iter().any(|start| value.starts_with(start));
    own.contains(char::is_alphanumeric) && !is_path && !is_reference
}

/// Replaces every byte of each `{{ … }}` with the ASCII character `filler`, so that positions stay the same.
fn with_templates_as(filler: char, text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, inside)) = rest.split_once("{{")
        && let Some((inside, after)) = inside.split_once("}}")
    {
        plain.push_str(before);
        plain.extend(std::iter::repeat_n(filler, inside.len() + "{{}}".len()));
        rest = after;
    }
    plain + rest
}

/// The secrets in settings, such as `password: VALUE`, apart from those with a template.
pub(super) fn settings_without_templates(text: &str) -> Vec<&str> {
    let plain = with_templates_as('x', text);
    let values = settings(&plain).filter_map(|range| text.get(range));
    values.filter(|value| !value.contains("{{") && is_literal(value)).collect()
}

/// The values in `password: VALUE`, `"password" = VALUE`, `requirepass VALUE` and `PASSWORD 'VALUE'`. One without quotes ends
/// with its line or its shell command.
fn settings(text: &str) -> impl Iterator<Item = Range<usize>> {
    let is_name_part = |c: char| c.is_alphanumeric() || "_-./$".contains(c);
    let names = text.split(move |c| !is_name_part(c));
    names.filter(|name| !name.starts_with('-') && !name.contains(['/', '$'])).filter_map(move |name| {
        let Range { start, end } = range(text, name);
        let is_quoted = text[..start].ends_with(QUOTES) && text[end..].starts_with(QUOTES);
        let after = &text[end + usize::from(is_quoted)..];
        let rest = after.trim_start_matches([' ', '\t', ':', '=']);
        let separator = &after[..after.len() - rest.len()];
        // `NAME=VALUE` ends at a space, as in a command.
        if separator.is_empty() || separator == "=" {
            return None;
        }

        // In "the token is read later" and "password authentication failed", no value follows the name.
        let before = text[..start].trim_end_matches([' ', '\t']);
        let begins_line = before.is_empty() || before.ends_with(['\n', '\'', '"']);
        let is_setting = separator.contains([':', '=']) || name.ends_with("pass");
        let word = rest.trim_start_matches('\\');
        let value = match word.chars().next()? {
            quote @ ('\'' | '"') => word[1..].split([quote, '\n']).next()?.trim_end_matches('\\'),
            first if (is_setting || begins_line) && !"-|&>".contains(first) => {
                let line = rest.split(['\n', ';', '\'', '"']).next()?;
                let ends = [" |", " &", " >", " #"].into_iter().filter_map(|end| line.find(end));
                let value = line[..ends.min().unwrap_or(line.len())].trim_end();
                Some(value).filter(|_| is_setting || !value.contains(' '))?
            }
            _ => return None,
        };
        holds_secret(name, value).then(|| range(text, value))
    })
}

/// The passwords in `SCHEME://USER:PASSWORD@HOST`.
fn url_passwords(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.split("://").skip(1).filter_map(move |url| {
        let authority = url.split(|c: char| c.is_whitespace() || c == '/').next()?;
        Some(range(text, authority.rsplit_once('@')?.0.split_once(':')?.1))
    })
}

/// Where `part`, a slice of `text`, lies in it.
fn range(text: &str, part: &str) -> Range<usize> {
    let start = part.as_ptr().addr() - text.as_ptr().addr();
    start..start + part.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_what_is_written_out_and_no_reference() {
        for (text, expected) in [
            ("c --token {{ node }}-é1 -v", &["{{ node }}-é1"][..]),
            ("db://me:a{{ index }}@h:1/x db://me:{{ vars.pw }}@h", &["a{{ index }}"]),
            ("cat >c <<E\npassword: a\n  token = \"b c\"\nrequirepass d\nE", &["a", "b c", "d"]),
            ("psql -c \"CREATE USER u PASSWORD 'a b'\"", &["a b"]),
            ("password: {{ vars.pw }}\ntoken = $T\nsecret: {{ data }}/secret\npassword_file: f", &[]),
            ("{'password': 'a', \"token\" = \"b\"} PASSWORD \\\"c\\\"", &["a", "b", "c"]),
            (
                "password: .a b\nrequirepass /c+d\nPASSWORD = \"{{ node }}.e\"",
                &[".a b", "/c+d", "{{ node }}.e"],
            ),
            ("c --password \\\n  a --token \\\n  {{ node }}", &["a"]),
            (
                "# The token is read later\nkubectl create secret generic a; echo secret >f; sshpass -e ssh h",
                &[],
            ),
            ("masterauth a&b # c\necho \"masterauth d\" >>f\npassword: \"e'f\"", &["a&b", "d", "e'f"]),
            ("password authentication failed", &[]),
            ("cat /run/secret x; login $TOKEN x; auth: trust", &[]),
        ] {
            assert_eq!(
                Vec::from_iter(literal_secrets(text).into_iter().map(|at| &text[at])),
                expected,
                "{text}"
            );
        }
    }
}
