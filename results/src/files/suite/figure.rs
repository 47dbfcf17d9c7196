//! A *figure*: a value from each run's results, which a suite's *map* (a heat map over two options) shows. It has a path, a
//! label, and a rule for aggregating several runs.
//!
//! A path refers to one object per run: the contents of `results.json`, plus `measured`, which has the results for each
//! additional consistency model by name. So `checks.linearizable.valid` is the run's own check, and
//! `measured.linearizable.valid` is one that was only measured. A figure may be the ratio of two numbers.

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{self, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::text::words;

/// A value from each run's results that the suite's map shows. A suite file may give only its path.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Figure {
    /// The value's path in a run's results, such as `stats.fail`.
    pub path: String,
    /// The path of a number that the value is divided by. Absent unless the figure is a ratio.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub of: Option<String>,
    /// Its label.
    pub label: String,
    /// How it is formatted.
    pub unit: Unit,
    /// Whether low or high values are better.
    pub better: Better,
    /// How the values of several runs are aggregated.
    pub over: Over,
}

/// How a number is formatted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Unit {
    /// A plain number, to three digits.
    #[default]
    Number,
    /// A fraction from 0 to 1, as a percentage.
    Share,
    /// Nanoseconds, in a suitable unit. Colours follow a logarithmic scale.
    Ns,
    /// Milliseconds, shown the same way.
    Ms,
}

/// Whether low or high values are better.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Better {
    /// Low values are better.
    #[default]
    Low,
    /// High values are better.
    High,
}

/// How the numbers of several runs are aggregated. The results of checks are not averaged: one invalid result counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Over {
    /// Their mean.
    #[default]
    Mean,
    /// The smallest.
    Min,
    /// The largest.
    Max,
}

/// A figure's value over several runs.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Aggregate {
    /// No run has it.
    Missing,
    Number(f64),
    /// The numbers of valid, unknown and invalid results of a check.
    Validities {
        held: usize,
        unknown: usize,
        broken: usize,
    },
    /// The distinct values of any other type.
    Text(String),
}

impl Unit {
    /// Whether it is a time, whose colours follow a logarithmic scale.
    pub(crate) fn is_a_time(self) -> bool {
        matches!(self, Self::Ns | Self::Ms)
    }
}

impl<'de> Deserialize<'de> for Figure {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PathOrTable)
    }
}

/// Deserializes a figure from a path or a table.
struct PathOrTable;

/// A figure in its table form.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FigureTable {
    path: String,
    of: Option<String>,
    label: Option<String>,
    #[serde(default)]
    unit: Unit,
    #[serde(default)]
    better: Better,
    #[serde(default)]
    over: Over,
}

impl<'de> Visitor<'de> for PathOrTable {
    type Value = Figure;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a path such as \"checks.linearizable.valid\", or a table with a path")
    }

    fn visit_str<E: de::Error>(self, path: &str) -> Result<Figure, E> {
        Ok(Figure { path: path.to_owned(), label: path.to_owned(), ..Figure::default() })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Figure, A::Error> {
        let FigureTable { path, of, label, unit, better, over } =
            FigureTable::deserialize(MapAccessDeserializer::new(map))?;
        Ok(Figure { label: label.unwrap_or_else(|| path.clone()), path, of, unit, better, over })
    }
}

/// The value at a path, which has one of two forms:
///
/// - Names separated by dots, such as `stats.ok` or `reasons.0`. In `sides.side=n1.served`, `side=n1` selects the item
///   of the list whose field `side` is `n1`.
/// - A JSON pointer, which can also reach names that contain a dot: `/measured/a.b`.
fn value_at<'a>(document: &'a Value, path: &str) -> Option<&'a Value> {
    if path.starts_with('/') {
        return document.pointer(path);
    }
    path.split('.').try_fold(document, |value, name| match value {
        Value::Object(fields) => fields.get(name),
        Value::Array(items) => match name.split_once('=') {
            Some((field, wanted)) => items.iter().find(|item| item[field] == wanted),
            None => items.get(name.parse::<usize>().ok()?),
        },
        _ => None,
    })
}

