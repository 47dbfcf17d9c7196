//! Redacts the commands, URLs and log lines in which secrets are supplied.

use std::ops::Range;

use crate::text::redaction::occurrence::is_task;
use crate::text::redaction::{known, names, supplied};
use crate::text::visible::without_secrets;

/// What replaces a secret.
pub const REDACTED: &str = supplied::MARK;

/// A command, URL or log line as it may be stored. The values of secret options and variables, and the secrets registered for
/// this process, become `REDACTED`. URLs lose their credentials, queries and fragments.
#[must_use]
pub fn redacted(text: &str) -> String {
    // Registered secrets are redacted first, because only their values show for certain where a secret ends.
    without_supplied(&known::masked_command(text))
}

/// Like [`redacted`], for a program and its arguments.
#[must_use]
pub fn redacted_command(words: &[String]) -> Vec<String> {
    let words = supplied::redacted_arguments(words);
    let redact = |(at, word): (usize, &String)| {
        if at > 0 && is_task(&words[at - 1], word) { word.clone() } else { redacted(word) }
    };
    words.iter().enumerate().map(redact).collect()
}

/// Like [`redacted`], for a name by which growler finds a table or a file again. A short word or number stays.
#[must_use]
pub fn redacted_name(name: &str) -> String {
    without_supplied(&known::masked_name(name))
}

fn without_supplied(text: &str) -> String {
    without_secrets(&supplied::replaced(text, values(text)))
}

/// Whether the name alone shows that an option or variable holds a secret, as `password`, `DB_PASS` and `apiKey` do.
#[must_use]
pub fn is_secret(name: &str) -> bool {
    names::is_secret_name(name)
}

/// The byte ranges of the secrets that a text supplies, as in `NAME=VALUE`, `--NAME VALUE` and `"NAME": "VALUE"`. A reference such
/// as `$TOKEN` is not a secret.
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
            (
                "DB_PASS=1 c --user root:1 -u 'me:a b'",
                "DB_PASS=REDACTED c --user root:REDACTED -u 'me:REDACTED'",
            ),
            ("ETCDCTL_USER=root:x c --user=me:y", "ETCDCTL_USER=root:REDACTED c --user=me:REDACTED"),
            ("mysql -h db -px; mkdir -p d", "mysql -h db -pREDACTED; mkdir -p d"),
            ("c --db.password x -v", "c --db.password REDACTED -v"),
            ("c --dsn=root:x@tcp(db:3306)/app", "c --dsn=root:REDACTED@tcp(db:3306)/app"),
            ("sshpass -p x ssh -p 22 h", "sshpass -p REDACTED ssh -p 22 h"),
            ("/bin/redis-cli -a 'a b' ping", "/bin/redis-cli -a 'REDACTED' ping"),
            ("curl -H 'Authorization: Bearer abc123' h", "curl -H 'Authorization: REDACTED' h"),
        ] {
            assert_eq!(redacted(command), stored);
        }
        assert_eq!(redacted_command(&["c", "--token", "a b"].map(String::from)), ["c", "--token", REDACTED]);
        for command in [
            "TOKEN=$T c --password-file f --no-password --verbose",
            "python3 token.py secret x",
            "c root:$PASSWORD@tcp(db:3306)/app root@tcp(db:3306)/app",
            "docker run --user 1000:1000 -u $(id -u):$(id -g) -p 80:80 c --user root --key k1",
            "redis-cli -u redis://h:1; mysql -p db -u me:$PASSWORD",
            r#"curl -H "Authorization: Bearer $TOKEN" h"#,
        ] {
            assert_eq!(redacted(command), command);
        }
    }
}
