//! The secrets that are written out in a text of a cluster file.
//!
//! Such a text may be a script that writes a configuration file or runs SQL, so more forms count than in a command or a log.

use std::ops::Range;

use growler_results::text::redaction::names::holds_secret;
use growler_results::text::secrets::values;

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
    own.contains(char::is_alphanumeric) && !own.trim_start().starts_with(['/', '.', '$'])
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

/// The values in `password: VALUE`, `password = VALUE`, `requirepass VALUE` and `PASSWORD 'VALUE'`.
fn settings(text: &str) -> impl Iterator<Item = Range<usize>> {
    let is_name_part = |c: char| c.is_alphanumeric() || "_-./$".contains(c);
    let names = text.split(move |c| !is_name_part(c)).filter(|name| !name.contains(['/', '$']));
    names.filter_map(move |name| {
        let after = &text[offset(text, name) + name.len()..];
        let rest = after.trim_start_matches([' ', '\t', ':', '=']);
        let value = match rest.chars().next().filter(|_| rest.len() < after.len())? {
            quote @ ('\'' | '"') => rest[1..].split([quote, '\n']).next()?,
            _ => rest.split(|c: char| c.is_whitespace() || ";'\"".contains(c)).next()?,
        };
        let is_secret = !value.starts_with('-') && holds_secret(name, value);
        is_secret.then(|| range(text, value))
    })
}

/// The passwords in `SCHEME://USER:PASSWORD@HOST`.
fn url_passwords(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.split("://").skip(1).filter_map(move |url| {
        let authority = url.split(|c: char| c.is_whitespace() || c == '/').next()?;
        Some(range(text, authority.rsplit_once('@')?.0.split_once(':')?.1))
    })
}

/// Where `part`, a slice of `text`, begins in it.
fn offset(text: &str, part: &str) -> usize {
    part.as_ptr().addr() - text.as_ptr().addr()
}

fn range(text: &str, part: &str) -> Range<usize> {
    offset(text, part)..offset(text, part) + part.len()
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
            ("cat /run/secret x; login $TOKEN x; psql --password -h db; auth: trust", &[]),
        ] {
            assert_eq!(
                Vec::from_iter(literal_secrets(text).into_iter().map(|at| &text[at])),
                expected,
                "{text}"
            );
        }
    }
}
