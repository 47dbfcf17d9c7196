//! The probes of a cluster file: a command's exit status, an HTTP response, or a node's log.

use std::fmt;

use anyhow::anyhow;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::Variables;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Condition {
    Command(String),
    Http(HttpProbe),
    /// The log of a node that growler starts has this text, since its last start.
    Log(String),
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct HttpProbe {
    /// A template.
    pub(crate) url: String,
    expected: Expected,
}

#[derive(Debug, Clone, PartialEq)]
enum Expected {
    /// One line contains all these texts. With none, any successful response matches.
    Line(Vec<String>),
    /// The value at this JSON pointer (RFC 6901) equals this template.
    Json(String, String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    url: Option<String>,
    #[serde(default)]
    line: Vec<String>,
    json: Option<String>,
    is: Option<String>,
    log: Option<String>,
}

impl Condition {
    /// Checks that the probe's templates render with a node's `variables`. A log probe is valid only with `has_log`, which
    /// means that growler keeps the node's log.
    pub(super) fn check(&self, variables: &Variables, has_log: bool) -> anyhow::Result<()> {
        match self {
            Self::Log(_) if !has_log => {
                Err(anyhow!("a log probe needs a node that growler starts with `run`"))
            }
            Self::Command(command) => variables.fill(command).map(drop),
            Self::Http(page) => page.matches(variables, "").and(variables.fill(&page.url)).map(drop),
            Self::Log(_) => Ok(()),
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Command(said) | Self::Log(said) | Self::Http(HttpProbe { url: said, .. }) => {
                write!(f, "`{said}`")
            }
        }
    }
}

impl HttpProbe {
    /// A probe of `url` that any successful response satisfies.
    pub(crate) fn of_url(url: &str) -> Self {
        Self { url: url.to_owned(), expected: Expected::Line(Vec::new()) }
    }

    /// Whether the response body `text` has the expected line or JSON value. That value is a template, and is rendered with the
    /// node's `variables`.
    pub(crate) fn matches(&self, variables: &Variables, text: &str) -> anyhow::Result<bool> {
        let (at, is) = match &self.expected {
            Expected::Line(texts) => {
                let has_all = |line: &str| texts.iter().all(|text| line.contains(text));
                return Ok(texts.is_empty() || text.lines().any(has_all));
            }
            Expected::Json(at, is) => (at, variables.fill(is)?),
        };
        let page: Value = serde_json::from_str(text).unwrap_or_default();
        Ok(page.pointer(at).is_some_and(|there| match there {
            Value::String(there) => *there == is,
            there => is.parse::<Value>().is_ok_and(|is| is == *there),
        }))
    }
}

impl TryFrom<Table> for Condition {
    type Error = anyhow::Error;

    fn try_from(table: Table) -> anyhow::Result<Self> {
        match table {
            Table { url: None, log: Some(text), json: None, is: None, line } if line.is_empty() => {
                Ok(Self::Log(text))
            }
            Table { url: Some(url), log: None, json: None, is: None, line } => {
                Ok(Self::Http(HttpProbe { url, expected: Expected::Line(line) }))
            }
            Table { url: Some(url), log: None, json: Some(at), is, line } if line.is_empty() => {
                let is = is.unwrap_or_else(|| "true".to_owned());
                Ok(Self::Http(HttpProbe { url, expected: Expected::Json(at, is) }))
            }
            _ => Err(anyhow!(
                "a probe is a command, {{ log = TEXT }}, {{ url = …, line = [TEXT, …] }}, or {{ url = …, \
                 json = \"/a/b\", is = TEXT }}"
            )),
        }
    }
}

impl<'de> Deserialize<'de> for Condition {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Either;

        impl<'de> Visitor<'de> for Either {
            type Value = Condition;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a command, or a table with `url` or `log`")
            }

            fn visit_str<E: Error>(self, command: &str) -> Result<Condition, E> {
                Ok(Condition::Command(command.to_owned()))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Condition, A::Error> {
                Table::deserialize(MapAccessDeserializer::new(map))?.try_into().map_err(Error::custom)
            }
        }

        deserializer.deserialize_any(Either)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn condition(text: &str) -> Result<Condition, String> {
        let mut table: BTreeMap<String, Condition> =
            toml::from_str(&format!("it = {text}")).map_err(|e| e.message().to_owned())?;
        Ok(table.remove("it").expect("it is there"))
    }

    fn matches(text: &str, page: &str) -> bool {
        let Condition::Http(asked) = condition(text).unwrap() else { panic!("{text} is no page") };
        let nodes = ["n1", "n2"].map(|name| (name.to_owned(), std::net::Ipv4Addr::LOCALHOST));
        let variables = super::super::Examples::new(nodes, &Default::default()).of(1, &Default::default());
        asked.matches(&variables, page).unwrap()
    }

    #[test]
    fn a_page_is_asked_by_its_lines_or_by_a_path_in_its_json() {
        let metrics =
            "raft_state{group=\"1\",state=\"leader\"} 0\nraft_state{group=\"1\",state=\"follower\"} 1\n";
        let leads = r#"{ url = "http://x", line = ['state="leader"', "} 1"] }"#;
        assert!(!matches(leads, metrics), "no line has both");
        assert!(matches(leads, &metrics.replace("} 0", "} 1")));
        assert!(matches(r#"{ url = "http://x" }"#, ""));
        let named = r#"{ url = "http://x", json = "/raft/leader", is = "{{ node }}" }"#;
        assert!(
            matches(named, r#"{"raft": {"leader": "n2"}}"#)
                && !matches(named, r#"{"raft": {"leader": "n1"}}"#)
        );
        let flag = r#"{ url = "http://x", json = "/0/leads" }"#;
        assert!(
            matches(flag, r#"[{"leads": true}]"#)
                && !matches(flag, r#"[{"leads": null}]"#)
                && !matches(flag, "<html>")
        );
    }

    #[test]
    fn what_makes_no_sense_is_refused_in_words() {
        assert_eq!(condition("'true'").unwrap(), Condition::Command("true".to_owned()));
        assert_eq!(condition("{ log = 'ready' }").unwrap(), Condition::Log("ready".to_owned()));
        for wrong in ["{}", "{ log = 'a', url = 'b' }", "{ url = 'a', is = 'b' }", "{ line = ['a'] }"] {
            assert!(condition(wrong).unwrap_err().contains("is a command, { log = TEXT }"), "{wrong}");
        }
        assert!(condition("{ urk = 'a' }").unwrap_err().contains("unknown field `urk`"));
        assert!(condition("3").unwrap_err().contains("a command, or a table"));
    }
}
