//! The secrets that growler was given, and their redaction by value.
//!
//! Secrets are registered for the whole process, like the masks of a CI job, so that no code that writes text can overlook them:
//! each function that escapes text for a format calls [`masked`] first.
//!
//! A secret is *plain* if it is a short lower-case word or a number, such as `postgres`. Such a secret also occurs by chance, so
//! the functions differ in where they leave it alone.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::path::Path;

use parking_lot::RwLock;

use super::spelling::{CHARS_MIN, Pattern, percent_decoded, shell_decoded};
use super::supplied::{is_secret_name, named_values, replaced, start_in_argument, url_passwords};

/// The maximum length of a plain secret. It is the length of `linearizable`, a word that growler itself prints.
const WORD_CHARS_MAX: usize = 12;

/// Shorter plain secrets are not redacted in growler's own text, where they are common: `growler`, `secret` and `testing` are
/// typical dummy keys.
const RARE_CHARS_MIN: usize = 8;

/// The characters that join the words of a path or a name.
const SEPARATORS: [char; 5] = ['/', '.', '-', '_', '+'];

const SCRIPT_EXTENSIONS: [&str; 8] = ["py", "js", "mjs", "ts", "sh", "rb", "go", "jar"];

static REGISTERED: RwLock<SecretSet> = RwLock::new(SecretSet { long: Vec::new(), short: Vec::new() });

/// A set of secrets to redact.
#[derive(Clone, Default)]
pub struct SecretSet {
    /// The secrets of at least `CHARS_MIN` characters, which are redacted wherever they occur.
    long: Vec<Pattern>,
    /// The shorter secrets, which are redacted only after a name such as `password`, and as the password of a URL.
    short: Vec<String>,
}

impl fmt::Debug for SecretSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecretSet").finish_non_exhaustive()
    }
}

impl SecretSet {
    /// Adds a secret, and each of its lines as a secret of its own.
    pub fn add(&mut self, secret: &str) {
        // Logs are quoted line by line.
        for part in secret.lines().map(str::trim).chain([secret]) {
            if part.is_empty() || self.values().any(|known| known == part) {
                continue;
            }
            if part.chars().count() >= CHARS_MIN {
                self.long.push(Pattern::new(part));
            } else {
                self.short.push(part.to_owned());
            }
        }
    }

    /// Adds the secrets of another set.
    pub fn add_all(&mut self, others: &Self) {
        others.values().for_each(|secret| self.add(secret));
    }

    /// Adds the passwords of the URLs in a text, both as written and percent-decoded.
    pub fn add_urls(&mut self, text: &str) {
        for range in url_passwords(text) {
            let password = &text[range];
            self.add(password);
            self.add(&percent_decoded(password));
        }
    }

    /// Adds the secrets in a line of shell or a URL: the passwords of URLs, and the values after names such as `password`.
    pub fn add_line(&mut self, line: &str) {
        self.add_urls(line);
        for range in named_values(line) {
            let value = &line[range];
            self.add(value);
            self.add(&shell_decoded(value));
            // The secret may end before the shell word does, as in `"password=x host=h"`.
            self.add(value.split([' ', ';', '&', '\'', '"']).next().unwrap_or_default());
        }
    }

    /// Adds the secrets in a program's arguments: the values of options such as `--password`, and those that `add_line` finds.
    pub fn add_arguments(&mut self, arguments: &[String]) {
        let mut previous = "";
        for argument in arguments {
            if let Some(start) = start_in_argument(previous, argument) {
                self.add(&argument[start..]);
            }
            self.add_line(argument);
            previous = argument;
        }
    }

    /// Whether any secret has at least `CHARS_MIN` characters, so that it is searched for in arbitrary text.
    #[must_use]
    pub fn has_long(&self) -> bool {
        !self.long.is_empty()
    }

    /// Adds these secrets to the process-wide set, which is redacted from all later output.
    pub fn register(&self) {
        REGISTERED.write().add_all(self);
    }

    /// Redacts these secrets in a program's output. One shorter than `CHARS_MIN` is redacted only after a name such as
    /// `password`, or as a URL's password.
    #[must_use]
    pub fn redact(&self, text: &str) -> String {
        replaced(text, self.secret_ranges(text)).into_owned()
    }

    /// Redacts a command that was made by filling a template with these secrets. A template can put a secret anywhere, so short
    /// secrets are also redacted wherever they are a whole word. The process-wide secrets are redacted too.
    #[must_use]
    pub fn redact_filled(&self, command: &str) -> String {
        let mut ranges = self.secret_ranges(command);
        for secret in &self.short {
            let found = command.match_indices(secret.as_str()).map(|(at, _)| at..at + secret.len());
            ranges.extend(found.filter(|range| is_whole_value(command, range)));
        }

        // The command may also contain a registered secret, such as one from the environment.
        masked_command(&replaced(command, ranges)).into_owned()
    }

    /// The secrets themselves.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.long.iter().map(|pattern| &pattern.secret).chain(&self.short).map(String::as_str)
    }

    /// The byte ranges of `text` that must be redacted.
    fn secret_ranges(&self, text: &str) -> Vec<Range<usize>> {
        let mut ranges: Vec<_> = self.long.iter().flat_map(|pattern| pattern.find(text)).collect();
        for secret in self.short.iter().filter(|secret| text.contains(*secret)) {
            let supplied = named_values(text).into_iter().chain(url_passwords(text));
            let own = supplied.filter(|range| text[range.start..].starts_with(secret));
            ranges.extend(own.map(|range| range.start..range.start + secret.len()));
        }
        ranges
    }
}

