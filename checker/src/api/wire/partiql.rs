//! Writes the requests of the workload `api` as PartiQL statements.
//!
//! A *style* is a way to spell a request that does not change its meaning. A *source* is AWS's documentation or a public test
//! suite.

use serde_json::{Value, json};

use super::expression::{AND, Language, is_plain};
use crate::api::expression::{Action, Condition, Operand, Path};
use crate::api::request::{Call, Change, Get, Request, ReturnValues, Search, Style, Write};
use crate::api::value::{AttributeValue, Item, Text};

pub(super) fn body(request: &Request) -> Value {
    let writes = request.writes().iter().map(|write| Statement::new(request.style).write(write));
    let gets = request.gets().iter().map(|get| Statement::new(request.style).get(get));
    let mut statements: Vec<Value> = writes.chain(gets).collect();
    if matches!(request.call, Call::Get(_) | Call::BatchGet(_)) {
        statements.iter_mut().for_each(|statement| statement["ConsistentRead"] = true.into());
    }
    match &request.call {
        Call::Search(search) => Statement::new(request.style).search(search),
        Call::BatchWrite(_) | Call::BatchGet(_) => json!({"Statements": statements}),
        Call::TransactWrite(_) | Call::TransactGet(_) => json!({"TransactStatements": statements}),
        _ => statements.pop().unwrap_or_default(),
    }
}

/// A writer of one PartiQL statement. It collects the values of the `?` parameters in the order in which they appear.
struct Statement {
    style: Style,
    parameters: Vec<AttributeValue>,
}

impl Language for Statement {
    const BRACKETS: [char; 2] = ['[', ']'];

    fn style(&self) -> Style {
        self.style
    }

    /// Always a space, because no source says how DynamoDB parses `a-1` or `a--1`.
    fn space(&self) -> &'static str {
        " "
    }

    fn function(&self, name: &str) -> String {
        if self.style == Style::Multiline { name.to_uppercase() } else { name.to_owned() }
    }

    fn name(&mut self, name: &Text) -> String {
        if self.has_literals() && is_plain(name) {
            name.to_string()
        } else {
            format!("\"{}\"", name.replace('"', "\"\""))
        }
    }

    fn literal(&mut self, value: &AttributeValue) -> String {
        self.has_literals().then(|| inline(value, self.style)).flatten().unwrap_or_else(|| {
            self.parameters.push(value.clone());
            "?".to_owned()
        })
    }

    fn exists(&mut self, path: &Path, exists: bool) -> String {
        if self.style == Style::Commented {
            return self.call(
                if exists { "attribute_exists" } else { "attribute_not_exists" },
                Some(path),
                &[],
            );
        }

        format!("{} {}", self.path(path), self.keyword(if exists { "IS NOT MISSING" } else { "IS MISSING" }))
    }
}

/// Formats `value` as a PartiQL literal. None if it is or contains a value without a documented literal: a binary, a binary
/// set, an empty set, a false `NULL`, or a number in an unusual form.
fn inline(value: &AttributeValue, style: Style) -> Option<String> {
    let joined = |values: &[AttributeValue]| {
        Some(values.iter().map(|value| inline(value, style)).collect::<Option<Vec<_>>>()?.join(", "))
    };
    Some(match value {
        AttributeValue::S(text) => quoted(text),
        AttributeValue::N(text) if is_literal_number(text) => text.to_string(),
        AttributeValue::Bool(value) if style == Style::Multiline => value.to_string().to_uppercase(),
        AttributeValue::Null(true) if style == Style::Multiline => "null".to_owned(),
        AttributeValue::Bool(value) => value.to_string(),
        AttributeValue::Null(true) => "NULL".to_owned(),
        AttributeValue::L(list) => format!("[{}]", joined(list)?),
        AttributeValue::M(members) => {
            let member =
                |(name, value): (&Text, _)| Some(format!("{}: {}", quoted(name), inline(value, style)?));
            format!("{{{}}}", members.iter().map(member).collect::<Option<Vec<_>>>()?.join(", "))
        }
        AttributeValue::Ss(set) | AttributeValue::Ns(set) if !set.is_empty() => {
            format!("<<{}>>", joined(&value.elements())?)
        }
        _ => return None,
    })
}