impl Figure {
    /// The value at this figure's path in `document`, a run's results, divided by the value at `of` for a ratio. `None`
    /// if a value is missing or, for a ratio, is not a number, or if the divisor is zero.
    #[must_use]
    pub fn of_run(&self, document: &Value) -> Option<Value> {
        let value = value_at(document, &self.path)?;
        let Some(of) = &self.of else { return Some(value.clone()) };
        let whole = value_at(document, of)?.as_f64().filter(|whole| *whole != 0.0)?;
        Some(Value::from(value.as_f64()? / whole))
    }

    /// Aggregates the values of several runs, ignoring nulls. Numbers give their mean, minimum or maximum, as `over`
    /// says. Check results (`true`, `false`, `"unknown"`) are counted. Anything else gives the distinct values as sorted
    /// text.
    pub(crate) fn aggregate<'a>(&self, values: impl IntoIterator<Item = &'a Value>) -> Aggregate {
        let present: Vec<&Value> = values.into_iter().filter(|value| !value.is_null()).collect();
        if present.is_empty() {
            return Aggregate::Missing;
        }
        let numbers: Vec<f64> = present.iter().filter_map(|value| value.as_f64()).collect();
        if numbers.len() == present.len() {
            return Aggregate::Number(match self.over {
                Over::Mean => numbers.iter().sum::<f64>() / numbers.len() as f64,
                Over::Min => numbers.iter().copied().fold(f64::INFINITY, f64::min),
                Over::Max => numbers.iter().copied().fold(f64::NEG_INFINITY, f64::max),
            });
        }
        let count = |answer: &Value| present.iter().filter(|value| **value == answer).count();
        let [held, broken] = [true, false].map(|answer| count(&Value::Bool(answer)));
        let unknown = count(&Value::from("unknown"));
        if held + broken + unknown == present.len() {
            return Aggregate::Validities { held, unknown, broken };
        }
        let mut words: Vec<String> = present.iter().copied().map(words::unquoted).collect();
        words.sort_unstable();
        words.dedup();
        Aggregate::Text(words.join(", "))
    }

    /// Formats an aggregate: a number in this figure's unit, `–` if it is missing, and for check results the worst of
    /// `yes`, `unknown` and `no`, with its count if the runs disagree: `no (1 of 3)`.
    pub(crate) fn words(&self, whole: &Aggregate) -> String {
        match whole {
            Aggregate::Missing => "–".to_owned(),
            Aggregate::Number(number) => self.number(*number),
            Aggregate::Text(words) => words.clone(),
            Aggregate::Validities { held, unknown, broken } => {
                let all = held + unknown + broken;
                let (word, times) = match (broken, unknown) {
                    (0, 0) => ("yes", all),
                    (0, _) => ("unknown", *unknown),
                    _ => ("no", *broken),
                };
                if times == all { word.to_owned() } else { format!("{word} ({times} of {all})") }
            }
        }
    }

    /// Formats a number in this figure's unit.
    pub(crate) fn number(&self, number: f64) -> String {
        match self.unit {
            Unit::Share => format!("{} %", digits(number * 100.0)),
            Unit::Ns if number >= 0.0 => words::duration(number.round() as u64),
            Unit::Ms if number >= 0.0 => words::duration((number * 1e6).round() as u64),
            Unit::Ns | Unit::Ms | Unit::Number => digits(number),
        }
    }
}

