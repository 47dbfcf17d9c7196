//! Values as EDN, so that reading them back gives the same values.

use growler_checker::history::json_line::numbers::unmarked;
use serde_json::Value;

/// Writes a name as a keyword if possible, or else as a string.
pub(super) fn name(out: &mut String, word: &str) {
    if can_be_keyword(word) {
        out.push(':');
        out.push_str(word);
    } else {
        text(out, word);
    }
}

/// Appends a value of the function `f` to `out` as EDN. For `txn`, the name of each step becomes a keyword: `[:append 1 2]`.
pub(super) fn value(out: &mut String, f: &str, value: &Value) {
    match value {
        Value::Array(steps) if f == "txn" => sequence(out, steps, |out, step| match step.as_array() {
            Some(parts) => sequence(out, parts, |out, part| match part {
                Value::String(head) if std::ptr::eq(part, &raw const parts[0]) => name(out, head),
                part => plain(out, part),
            }),
            None => plain(out, step),
        }),
        other => plain(out, other),
    }
}

fn plain(out: &mut String, value: &Value) {
    match value {
        Value::Null => out.push_str("nil"),
        Value::Bool(b) => out.push_str(if *b { "true" } else { "false" }),
        Value::Number(n) => {
            out.push_str(&n.to_string());
            // Clojure's integers are signed 64-bit numbers unless they end in `N`.
            if n.is_u64() && !n.is_i64() {
                out.push('N');
            }
        }
        // An integer beyond 64 bits is stored as a string, in its EDN spelling.
        Value::String(word) if unmarked(word).is_some_and(|given| !given.ends_with('N')) => {
            out.push_str(word);
        }
        Value::String(word) => text(out, unmarked(word).unwrap_or(word)),
        Value::Array(items) => sequence(out, items, plain),
        Value::Object(entries) => {
            out.push('{');
            for (index, (key, value)) in entries.iter().enumerate() {
                if index > 0 {
                    out.push_str(", ");
                }
                // A numeric key is read back as the same string.
                match key.parse::<i64>() {
                    Ok(n) if n.to_string() == *key => out.push_str(key),
                    _ => name(out, unmarked(key).unwrap_or(key)),
                }
                out.push(' ');
                plain(out, value);
            }
            out.push('}');
        }
    }
}

fn sequence(out: &mut String, items: &[Value], mut each: impl FnMut(&mut String, &Value)) {
    out.push('[');
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            out.push(' ');
        }
        each(out, item);
    }
    out.push(']');
}

fn text(out: &mut String, word: &str) {
    out.push('"');
    for letter in word.chars() {
        match letter {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            control if control.is_control() => {
                // All control characters have at most four digits.
                out.push_str(&format!("\\u{:04x}", u32::from(control)));
            }
            other => out.push(other),
        }
    }
    out.push('"');
}

/// Whether `word` is a keyword name that every EDN reader accepts: an ASCII letter, followed by letters, digits and `-_.?!`.
fn can_be_keyword(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_alphabetic())
        && word.chars().all(|c| c.is_ascii_alphanumeric() || "-_.?!".contains(c))
}
