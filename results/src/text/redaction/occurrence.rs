//! Decides whether an occurrence of a secret's value is the secret, or a coincidence. The [parent module](super) has the table.

use std::ops::Range;
use std::path::Path;

use super::names::is_secret_name;
use super::rarity::{is_distinctive, is_plain, is_short};

/// Shorter plain secrets are not redacted in growler's own text, where they are common: `growler`, `secret` and `testing` are
/// typical dummy keys.
const RARE_CHARS_MIN: usize = 8;

/// The characters that join the words of a path or a name.
const SEPARATORS: [char; 5] = ['/', '.', '-', '_', '+'];

const SCRIPT_EXTENSIONS: [&str; 8] = ["py", "js", "mjs", "ts", "sh", "rb", "go", "jar"];

/// The words after which a command names a task or a time, as in `npm test` or `sleep 1`. To hide that word would only reveal
/// the password.
const RUNNERS: [&str; 14] = [
    "npm", "pnpm", "yarn", "bun", "deno", "cargo", "go", "make", "mvn", "gradle", "gradlew", "dotnet", "run",
    "sleep",
];

/// What growler reads in errors and in the output of tests. A password that is one of these words must not change what they mean.
const PHRASES: [&str; 24] = [
    "condition-failed",
    "conflict",
    "connect",
    "connection refused",
    "connection-refused",
    "connect failed",
    "could not connect",
    "no route to host",
    "unknown host",
    "timeout",
    "timed out",
    "empty",
    "request was not sent",
    "unsupported",
    "not supported",
    "not support",
    "doesn't support",
    "not handled",
    "unimplemented",
    "24 hours",
    "not implemented",
    "unknown operation",
    "has no copy of this item",
    "not ok",
];

/// Whose text a secret is sought in.
#[derive(Clone, Copy)]
pub(super) enum Source {
    /// Growler's own sentences, keys and values.
    Own,
    /// A user's command or URL, which `replay` may run again.
    Command,
    /// The name of a user's test, table or file, which must stay the same from run to run.
    Name,
    /// What another program printed or responded.
    Output,
}

impl Source {
    /// Whether `secret` is ever redacted in such text.
    pub(super) fn hides(self, secret: &str) -> bool {
        !matches!(self, Self::Own) || secret.len() >= RARE_CHARS_MIN || is_distinctive(secret)
    }

    /// Whether the occurrence of `secret` at `range` of `text` must be redacted.
    pub(super) fn reveals(self, secret: &str, text: &str, range: &Range<usize>) -> bool {
        if is_distinctive(secret) {
            return true;
        }
        let (before, after) = (&text[..range.start], &text[range.end..]);
        let is_passed = follows_password_option(before) || (before.ends_with(':') && after.starts_with('@'));
        let is_name = after.starts_with("://") || (after.starts_with('=') && is_plain(secret));
        if is_name || is_in_word(secret, before, after) {
            return false;
        }
        if is_short(secret) && !is_passed && is_in_compound(before, after) {
            return false;
        }
        match self {
            Self::Own => !is_in_name(before, after),
            Self::Name if is_short(secret) && is_plain(secret) && !is_passed => false,
            Self::Command if before.strip_suffix(' ').is_some_and(|before| is_task(before, secret)) => false,
            Self::Command | Self::Name => !is_in_syntax(text, range),
            Self::Output => !is_in_phrase(text, range),
        }
    }
}

/// Whether a text ends with one of the one-letter options by which programs take passwords.
fn follows_password_option(before: &str) -> bool {
    let option = before.strip_suffix(['\'', '"']).unwrap_or(before);
    let option = option.strip_suffix(' ').unwrap_or(option);
    matches!(option.as_bytes(), [.., b' ' | b'\'' | b'"', b'-', b'p' | b'P' | b'a' | b'w'] | [b'-', b'p'])
}

/// Whether `word` is short and plain, and the text `before` it ends with one of the [`RUNNERS`].
pub(crate) fn is_task(before: &str, word: &str) -> bool {
    let last = before.rsplit([' ', '/', '\'', '"', ';']).next();
    is_short(word) && is_plain(word) && last.is_some_and(|last| RUNNERS.contains(&last))
}

