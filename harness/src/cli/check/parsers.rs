//! Parsers for the option values of `growler check`.

use std::convert::Infallible;

use growler_results::history::Order;
use serde_json::Value;

use crate::checking::model_command::ModelCommand;

pub(super) fn command(text: &str) -> Result<ModelCommand, &'static str> {
    if text.trim().is_empty() { Err("the command is empty") } else { Ok(ModelCommand::new(text)) }
}

pub(super) fn order(text: &str) -> Result<Order, String> {
    match text {
        "lines" => Ok(Order::Lines),
        "time" => Ok(Order::Time),
        _ => Err("expected `lines` or `time`".to_owned()),
    }
}

/// Parses a value as JSON, or else takes it as a string.
pub(super) fn value(text: &str) -> Result<Value, Infallible> {
    Ok(serde_json::from_str(text).unwrap_or_else(|_| Value::from(text)))
}
