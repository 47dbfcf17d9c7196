//! Collects the secrets in commands, endpoints, variables and the environment, and registers them for all reports.
//!
//! To *register* a secret is to add it to the process-wide set that is redacted from reports.

use std::collections::BTreeMap;
use std::path::Path;

use growler_results::internal::{SecretSet, masked_output};
use growler_results::secrets::is_secret;

/// The secrets that a program knows, and may repeat in its errors and log.
#[derive(Default)]
pub(crate) struct Secrets {
    set: SecretSet,
    /// Whether the texts to redact quote commands that a template has filled with them.
    fills_templates: bool,
}

impl Secrets {
    /// Registers the secrets in the environment, which every child process inherits.
    pub(crate) fn register_environment() {
        in_environment().register();
    }

    /// Collects and registers the secrets in these commands and URLs, and in the environment.
    pub(crate) fn of<'t>(texts: impl Iterator<Item = &'t str>) -> Self {
        let mut set = in_environment();
        texts.for_each(|text| set.add_line(text));
        set.register();
        Self { set, fills_templates: false }
    }

    /// Wraps `set`, the secrets among a cluster file's variables, for redacting commands whose templates were filled with them.
    /// Registers nothing.
    pub(super) fn of_templates(set: SecretSet) -> Self {
        Self { set, fills_templates: true }
    }

    /// Adds the secrets of `others`.
    pub(crate) fn with(mut self, others: &Self) -> Self {
        self.set.add_all(&others.set);
        self
    }

    /// Adds and registers the secrets among a program's arguments.
    pub(crate) fn with_arguments(mut self, arguments: &[String]) -> Self {
        self.set.add_arguments(arguments);
        self.set.register();
        self
    }

    /// Adds and registers the secrets in a node's `env`. Skips values that contain a `{{` template.
    pub(super) fn with_environment(mut self, variables: &BTreeMap<String, String>) -> Self {
        // Skip templates, whose secrets are the cluster file's variables and are registered as such.
        for (name, value) in variables.iter().filter(|(_, value)| !value.contains("{{")) {
            add_variable(&mut self.set, name, value);
        }
        self.set.register();
        self
    }

    /// A copy with `more` secrets, which are not registered for other reports.
    pub(crate) fn and(&self, more: impl Iterator<Item = String>) -> Self {
        let mut set = self.set.clone();
        more.for_each(|secret| set.add(&secret));
        Self { set, ..*self }
    }

    /// Whether any of the secrets is long enough to be redacted by its value.
    pub(crate) fn has_long(&self) -> bool {
        self.set.has_long()
    }

    /// Redacts a command's output. Unlike `redact`, it also masks the registered secrets, which the command may have inherited.
    pub(crate) fn redact_output(&self, text: &str) -> String {
        masked_output(&self.redact(text))
    }

    pub(crate) fn redact(&self, text: &str) -> String {
        if self.fills_templates { self.set.redact_filled(text) } else { self.set.redact(text) }
    }
}

fn in_environment() -> SecretSet {
    let mut set = SecretSet::default();
    for (name, value) in std::env::vars_os() {
        add_variable(&mut set, &name.to_string_lossy(), &value.to_string_lossy());
    }
    set
}

fn add_variable(set: &mut SecretSet, name: &str, value: &str) {
    set.add_urls(value);
    if is_secret(name) && !is_existing_path(Path::new(value)) {
        set.add(value);
    }
}

/// Whether `value` is an absolute path that exists. Such a value, like that of `SECRETS_DIR`, only says where secrets are.
fn is_existing_path(value: &Path) -> bool {
    value.is_absolute() && value.exists()
}
