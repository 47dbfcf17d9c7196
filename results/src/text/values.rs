//! Parses durations, numbers, fractions and names as users type them.
//!
//! A comma is a decimal separator. Before exactly three digits it could also be a thousands separator, so [`check_commas`]
//! rejects it in new input. In a stored value it remains a decimal separator, as it was for the run that stored it.

use jiff::SignedDuration;

/// The offsets of the commas between a digit and exactly three digits.
fn ambiguous_commas(text: &str) -> Vec<usize> {
    let is_ambiguous = |at: &usize| {
        text[..*at].ends_with(|c: char| c.is_ascii_digit())
            && text[at + 1..].bytes().take_while(u8::is_ascii_digit).count() == 3
    };
    text.match_indices(',').map(|(at, _)| at).filter(is_ambiguous).collect()
}

fn replace_ambiguous_commas(text: &str, with: &str) -> String {
    let mut replaced = text.to_owned();
    for at in ambiguous_commas(text).into_iter().rev() {
        replaced.replace_range(at..=at, with);
    }
    replaced
}

/// Replaces each comma that [`check_commas`] would reject with a decimal point, so that a stored value keeps its meaning.
#[must_use]
pub fn with_decimal_points(text: &str) -> String {
    replace_ambiguous_commas(text, ".")
}

/// Rejects a comma that could be either a decimal separator or a thousands separator.
///
/// # Errors
/// A message that shows how to write the number unambiguously.
pub fn check_commas(text: &str) -> Result<(), String> {
    let whole = replace_ambiguous_commas(text, "");
    match ambiguous_commas(text)[..] {
        [] => Ok(()),
        [at] if !text[at + 4..].starts_with('.') => {
            Err(format!("the comma is ambiguous: write {whole} or {}", with_decimal_points(text)))
        }
        _ => Err(format!("commas cannot separate thousands: write {whole}")),
    }
}

/// Parses a duration such as `30s`, `.5s`, `1,5s`, `1m30s` or `7d`. A day has 24 hours.
#[must_use]
pub fn duration(text: &str) -> Option<SignedDuration> {
    let text = text.trim();
    let text = if text.starts_with('.') { format!("0{text}") } else { text.to_owned() };
    text.parse().ok().or_else(|| with_days(&text))
}

/// Parses a duration that begins with days. Jiff's `Span` would reject `1.5d`, which the command of a stored run may hold.
fn with_days(text: &str) -> Option<SignedDuration> {
    let (days, rest) = text.split_once('d')?;
    if !days.trim_end().chars().all(|c| c.is_ascii_digit() || ".,".contains(c)) {
        return None;
    }
    let days = format!("{days}h").parse::<SignedDuration>().ok()?.checked_mul(24)?;
    match rest.strip_prefix("ays").or_else(|| rest.strip_prefix("ay")).unwrap_or(rest).trim_start() {
        "" => Some(days),
        rest => days.checked_add(rest.parse().ok().filter(|rest: &SignedDuration| !rest.is_negative())?),
    }
}

/// Parses a number such as `2.5` or `2,5`. `None` if it is invalid or has an ambiguous comma, as `2,500` has.
#[must_use]
pub fn number(text: &str) -> Option<f64> {
    check_commas(text).ok()?;
    text.trim().replace(',', ".").parse().ok()
}

/// Parses a fraction or a percentage: `0.999` and `99.9%` both give 0.999. The caller checks the range.
#[must_use]
pub fn share(text: &str) -> Option<f64> {
    match text.trim().strip_suffix('%') {
        // Dividing by 100 would round twice, and 999 of 1000 would miss `>=99.9%`.
        Some(percent) => number(&format!("{}e-2", percent.trim_end())),
        None => number(text),
    }
}

/// Whether `c` is a letter or digit of any script, or a combining mark, which many scripts need.
#[must_use]
pub fn is_name_character(c: char) -> bool {
    // The standard library has no test for combining marks. But `escape_debug` escapes them at the start of a string and not
    // after a letter, which identifies them.
    let is_plain = |text: String| text.escape_debug().eq(text.chars());
    c.is_alphanumeric() || (!is_plain(c.to_string()) && is_plain(format!("a{c}")))
}

/// `text` without `suffix`, which is matched ignoring ASCII case. `None` if `text` does not end with it.
pub(crate) fn strip_suffix_in_any_case<'t>(text: &'t str, suffix: &str) -> Option<&'t str> {
    let (rest, end) = text.split_at_checked(text.len().checked_sub(suffix.len())?)?;
    end.eq_ignore_ascii_case(suffix).then_some(rest)
}
