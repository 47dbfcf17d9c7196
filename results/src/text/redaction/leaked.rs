//! Redacts the secrets that a server returns as data, in the lines of a history.
//!
//! The checks compare values, so a secret is redacted in all lines or in none. It counts as *leaked* if the first line that has it
//! is a successful response. A number or a plain word never counts.

use std::collections::BTreeMap;

use super::known::{SecretSet, with_registered, with_strings};
use super::occurrence::Source;
use super::supplied::replaced;

/// For each secret that a history has had so far, whether it was leaked.
#[derive(Default)]
pub(crate) struct Leaks(BTreeMap<String, bool>);

impl Leaks {
    /// The next line of the history without leaked secrets, or `None` if it has none.
    pub(crate) fn redact(&mut self, line: &[u8], is_ok: bool) -> Option<String> {
        with_registered(|secrets| self.redact_among(secrets, line, is_ok))
    }

    fn redact_among(&mut self, secrets: &SecretSet, line: &[u8], is_ok: bool) -> Option<String> {
        let line = str::from_utf8(line).ok()?;
        let leaked = secrets.0.iter().filter(|pattern| {
            pattern.is_unlike_data
                && !pattern.find(line).is_empty()
                && *self.0.entry(pattern.secret.clone()).or_insert(is_ok)
        });
        let leaked = SecretSet(leaked.cloned().collect());
        (!leaked.0.is_empty())
            .then(|| with_strings(line, |text| replaced(text, leaked.ranges(text, Source::Own))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_redacted_in_all_lines_or_in_none() {
        // The secret; whether the first line with it is a successful response; whether it is redacted.
        for (secret, begins_in_ok, is_redacted) in [
            ("hunter2", true, true),
            ("hunter2", false, false),
            ("mysecretpassword", true, true),
            ("1234567890123456", true, false),
            ("postgres", true, false),
        ] {
            let (mut secrets, mut leaks) = (SecretSet::default(), Leaks::default());
            secrets.add(secret);
            let line = format!(r#"{{"value":{{"{secret}":["as {secret}"]}}}}"#);
            for is_ok in [begins_in_ok, !begins_in_ok] {
                let redacted = leaks.redact_among(&secrets, line.as_bytes(), is_ok);
                assert_eq!(redacted, is_redacted.then(|| line.replace(secret, "REDACTED")), "{secret}");
            }
        }
    }
}
