//! Classifies a secret by how likely it is to occur by chance.

/// A secret of fewer characters is *short*.
pub(super) const LONG_CHARS_MIN: usize = 6;

/// The maximum length of a plain secret. It is the length of `linearizable`, a word that growler itself prints.
const WORD_CHARS_MAX: usize = 12;

/// Whether a secret is an ordinary word such as `postgres`, or a number that a date may contain.
pub(super) fn is_plain(secret: &str) -> bool {
    let is_word = secret.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'-' | b'_'));
    secret.len() <= WORD_CHARS_MAX && (is_word || secret.bytes().all(|byte| byte.is_ascii_digit()))
}

pub(super) fn is_short(secret: &str) -> bool {
    secret.chars().nth(LONG_CHARS_MIN - 1).is_none()
}

/// Whether a secret will not occur by chance. A short one must mix three kinds of character.
pub(super) fn is_distinctive(secret: &str) -> bool {
    if !is_short(secret) {
        return !is_plain(secret);
    }
    secret.len() >= 4 && kinds_of_character(secret) >= 3
}

/// Whether a secret is distinctive and no number. Workloads write long numbers, such as `1234567890123456`.
pub(super) fn is_unlike_data(secret: &str) -> bool {
    is_distinctive(secret) && !secret.bytes().all(|byte| byte.is_ascii_digit())
}

/// How many a secret has of lower case, upper case, digits and rare punctuation.
fn kinds_of_character(secret: &str) -> usize {
    let kinds: [fn(char) -> bool; 4] = [char::is_lowercase, char::is_uppercase, char::is_numeric, |c| {
        !c.is_alphanumeric() && !":/.-_ ".contains(c)
    }];
    kinds.into_iter().filter(|kind| secret.contains(*kind)).count()
}
