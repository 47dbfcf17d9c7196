//! The values of the secrets that growler was given.
//!
//! They are registered for the whole process, like the masks of a CI job, so that no writer of text can forget to ask for
//! them: each function that escapes text for a format calls [`masked`] first.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::path::Path;

use parking_lot::RwLock;

use super::spelling::{CHARS_MIN, Pattern, percent_decoded, shell_decoded};
use super::supplied::{is_secret_name, named_values, replaced, start_in_argument, url_passwords};

/// The length of `linearizable`.
const WORD_CHARS_MAX: usize = 12;

/// A shorter plain secret is common in growler's own text, as the dummy keys `growler`, `secret` and `testing` are.
const RARE_CHARS_MIN: usize = 8;

/// What joins the words of a path or a name.
const SEPARATORS: [char; 5] = ['/', '.', '-', '_', '+'];

const SCRIPT_EXTENSIONS: [&str; 8] = ["py", "js", "mjs", "ts", "sh", "rb", "go", "jar"];

static REGISTERED: RwLock<SecretSet> = RwLock::new(SecretSet { long: Vec::new(), short: Vec::new() });

/// Some secrets.
#[derive(Clone, Default)]
pub struct SecretSet {
    long: Vec<Pattern>,
    /// These are redacted only after a secret's name, and in URLs.
    short: Vec<String>,
}

impl fmt::Debug for SecretSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecretSet").finish_non_exhaustive()
    }
}

impl SecretSet {
    /// Adds a secret.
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

    /// Adds the passwords of the URLs in a text.
    pub fn add_urls(&mut self, text: &str) {
        for place in url_passwords(text) {
            let password = &text[place];
            self.add(password);
            self.add(&percent_decoded(password));
        }
    }

    /// Adds the secrets in a line of shell or a URL.
    pub fn add_line(&mut self, line: &str) {
        self.add_urls(line);
        for place in named_values(line) {
            let value = &line[place];
            self.add(value);
            self.add(&shell_decoded(value));
            // It may end earlier than it seems to, as in `"password=x host=h"`.
            self.add(value.split([' ', ';', '&', '\'', '"']).next().unwrap_or_default());
        }
    }

    /// Adds the secrets in a program's arguments.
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

    /// Whether any is long enough to be redacted by its value.
    #[must_use]
    pub fn has_long(&self) -> bool {
        !self.long.is_empty()
    }

    /// Keeps these secrets out of all that this process reports from now on.
    pub fn register(&self) {
        REGISTERED.write().add_all(self);
    }

    /// A program's output without these secrets.
    #[must_use]
    pub fn redact(&self, text: &str) -> String {
        replaced(text, self.places(text)).into_owned()
    }

    /// A command that a template has filled with these secrets. There a short one may be supplied as any word.
    #[must_use]
    pub fn redact_filled(&self, command: &str) -> String {
        let mut places = self.places(command);
        for secret in &self.short {
            let found = command.match_indices(secret.as_str()).map(|(at, _)| at..at + secret.len());
            places.extend(found.filter(|place| is_whole_value(command, place)));
        }

        // It may also spell out a secret of the environment.
        masked_command(&replaced(command, places)).into_owned()
    }

    /// The secrets themselves.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.long.iter().map(|pattern| &pattern.secret).chain(&self.short).map(String::as_str)
    }

    fn places(&self, text: &str) -> Vec<Range<usize>> {
        let mut places: Vec<_> = self.long.iter().flat_map(|pattern| pattern.find(text)).collect();
        for secret in self.short.iter().filter(|secret| text.contains(*secret)) {
            let supplied = named_values(text).into_iter().chain(url_passwords(text));
            let own = supplied.filter(|place| text[place.start..].starts_with(secret));
            places.extend(own.map(|place| place.start..place.start + secret.len()));
        }
        places
    }
}

