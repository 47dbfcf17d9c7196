//! `[vars]` in a cluster file: its parameters, with defaults that `--var NAME=VALUE` overrides.
//!
//! A parameter keeps the type of its default. A boolean prints as `True`, or as `true` with `| lower`. A suite varies a
//! parameter with `matrix = { var = { sync = ["2m", "always"] } }`.

use std::collections::BTreeMap;

use anyhow::{anyhow, bail};
use growler_results::text::redaction::known::SecretSet;
use growler_results::text::values::is_name_character;
use minijinja::context;
use minijinja::value::Serde;
use serde::{Deserialize, Serialize};

use super::template_engine::render;
use crate::spec::hint::proposal;
use crate::spec::secrets::register_document;

/// The value of a parameter. It keeps the type of its default, so that `{% if vars.NAME %}` is false after `--var NAME=false`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(untagged, expecting = "a variable's default must be a string, a number or a boolean")]
enum Var {
    Boolean(bool),
    Integer(i64),
    Float(f64),
    Text(String),
}

impl Var {
    /// Parses `text` as a value of the same type as `self`. The error names the expected type.
    fn parse_like(&self, text: &str) -> Result<Self, &'static str> {
        match self {
            Self::Boolean(_) => text.parse().map(Self::Boolean).map_err(|_| "true or false"),
            Self::Integer(_) => text.parse().map(Self::Integer).map_err(|_| "an integer"),
            Self::Float(_) => text.parse().map(Self::Float).map_err(|_| "a number"),
            Self::Text(_) => Ok(Self::Text(text.to_owned())),
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Boolean(value) => value.to_string(),
            Self::Integer(value) => value.to_string(),
            Self::Float(value) => value.to_string(),
            Self::Text(value) => value.clone(),
        }
    }
}

/// The parameters by name.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Vars(BTreeMap<String, Var>);

impl Vars {
    /// Overrides these defaults with the values of `--var`. Fails for an invalid or undeclared name, or a value of the wrong
    /// type.
    pub(super) fn with(mut self, given: &[(String, String)]) -> anyhow::Result<Self> {
        let is_identifier = |name: &str| {
            name.starts_with(char::is_alphabetic) && name.chars().all(|c| is_name_character(c) || c == '_')
        };
        // A template would read `vars.a-b` as a subtraction.
        if let Some(name) = self.0.keys().find(|name| !is_identifier(name)) {
            bail!("a variable cannot be called `{name}`: use a letter, then letters, digits and underscores");
        }
        for (name, text) in given {
            let Some(var) = self.0.get_mut(name) else {
                let names: Vec<_> = self.0.keys().map(String::as_str).collect();
                let hint = if names.is_empty() { "it is empty".to_owned() } else { proposal(name, &names) };
                bail!("--var {name}: [vars] has no such variable; {hint}");
            };
            *var = var.parse_like(text).map_err(|kind| anyhow!("--var {name}: expected {kind}"))?;
        }
        Ok(self)
    }

    /// Each value as `--var` would give it. Secrets are included.
    pub(crate) fn texts(&self) -> BTreeMap<String, String> {
        self.0.iter().map(|(name, var)| (name.clone(), var.text())).collect()
    }

    pub(crate) fn secret_set(&self) -> SecretSet {
        let mut set = SecretSet::default();
        self.0.iter().for_each(|(name, var)| set.add_variable(name, &var.text()));
        set
    }

    /// Registers the secrets among these values, and in the `document` of their cluster file. A parameter of any name is a secret if
    /// the file passes it as one, as in `--password {{ vars.login }}`.
    pub(super) fn register_secrets(&self, document: &serde_json::Value) {
        self.secret_set().register();
        let fill = |template: &str| {
            self.0.iter().fold(template.to_owned(), |text, (name, var)| {
                let text = text.replace(&format!("{{{{ vars.{name} }}}}"), &var.text());
                text.replace(&format!("{{{{vars.{name}}}}}"), &var.text())
            })
        };
        register_document(document, &fill);
    }

    /// Renders the cluster file's `client` command with `vars`.
    pub(super) fn fill_client(&self, command: &str) -> anyhow::Result<String> {
        let filled = render(command, context! { vars => minijinja::Value::from(Serde(self)) })?;
        filled.map_err(|e| anyhow!("`{command}`: {}; a client's command has only `vars`", e.kind()))
    }
}
