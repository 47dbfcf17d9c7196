//! Recognizes the secrets in commands and log lines by their names.

use std::ops::Range;

use crate::text::visible::without_secrets;

/// What the name of a secret option or variable contains, in lower case.
const NAMES: [&str; 8] = ["password", "passwd", "pwd", "secret", "token", "api_key", "api-key", "apikey"];
/// What replaces a secret.
pub const REDACTED: &str = "REDACTED";

/// A command, URL or log line as it may be stored: without the values of secret options and variables, and URLs'
/// credentials.
#[must_use]
pub fn redacted(text: &str) -> String {
    let mut text = text.to_owned();
    for value in values(&text).into_iter().rev() {
        text.replace_range(value, REDACTED);
    }
    without_secrets(&text)
}

/// Whether an option or variable of this name holds a secret.
#[must_use]
pub fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_place = ["pwd", "oldpwd"].contains(&name.as_str()) || name.ends_with("file");
    !is_place && NAMES.iter().any(|part| name.contains(part))
}

/// The positions of the secrets in `NAME=VALUE` and `--NAME VALUE`. A reference such as `$TOKEN` is not a secret.
#[must_use]
pub fn values(text: &str) -> Vec<Range<usize>> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    let (mut found, mut at) = (Vec::new(), 0);
    while let Some(start) = text[at..].find(is_name).map(|start| at + start) {
        at = text[start..].find(|c| !is_name(c)).map_or(text.len(), |length| start + length);
        let (name, rest) = (&text[start..at], &text[at..]);
        let value = match rest.strip_prefix('=') {
            _ if !is_secret(name) => continue,
            Some(value) => value,
            None if name.starts_with('-') && rest.starts_with(' ') => rest.trim_start(),
            None => continue,
        };
        let quote = value.chars().next().filter(|c| "'\"".contains(*c));
        let value = &value[usize::from(quote.is_some())..];
        let ends = |c: char| quote.map_or(c.is_whitespace() || "'\";&".contains(c), |quote| c == quote);
        let (start, length) = (text.len() - value.len(), value.find(ends).unwrap_or(value.len()));
        let is_reference = quote != Some('\'') && value.starts_with('$');
        if length > 0 && !is_reference && !value.starts_with("--") {
            at = start + length;
            found.push(start..at);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_loses_its_secrets_and_nothing_else() {
        for (command, stored) in [
            ("PGPASSWORD=postgres ./postgres.py", "PGPASSWORD=REDACTED ./postgres.py"),
            ("c --token 'a b' --api-key=é1 -v", "c --token 'REDACTED' --api-key=REDACTED -v"),
            ("c --dsn \"host=h password=x\"", "c --dsn \"host=h password=REDACTED\""),
            ("c redis://me:x@h:1/0", "c redis://h:1/0"),
        ] {
            assert_eq!(redacted(command), stored);
        }
        for command in ["TOKEN=$T c --password-file f --no-password --verbose", "python3 token.py secret x"] {
            assert_eq!(redacted(command), command);
        }
    }
}