/// Whether a part of a command is a word, or the value of a short option such as `-pVALUE`.
fn is_whole_value(command: &str, range: &Range<usize>) -> bool {
    let before = &command[..range.start];
    let follows_option = matches!(before.as_bytes(), [.., b' ' | b'\'' | b'"', b'-', _]);
    let begins = follows_option || !before.ends_with(char::is_alphanumeric);
    begins && !command[range.end..].starts_with(char::is_alphanumeric)
}

/// Whether a secret is an ordinary word such as `postgres`, which names and paths may contain by chance.
fn is_plain_word(secret: &str) -> bool {
    secret.len() <= WORD_CHARS_MAX && secret.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'-' | b'_'))
}

/// Whether a secret is a short number, which may occur by chance, for example in a date.
fn is_plain_number(secret: &str) -> bool {
    secret.len() <= WORD_CHARS_MAX && secret.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_path_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || SEPARATORS.contains(&c)
}

/// Whether a part of a text belongs to a path or a name, as in `postgres.toml`, `postgres://` and `password=`. Replacing it
/// there would break a run's links and commands.
fn is_in_name(text: &str, range: &Range<usize>) -> bool {
    let rest = &text[range.end..];
    let before = text[..range.start].rsplit(|c| !is_path_character(c)).next().unwrap_or_default();
    let after = rest.split(|c| !is_path_character(c)).next().unwrap_or_default();

    // Neither the dash of `-pVALUE` nor the end of a sentence makes a name.
    let before = before.strip_prefix('-').unwrap_or(before);
    let after = after.trim_end_matches('.');
    before.contains(SEPARATORS)
        || after.contains(SEPARATORS)
        || rest.starts_with('=')
        || rest.starts_with("://")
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

/// Redacts the registered secrets in growler's own text. Short secrets stay, and so do plain ones that probably occur by chance.
#[must_use]
pub fn masked(text: &str) -> Cow<'_, str> {
    masked_unless(text, is_own_word)
}

/// Whether a match of a plain secret in growler's own text is probably a coincidence: it is shorter than `RARE_CHARS_MIN`, or
/// is part of a path or a name.
fn is_own_word(text: &str, range: &Range<usize>) -> bool {
    range.len() < RARE_CHARS_MIN || is_in_name(text, range)
}

/// Redacts the registered secrets in a user's command or URL. Short secrets stay. A plain one stays only within a file name, the
/// name of a secret option or variable, or a URL's scheme.
pub(crate) fn masked_command(text: &str) -> Cow<'_, str> {
    masked_unless(text, is_in_syntax)
}

/// Redacts the registered long secrets, except the matches of plain ones that `is_coincidence` accepts.
fn masked_unless(text: &str, is_coincidence: fn(&str, &Range<usize>) -> bool) -> Cow<'_, str> {
    let mut ranges = Vec::new();
    for pattern in &REGISTERED.read().long {
        let is_plain = is_plain_word(&pattern.secret) || is_plain_number(&pattern.secret);
        ranges.extend(
            pattern.find(text).into_iter().filter(|range| !(is_plain && is_coincidence(text, range))),
        );
    }
    replaced(text, ranges)
}

/// Like [`masked`], for a field that growler reads back. A field that is one plain word stays unchanged, because it is a name
/// such as `violation` or `register`.
#[must_use]
pub fn masked_field(text: &str) -> Cow<'_, str> {
    if is_plain_word(text) { Cow::Borrowed(text) } else { masked(text) }
}

/// Redacts the registered secrets in a program's output, even inside paths and names.
#[must_use]
pub fn masked_output(text: &str) -> String {
    REGISTERED.read().redact(text)
}

/// Applies [`masked_field`] to every string in JSON text. The layout and the order of fields are preserved.
#[must_use]
pub fn masked_json(json: String) -> String {
    if !REGISTERED.read().has_long() {
        return json;
    }

    let mut kept = String::with_capacity(json.len());
    let mut rest = json.as_str();
    while let Some(start) = rest.find('"') {
        let mut strings = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<String>();
        let Some(Ok(string)) = strings.next() else { break };
        let end = start + strings.byte_offset();

        match masked_field(&string) {
            Cow::Borrowed(_) => kept.push_str(&rest[..end]),
            Cow::Owned(changed) => {
                kept.push_str(&rest[..start]);
                kept.push_str(&serde_json::Value::from(changed).to_string());
            }
        }
        rest = &rest[end..];
    }
    kept + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_redacted_from_six_characters() {
        let mut secrets = SecretSet::default();
        for secret in ["Zq9x5", "Zq&8x6", "zqword"] {
            secrets.add(secret);
        }
        secrets.register();

        let text = "Zq9x5 Zq%268x6 zqword";
        assert_eq!(masked_output(text), "Zq9x5 REDACTED REDACTED");
        assert_eq!(masked_command(text), "Zq9x5 REDACTED REDACTED");
        assert_eq!(masked(text), "Zq9x5 REDACTED zqword");
    }
}
