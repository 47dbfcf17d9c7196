//! The copy of a cluster file that a run keeps, so that it can be replayed where the file is missing.
//!
//! The copy is written from the parsed file, so no secret survives in a comment or behind one of TOML's escapes. Its `[vars]` have
//! the run's values. When it is read, it acts as if it were where its original belongs in this checkout, since its commands and its
//! Compose file are relative to that.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::bail;
use growler_results::text::redaction::known::{SecretSet, masked_command, masked_name};
use growler_results::text::redaction::names::holds_secret;
use growler_results::text::secrets::REDACTED;
use growler_results::{RunFolder, TestFile};
use serde_json::{Map, Value, json};

use super::{ClusterFile, Vars};
use crate::spec::literal_secrets::{is_literal, literal_secrets};
use crate::spec::origin::Origin;
use crate::spec::secrets::stored_var;

/// The first line, by which a copy is recognized.
const HEADER: &str =
    "# The cluster file of this run, without its comments and the secrets that growler knows.\n";

/// In a URL, a user name or a query's value of this length may be a token.
const TOKEN_CHARS_MIN: usize = 16;

impl ClusterFile {
    /// The text of the copy.
    pub(crate) fn redacted_copy(&self) -> String {
        let mut text = HEADER.to_owned();
        let mut document = self.redacted_document();
        let (vars, texts) = (json!(self.vars), self.vars.texts());
        let vars = vars.as_object().into_iter().flatten().map(|(name, value)| {
            // As a whole, so that a replay can tell that it needs the value again.
            let has_secret =
                stored_var(name, &texts[name]) != texts[name] || !literal_secrets(&texts[name]).is_empty();
            (name.clone(), if has_secret { json!(REDACTED) } else { value.clone() })
        });
        let vars = Some(vars.collect::<Map<_, _>>()).filter(|vars| !vars.is_empty());
        document.extend(vars.map(|vars| ("vars".to_owned(), vars.into())));
        write_table(&mut text, "", &document);
        text
    }

    /// Whether the copy at this path has other contents, apart from `[vars]`, which options change.
    pub(crate) fn differs_from(&self, copy: &Path) -> bool {
        let text = Self::read_text(copy).unwrap_or_default();
        let mut kept: Map<String, Value> = toml::from_str(&text).unwrap_or_default();
        kept.remove("vars");
        !may_be_same(&kept.into(), &self.redacted_document().into())
    }

    /// Where its original belongs, if this is a run's copy.
    pub(crate) fn original(&self) -> Option<&Path> {
        (self.home != self.path).then_some(self.home.as_path())
    }

    /// All but `[vars]`.
    fn redacted_document(&self) -> Map<String, Value> {
        let members = self.document.as_object().into_iter().flatten().filter(|(key, _)| *key != "vars");
        members.map(|(key, value)| (key.clone(), redacted(key, value))).collect()
    }
}

/// [`ClusterFile::home`] for the file at `path`. Fails for a run's copy that lacks a secret.
pub(super) fn home(path: &Path, text: &str, document: &Value, vars: &Vars) -> anyhow::Result<PathBuf> {
    let run = text.starts_with(HEADER).then(|| RunFolder::open(path).ok()).flatten();
    let Some(run) = run else { return Ok(path.to_owned()) };
    let test: TestFile = run.read_json(&run.test_json())?.unwrap_or_default();
    let home = Origin::of(&test, run.path()).cluster_file().unwrap_or_else(|| path.to_owned());

    let copy = path.display();
    if let Some((name, _)) = vars.texts().into_iter().find(|(_, value)| value == REDACTED) {
        bail!(
            "{copy}: the variable {name} held a secret, which was not stored; give it again: --var {name}=VALUE"
        );
    }
    let mut members = document.as_object().into_iter().flatten().filter(|(key, _)| *key != "vars");
    if let Some((key, _)) = members.find(|(_, value)| value.to_string().contains(REDACTED)) {
        let home = home.display();
        bail!(
            "{copy}: `{key}` held a secret, which was not stored; copy the file to {home}, and replace each {REDACTED}"
        );
    }
    Ok(home)
}