/// Whether a number has a form that is known to work in statements: no plus sign, leading zero or trailing point.
fn is_literal_number(text: &str) -> bool {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let is_decimal = text.parse::<f64>().is_ok()
        && unsigned.starts_with(|first: char| first == '.' || first.is_ascii_digit());
    let mantissa = unsigned.split(['e', 'E']).next().unwrap_or_default();

    is_decimal && !matches!(mantissa.as_bytes(), [b'0', b'0'..=b'9', ..] | [.., b'.'])
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

impl Statement {
    fn new(style: Style) -> Self {
        // The SDKs' builders write no statements.
        let style =
            if matches!(style, Style::Go | Style::Boto3 | Style::Java) { Style::Plain } else { style };

        Self { style, parameters: Vec::new() }
    }

    fn has_literals(&self) -> bool {
        matches!(self.style, Style::Inline | Style::Multiline)
    }

    fn finish(self, text: String) -> Value {
        let text = if self.style == Style::Commented { format!("{text} /* last */") } else { text };
        let mut statement = super::object("Statement", text);
        if !self.parameters.is_empty() {
            statement["Parameters"] = json!(self.parameters);
        }
        statement
    }

    fn filter<'a>(&mut self, key: &Item, others: impl IntoIterator<Item = &'a Condition>) -> String {
        let mut parts: Vec<_> =
            key.iter().map(|(name, value)| Condition::equals(name, value.clone())).collect();
        parts.extend(others.into_iter().cloned());
        let gap = if self.style == Style::Commented { " -- note\n" } else { self.gap() };

        match parts.is_empty() {
            true => String::new(),
            false => format!("{gap}{} {}", self.keyword("WHERE"), self.joined(&parts, "AND", AND)),
        }
    }

    fn select(&mut self, table: &str, index: Option<&Text>, projection: &[Path]) -> String {
        let paths: Vec<_> = projection.iter().map(|path| self.path(path)).collect();
        let paths = if paths.is_empty() { "*".to_owned() } else { self.list(&paths) };
        let index = index.map(|index| format!(".\"{index}\"")).unwrap_or_default();
        format!("{} {paths} {} \"{table}\"{index}", self.keyword("SELECT"), self.keyword("FROM"))
    }

    fn get(mut self, get: &Get) -> Value {
        let text = self.select(&get.table, None, &get.projection) + &self.filter(&get.key, []);
        self.finish(text)
    }

    fn search(mut self, search: &Search) -> Value {
        let mut text = self.select(&search.table, search.index.as_ref(), &search.projection);
        text += &self.filter(&Item::new(), search.key.iter().chain(&search.filter));
        if let Some(name) = &search.order_by {
            let direction = self.keyword(match self.style {
                _ if search.descending => " DESC",
                Style::Terse => "",
                _ => " ASC",
            });
            text += &format!(" {} {}{direction}", self.keyword("ORDER BY"), self.name(name));
        }
        let mut body = self.finish(text);
        if search.rounds == 0 {
            body["ConsistentRead"] = true.into();
        }
        search.limit.into_iter().for_each(|limit| body["Limit"] = limit.into());
        body
    }

    /// Writes the SET and REMOVE clauses of an UPDATE, each preceded by whitespace. Each action gets its own clause, except that
    /// the style `Terse` joins adjacent assignments. ADD and DELETE become a SET with `set_add` or `set_delete`.
    fn clauses(&mut self, actions: &[Action]) -> String {
        let mut text = String::new();
        let mut follows_set = false;

        for action in actions {
            let is_set = !matches!(action, Action::Remove(_));

            if is_set && follows_set && self.style == Style::Terse {
                text += ",";
            } else {
                text += self.gap();
                text += &self.keyword(if is_set { "SET" } else { "REMOVE" });
            }

            text += " ";
            text += &self.action(action);
            follows_set = is_set;
        }

        text
    }

    fn action(&mut self, action: &Action) -> String {
        let path = self.path(action.path());
        let right = match action {
            Action::Remove(_) => return path,
            Action::Set(_, operand) => self.operand(operand),
            Action::Add(target, value) => {
                self.call("set_add", Some(target), &[Operand::Value(value.clone())])
            }
            Action::Delete(target, value) => {
                self.call("set_delete", Some(target), &[Operand::Value(value.clone())])
            }
        };

        if self.style == Style::Multiline && !right.starts_with('-') {
            format!("{path}={right}")
        } else {
            format!("{path} = {right}")
        }
    }

    fn write(mut self, write: &Write) -> Value {
        let table = &write.table;
        let mut text = match &write.change {
            Change::Put(attributes) => {
                let item = super::whole(write, attributes);
                let members =
                    item.iter().map(|(name, value)| format!("{}: {}", quoted(name), self.literal(value)));
                let members: Vec<_> = members.collect();
                let members = self.list(&members);
                let text = format!(
                    "{} \"{table}\" {} {{{members}}}",
                    self.keyword("INSERT INTO"),
                    self.keyword("VALUE")
                );
                return self.finish(text);
            }
            Change::Update(actions) => {
                format!("{} \"{table}\"{}", self.keyword("UPDATE"), self.clauses(actions))
            }
            Change::Delete => format!("{} \"{table}\"", self.keyword("DELETE FROM")),
            Change::Check => format!("{}({}", self.keyword("EXISTS"), self.select(table, None, &[])),
        };
        text += &self.filter(&write.key, &write.condition);
        text += &self.keyword(match write.returns {
            _ if write.change == Change::Check => ")",
            None | Some(ReturnValues::None) => "",
            Some(ReturnValues::AllOld) => " RETURNING ALL OLD *",
            Some(ReturnValues::AllNew) => " RETURNING ALL NEW *",
            Some(ReturnValues::UpdatedOld) => " RETURNING MODIFIED OLD *",
            Some(ReturnValues::UpdatedNew) => " RETURNING MODIFIED NEW *",
        });
        let mut body = self.finish(text);
        if write.returns_on_failure {
            body["ReturnValuesOnConditionCheckFailure"] = "ALL_OLD".into();
        }
        body
    }
}