/// Whether a text ends with an escape, whose last letter or digit is no part of a word: `\n`, `%3D`, `\u003d` or a colour.
fn ends_with_escape(before: &str) -> bool {
    match before.as_bytes() {
        [.., b'\\', b'n' | b'r' | b't'] => true,
        [.., b'%', high, low] | [.., b'\\', b'x', high, low] | [.., b'\\', b'u', _, _, high, low] => {
            high.is_ascii_hexdigit() && low.is_ascii_hexdigit()
        }
        [rest @ .., b'm'] => {
            let parameters = rest.iter().rev().take(32).take_while(|byte| matches!(byte, b'0'..=b'9' | b';'));
            rest[..rest.len() - parameters.count()].ends_with(b"\x1b[")
        }
        _ => false,
    }
}

/// Whether a secret between these texts is a piece of a longer word or number, as `test` is in `pytest`.
fn is_in_word(secret: &str, before: &str, after: &str) -> bool {
    let continues = |edge: Option<char>, next: Option<char>| match edge.zip(next) {
        Some((edge, next)) if is_short(secret) => {
            edge.is_ascii_alphanumeric() && next.is_ascii_alphanumeric()
        }
        Some((edge, next)) if edge.is_ascii_digit() => next.is_ascii_digit(),
        Some((edge, next)) => edge.is_ascii_lowercase() && next.is_ascii_lowercase(),
        None => false,
    };
    let has_prefix = continues(secret.chars().next(), before.chars().next_back())
        && !follows_password_option(before)
        && !ends_with_escape(before);
    has_prefix || continues(secret.chars().next_back(), after.chars().next())
}

/// Whether a word between these texts is joined to another, as in `test.py`, `node-1`, `127.0.0.1` and `10:15:1`.
fn is_in_compound(before: &str, after: &str) -> bool {
    let joins = |joint: u8, other: u8| match joint {
        b'.' | b'-' | b'_' => other.is_ascii_alphanumeric(),
        _ => false,
    };
    matches!(before.as_bytes(), [.., other, joint] if joins(*joint, *other))
        || matches!(after.as_bytes(), [joint, other, ..] if joins(*joint, *other))
        || matches!(before.as_bytes(), [.., b'0'..=b'9', b'0'..=b'9', b':'])
        || matches!(after.as_bytes(), [b':', b'0'..=b'9', b'0'..=b'9', ..])
}

fn is_in_phrase(text: &str, range: &Range<usize>) -> bool {
    PHRASES.iter().any(|phrase| {
        (range.end.saturating_sub(phrase.len())..=range.start).any(|start| {
            let found = text.as_bytes().get(start..start + phrase.len());
            found.is_some_and(|found| found.eq_ignore_ascii_case(phrase.as_bytes()))
        })
    })
}

fn is_path_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || SEPARATORS.contains(&c)
}

/// Whether a word between these texts belongs to a path or a name, as in `postgres.toml`. Replacing it there would break a run's
/// links and commands.
fn is_in_name(before: &str, after: &str) -> bool {
    let before = before.rsplit(|c| !is_path_character(c)).next().unwrap_or_default();
    let after = after.split(|c| !is_path_character(c)).next().unwrap_or_default();

    // Neither the dash of `-pVALUE` nor the end of a sentence makes a name.
    let before = before.strip_prefix('-').unwrap_or(before);
    before.contains(SEPARATORS) || after.trim_end_matches('.').contains(SEPARATORS)
}

/// Whether a match in a command is part of the name of a script or an existing file, of a secret option's or variable's name, or
/// of a URL's scheme. These are left intact. Any other word may be passing the secret, as `user/secret` or a URL's path can.
fn is_in_syntax(command: &str, range: &Range<usize>) -> bool {
    let start = command[..range.start].trim_end_matches(is_path_character).len();
    let rest = command[range.end..].trim_start_matches(is_path_character);
    let word = &command[start..command.len() - rest.len()];

    let extension = word.rsplit_once('.').map(|(_, extension)| extension);
    let is_script = extension.is_some_and(|extension| SCRIPT_EXTENSIONS.contains(&extension));
    let is_file = !command[..start].ends_with(':')
        && (is_script || (word.contains(['/', '.']) && Path::new(word).exists()));
    let names_secret = (word.starts_with("--") || rest.starts_with('=')) && is_secret_name(word);

    is_file || names_secret || rest.starts_with("://")
}
