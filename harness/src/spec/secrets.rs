//! Finds the secrets in the environment, in options and in the user's files, and registers them.
//!
//! To *register* a secret is to add it to the process-wide set that is redacted. That must happen before anything runs that could
//! print it.

use std::path::Path;

use growler_results::text::redaction::known::SecretSet;
use growler_results::text::redaction::names::holds_secret;
use growler_results::text::secrets::{REDACTED, redacted};
use serde_json::Value;

use super::TestOptions;
use super::literal_secrets::settings_without_templates;

/// Shorter AWS credentials are placeholders for local servers, such as `any` and `test`.
const AWS_CHARS_MIN: usize = 12;

/// How the names of variables end in which a CI service passes prose, such as "Document the --password option", and those of the
/// functions that Bash exports.
const PROSE: [&str; 4] = ["_MESSAGE", "_TITLE", "_DESCRIPTION", "%%"];

/// Registers the secrets in the environment, which every child process inherits.
pub(crate) fn register_environment() {
    let mut set = SecretSet::default();
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy();
        if !PROSE.iter().any(|ending| name.ends_with(ending)) {
            add_variable(&mut set, &name, &value.to_string_lossy());
        }
    }
    set.register();
}

/// Registers the secrets in these commands and URLs.
pub(crate) fn register_commands<'t>(texts: impl IntoIterator<Item = &'t str>) {
    let mut set = SecretSet::default();
    texts.into_iter().for_each(|text| set.add_line(text));
    set.register();
}

/// Registers the secrets in the environment, and in the options that are commands or URLs.
pub(super) fn register_options(options: &TestOptions) {
    register_environment();
    let mut values = options.to_json();
    values.retain(|name, _| TestOptions::may_assign_secrets(name));
    register_document(&Value::Object(values), &str::to_owned);
}

/// Registers the secrets in every command, URL and `env` or `environment` table of a cluster file or a Compose file. `fill` turns
/// a text of the file into what programs receive.
pub(crate) fn register_document(document: &Value, fill: &dyn Fn(&str) -> String) {
    let mut set = SecretSet::default();
    add_document(&mut set, document, fill);
    set.register();
}

/// The value of a `--var` variable with its secrets redacted. If `name` suggests a secret, the whole value is replaced.
pub(super) fn stored_var(name: &str, value: &str) -> String {
    if holds_secret(name, value) { REDACTED.to_owned() } else { redacted(value) }
}

/// Registers AWS keys and tokens, which a server that receives them may log.
pub(crate) fn register_aws_credentials(credentials: &[String]) {
    let mut set = SecretSet::default();
    credentials.iter().filter(|one| one.len() >= AWS_CHARS_MIN).for_each(|one| set.add(one));
    set.register();
}

fn add_document(set: &mut SecretSet, document: &Value, fill: &dyn Fn(&str) -> String) {
    match document {
        Value::String(text) => {
            let text = fill(text);
            set.add_line(&text);
            add_settings(set, &text);
        }
        Value::Array(items) if items.iter().all(Value::is_string) => {
            let words = Vec::from_iter(items.iter().filter_map(Value::as_str).map(fill));
            set.add_arguments(&words);
            for word in &words {
                add_settings(set, word);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| add_document(set, item, fill)),
        Value::Object(members) => {
            for (name, member) in members {
                let variables = member.as_object().filter(|_| name == "env" || name == "environment");
                for (name, value) in variables.into_iter().flatten() {
                    add_variable(set, name, &fill(value.as_str().unwrap_or_default()));
                }
                add_document(set, member, fill);
            }
        }
        _ => {}
    }
}

fn add_settings(set: &mut SecretSet, text: &str) {
    for secret in settings_without_templates(text) {
        set.add(secret);
    }
}

fn add_variable(set: &mut SecretSet, name: &str, value: &str) {
    // Such a path, like that of `SECRETS`, only says where secrets are.
    let is_path = Path::new(value).is_absolute() && Path::new(value).exists();
    let is_placeholder =
        name.starts_with("AWS_") && matches!(value, "any" | "test" | "dummy" | "fake" | "local" | "x");
    if !is_path && !is_placeholder {
        set.add_variable(name, value);
    }
}
