//! Parses a response into its output or its error.
//!
//! Servers put an error's name in the body, a header or both, with or without a namespace. Some send it with status 200,
//! where a rejected write must not count as a success. A response that is neither is reported with its first bytes, so that
//! the user can identify the server.
//!
//! Error messages are truncated, because the history keeps one for each operation.

use bytes::Bytes;
use http::header::{CONTENT_ENCODING, LOCATION};
use http::{HeaderMap, HeaderName, Response, StatusCode};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::extension::header;
use super::normalization::{self, Odd, OddShapes};
use super::outcome::{Failure, Reason, Seen};
use super::request::Request;
use super::value::Item;

const CHECKSUM: HeaderName = HeaderName::from_static("x-amz-crc32");
const ERROR_TYPE: HeaderName = HeaderName::from_static("x-amzn-errortype");

/// Bytes that are shown of a malformed response.
const SHOWN: usize = 200;

/// Bytes that are shown of an error message. AWS names the user, operation, table and policy in one.
const SAID: usize = 600;

/// Bytes of an error's name. The longest of DynamoDB's own has 40.
const LONGEST_NAME: usize = 80;

/// Reasons of a cancelled transaction that are read: one for each item, of which no transaction has more.
const REASONS: usize = 100;

/// Members that no successful response has.
const COMPLAINTS: [&str; 5] = ["message", "Message", "error", "Error", "errors"];

/// What was seen instead of a successful response.
type Unsuccessful = (Seen, Box<Failure>);

/// The output in a response or what was seen instead, and the normalized body if it was understood. Odd shapes are counted.
pub(crate) fn read<R: Request>(
    response: &Response<Bytes>,
    shapes: &OddShapes,
) -> (Result<R::Output, Unsuccessful>, Option<Value>) {
    match members(response, shapes, R::OPERATION, R::IS_VERBATIM) {
        Ok((members, None)) => match R::Output::deserialize(&members) {
            Ok(output) => (Ok(output), Some(members.into())),
            Err(e) => (Err(garbage(R::OPERATION, response.body(), &e.to_string())), None),
        },
        Ok((members, Some(error))) => (Err(error), Some(members.into())),
        Err(seen) => (Err(seen), None),
    }
}

/// Applies `redact` to the messages in the body of an error response. Its other members may hold items, which are checked.
pub(crate) fn redact_messages(body: &mut Value, redact: &dyn Fn(&str) -> String) {
    match body {
        Value::Array(reasons) => reasons.iter_mut().for_each(|reason| redact_messages(reason, redact)),
        Value::Object(members) => {
            for (name, member) in members {
                match member {
                    Value::String(text) if name.eq_ignore_ascii_case("message") => *text = redact(text),
                    _ => redact_messages(member, redact),
                }
            }
        }
        _ => {}
    }
}

/// The failure for a malformed response.
fn garbage(operation: &str, body: &[u8], why: &str) -> (Seen, Box<Failure>) {
    let message = format!("the response to {operation} is malformed ({why}): {}", beginning(body));
    (Seen::Garbage, Box::new(Failure::new("", message)))
}

/// The members of a response in their documented shapes, and the error that it reports, if any.
fn members(
    response: &Response<Bytes>,
    shapes: &OddShapes,
    operation: &'static str,
    is_verbatim: bool,
) -> Result<(Map<String, Value>, Option<Unsuccessful>), Unsuccessful> {
    let body = response.body();
    let checksum = header(response.headers(), &CHECKSUM).and_then(|value| value.parse::<u32>().ok());
    if checksum.is_some_and(|sent| sent != crc32fast::hash(body)) {
        return Err((Seen::Checksum, Box::new(Failure::new("", ""))));
    }
    let is_good = response.status() == StatusCode::OK;
    let garbage = |why: &str| garbage(operation, body, why);
    if let Some(elsewhere) = redirection(response) {
        return Err(refusal(response.status().as_u16(), Failure::new("", elsewhere)));
    }
    let mut members = match serde_json::from_slice::<Map<String, Value>>(body) {
        Ok(members) => members,
        Err(_)
            if is_good
                && header(response.headers(), &CONTENT_ENCODING).is_some_and(|how| how != "identity") =>
        {
            return Err(garbage("it is compressed, which growler did not request"));
        }
        Err(e) if is_good => return Err(garbage(&e.to_string())),
        Err(_) => {
            let status = response.status().as_u16();
            let name = header(response.headers(), &ERROR_TYPE).map(bare).unwrap_or_default();
            return Err(refusal(status, Failure::new(name, beginning(body))));
        }
    };
    let mut odd =
        if is_verbatim { normalization::mend_json(&mut members) } else { normalization::mend(&mut members) };
    let name = error_name(response.headers(), &members, &mut odd);
    let answer = match name {
        None if is_good && COMPLAINTS.iter().any(|name| members.contains_key(*name)) => {
            return Err(garbage("an error without a name"));
        }
        None if is_good && is_verbatim => Ok((members, None)),
        None if is_good => {
            normalization::complete(operation, &mut members, &mut odd);
            Ok((members, None))
        }
        name => {
            if is_good {
                odd.insert("an error with status 200");
            }
            let status = if is_good { StatusCode::BAD_REQUEST } else { response.status() };
            match failure(name.unwrap_or_default(), &members) {
                Ok(failure) => Ok((members, Some(refusal(status.as_u16(), failure)))),
                Err(e) => Err(garbage(&e.to_string())),
            }
        }
    };
    shapes.note(operation, &odd);
    answer
}

