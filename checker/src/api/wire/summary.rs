//! Writes a request or a result for people, in one line, with names and values in place of placeholders.

use serde::Deserialize;
use serde_json::{Value, json};

use super::expression::{AND, Language, is_plain};
use crate::api::excerpts::excerpt;
use crate::api::expression::Path;
use crate::api::request::{Call, Change, Get, Mistake, Request, Search, Style, Syntax, Write};
use crate::api::value::{AttributeValue, Item, Text};

/// A longer string is shown by its start and its length.
const STRING_BYTES_MAX: usize = 200;

struct Prose;

impl Language for Prose {
    const BRACKETS: [char; 2] = ['(', ')'];

    fn style(&self) -> Style {
        Style::Plain
    }

    fn name(&mut self, name: &Text) -> String {
        if is_plain(name) { name.to_string() } else { format!("{name:?}") }
    }

    fn literal(&mut self, value: &AttributeValue) -> String {
        let mut all = |values: &[AttributeValue]| {
            values.iter().map(|one| self.literal(one)).collect::<Vec<_>>().join(", ")
        };
        match value {
            AttributeValue::S(text) if text.len() > STRING_BYTES_MAX => {
                format!("{:?}… ({} bytes)", &text[..text.floor_char_boundary(16)], text.len())
            }
            AttributeValue::S(text) => format!("{text:?}"),
            AttributeValue::N(text) => text.to_string(),
            AttributeValue::B(binary) => {
                binary.0.iter().fold("0x".to_owned(), |text, byte| format!("{text}{byte:02x}"))
            }
            AttributeValue::Bool(value) => value.to_string(),
            AttributeValue::Null(_) => "null".to_owned(),
            AttributeValue::L(list) => format!("[{}]", all(list)),
            AttributeValue::M(members) => self.item(members),
            set => format!("<<{}>>", all(&set.elements())),
        }
    }

    fn exists(&mut self, path: &Path, exists: bool) -> String {
        self.call(if exists { "attribute_exists" } else { "attribute_not_exists" }, Some(path), &[])
    }
}

/// Serialises `value` as JSON text, but without the quotes if it is a string.
fn word(value: impl serde::Serialize) -> String {
    match json!(value) {
        Value::String(text) => text,
        other => other.to_string(),
    }
}

impl Prose {
    fn item(&mut self, item: &Item) -> String {
        let members =
            item.iter().map(|(name, value)| format!("{}: {}", self.name(name), self.literal(value)));
        format!("{{{}}}", members.collect::<Vec<_>>().join(", "))
    }

    fn projection(&mut self, paths: &[Path]) -> Option<String> {
        let paths: Vec<_> = paths.iter().map(|path| self.path(path)).collect();
        (!paths.is_empty()).then(|| format!("projection {}", paths.join(", ")))
    }

    fn write(&mut self, write: &Write, is_member: bool) -> String {
        let (verb, item, update) = match &write.change {
            Change::Put(attributes) => ("put", super::whole(write, attributes), None),
            Change::Update(actions) => ("update", write.key.clone(), Some(self.update(actions))),
            Change::Delete => ("delete", write.key.clone(), None),
            Change::Check => ("check", write.key.clone(), None),
        };
        words([
            is_member.then(|| verb.to_owned()),
            Some(self.item(&item)),
            update,
            write.condition.as_ref().map(|condition| format!("if {}", self.condition(condition))),
            write.returns.map(|returns| format!("returning {}", word(returns))),
            write.returns_on_failure.then(|| "returning ALL_OLD on failure".to_owned()),
            write.flaw.map(|flaw| format!("({})", word(flaw).replace('_', " "))),
        ])
    }

    fn get(&mut self, get: &Get) -> String {
        words([Some(self.item(&get.key)), self.projection(&get.projection)])
    }

    fn search(&mut self, search: &Search) -> String {
        words([
            search.index.as_ref().map(|index| format!("index {index}")),
            Some(self.joined(&search.key, "AND", AND)),
            search.filter.as_ref().map(|filter| format!("filter {}", self.condition(filter))),
            self.projection(&search.projection),
            search.select.map(|select| format!("Select {}", word(select))),
            search.limit.map(|limit| format!("Limit {limit}")),
            search.descending.then(|| "descending".to_owned()),
            search.start.as_ref().map(|start| format!("after {}", self.item(start))),
            search.segments.map(|segments| format!("in {segments} segments")),
        ])
    }
}

fn words<const N: usize>(parts: [Option<String>; N]) -> String {
    parts.into_iter().flatten().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Formats a part of a response, given as DynamoDB's JSON, in one line in the notation of [`Request::summary`]. An item becomes
/// `{n: 1, pk: "a"}`, and null becomes `none`.
#[must_use]
pub fn result_summary(result: &Value) -> String {
    match result {
        Value::Null => "none".to_owned(),
        Value::Array(elements) => {
            let elements: Vec<_> = elements.iter().map(result_summary).collect();
            format!("[{}]", elements.join(", "))
        }
        Value::Object(members) => match Item::deserialize(result) {
            Ok(item) => Prose.item(&item),
            Err(_) => {
                let members =
                    members.iter().map(|(name, value)| format!("{name}: {}", result_summary(value)));
                format!("{{{}}}", members.collect::<Vec<_>>().join(", "))
            }
        },
        scalar => word(scalar),
    }
}

impl Request {
    /// The request in one line, such as `UpdateItem {pk: "a"} REMOVE l[0] if n > 1`. It omits table names and spelling.
    #[must_use]
    pub fn summary(&self) -> String {
        let is_member = self.syntax == Syntax::Partiql || !matches!(self.call, Call::Write(_));
        let writes = self.writes().iter().map(|write| Prose.write(write, is_member));
        let members: Vec<_> = writes.chain(self.gets().iter().map(|get| Prose.get(get))).collect();
        let details = match &self.call {
            Call::CreateTable(schema) => schema.name.to_string(),
            Call::Search(search) => Prose.search(search),
            Call::Poll(poll) => poll.iterator.map(word).unwrap_or_default(),
            Call::ProbeStream(probe) => probe.question.describe().to_owned(),
            Call::Write(_) | Call::Get(_) => members.concat(),
            _ => format!("[{}]", members.join(" | ")),
        };
        let legacy = (self.syntax == Syntax::Legacy).then(|| "(legacy parameters)".to_owned());
        let token = self.token.map(|token| format!("with token {token}"));
        let arn = (self.style == Style::Arn).then(|| "(by the table's ARN)".to_owned());
        let mistake = self.mistake.map(Mistake::summary);

        words([Some(self.operation().to_owned()), Some(details), legacy, token, arn, mistake])
    }

    /// The request in one line, as `summary` gives it, but cut with an ellipsis after 300 characters.
    #[must_use]
    pub fn short_summary(&self) -> String {
        excerpt(&self.summary(), 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_written_like_requests() {
        let item = json!({"n": {"N": "1"}, "pk": {"S": "1"}, "S": {"SS": ["a"]}});
        assert_eq!(result_summary(&json!([item])), r#"[{"S": <<"a">>, n: 1, pk: "1"}]"#);

        let record = json!({"Keys": {"pk": {"S": "a"}}, "OldImage": null, "eventName": "INSERT"});
        assert_eq!(result_summary(&record), r#"{Keys: {pk: "a"}, OldImage: none, eventName: INSERT}"#);
    }
}
