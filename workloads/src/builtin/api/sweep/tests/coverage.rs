//! What the sweep covers of the grammar, and of the API's service model.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use growler_checker::api::{Database, Feature, Features, Invalid, Request};
use serde_json::Value;

use super::super::cases;
use crate::builtin::api::placement::needs_empty_tables;
use crate::builtin::api::{hazard, random, tables};

type Pairs = BTreeSet<(Feature, Feature)>;

/// The single requests among which `PIN_CASES=1` chooses.
const CANDIDATES: u32 = 250_000;
/// Random cases whose pairs must all be in the sweep. The pinned requests were drawn apart from them.
const SAMPLE: u32 = 1_500;

fn database() -> Database {
    let mut database = Database::default();
    tables::schemas().iter().for_each(|schema| database.create(schema));
    database
}

fn pairs(features: Features) -> Pairs {
    let mut pairs = Pairs::new();
    for one in features.iter() {
        pairs.extend(features.iter().filter(|other| one <= *other).map(|other| (one, other)));
    }
    pairs
}

/// An invalid request tests none of its features, and a hazard does not run everywhere.
fn pairs_of_valid<'a>(requests: impl Iterator<Item = &'a Request>) -> Pairs {
    let database = database();
    let valid =
        requests.filter(|request| database.invalidity(request).is_none() && !hazard::may_crash(request));
    BTreeSet::from_iter(valid.map(Features::of)).into_iter().flat_map(pairs).collect()
}

/// A greedy set cover. It prefers few steps, and above all few features, since a defect in one hides the others.
fn pin(covered: &Pairs) {
    let mut candidates = BTreeMap::new();
    for number in 0..CANDIDATES {
        let Some(case) = random::single_request(number) else { continue };
        let features = Features::of(&case.tested);
        let mut sweep = super::super::Sweep::default();
        sweep.add(String::new(), case.steps);
        let Some(case) = sweep.cases.pop() else { continue };

        let steps = case.steps.len() + if needs_empty_tables(&case) { 4 } else { 1 };
        let cost = steps * features.iter().count().pow(3);
        let known = candidates.entry(features).or_insert((cost, number));
        *known = (*known).min((cost, number));
    }

    let mut left: Vec<_> =
        candidates.into_iter().map(|(features, chosen)| (&pairs(features) - covered, chosen)).collect();
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/src/builtin/api/sweep/generated.txt");
    let mut text = std::fs::read_to_string(file).unwrap();
    for count in 1.. {
        left.retain(|(new, _)| !new.is_empty());
        let Some((new, (_, number))) =
            left.iter().max_by_key(|(new, (cost, _))| 1_000_000 * new.len() / cost).cloned()
        else {
            break;
        };
        write!(text, "{number}{}", if count % 16 == 0 { "\n" } else { " " }).unwrap();
        left.iter_mut().for_each(|(others, _)| others.retain(|pair| !new.contains(pair)));
    }
    std::fs::write(file, text.trim_end().to_owned() + "\n").unwrap();
}

#[test]
fn each_pair_of_features_is_in_the_sweep() {
    let covered = pairs_of_valid(cases().iter().flat_map(|case| &case.steps));
    let sample: Vec<_> = (0..SAMPLE).map(random::case).collect();
    let drawn = pairs_of_valid(sample.iter().flat_map(|case| &case.steps));
    assert!(drawn.len() > 2_000, "{}", drawn.len());

    let missing = &drawn - &covered;
    if !missing.is_empty() && std::env::var_os("PIN_CASES").is_some() {
        pin(&covered);
    }
    assert!(missing.is_empty(), "PIN_CASES=1 adds cases for these {} pairs: {missing:?}", missing.len());
}

const CONDITIONAL: &str = "ConditionExpression ExpressionAttributeNames ExpressionAttributeValues ReturnValuesOnConditionCheckFailure";
const WRITE: &str =
    "TableName Expected ConditionalOperator ReturnValues ReturnConsumedCapacity ReturnItemCollectionMetrics";
const PROJECTED: &str = "AttributesToGet ProjectionExpression ExpressionAttributeNames ConsistentRead";
const SEARCH: &str = "TableName IndexName Select Limit ConditionalOperator ExclusiveStartKey ReturnConsumedCapacity \
                      FilterExpression ExpressionAttributeValues";

