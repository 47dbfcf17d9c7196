//! The secrets that growler was given, and their redaction by value.
//!
//! Secrets are registered for the whole process, like the masks of a CI job, so that no code that writes text can overlook them:
//! each function that escapes text for a format calls [`masked`] first.
//! That covers growler's own text, in which most short secrets are coincidences. Other programs' output needs [`masked_output`].

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use parking_lot::RwLock;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::names::holds_secret;
use super::occurrence::Source;
use super::rarity::{LONG_CHARS_MIN, is_plain};
use super::spelling::{Pattern, shell_decoded};
use super::supplied::{named_values, replaced, start_in_argument, url_passwords};

static REGISTERED: RwLock<SecretSet> = RwLock::new(SecretSet(Vec::new()));

/// A set of secrets to redact.
#[derive(Clone, Default)]
pub struct SecretSet(pub(super) Vec<Pattern>);

impl fmt::Debug for SecretSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecretSet").finish_non_exhaustive()
    }
}

impl SecretSet {
    /// Adds a secret, and each of its lines as a secret of its own.
    pub fn add(&mut self, secret: &str) {
        // Logs are redacted line by line. A line such as `{` reveals nothing.
        let lines = secret.lines().map(str::trim).filter(|line| line.contains(char::is_alphanumeric));
        for part in lines.chain([secret]) {
            if !part.trim().is_empty() && !self.values().any(|known| known == part) {
                self.0.push(Pattern::new(part));
            }
        }
    }

    /// Adds a supplied value, and the secrets inside it: the password of `USER:PASSWORD` or `Bearer TOKEN`, and the secret
    /// members of a JSON object. A value with a template is skipped, since no program sees it so.
    fn add_value(&mut self, value: &str) {
        if value.ends_with("{{") || value.split_once("{{").is_some_and(|(_, rest)| rest.contains("}}")) {
            return;
        }
        self.add(value);
        if let Ok(json @ Value::Object(_)) = serde_json::from_str(value) {
            self.add_members(&json);
        } else if let Some((_, rest)) = value.split_once([':', ' ']).filter(|_| !value.contains("://"))
            && rest.len() >= LONG_CHARS_MIN
        {
            self.add(rest);
        }
    }

    fn add_members(&mut self, json: &Value) {
        for (name, member) in json.as_object().into_iter().flatten() {
            match member {
                Value::String(value) => self.add_variable(name, value),
                _ => self.add_members(member),
            }
        }
    }

    /// Adds a variable's value if its name makes it a secret, and in any case the secrets that the value assigns.
    pub fn add_variable(&mut self, name: &str, value: &str) {
        if holds_secret(name, value) {
            self.add_value(value);
        }
        self.add_line(value);
    }

    /// Adds the secrets in a line of shell or a URL: the passwords of URLs, and the values after names such as `password`.
    pub fn add_line(&mut self, line: &str) {
        for password in url_passwords(line).into_iter().map(|range| &line[range]) {
            // The `@` may belong to a later word, as in `curl http://h:80/ && ssh me@h`.
            let after_port = password.trim_start_matches(|c: char| c.is_ascii_digit());
            if password.contains('\n') || (after_port.starts_with(['/', ' ']) && password.contains(' ')) {
                continue;
            }
            self.add_value(password);
            self.add_value(&percent_decode_str(password).decode_utf8_lossy());
        }
        for range in named_values(line) {
            let value = &line[range];
            self.add_value(value);
            self.add_value(&shell_decoded(value));
            // The secret may end before the shell word does, as in `"password=x host=h"`.
            if let Some((first, rest)) = value.split_once([' ', ';', '&', '\'', '"'])
                && (rest.contains('=') || first.len() >= LONG_CHARS_MIN)
            {
                self.add_value(first);
            }
        }
    }

    /// Adds the secrets in a program's arguments: the values of options such as `--password`, and those that `add_line` finds.
    pub fn add_arguments(&mut self, arguments: &[String]) {
        for (index, argument) in arguments.iter().enumerate() {
            if let Some(start) = start_in_argument(&arguments[..index], argument) {
                self.add_value(&argument[start..]);
            }
            self.add_line(argument);
        }
    }

