//! Finds the secrets in a client's command, endpoints and environment, and keeps them out of what a run stores.

use std::ops::Range;

use growler_results::visible::without_secrets;

/// What the name of a secret option or variable contains, in lower case.
const NAMES: [&str; 8] = ["password", "passwd", "pwd", "secret", "token", "api_key", "api-key", "apikey"];
/// What replaces a secret.
const REDACTED: &str = "REDACTED";
/// Shorter values in the environment are taken for switches.
const SHORTEST_VARIABLE: usize = 6;

/// A command or URL as it may be stored: without the values of secret options and variables, and URLs' credentials.
pub(crate) fn redacted(text: &str) -> String {
    let mut text = text.to_owned();
    for value in values(&text).into_iter().rev() {
        text.replace_range(value, REDACTED);
    }
    without_secrets(&text)
}

fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_place = ["pwd", "oldpwd"].contains(&name.as_str()) || name.ends_with("file");
    !is_place && NAMES.iter().any(|part| name.contains(part))
}

/// Where the secrets of `NAME=VALUE` and `--NAME VALUE` are. A reference such as `$TOKEN` is none.
fn values(text: &str) -> Vec<Range<usize>> {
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

/// The passwords of the URLs in a text.
fn passwords(text: &str) -> impl Iterator<Item = &str> {
    text.split("://").skip(1).filter_map(|rest| Some(rest.rsplit_once('@')?.0.split_once(':')?.1))
}

fn percent_decoded(text: &str) -> String {
    let mut url = reqwest::Url::parse("x:").expect("it is a URL");
    url.set_query(Some(&text.replace('+', "%2B").replace('&', "%26").replace('=', "%3D")));
    url.query_pairs().map(|(name, _)| name).collect()
}

/// The secrets that a client knows, and may repeat in its errors and log.
#[derive(Default)]
pub(crate) struct Secrets(Vec<String>);

impl Secrets {
    /// Those in these commands and URLs, and in the environment.
    pub(crate) fn of<'t>(texts: impl Iterator<Item = &'t str>) -> Self {
        let mut all = Vec::new();
        for text in texts {
            all.extend(values(text).into_iter().map(|value| text[value].to_owned()));
            all.extend(passwords(text).flat_map(|password| [password.to_owned(), percent_decoded(password)]));
        }
        for (name, value) in std::env::vars_os() {
            let value = value.to_string_lossy();
            all.extend(passwords(&value).map(str::to_owned));
            if is_secret(&name.to_string_lossy()) && value.len() >= SHORTEST_VARIABLE {
                all.push(value.into_owned());
            }
        }
        all.retain(|secret| !secret.is_empty());
        // One may contain another.
        all.sort_by(|a, b| b.len().cmp(&a.len()).then_with(|| a.cmp(b)));
        all.dedup();
        Self(all)
    }

    /// The text without them.
    pub(crate) fn redact(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, secret| text.replace(secret, REDACTED))
    }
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

    #[test]
    fn a_password_is_found_in_either_spelling() {
        let secrets = Secrets::of(["redis://:p%40ss+1@h:1", "c --secret hunter2"].into_iter());
        assert_eq!(secrets.redact("p%40ss+1 p@ss+1 hunter2 h"), "REDACTED REDACTED REDACTED h");
    }
}