/// Whether a part of a command is a word, or the value of a short option such as `-pVALUE`.
fn is_whole_value(command: &str, place: &Range<usize>) -> bool {
    let before = &command[..place.start];
    let follows_option = matches!(before.as_bytes(), [.., b' ' | b'\'' | b'"', b'-', _]);
    let begins = follows_option || !before.ends_with(char::is_alphanumeric);
    begins && !command[place.end..].starts_with(char::is_alphanumeric)
}

/// Whether a secret is a word such as `postgres`, which names and paths hold by chance.
fn is_plain_word(secret: &str) -> bool {
    secret.len() <= WORD_CHARS_MAX && secret.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'-' | b'_'))
}

/// The same for a number, which may be a date.
fn is_plain_number(secret: &str) -> bool {
    secret.len() <= WORD_CHARS_MAX && secret.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_path_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || SEPARATORS.contains(&c)
}

/// Whether a part of a text belongs to a path or a name, as in `postgres.toml`, `postgres://` and `password=`. Replacing it
/// there would break a run's links and commands.
fn is_in_name(text: &str, place: &Range<usize>) -> bool {
    let rest = &text[place.end..];
    let before = text[..place.start].rsplit(|c| !is_path_character(c)).next().unwrap_or_default();
    let after = rest.split(|c| !is_path_character(c)).next().unwrap_or_default();

    // Neither the dash of `-pVALUE` nor the end of a sentence makes a name.
    let before = before.strip_prefix('-').unwrap_or(before);
    let after = after.trim_end_matches('.');
    before.contains(SEPARATORS)
        || after.contains(SEPARATORS)
        || rest.starts_with('=')
        || rest.starts_with("://")
}

/// Whether a part of a command belongs to the name of a script, an option or a URL's scheme. Any other word may supply the
/// secret, as `user/secret` and a URL's path do.
fn is_in_syntax(command: &str, place: &Range<usize>) -> bool {
    let start = command[..place.start].trim_end_matches(is_path_character).len();
    let rest = command[place.end..].trim_start_matches(is_path_character);
    let word = &command[start..command.len() - rest.len()];

    let extension = word.rsplit_once('.').map(|(_, extension)| extension);
    let is_script = extension.is_some_and(|extension| SCRIPT_EXTENSIONS.contains(&extension));
    let is_file = !command[..start].ends_with(':')
        && (is_script || (word.contains(['/', '.']) && Path::new(word).exists()));
    let names_secret = (word.starts_with("--") || rest.starts_with('=')) && is_secret_name(word);

    is_file || names_secret || rest.starts_with("://")
}

/// Growler's own text without the registered secrets, except for short ones, and for plain ones that occur by chance.
#[must_use]
pub fn masked(text: &str) -> Cow<'_, str> {
    masked_unless(text, is_own_word)
}

fn is_own_word(text: &str, place: &Range<usize>) -> bool {
    place.len() < RARE_CHARS_MIN || is_in_name(text, place)
}

/// The same for a user's command or URL, where far fewer names are a coincidence.
pub(crate) fn masked_command(text: &str) -> Cow<'_, str> {
    masked_unless(text, is_in_syntax)
}

fn masked_unless(text: &str, is_coincidence: fn(&str, &Range<usize>) -> bool) -> Cow<'_, str> {
    let mut places = Vec::new();
    for pattern in &REGISTERED.read().long {
        let is_plain = is_plain_word(&pattern.secret) || is_plain_number(&pattern.secret);
        places.extend(
            pattern.find(text).into_iter().filter(|place| !(is_plain && is_coincidence(text, place))),
        );
    }
    replaced(text, places)
}

/// [`masked`] for a field that growler reads back. There a single word is a name, such as `violation` or `register`.
#[must_use]
pub fn masked_field(text: &str) -> Cow<'_, str> {
    if is_plain_word(text) { Cow::Borrowed(text) } else { masked(text) }
}

/// A program's output without the registered secrets, even in paths and names.
#[must_use]
pub fn masked_output(text: &str) -> String {
    REGISTERED.read().redact(text)
}

/// JSON text in which each string is a [`masked_field`]. The layout and the order of fields stay as they are.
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