/// Formats a number to three significant digits but at most three decimals, without trailing zeros. From 1000 up it is an
/// integer, and a non-zero number that would round to 0 is in scientific notation.
fn digits(number: f64) -> String {
    let size = number.abs();
    if !number.is_finite() {
        return number.to_string();
    }
    if size >= 999.5 {
        let sign = if number < 0.0 { "−" } else { "" };
        return format!("{sign}{}", words::count(size.round() as u64));
    }
    let decimals = match size {
        99.95.. => 0,
        9.995.. => 1,
        0.9995.. => 2,
        _ => 3,
    };
    let text = format!("{number:.decimals$}");
    let short = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
    if short == "0" && size > 0.0 { format!("{number:.1e}") } else { short.to_owned() }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn paths_find_fields_items_and_names_with_dots() {
        let document = json!({"checks": {"staleness": {"stats": {"k": [1, 2]}}}, "measured": {"a.b": true}});
        let found = |path: &str| value_at(&document, path).cloned();
        assert_eq!(found("checks.staleness.stats.k.1"), Some(json!(2)));
        assert_eq!(found("/checks/staleness/stats/k/0"), Some(json!(1)));
        assert_eq!(found("/measured/a.b"), Some(json!(true)));
        let sides = json!({"sides": [{"side": "a", "served": 1}, {"side": "b", "served": 3, "all": 4}]});
        assert_eq!(value_at(&sides, "sides.side=b.served"), Some(&json!(3)));
        assert_eq!(value_at(&sides, "sides.side=c.served"), None);
        let share = |side: &str| Figure {
            path: format!("sides.side={side}.served"),
            of: Some(format!("sides.side={side}.all")),
            ..Figure::default()
        };
        assert_eq!(share("b").of_run(&sides), Some(json!(0.75)));
        assert_eq!([share("a").of_run(&sides), share("c").of_run(&sides)], [None, None]);
        assert_eq!(
            [found("checks.none"), found("checks.staleness.stats.k.x"), found("")],
            [None, None, None]
        );
    }

    #[test]
    fn a_figure_is_a_path_or_a_table() {
        let figure: Figure = serde_json::from_value(json!("stats.ok")).unwrap();
        assert_eq!((figure.path.as_str(), figure.label.as_str()), ("stats.ok", "stats.ok"));
        let table =
            json!({"path": "a.b", "label": "stale reads", "unit": "share", "better": "high", "over": "max"});
        let figure: Figure = serde_json::from_value(table).unwrap();
        assert_eq!(
            (figure.label.as_str(), figure.unit, figure.over),
            ("stale reads", Unit::Share, Over::Max)
        );
        assert_eq!(figure.better, Better::High);
        let again: Figure = serde_json::from_value(serde_json::to_value(&figure).unwrap()).unwrap();
        assert_eq!(again, figure);
        let wrong = serde_json::from_value::<Figure>(json!({"path": "a", "units": "share"})).unwrap_err();
        assert!(wrong.to_string().contains("unknown field `units`"), "{wrong}");
    }

    #[test]
    fn several_runs_become_one_and_a_broken_answer_counts() {
        let figure = |over| Figure { over, ..Figure::default() };
        let numbers = [json!(1), json!(4), json!(null), json!(7.0)];
        let whole = |over| figure(over).aggregate(&numbers);
        assert_eq!([Over::Mean, Over::Min, Over::Max].map(whole), [4.0, 1.0, 7.0].map(Aggregate::Number));
        assert_eq!(figure(Over::Mean).aggregate(&[]), Aggregate::Missing);
        let said = |answers: &[Value]| {
            let figure = figure(Over::Mean);
            figure.words(&figure.aggregate(answers))
        };
        assert_eq!(said(&[json!(true), json!(true)]), "yes");
        assert_eq!(said(&[json!(true), json!(false), json!("unknown")]), "no (1 of 3)");
        assert_eq!(said(&[json!("unknown"), json!(true)]), "unknown (1 of 2)");
        assert_eq!(said(&[json!("pass"), json!("vacuous"), json!("pass")]), "pass, vacuous");
        assert_eq!(said(&[json!(null)]), "–");
    }

    #[test]
    fn numbers_read_well() {
        let written = |unit, number| Figure { unit, ..Figure::default() }.number(number);
        assert_eq!(written(Unit::Share, 0.12345), "12.3 %");
        assert_eq!(written(Unit::Share, 1.0), "100 %");
        assert_eq!(written(Unit::Share, 0.0), "0 %");
        assert_eq!(written(Unit::Share, 0.000_001), "1.0e-4 %");
        assert_eq!(written(Unit::Ns, 3_412_000.4), "3.41 ms");
        assert_eq!(written(Unit::Number, 12_345.0), "12\u{202f}345");
        assert_eq!(written(Unit::Number, -2.5), "-2.5");
        assert_eq!(written(Unit::Number, 3.0), "3");
    }
}
