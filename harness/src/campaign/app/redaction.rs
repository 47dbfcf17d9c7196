//! Finds the secrets in an application's data: the values of attributes whose names suggest one.

use growler_results::files::app::AppFailure;
use growler_results::text::redaction::known::{SecretSet, masked_output};
use growler_results::text::secrets::{REDACTED, is_secret};
use growler_workloads::deviation::Exchange;
use serde_json::Value;

use super::run::Run;

/// The secrets in an application's data. They are not registered, because they concern only the runs that had them.
#[derive(Default)]
pub(super) struct Secrets(SecretSet);

impl Secrets {
    /// Registers the secrets in the application's commands. No data is known yet.
    pub(super) fn of_commands(set_up: Option<&str>, command: &[String]) -> Self {
        let mut set = SecretSet::default();
        set_up.into_iter().for_each(|line| set.add_line(line));
        set.add_arguments(command);
        set.register();
        Self::default()
    }

    pub(super) fn and(&self, more: impl Iterator<Item = String>) -> Self {
        let mut set = self.0.clone();
        more.for_each(|secret| set.add(&secret));
        Self(set)
    }

    /// Redacts these secrets and the registered ones in the application's output.
    pub(super) fn redact(&self, text: &str) -> String {
        masked_output(&self.0.redact(text))
    }
}

/// Removes the secrets in a run's exchanges from what it printed. A finding keeps only some of the exchanges.
pub(super) fn redact_run(run: &mut Run, secrets: &Secrets) {
    if !run.has_failed() {
        return;
    }

    let exchanges = run.journal.applied.iter().flat_map(|applied| &applied.exchanges);
    let secrets = secrets.and(exchanges.flat_map(secrets_in));
    let failures = run.report.failed.values_mut().flat_map(AppFailure::texts_mut);
    run.result.texts_mut().chain(failures).for_each(|text| *text = secrets.redact(text));
}

pub(super) fn secrets_in(exchange: &Exchange) -> Vec<String> {
    let mut found = Vec::new();
    collect(&exchange.request, false, &mut found);
    exchange.response.iter().for_each(|(_, body)| collect(body, false, &mut found));
    found
}

fn collect(value: &Value, is_inside: bool, found: &mut Vec<String>) {
    match value {
        Value::String(text) if is_inside => found.push(text.clone()),
        Value::Array(elements) => elements.iter().for_each(|element| collect(element, is_inside, found)),
        Value::Object(members) => {
            for (name, member) in members {
                collect(member, is_inside || (member.is_object() && is_secret(name)), found);
            }
            if let Some(statement) = secret_statement(value) {
                let literals = statement.split('\'').skip(1).step_by(2);
                found.extend(literals.filter(|literal| !is_secret(literal)).map(str::to_owned));
                collect(&value["Parameters"], true, found);
            }
            for placeholder in secret_placeholders(value) {
                collect(&value["ExpressionAttributeValues"][placeholder], true, found);
            }
        }
        _ => {}
    }
}

/// The text of a PartiQL statement that mentions a secret's name. Any of its values may be that secret.
fn secret_statement(request: &Value) -> Option<&str> {
    let statement = request["Statement"].as_str()?;
    statement.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c)).any(is_secret).then_some(statement)
}

/// The placeholders that directly follow a secret's name in a request's expressions, as in `SET password = :new`.
fn secret_placeholders(request: &Value) -> Vec<String> {
    let members = request.as_object().into_iter().flatten();
    let expressions =
        members.filter(|(name, _)| name.ends_with("Expression")).filter_map(|(_, text)| text.as_str());

    let mut found = Vec::new();
    for expression in expressions {
        let words = expression.split(|c: char| !c.is_alphanumeric() && !"_#:".contains(c));
        let mut follows_secret = false;
        for word in words.filter(|word| !word.is_empty()) {
            let is_placeholder = word.starts_with(':');
            if is_placeholder && follows_secret {
                found.push(word.to_owned());
            }
            let name = request["ExpressionAttributeNames"][word].as_str().unwrap_or(word);
            follows_secret = !is_placeholder && is_secret(name);
        }
    }
    found
}

pub(super) fn redact_json(value: &mut Value, secrets: &Secrets) {
    if let Some(statement) = secret_statement(value) {
        let verb = statement.split_whitespace().next().unwrap_or_default();
        value["Statement"] = format!("{verb} {REDACTED}").into();
        if let Some(parameters) = value.get_mut("Parameters") {
            *parameters = REDACTED.into();
        }
    }
    for placeholder in secret_placeholders(value) {
        if let Some(operand) = value.pointer_mut(&format!("/ExpressionAttributeValues/{placeholder}")) {
            *operand = REDACTED.into();
        }
    }

    match value {
        Value::String(text) => *text = secrets.redact(text),
        Value::Array(elements) => elements.iter_mut().for_each(|element| redact_json(element, secrets)),
        Value::Object(members) => {
            for (name, member) in members {
                if member.is_object() && is_secret(name) {
                    *member = REDACTED.into();
                }
                redact_json(member, secrets);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_statement_that_mentions_a_secret_loses_its_values() {
        let mut request = json!({"Statement": "INSERT INTO users VALUE {'password': 'ab', 'id': ?}", "Parameters": [{"S": "cd"}]});
        redact_json(&mut request, &Secrets::default());
        assert_eq!(request, json!({"Statement": "INSERT REDACTED", "Parameters": "REDACTED"}));
    }

    #[test]
    fn secrets_are_found_in_items_and_in_expressions() {
        let request = json!({
            "ClientRequestToken": "not an attribute",
            "UpdateExpression": "SET #a=:one, city = :two",
            "ExpressionAttributeNames": {"#a": "password"},
            "ExpressionAttributeValues": {":one": {"S": "hunter2"}, ":two": {"S": "Paris"}},
        });
        let response = Some((200, json!({"Attributes": {"api_key": {"S": "abcd"}, "name": {"S": "Grace"}}})));
        let exchange = Exchange { operation: "UpdateItem".to_owned(), request, response, is_retry: false };
        assert_eq!(secrets_in(&exchange), ["hunter2", "abcd"]);
    }
}
