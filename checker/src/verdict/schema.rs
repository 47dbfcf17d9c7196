//! JSON Schemas of the types whose JSON is written by hand; all others derive theirs.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use crate::finding::{Facts, Op};
use crate::history::Key;
use crate::verdict::Validity;

macro_rules! schemas {
    ($($name:ident: $schema:tt)+) => {$(
        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        }
    )+};
}

schemas! {
    Validity: {
        "description": "`true`: the guarantee held; `false`: it was violated; `\"unknown\"`: the check could not decide.",
        "enum": [true, false, "unknown"]
    }
    Key: {
        "description": "The key of an object. `1` is not `\"1\"`.",
        "type": ["string", "integer"]
    }
    Facts: {
        "description": "The rule that was broken, with the operations and values concerned. The other fields depend on the rule. An operation is the index of its invocation, or `\"initial\"`.",
        "type": "object",
        "properties": {"family": {"type": "string"}, "rule": {"type": "string"}},
        "required": ["family"],
        "additionalProperties": true
    }
    Op: {
        "description": "The index of an invocation, or `\"initial\"` for the state that `--initial` gives.",
        "type": ["integer", "string"]
    }
}
