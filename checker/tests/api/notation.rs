//! A short notation for requests and responses, and the histories that it stands for.
//!
//! A step is `REQUEST => RESPONSE`. Values are plain JSON, unless they name their type, as `{"SS": ["x"]}` does. `"$a.b[0]"` is
//! a path. A key is the number `sk`, and an item with `sk` is in the partition `p`.

use growler_checker::api::Request;
use growler_checker::history::{Event, Names};
use serde_json::{Value, json};

pub(super) fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

fn each(list: &Value, expand: fn(&Value) -> Value) -> Value {
    list.as_array().unwrap().iter().map(expand).collect()
}

fn members(plain: &Value) -> Value {
    plain.as_object().unwrap().iter().map(|(name, member)| (name.clone(), value(member))).collect()
}

fn value(plain: &Value) -> Value {
    match plain {
        Value::Null => json!({"NULL": true}),
        Value::Bool(_) => json!({"BOOL": plain}),
        Value::Number(number) => json!({"N": number.to_string()}),
        Value::String(_) => json!({"S": plain}),
        Value::Array(_) => json!({"L": each(plain, value)}),
        _ if ["N", "B", "SS", "NS"].iter().any(|kind| plain.get(kind).is_some()) => plain.clone(),
        Value::Object(_) => json!({"M": members(plain)}),
    }
}

/// An item, a key or a list of them.
fn item(plain: &Value) -> Value {
    match plain {
        Value::Null => Value::Null,
        Value::Number(_) => item(&json!({"sk": plain})),
        Value::Array(_) => each(plain, item),
        _ => {
            let mut item = members(plain);
            if plain.get("sk").is_some() {
                item["pk"] = json!({"S": "p"});
            }
            item
        }
    }
}

fn path(text: &Value) -> Value {
    let segments = text.as_str().unwrap().split(['$', '.', '[', ']']).filter(|segment| !segment.is_empty());
    segments.map(|segment| segment.parse::<u64>().map_or_else(|_| json!(segment), Value::from)).collect()
}

fn operand(short: &Value) -> Value {
    let function = short.as_object().and_then(|object| object.iter().next());
    match function.map(|(name, argument)| (name.as_str(), argument)) {
        Some(("size", argument)) => json!({"size": path(argument)}),
        Some(("if_not_exists", pair)) => json!({"if_not_exists": [path(&pair[0]), operand(&pair[1])]}),
        Some((name @ ("plus" | "minus" | "list_append"), pair)) => json!({name: each(pair, operand)}),
        _ if short.as_str().is_some_and(|text| text.starts_with('$')) => json!({"path": path(short)}),
        _ => json!({"value": value(short)}),
    }
}

fn condition(short: &Value) -> Value {
    let (name, rest) = (short[0].as_str().unwrap(), json!(short.as_array().unwrap()[1..]));
    let arguments = match name {
        "and" | "or" => each(&rest, condition),
        "not" => condition(&rest[0]),
        "exists" | "not_exists" => path(&rest[0]),
        "type" => json!([path(&rest[0]), rest[1]]),
        "begins_with" | "contains" => json!([path(&rest[0]), operand(&rest[1])]),
        "between" => each(&rest, operand),
        "in" => json!([operand(&rest[0]), each(&json!(rest.as_array().unwrap()[1..]), operand)]),
        _ => return json!({"compare": [operand(&rest[0]), name, operand(&rest[1])]}),
    };
    json!({name: arguments})
}

fn action(short: &Value) -> Value {
    let (name, target) = (short[0].as_str().unwrap(), path(&short[1]));
    match name {
        "remove" => json!({name: target}),
        "set" => json!({name: [target, operand(&short[2])]}),
        _ => json!({name: [target, value(&short[2])]}),
    }
}

/// The fields of a call on one table. Those without a short form are kept.
fn fields(short: &Value) -> Value {
    let mut fields = json!({"table": "t"});
    for (name, given) in short.as_object().unwrap() {
        match name.as_str() {
            "put" => {
                let mut attributes = given.clone();
                let sort_key = attributes.as_object_mut().unwrap().remove("sk");
                fields["key"] = item(&json!({"sk": sort_key}));
                fields["change"] = json!({"put": item(&attributes)});
            }
            "delete" | "check" => (fields["key"], fields["change"]) = (item(given), json!(name)),
            "get" | "update" => fields["key"] = item(given),
            "do" => fields["change"] = json!({"update": each(given, action)}),
            "search" => fields["key"] = each(given, condition),
            "if" => fields["condition"] = condition(given),
            "filter" => fields[name] = condition(given),
            "projection" => fields[name] = each(given, path),
            "start" => fields[name] = item(given),
            _ => fields[name] = given.clone(),
        }
    }
    fields
}

