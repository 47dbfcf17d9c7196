//! Redacts the commands, URLs and log lines in which secrets are supplied.

use std::ops::Range;

use crate::text::redaction::{known, supplied};
use crate::text::visible::without_secrets;

/// What replaces a secret.
pub const REDACTED: &str = supplied::MARK;

/// A command, URL or log line as it may be stored. The values of secret options and variables, and the secrets registered for
/// this process, become `REDACTED`. URLs lose their credentials, queries and fragments.
#[must_use]
pub fn redacted(text: &str) -> String {
    // Registered secrets are redacted first, because only their values show for certain where a secret ends.
    let text = known::masked_command(text);
    without_secrets(&supplied::replaced(&text, values(&text)))
}

/// Whether an option or variable of this name holds a secret: the name contains `password`, `token` or the like, in any case.
/// `PWD`, `OLDPWD` and names that end in `file` are excepted.
#[must_use]
pub fn is_secret(name: &str) -> bool {
    supplied::is_secret_name(name)
}

/// The byte ranges of the values in `NAME=VALUE`, `--NAME VALUE` and `"NAME": "VALUE"` whose NAME satisfies `is_secret`. A
/// reference such as `$TOKEN` is not a secret.
#[must_use]
pub fn values(text: &str) -> Vec<Range<usize>> {
    supplied::named_values(text)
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