    /// Adds these secrets to the process-wide set, which is redacted from all later output.
    pub fn register(&self) {
        let mut registered = REGISTERED.write();
        self.values().for_each(|secret| registered.add(secret));
    }

    /// Redacts these secrets in a program's output, or in a command that a template has filled with them.
    #[must_use]
    pub fn redact(&self, text: &str) -> String {
        replaced(text, self.ranges(text, Source::Output)).into_owned()
    }

    /// The secrets themselves.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|pattern| pattern.secret.as_str())
    }

    /// The byte ranges of `text` that must be redacted.
    pub(super) fn ranges(&self, text: &str, source: Source) -> Vec<Range<usize>> {
        let mut ranges = Vec::new();
        for pattern in self.0.iter().filter(|pattern| source.hides(&pattern.secret)) {
            let found = pattern.find(text).into_iter();
            ranges.extend(found.filter(|range| source.reveals(&pattern.secret, text, range)));
        }
        ranges
    }
}

pub(super) fn with_registered<T>(read: impl FnOnce(&SecretSet) -> T) -> T {
    read(&REGISTERED.read())
}

fn masked_in(source: Source, text: &str) -> Cow<'_, str> {
    replaced(text, REGISTERED.read().ranges(text, source))
}

/// Redacts the registered secrets in growler's own text, except those that probably occur by chance.
#[must_use]
pub fn masked(text: &str) -> Cow<'_, str> {
    masked_in(Source::Own, text)
}

/// Redacts the registered secrets in a user's command or URL, except where they are probably part of its syntax.
#[must_use]
pub fn masked_command(text: &str) -> Cow<'_, str> {
    masked_in(Source::Command, text)
}

/// Like [`masked_command`], for a name by which growler finds a test, a table or a file again. A short word or number stays.
#[must_use]
pub fn masked_name(name: &str) -> Cow<'_, str> {
    masked_in(Source::Name, name)
}

/// Like [`masked`], for a field that growler reads back. A field that is one plain word or number stays unchanged, because it is a
/// key, or a name such as `violation` or `register`.
#[must_use]
pub fn masked_field(text: &str) -> Cow<'_, str> {
    if is_plain(text) { Cow::Borrowed(text) } else { masked(text) }
}

/// Redacts the registered secrets, however short, in text from outside: a log, an error, or a command that a message quotes.
#[must_use]
pub fn masked_output(text: &str) -> String {
    REGISTERED.read().redact(text)
}

/// Applies [`masked_output`] to the messages in the body of an error response, or to all of it if it is not JSON. Its other
/// members hold growler's own keys and values.
pub(crate) fn with_masked_messages(body: &str) -> String {
    if !body.trim_start().starts_with('{') {
        return masked_output(body);
    }
    let mut follows_name = false;
    with_strings(body, |string| {
        let is_message = std::mem::replace(&mut follows_name, string.eq_ignore_ascii_case("message"));
        if is_message { masked_in(Source::Output, string) } else { Cow::Borrowed(string) }
    })
}

/// Applies [`masked_field`] to every string in JSON text. The layout and the order of fields are preserved.
#[must_use]
pub fn masked_json(json: String) -> String {
    if REGISTERED.read().0.is_empty() {
        return json;
    }
    with_strings(&json, masked_field)
}

