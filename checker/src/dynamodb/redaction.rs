//! Removes credentials and signatures from a response. Request headers are never captured, but a server may echo them.

const REDACTED: &str = "(redacted)";

/// The shortest secret that is redacted. A shorter one is a placeholder such as `test`, and would match ordinary text.
const SECRET_CHARS_MIN: usize = 12;

/// The lengths of a run of hex digits that counts as a signature. A SigV4 signature has 64. An escaped `=` before it (`\u003d`,
/// `%3D`) adds up to four.
const SIGNATURE_CHARS: std::ops::RangeInclusive<usize> = 64..=68;

/// Returns `text` with a placeholder for each of the `secrets`, and for anything that has the form of a signature. The
/// alphanumeric parts of a secret are replaced too. Secrets and parts shorter than `SECRET_CHARS_MIN` are kept.
#[must_use]
pub fn redact(text: &str, secrets: &[String]) -> String {
    // JSON, HTML and URLs each escape a secret's punctuation differently, but none escapes letters and digits. So also
    // redact the parts between the punctuation.
    let parts = secrets.iter().flat_map(|secret| secret.split(|c: char| !c.is_ascii_alphanumeric()));
    let secrets = secrets.iter().map(String::as_str).chain(parts).filter(|s| s.len() >= SECRET_CHARS_MIN);
    let text = secrets.fold(text.to_owned(), |text, secret| text.replace(secret, REDACTED));
    let is_end = |c: char| !c.is_ascii_hexdigit();
    let mut redacted = String::with_capacity(text.len());
    for piece in text.split_inclusive(is_end) {
        let (hex, end) = piece.split_at(piece.trim_end_matches(is_end).len());
        match SIGNATURE_CHARS.contains(&hex.len()) {
            true => redacted.extend([&hex[..hex.len() - SIGNATURE_CHARS.start()], REDACTED, end]),
            false => redacted.push_str(piece),
        }
    }
    redacted
}
