//! JSON Schemas of the types whose JSON is written by hand; all others derive theirs.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use crate::finding::{Facts, Op};
use crate::history::Key;
use crate::verdict::Validity;

impl JsonSchema for Validity {
    fn schema_name() -> Cow<'static, str> {
        "Validity".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "`true`: the promise held; `false`: it was broken; `\"unknown\"`: that could not be decided.",
            "enum": [true, false, "unknown"]
        })
    }
}

impl JsonSchema for Key {
    fn schema_name() -> Cow<'static, str> {
        "Key".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The key of an object. `1` is not `\"1\"`.",
            "type": ["string", "integer"]
        })
    }
}

impl JsonSchema for Facts {
    fn schema_name() -> Cow<'static, str> {
        "Facts".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The rule that was broken, with the operations and values concerned. The other fields depend on the rule. An operation is the index of its invocation, or `\"initial\"`.",
            "type": "object",
            "properties": {"family": {"type": "string"}, "rule": {"type": "string"}},
            "required": ["family"],
            "additionalProperties": true
        })
    }
}

impl JsonSchema for Op {
    fn schema_name() -> Cow<'static, str> {
        "Op".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The index of an invocation, or `\"initial\"` for the state that `--initial` gives.",
            "type": ["integer", "string"]
        })
    }
}
