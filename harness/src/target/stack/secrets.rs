//! Registers the secrets of a Compose project for redaction, before a service can log them.

use std::path::Path;

use growler_results::text::redaction::known::SecretSet;
use serde_json::Value;

use super::unescape;
use crate::docker::variables;
use crate::spec::secrets::register_document;

/// A larger file of a secret is an archive or a database, which no service prints.
const FILE_BYTES_MAX: u64 = 64 << 10;

/// Registers those in the commands and environments of `project`, which was read from `file`, and the values of its `secrets`.
pub(super) async fn register(project: &Value, file: &Path) -> anyhow::Result<()> {
    register_document(project, &unescape);

    let secrets = || project["secrets"].as_object().into_iter().flatten().map(|(_, secret)| secret);
    let names: Vec<&str> = secrets().filter_map(|secret| secret["environment"].as_str()).collect();
    let mut values = if names.is_empty() { Vec::new() } else { variables(file, &names).await? };

    let paths = secrets().filter_map(|secret| secret["file"].as_str()).map(unescape);
    let is_small = |path: &String| {
        std::fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() <= FILE_BYTES_MAX)
    };
    values.extend(paths.filter(is_small).filter_map(|path| std::fs::read_to_string(path).ok()));

    let mut set = SecretSet::default();
    values
        .iter()
        .map(|value| value.trim())
        .filter(|value| !value.is_empty())
        .for_each(|value| set.add(value));
    set.register();
    Ok(())
}