/// Replaces every string in JSON text, in order.
pub(super) fn with_strings(json: &str, mut change: impl FnMut(&str) -> Cow<'_, str>) -> String {
    let mut kept = String::with_capacity(json.len());
    let mut rest = json;
    while let Some(start) = rest.find('"') {
        let mut strings = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<String>();
        let Some(Ok(string)) = strings.next() else { break };
        let end = start + strings.byte_offset();

        match change(&string) {
            Cow::Borrowed(_) => kept.push_str(&rest[..end]),
            Cow::Owned(changed) => {
                kept.push_str(&rest[..start]);
                kept.push_str(&Value::from(changed).to_string());
            }
        }
        rest = &rest[end..];
    }
    kept + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redacted(secret: &str, source: Source, text: &str) -> String {
        let mut secrets = SecretSet::default();
        secrets.add(secret);
        replaced(text, secrets.ranges(text, source)).replace("REDACTED", "#")
    }

    #[test]
    fn whose_text_it_is_decides_where_a_secret_is_redacted() {
        // The secret, a text, and what remains of it as output, as a command and as growler's own.
        for (secret, text, remains) in [
            ("Xk9#p", "as me/Xk9%23pq", ["as me/#q"; 3]),
            ("hunter2", "xhunter2x", ["x#x"; 3]),
            (
                "postgres",
                "postgres postgresql a/postgres",
                ["# postgresql a/#", "# postgresql a/#", "# postgresql a/postgres"],
            ),
            ("secret", "secret secret.py", ["# #.py", "# secret.py", "secret secret.py"]),
            ("abc12", "c abc12 abc123", ["c # abc123", "c # abc123", "c abc12 abc123"]),
            ("test", "npm test -ptest", ["npm # -p#", "npm test -p#", "npm test -ptest"]),
            ("1", "-n 1 me2:1@h", ["-n # me2:#@h", "-n # me2:#@h", "-n 1 me2:1@h"]),
        ] {
            assert_eq!(
                [Source::Output, Source::Command, Source::Own].map(|source| redacted(secret, source, text)),
                remains
            );
        }
    }

    #[test]
    fn a_short_word_stays_in_a_name_and_as_a_subcommand() {
        assert_eq!(redacted("1", Source::Name, "retries 1 time"), "retries 1 time");
        for command in ["npm test", "cd a && /bin/cargo test -q", "npm run test"] {
            assert_eq!(redacted("test", Source::Command, command), command);
        }
        assert_eq!(redacted("test", Source::Command, "./login admin test"), "./login admin #");
        assert_eq!(redacted("abc12", Source::Command, "./client run abc12"), "./client run #");
    }

    #[test]
    fn a_short_secret_is_a_whole_word_of_output() {
        for (secret, text, remains) in [
            (
                "1",
                "n1 127.0.0.1:8001 node-1 1.5 10 12:30:1 is 1.",
                "n1 127.0.0.1:8001 node-1 1.5 10 12:30:1 is #.",
            ),
            (
                "ok",
                "token \x1b[1;32mok\x1b[0m a\\nok pw%3Dok 'ok'",
                "token \x1b[1;32m#\x1b[0m a\\n# pw%3D# '#'",
            ),
            ("test", "pytest test.py test_a admin/test", "pytest test.py test_a admin/#"),
            ("refused", "Connection refused, as refused", "Connection refused, as #"),
            ("conflict", "conflict: try again", "conflict: try again"),
            ("aab", "a aab", "a #"),
        ] {
            assert_eq!(redacted(secret, Source::Output, text), remains);
        }
    }

    #[test]
    fn the_secrets_inside_a_value_are_known_too() {
        let mut secrets = SecretSet::default();
        let credentials = "{\n \"type\": \"service\",\n \"private_key\": \"MIIEvQ1\\nBgkqhk2\"\n}";
        secrets.add_variable("GOOGLE_CREDENTIALS", credentials);
        secrets.add_variable("JAVA_OPTS", "-Xmx1g -Ddb.password=Tr0ub4dor");
        secrets.add_variable("REGISTRY_AUTH", "me:hunter2");
        secrets.add_line("db --secret {{ shared }}/secret --password 'a b'");
        secrets.add_line("until curl http://h:80; do\nsleep 1\ndone\nssh me@h");
        assert_eq!(
            secrets.redact("done {{ a service } Bgkqhk2 Tr0ub4dor hunter2"),
            "done {{ a service } REDACTED REDACTED REDACTED"
        );
    }
}
