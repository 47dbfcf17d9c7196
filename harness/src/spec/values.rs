//! Parses and serialises the values of options: times, shares, pairs, paths, the popularity of keys.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use growler_workloads::workload::Popularity;
use serde::{Serialize, Serializer};

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct KeyPopularity(pub(crate) Popularity);

impl FromStr for KeyPopularity {
    type Err = String;

    fn from_str(s: &str) -> Result<Self, String> {
        let (name, argument) = s.split_once(':').map_or((s, None), |(n, a)| (n, Some(a)));
        let number = |default: f64| match argument {
            None => Ok(default),
            Some(a) => a.parse::<f64>().map_err(|_| format!("`{a}` is not a number")),
        };
        match name {
            "uniform" if argument.is_none() => Ok(Self(Popularity::Uniform)),
            "zipf" => match number(0.8)? {
                e if e > 0.0 && e <= 10.0 => Ok(Self(Popularity::Zipf(e))),
                e => Err(format!("the exponent {e} is not between 0 and 10")),
            },
            "hot" => match number(0.5)? {
                s if (0.0..=1.0).contains(&s) => Ok(Self(Popularity::Hot(s))),
                s => Err(format!("the fraction {s} is not between 0 and 1")),
            },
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

/// Reads `30s`, `500ms`, `1m30s`.
pub(crate) fn duration(s: &str) -> Result<Duration, String> {
    let parsed: jiff::SignedDuration =
        s.parse().map_err(|_| "expected a duration such as 500ms, 30s or 2m".to_owned())?;
    Duration::try_from(parsed).map_err(|_| "a duration cannot be negative".to_owned())
}

/// Reads a number from 0 to 1.
pub(crate) fn a_share(s: &str) -> Result<f64, String> {
    let share = s.parse::<f64>().ok().filter(|share| (0.0..=1.0).contains(share));
    share.ok_or_else(|| "expected a number from 0 to 1, such as 0.5".to_owned())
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

/// Serde rejects a path that is not UTF-8.
pub(super) fn as_path<S: Serializer>(path: &Path, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&path.display())
}

pub(super) fn as_optional_path<S: Serializer>(
    path: &Option<PathBuf>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    path.as_deref().map(Path::to_string_lossy).serialize(serializer)
}
