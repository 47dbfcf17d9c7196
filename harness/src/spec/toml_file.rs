//! Parses TOML files, and reports errors with their line.

use anyhow::anyhow;
use serde::de::DeserializeOwned;
use toml::Spanned;

pub(crate) fn read<T: DeserializeOwned>(name: &str, text: &str) -> anyhow::Result<T> {
    toml::from_str(text).map_err(|e| {
        let line = e.span().map_or(1, |span| line_at(text, span.start));
        anyhow!("{name}:{line}: {}", e.message().trim().replace('\n', "; "))
    })
}

/// The line of a value, from 1.
pub(crate) fn line_of<T>(text: &str, what: &Spanned<T>) -> usize {
    line_at(text, what.span().start)
}

fn line_at(text: &str, offset: usize) -> usize {
    let before = text.as_bytes().get(..offset).unwrap_or(text.as_bytes());
    before.iter().filter(|byte| **byte == b'\n').count() + 1
}