/// The message for a redirect. Requests go only to the endpoints that the user named.
fn redirection(response: &Response<Bytes>) -> Option<String> {
    let location = header(response.headers(), &LOCATION).filter(|_| response.status().is_redirection())?;
    let location = beginning(location.split(['?', '#']).next().unwrap_or_default().as_bytes());
    Some(format!(
        "it redirects to {location}, and growler follows no redirects: use that endpoint if you mean it"
    ))
}

/// What an error means. One without a name is known by its status.
fn refusal(status: u16, mut failure: Failure) -> (Seen, Box<Failure>) {
    let seen = Seen::from_status(status, &failure.error);
    if failure.error.is_empty() {
        failure.error = format!("http-{status}");
    }
    (seen, Box::new(failure))
}

/// The name of the error in a response, if it is one.
fn error_name(headers: &HeaderMap, members: &Map<String, Value>, odd: &mut Odd) -> Option<String> {
    let text = |members: &Map<String, Value>, name: &str| {
        members.get(name).and_then(Value::as_str).map(bare).filter(|name| !name.is_empty()).map(str::to_owned)
    };
    if let Some(name) = text(members, "__type") {
        return Some(name);
    }
    let in_header = header(headers, &ERROR_TYPE).map(bare).filter(|name| !name.is_empty());
    let spelled = || ["__type", "code", "Code"].iter().find_map(|name| text(inside(members), name));
    let name = in_header.map(str::to_owned).or_else(spelled)?;
    odd.insert("an error whose name is not in `__type`");
    Some(name)
}

/// The object with the error's fields: some servers nest them.
fn inside(members: &Map<String, Value>) -> &Map<String, Value> {
    ["Error", "error"].iter().find_map(|name| members.get(*name)?.as_object()).unwrap_or(members)
}

/// An error's name without its namespace, and without the address that may follow.
fn bare(name: &str) -> &str {
    let name = name.split(':').next().unwrap_or_default().trim();
    let name = name.rsplit(['#', '.']).next().unwrap_or_default();
    &name[..name.floor_char_boundary(LONGEST_NAME)]
}

/// The parts of an error's body that count, in the spellings of both of DynamoDB's layers. Some servers send both.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ErrorBody {
    #[serde(rename = "Item")]
    item: Option<Item>,
    #[serde(rename = "CancellationReasons")]
    reasons: Vec<ReasonBody>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ReasonBody {
    code: Option<String>,
    item: Option<Item>,
}

/// The error of this name. An unreadable item makes it malformed, since "no item" would mean something else.
fn failure(name: String, members: &Map<String, Value>) -> Result<Failure, serde_json::Error> {
    let said = COMPLAINTS.iter().find_map(|name| inside(members).get(*name)?.as_str());
    let message = match said {
        Some(said) => cut(said.as_bytes(), SAID),
        // It has neither a name nor a message, so the user must see the body.
        None if name.is_empty() && !members.is_empty() => {
            beginning(Value::Object(members.clone()).to_string().as_bytes())
        }
        None => String::new(),
    };
    let body = ErrorBody::deserialize(members)?;
    let code = |code: Option<String>| code.map_or_else(|| "None".to_owned(), |code| bare(&code).to_owned());
    let read = |reason: ReasonBody| Reason { code: code(reason.code), met: reason.item };
    let reasons = body.reasons.into_iter().take(REASONS).map(read).collect();
    Ok(Failure { error: name, message, item: body.item, reasons })
}

/// The beginning of a body, as text.
fn beginning(body: &[u8]) -> String {
    cut(body, SHOWN)
}

/// So many bytes at most, as text.
fn cut(body: &[u8], most: usize) -> String {
    let shown = String::from_utf8_lossy(&body[..body.len().min(most)]);
    if body.len() > most {
        // The cut may have gone through a letter, or through a credential, whose beginning redaction would not recognise.
        let letters = shown.trim_end_matches(char::REPLACEMENT_CHARACTER);
        let words = letters.trim_end_matches(|c: char| c.is_ascii_alphanumeric());
        return format!("{}…", if words.is_empty() { letters } else { words });
    }
    shown.trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_s_name_is_what_stands_between_its_namespace_and_its_address() {
        for written in [
            "ValidationException",
            "com.amazon.coral.validate#ValidationException",
            "com.amazonaws.dynamodb.v20120810.ValidationException",
            "ValidationException:http://internal.amazon.com/coral/com.amazon.coral.validate/",
        ] {
            assert_eq!(bare(written), "ValidationException", "{written}");
        }
    }

    #[test]
    fn no_cut_leaves_a_part_of_an_echoed_credential() {
        let secrets = [String::from("AKIAIOSFODNN7EXAMPLE")];
        let message = format!("bad: Credential={}/x, Signature={} was sent", secrets[0], "9c".repeat(32));
        for most in 1..message.len() {
            let kept = growler_checker::dynamodb::redaction::redact(&cut(message.as_bytes(), most), &secrets);
            assert!(!kept.contains(['A', '9']), "{kept}");
        }
    }

    #[test]
    fn the_beginning_of_an_answer_is_short_and_ends_with_a_whole_letter() {
        assert_eq!(beginning(b" <html>\n"), "<html>");
        let long = "x".repeat(SHOWN - 1) + "é and more";
        assert_eq!(beginning(long.as_bytes()), "x".repeat(SHOWN - 1) + "…");
    }
}
