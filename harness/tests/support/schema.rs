//! Whether a value is what a JSON Schema says, for the words that those in docs/schemas use. Any other word is an error,
//! never passed over.

use std::path::Path;

use serde_json::Value;

/// A schema of docs/schemas.
pub struct Schema {
    pub root: Value,
}

/// Words that say nothing of a value.
const SILENT: [&str; 5] = ["$schema", "$defs", "title", "description", "default"];

impl Schema {
    pub fn read(path: &Path) -> Self {
        Self { root: super::json(path) }
    }

    /// What is wrong with the value, and where; none where it is what the schema says.
    pub fn fault(&self, value: &Value) -> Option<String> {
        self.fault_in(&self.root, value, "")
    }

    fn fault_in(&self, schema: &Value, value: &Value, at: &str) -> Option<String> {
        let Some(words) = schema.as_object() else {
            return (schema != &Value::Bool(true)).then(|| format!("{at}: nothing may stand here: {value}"));
        };
        let mut words = words.iter().filter(|(word, _)| !SILENT.contains(&word.as_str()));
        words.find_map(|(word, wanted)| self.fault_by(schema, (word, wanted), value, at))
    }

    fn fault_by(
        &self,
        schema: &Value,
        (word, wanted): (&str, &Value),
        value: &Value,
        at: &str,
    ) -> Option<String> {
        let wrong = |holds: bool| (!holds).then(|| format!("{at}: {value} is not {word} {wanted}"));
        let list = || wanted.as_array().unwrap();
        match word {
            "$ref" => {
                let target = wanted.as_str().unwrap().strip_prefix('#').unwrap();
                self.fault_in(self.root.pointer(target).unwrap(), value, at)
            }
            "type" => wrong(match wanted {
                Value::Array(types) => types.iter().any(|one| is_a(one, value)),
                one => is_a(one, value),
            }),
            "const" => wrong(value == wanted),
            "enum" => wrong(list().contains(value)),
            "anyOf" | "oneOf" => {
                let faults: Vec<_> = list().iter().map(|one| self.fault_in(one, value, at)).collect();
                let right = faults.iter().filter(|fault| fault.is_none()).count();
                let holds = if word == "anyOf" { right > 0 } else { right == 1 };
                (!holds).then(|| format!("{at}: {right} of {word} fit: {faults:?}"))
            }
            "minimum" => wrong(value.as_f64().is_none_or(|number| number >= wanted.as_f64().unwrap())),
            "maximum" => wrong(value.as_f64().is_none_or(|number| number <= wanted.as_f64().unwrap())),
            "minItems" | "maxItems" => wrong(value.as_array().is_none_or(|items| {
                let (items, bound) = (items.len() as u64, wanted.as_u64().unwrap());
                if word == "minItems" { items >= bound } else { items <= bound }
            })),
            "uniqueItems" => wrong(value.as_array().is_none_or(|items| {
                wanted == false || (1..items.len()).all(|nth| !items[..nth].contains(&items[nth]))
            })),
            "items" => {
                let before = schema["prefixItems"].as_array().map_or(0, Vec::len);
                let mut items = value.as_array().into_iter().flatten().enumerate().skip(before);
                items.find_map(|(nth, item)| self.fault_in(wanted, item, &format!("{at}/{nth}")))
            }
            "prefixItems" => {
                let mut items = value.as_array().into_iter().flatten().zip(list()).enumerate();
                items.find_map(|(nth, (item, wanted))| self.fault_in(wanted, item, &format!("{at}/{nth}")))
            }
            "required" => {
                let missing =
                    |name: &&Value| value.is_object() && value.get(name.as_str().unwrap()).is_none();
                list().iter().find(missing).map(|name| format!("{at}: {name} is missing"))
            }
            "properties" => {
                let mut fields = value.as_object().into_iter().flatten();
                fields.find_map(|(name, field)| {
                    self.fault_in(wanted.get(name)?, field, &format!("{at}/{name}"))
                })
            }
            "additionalProperties" => {
                let mut others = value.as_object().into_iter().flatten();
                others.find_map(|(name, field)| match schema["properties"].get(name) {
                    Some(_) => None,
                    None => self.fault_in(wanted, field, &format!("{at}/{name}")),
                })
            }
            _ => {
                panic!("{at}: no schema here has had `{word}` before: teach harness/tests/support/schema.rs")
            }
        }
    }
}

fn is_a(wanted: &Value, value: &Value) -> bool {
    match wanted.as_str().unwrap() {
        "integer" => value.is_u64() || value.is_i64(),
        "number" => value.is_number(),
        "string" => value.is_string(),
        "boolean" => value.is_boolean(),
        "object" => value.is_object(),
        "array" => value.is_array(),
        "null" => value.is_null(),
        other => panic!("there is no type `{other}`"),
    }
}