/// Whether two copies are equal, apart from the texts that lost a secret: which secrets are known depends on the environment.
fn may_be_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::String(one), Value::String(other)) => {
            one == other || one.contains(REDACTED) || other.contains(REDACTED)
        }
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| may_be_same(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.len() == other.len()
                && one.iter().all(|(key, one)| other.get(key).is_some_and(|other| may_be_same(one, other)))
        }
        _ => one == other,
    }
}

/// The value of the key `name`, without its secrets.
fn redacted(name: &str, value: &Value) -> Value {
    match value {
        // A template is not registered as a secret, although a part of it may be one.
        Value::String(text) if text.contains("{{") && is_literal(text) && holds_secret(name, text) => {
            json!(REDACTED)
        }
        Value::String(text) => json!(redacted_text(text)),
        Value::Array(items) => items.iter().map(|item| redacted(name, item)).collect(),
        Value::Object(members) => {
            members.iter().map(|(key, value)| (masked_name(key).into_owned(), redacted(key, value))).collect()
        }
        other => other.clone(),
    }
}

/// Unlike a stored option, a command keeps the rest of its URLs, and shows each place from which something was removed.
fn redacted_text(text: &str) -> String {
    let mut text = masked_command(text).into_owned();
    for range in literal_secrets(&text).into_iter().rev() {
        text.replace_range(range, REDACTED);
    }

    let mut tokens = SecretSet::default();
    let words = text.split(|c: char| c.is_whitespace() || "'\"`".contains(c));
    for (_, url) in words.filter_map(|word| word.split_once("://")) {
        let user =
            url.split('/').next().and_then(|authority| authority.rsplit_once('@')).map(|(user, _)| user);
        let query = url.split_once('?').into_iter().flat_map(|(_, query)| query.split('&'));
        let parts =
            user.into_iter().chain(query.filter_map(|pair| pair.split_once('=')).map(|(_, value)| value));
        parts
            .filter(|part| part.len() >= TOKEN_CHARS_MIN && !part.contains(['{', '$']))
            .for_each(|part| tokens.add(part));
    }
    tokens.redact(&text)
}

/// Appends a table's values, and then its tables. `prefix` is its name with a dot, or empty at the top.
fn write_table(text: &mut String, prefix: &str, table: &Map<String, Value>) {
    // Formatting into a string cannot fail.
    for (name, value) in table.iter().filter(|(_, value)| !value.is_object()) {
        let _ = writeln!(text, "{} = {}", key(name), literal(value));
    }
    for (name, table) in table.iter().filter_map(|(name, value)| Some((name, value.as_object()?))) {
        let name = format!("{prefix}{}", key(name));
        let _ = writeln!(text, "\n[{name}]");
        write_table(text, &format!("{name}."), table);
    }
}

fn key(name: &str) -> String {
    let is_bare = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    if is_bare { name.to_owned() } else { quoted(name) }
}

/// JSON's strings are TOML's, except that TOML also escapes DEL.
fn quoted(text: &str) -> String {
    json!(text).to_string().replace('\u{7f}', r"\u007f")
}

fn literal(value: &Value) -> String {
    match value {
        // A script keeps its lines, so that it can be reviewed.
        Value::String(text) if text.contains('\n') && fits_literally(text) => format!("'''\n{text}'''"),
        Value::String(text) => quoted(text),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(literal)).join(", ")),
        Value::Object(members) => {
            let pairs = members.iter().map(|(name, value)| format!("{} = {}", key(name), literal(value)));
            format!("{{ {} }}", Vec::from_iter(pairs).join(", "))
        }
        // JSON has no such number.
        Value::Null => "nan".to_owned(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

fn fits_literally(text: &str) -> bool {
    !text.contains("'''") && !text.contains(|c: char| c.is_control() && c != '\n' && c != '\t')
}