pub(super) fn request(short: &Value) -> Request {
    let has = |name: &&str| short.get(name).is_some();
    let call = match ["batch_write", "batch_get", "transact_write", "transact_get"].into_iter().find(has) {
        Some(name) => json!({name: each(&short[name], fields)}),
        None => {
            let name = ["get", "search", "poll"].into_iter().find(has).unwrap_or("write");
            json!({name: fields(short)})
        }
    };
    let mut request = short.clone();
    request["call"] = call;
    serde_json::from_value(request).unwrap_or_else(|error| panic!("{error}: {short}"))
}

/// `[sequence number, old image, new image]`, and then the iterator's type if it is the first record from it.
fn record(short: &Value) -> Value {
    let (name, image) = match (&short[1], &short[2]) {
        (old, new) if old.get("sk").is_none() => ("INSERT", new),
        (old, Value::Null) => ("REMOVE", old),
        (old, _) => ("MODIFY", old),
    };
    json!({"Shard": "s", "SequenceNumber": short[0].to_string(), "EventName": name, "Keys": item(&image["sk"]),
        "OldImage": item(&short[1]), "NewImage": item(&short[2]), "Iterator": short[3]})
}

fn response(short: &Value) -> Value {
    let field = |(name, given): (&String, &Value)| match name.as_str() {
        "Item" | "Items" | "Attributes" | "Keys" | "Snapshots" => (name.clone(), item(given)),
        "Records" => (name.clone(), each(given, record)),
        _ => (name.clone(), response(given)),
    };
    match short {
        Value::Object(object) => object.iter().map(field).collect(),
        Value::Array(_) => each(short, response),
        _ => short.clone(),
    }
}

/// The function of a step, and the type and value of its two events.
pub(super) fn operation(step: &str) -> (&'static str, [(&'static str, Value); 2]) {
    let (short, result) = step.split_once(" => ").unwrap_or_else(|| panic!("no step: {step}"));
    let short = parse(short);
    let completion = match result {
        "ok" => ("ok", json!({})),
        "false" => ("ok", json!({"Error": "ConditionalCheckFailedException"})),
        "invalid" => ("ok", json!({"Error": "ValidationException"})),
        "fail" => ("fail", Value::Null),
        "info" => ("info", Value::Null),
        _ => {
            let mut response = response(&parse(result));
            if let Some(pages) = response.as_object_mut().unwrap().remove("Pages") {
                response["Reads"] = json!([{"Pages": pages}]);
            }
            ("ok", response)
        }
    };
    let request = request(&short);
    (request.operation(), [("invoke", json!({"request": request, "trial": short["trial"]})), completion])
}

/// A history in which the table `t` is created, and then these events follow: process, type, function and value.
pub(super) fn history(
    events: impl IntoIterator<Item = (usize, &'static str, &'static str, Value)>,
) -> Vec<Event> {
    let attribute = |name: &str, kind: &str| json!({"name": name, "type": kind});
    let key = |sort: &str| json!({"partition": attribute("pk", "S"), "sort": attribute(sort, "N")});
    let global = json!({"name": "global", "is_global": true, "key": {"partition": attribute("g", "S")},
        "projection": {"INCLUDE": ["a"]}});
    let local = json!({"name": "local", "is_global": false, "key": key("x"), "projection": "KEYS_ONLY"});
    let mut composite = json!({"name": "composite", "is_global": true, "key": key("r"), "projection": "ALL"});
    composite["key"]["partition_rest"] = json!([attribute("h", "N")]);
    composite["key"]["sort_rest"] = json!([attribute("t", "N")]);
    let table = json!({"name": "t", "key": key("sk"), "indexes": [global, local, composite], "stream": "NEW_AND_OLD_IMAGES"});
    let creation = [("invoke", json!({"request": {"call": {"create_table": table}}})), ("ok", json!({}))];
    let all = creation.into_iter().map(|(kind, value)| (0, kind, "CreateTable", value)).chain(events);
    let mut names = Names::default();
    all.enumerate()
        .map(|(index, (process, kind, f, value))| {
            let line = json!({"index": index, "time": index, "process": process, "type": kind, "f": f, "value": value});
            names.event(line.to_string().as_bytes()).unwrap()
        })
        .collect()
}

/// The history of one client. Step n, counted from 1, has the index 2 n.
pub(super) fn sequential(steps: &[&str]) -> Vec<Event> {
    history(steps.iter().enumerate().flat_map(|(process, step)| {
        let (f, events) = operation(step);
        events.map(|(kind, value)| (process, kind, f, value))
    }))
}