/// The parameters of the data plane in the service model of version 2012-08-10: those of each operation, and of its members.
const PARAMETERS: [(&str, &[&str]); 21] = [
    ("PutItem", &["Item", WRITE, CONDITIONAL]),
    ("UpdateItem", &["Key AttributeUpdates UpdateExpression", WRITE, CONDITIONAL]),
    ("DeleteItem", &["Key", WRITE, CONDITIONAL]),
    ("GetItem", &["TableName Key ReturnConsumedCapacity", PROJECTED]),
    ("Query", &["KeyConditions KeyConditionExpression QueryFilter ScanIndexForward", SEARCH, PROJECTED]),
    ("Scan", &["ScanFilter Segment TotalSegments", SEARCH, PROJECTED]),
    (
        "BatchWriteItem",
        &["RequestItems ReturnConsumedCapacity ReturnItemCollectionMetrics PutRequest DeleteRequest"],
    ),
    ("BatchGetItem", &["RequestItems ReturnConsumedCapacity Keys", PROJECTED]),
    (
        "TransactWriteItems",
        &["TransactItems ReturnConsumedCapacity ReturnItemCollectionMetrics ClientRequestToken"],
    ),
    ("Put", &["TableName Item", CONDITIONAL]),
    ("Update", &["TableName Key UpdateExpression", CONDITIONAL]),
    ("Delete", &["TableName Key", CONDITIONAL]),
    ("ConditionCheck", &["TableName Key", CONDITIONAL]),
    ("TransactGetItems", &["TransactItems ReturnConsumedCapacity"]),
    ("Get", &["TableName Key ProjectionExpression ExpressionAttributeNames"]),
    (
        "ExecuteStatement",
        &[
            "Statement Parameters ConsistentRead NextToken Limit ReturnConsumedCapacity ReturnValuesOnConditionCheckFailure",
        ],
    ),
    ("BatchExecuteStatement", &["Statements ReturnConsumedCapacity"]),
    ("Statements", &["Statement Parameters ConsistentRead ReturnValuesOnConditionCheckFailure"]),
    ("ExecuteTransaction", &["TransactStatements ClientRequestToken ReturnConsumedCapacity"]),
    ("TransactStatements", &["Statement Parameters ReturnValuesOnConditionCheckFailure"]),
    ("legacy", &["Value Exists ComparisonOperator AttributeValueList Action"]),
];

/// What no valid request has in its first body. The manual lists those that are never sent.
const NOT_VALID: [&str; 6] = [
    // The client adds these: a fresh token, and the cursor of the page before.
    "ExecuteTransaction.ClientRequestToken",
    "ExecuteStatement.NextToken",
    "Scan.ExclusiveStartKey",
    "ExecuteStatement.ReturnValuesOnConditionCheckFailure",
    "Statements.ReturnValuesOnConditionCheckFailure",
    "TransactStatements.ReturnValuesOnConditionCheckFailure",
];

/// The parameters that no mistake spoils, each with the reason for which the model rejects some value of it.
const INVALID: [(&str, Invalid); 13] = [
    ("TableName", Invalid::Table),
    ("IndexName", Invalid::Index),
    ("Key", Invalid::Key),
    ("Keys", Invalid::Key),
    ("Item", Invalid::Number),
    ("PutRequest", Invalid::Key),
    ("DeleteRequest", Invalid::Key),
    ("Limit", Invalid::Limit),
    ("ConsistentRead", Invalid::ConsistentGlobalRead),
    ("KeyConditions", Invalid::KeyCondition),
    ("AttributeValueList", Invalid::LiteralType),
    ("RequestItems", Invalid::MemberCount),
    ("TransactItems", Invalid::MemberCount),
];

/// What is never invalid. A Boolean has no wrong value, and the manual lists the cursors.
const NOT_INVALID: [&str; 3] = ["ScanIndexForward", "ExclusiveStartKey", "NextToken"];

/// Adds `OWNER.PARAMETER` for each key of a body.
fn collect(owner: &str, body: &Value, found: &mut BTreeSet<String>) {
    body.as_array().into_iter().flatten().for_each(|member| collect(owner, member, found));
    for (name, value) in body.as_object().into_iter().flatten() {
        found.insert(format!("{owner}.{name}"));
        let is_legacy = ["Expected", "AttributeUpdates", "KeyConditions"].contains(&name.as_str());
        let inner = PARAMETERS.iter().map(|(known, _)| *known).find(|known| known == name);
        collect(if is_legacy { "legacy" } else { inner.unwrap_or(owner) }, value, found);
    }
}

fn all_parameters() -> impl Iterator<Item = (&'static str, &'static str)> {
    PARAMETERS
        .iter()
        .flat_map(|(owner, lists)| lists.iter().flat_map(|list| list.split(' ')).map(|name| (*owner, name)))
}

#[test]
fn each_parameter_is_sent_in_a_valid_request_or_listed() {
    let database = database();
    let mut sent = BTreeSet::new();
    for request in
        cases().iter().flat_map(|case| &case.steps).filter(|step| database.invalidity(step).is_none())
    {
        collect(request.operation(), &request.body(), &mut sent);
    }

    let all = all_parameters().map(|(owner, name)| format!("{owner}.{name}"));
    let unsent: BTreeSet<_> = all.filter(|parameter| !sent.contains(parameter)).collect();
    assert_eq!(unsent, NOT_VALID.map(str::to_owned).into());
}

#[test]
fn each_parameter_is_sent_with_an_invalid_value_or_listed() {
    let database = database();
    let mut spoiled = BTreeSet::new();
    for request in cases().iter().flat_map(|case| &case.steps) {
        let Some(reason) = database.invalidity(request) else { continue };
        let mut sent = BTreeSet::new();
        match request.mistake {
            Some(mistake) => {
                collect("", &serde_json::json!({mistake.parameter(): mistake.value()}), &mut sent);
            }
            None => collect("", &request.body(), &mut sent),
        }

        let names = sent.iter().filter_map(|parameter| parameter.split('.').nth(1));
        let wrong = names.filter(|name| request.mistake.is_some() || INVALID.contains(&(name, reason)));
        spoiled.extend(wrong.map(str::to_owned));
    }

    let never: BTreeSet<_> =
        all_parameters().map(|(_, name)| name).filter(|name| !spoiled.contains(*name)).collect();
    assert_eq!(never, NOT_INVALID.into());
}
