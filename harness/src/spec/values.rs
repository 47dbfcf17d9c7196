//! Parses and serialises the values of options: times, numbers, shares, lists, pairs, paths, the popularity of keys.
//!
//! A comma is a decimal sign, as in `1,5s`. Before exactly three digits, as in `1,800s`, it is ambiguous and rejected. In
//! `--seeds` it separates seeds. A `--time` above 50 years counts as 50 years.

use std::error::Error as _;
use std::ffi::OsStr;
use std::fmt::Display;
use std::num::{IntErrorKind, ParseIntError};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use clap::{Arg, Command};
use growler_results::analysis::objective::Objective;
use growler_results::text::values;
use growler_results::text::values::check_commas;
use growler_workloads::workload::Popularity;
use serde::{Serialize, Serializer};

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct KeyPopularity(pub(crate) Popularity);

impl FromStr for KeyPopularity {
    type Err = String;

    fn from_str(s: &str) -> Result<Self, String> {
        let (name, argument) = s.split_once(':').map_or((s, None), |(n, a)| (n, Some(a)));
        match name {
            "uniform" if argument.is_none() => Ok(Self(Popularity::Uniform)),
            "zipf" => match argument.map_or(Ok(0.8), number)? {
                e if e > 0.0 && e <= 10.0 => Ok(Self(Popularity::Zipf(e))),
                e => Err(format!("the exponent {e} is not between 0 and 10")),
            },
            "hot" => Ok(Self(Popularity::Hot(argument.map_or(Ok(0.5), a_share)?))),
            _ => Err("use uniform, zipf, zipf:EXPONENT, hot or hot:SHARE".to_owned()),
        }
    }
}

impl Display for KeyPopularity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            Popularity::Uniform => f.write_str("uniform"),
            Popularity::Zipf(e) => write!(f, "zipf:{e}"),
            Popularity::Hot(s) => write!(f, "hot:{s}"),
        }
    }
}

/// Reads `30s`, `500ms`, `1m30s`, `7d`.
pub(crate) fn duration(s: &str) -> Result<Duration, String> {
    check_commas(s)?;
    let parsed = values::duration(s).ok_or("expected a duration such as 500ms, 30s, 2m or 7d")?;
    Duration::try_from(parsed).map_err(|_| "a duration cannot be negative".to_owned())
}

/// Reads `2.5` or `2,5`.
pub(crate) fn number(s: &str) -> Result<f64, String> {
    check_commas(s)?;
    values::number(s)
        .ok_or_else(|| format!("`{s}` is not a number; write it in digits, such as 10000 or 2.5"))
}

/// Returns `text`, the rendering of `error`, with Rust's message about a malformed integer such as `10k` replaced by advice.
pub(crate) fn with_number_advice(error: &clap::Error, text: String) -> String {
    match error.source().and_then(|cause| cause.downcast_ref::<ParseIntError>()) {
        Some(cause) if matches!(cause.kind(), IntErrorKind::InvalidDigit | IntErrorKind::Empty) => {
            text.replace(&cause.to_string(), "expected a whole number in digits only, such as 10000")
        }
        _ => text,
    }
}

/// Reads `10` or `10/s`.
pub(crate) fn rate(s: &str) -> Result<f64, String> {
    number(s.strip_suffix("/s").unwrap_or(s))
}

/// Parses a fraction from 0 to 1, written as a number (`0.5`) or a percentage (`50%`).
pub(crate) fn a_share(s: &str) -> Result<f64, String> {
    check_commas(s)?;
    let share = values::share(s).filter(|share| (0.0..=1.0).contains(share));
    share.ok_or_else(|| "expected a number from 0 to 1 or a percentage, such as 0.5 or 50%".to_owned())
}

/// Parses a service-level objective from the command line. Unlike a stored one, it must not have an ambiguous comma.
pub(crate) fn objective(s: &str) -> Result<Objective, String> {
    check_commas(&s.split_whitespace().collect::<String>())?;
    s.parse()
}

/// A clap value parser that trims the spaces around an element of a comma-separated list, and then applies the parser `P`.
#[derive(Clone)]
pub(crate) struct Trimmed<P>(pub(crate) P);

/// A clap value parser that returns an element of a comma-separated list as a trimmed string.
pub(crate) fn listed_name() -> Trimmed<StringValueParser> {
    Trimmed(StringValueParser::new())
}

impl<P: TypedValueParser> TypedValueParser for Trimmed<P> {
    type Value = P::Value;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<P::Value, clap::Error> {
        self.0.parse_ref(command, arg, value.to_str().map_or(value, |text| OsStr::new(text.trim())))
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}

pub(crate) fn key_value(s: &str) -> Result<(String, String), String> {
    match s.split_once('=') {
        Some((k, v)) if !k.is_empty() => Ok((k.to_owned(), v.to_owned())),
        _ => Err("expected KEY=VALUE".to_owned()),
    }
}

pub(super) fn as_text<S: Serializer>(value: &impl Display, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(value)
}

pub(super) fn as_texts<S: Serializer>(values: &[impl Display], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(values.iter().map(ToString::to_string))
}

pub(super) fn as_table<S: Serializer>(pairs: &[(String, String)], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(pairs.iter().cloned())
}

/// Serializes a path lossily, since serde would reject one that is not UTF-8.
pub(super) fn as_path<S: Serializer>(path: &Path, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&path.display())
}

pub(super) fn as_optional_path<S: Serializer>(
    path: &Option<PathBuf>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    path.as_deref().map(Path::to_string_lossy).serialize(serializer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_people_type_them() {
        let day = 86_400_000;
        for (text, ms) in [
            (".5s", 500),
            ("1,5s", 1_500),
            ("1,2500s", 1_250),
            ("1m, 300s", 360_000),
            (" 2s ", 2_000),
            ("7d", 7 * day),
            ("1.5d", 3 * day / 2),
            ("1d12h", 3 * day / 2),
            ("2 days", 2 * day),
            ("1 second", 1_000),
        ] {
            assert_eq!(duration(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for text in [
            "",
            ".",
            "d",
            "7",
            "-1d",
            "1d-2h",
            "1d2h ago",
            "1h2d",
            "1dd",
            "9999999999999999d",
            "1,800s",
            "1,000d",
        ] {
            assert!(duration(text).is_err(), "{text}");
        }
        assert_eq!(duration("1,000,000ms").unwrap_err(), "commas cannot separate thousands: write 1000000ms");
    }

    #[test]
    fn a_percentage_is_exactly_its_fraction() {
        for text in ["99.9%", "99,9 %", "0.999", ".999"] {
            assert_eq!(a_share(text), Ok(0.999), "{text}");
        }
        for text in ["99", "101%", "%", "0,999", "99,999%", "nan", "-1%"] {
            assert!(a_share(text).is_err(), "{text}");
        }
    }
}
