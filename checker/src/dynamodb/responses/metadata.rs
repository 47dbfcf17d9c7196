//! Rules of the check `responses` for the description of a stream, and for each record by itself.
//!
//! An `Inspection` holds the API calls of one operation, and collects their violations. A *member* is a field of a response.

use std::collections::BTreeSet;

use serde_json::Value;

use super::attributes;
use crate::anomaly::dynamodb::WRONG_STREAM_METADATA;
use crate::dynamodb::call::Call;
use crate::dynamodb::item::Item;
use crate::dynamodb::rule::Inspection;
use crate::finding::facts::dynamodb::response::ResponseRule as Rule;
use crate::history::elements;

/// The view type of growler's streams.
const VIEW_TYPE: &str = "NEW_AND_OLD_IMAGES";

pub(super) fn inspect_stream(inspection: &mut Inspection<'_>, call: &Call) {
    let stream = &call.response["StreamDescription"];
    expect(inspection, stream, "StreamArn", &call.request["StreamArn"]);
    expect(inspection, stream, "StreamViewType", &VIEW_TYPE.into());
    let mut seen = BTreeSet::new();
    for shard in elements(&stream["Shards"]) {
        let id = &shard["ShardId"];
        if !seen.insert(id.as_str()) {
            inspection.violation(WRONG_STREAM_METADATA, None, Rule::RepeatedShard { shard: id.clone() });
        } else if shard["ParentShardId"] == *id {
            inspection.violation(WRONG_STREAM_METADATA, None, Rule::ShardIsOwnParent { shard: id.clone() });
        }
    }
}

pub(super) fn inspect_records(inspection: &mut Inspection<'_>, call: &Call) {
    for record in elements(&call.response["Records"]) {
        let change = &record["dynamodb"];
        let keys = Item(&change["Keys"]);
        if !keys.is_key() {
            let rule = Rule::MalformedKeys { observed: keys.0.clone() };
            inspection.violation(WRONG_STREAM_METADATA, None, rule);
        }
        for name in ["OldImage", "NewImage"] {
            let Some(image) = change.get(name).map(Item) else { continue };
            if image.0.as_object().is_some_and(serde_json::Map::is_empty) {
                inspection.oddity("an empty `OldImage` or `NewImage` in place of none");
                continue;
            }

            if image.key() != keys.key() {
                let rule = Rule::ImageOfOtherKey { member: name.into(), observed: inspection.key(image) };
                inspection.violation(WRONG_STREAM_METADATA, Some(keys), rule);
            }
            attributes::inspect(inspection, &call.request, image);
        }
        expect(inspection, change, "StreamViewType", &VIEW_TYPE.into());
        let is_positive = |name: &str| change[name].as_f64().is_some_and(|number| number > 0.0);
        let shapes = [
            (record["eventSource"] == "aws:dynamodb", "an `eventSource` other than aws:dynamodb"),
            (record["eventID"].is_string(), "a record without an `eventID`"),
            (record["eventVersion"].is_string(), "a record without an `eventVersion`"),
            (record["awsRegion"].is_string(), "a record without an `awsRegion`"),
            (record["userIdentity"].is_null(), "a `userIdentity` on a record that no expiry caused"),
            (is_positive("SizeBytes"), "a record without `SizeBytes`"),
            (
                is_positive("ApproximateCreationDateTime"),
                "a record without a numeric `ApproximateCreationDateTime`",
            ),
        ];
        shapes.into_iter().filter(|(holds, _)| !holds).for_each(|(_, what)| inspection.oddity(what));
    }
}

/// Reports `wrong-stream-metadata` if the member `name` of `object` differs from `expected`. A missing member is only noted.
fn expect(inspection: &mut Inspection<'_>, object: &Value, name: &str, expected: &Value) {
    match object.get(name) {
        None => inspection.oddity("no `StreamArn` or `StreamViewType`"),
        Some(found) if found != expected => {
            let rule = Rule::WrongMember {
                member: name.into(),
                expected: expected.clone(),
                observed: found.clone(),
            };
            inspection.violation(WRONG_STREAM_METADATA, None, rule);
        }
        Some(_) => {}
    }
}
