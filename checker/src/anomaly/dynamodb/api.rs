//! Differences from the reference model of DynamoDB, with one client.

use crate::anomaly::descriptor::anomalies;

const AS_DOCUMENTED: &str = "Each request has the effect and the response that DynamoDB's documentation specifies.";

anomalies! {
    API_MISMATCH = "api-mismatch",
        about: "a response differs from DynamoDB's, although only one client used the table",
        parent: None, severity: Inconsistent, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some(AS_DOCUMENTED);
    WRONG_ITEM = "wrong-item",
        about: "an item is not what the writes before the read specify",
        parent: Some(API_MISMATCH), severity: Corrupt, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some(AS_DOCUMENTED);
    ATTRIBUTE_NOT_REMOVED = "attribute-not-removed",
        about: "an item still had an attribute after its REMOVE was acknowledged",
        parent: Some(WRONG_ITEM), severity: Corrupt, cause: Certain(Requests), outdated: false,
        script: Unsupported("a probe found it; the workload `api` finds the same defect, with a script"),
        expected: Some("REMOVE deletes the attribute from the item.");
    REJECTED_REQUEST_APPLIED = "rejected-request-applied",
        about: "an item changed after a request that was rejected, or that only checked it",
        parent: Some(API_MISMATCH), severity: Corrupt, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some("A request that is rejected changes nothing.");
    INVALID_WRITE_DESTROYED_DATA = "invalid-write-destroyed-data",
        about: "a write that DynamoDB rejects was accepted, and data that it did not ask to replace is gone",
        parent: Some(API_MISMATCH), severity: Corrupt, cause: Inferred(Requests), outdated: false,
        script: Replay,
        expected: Some("An invalid write is rejected, and changes nothing.");

    WRONG_CONDITION_RESULT = "wrong-condition-result",
        about: "a write succeeded although its condition was false, or failed although it was true",
        parent: Some(API_MISMATCH), severity: Corrupt, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some("A conditional write succeeds exactly if its condition holds.");
    WRONG_WRITE_RESULT = "wrong-write-result",
        about: "a write returned wrong attributes, or wrong results for its members",
        parent: Some(API_MISMATCH), severity: Inconsistent, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some(AS_DOCUMENTED);
    WRONG_READ_RESULT = "wrong-read-result",
        about: "a read returned wrong items, attributes, order or counts",
        parent: Some(API_MISMATCH), severity: Inconsistent, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some(AS_DOCUMENTED);
    WRONG_INDEX_ENTRY = "wrong-index-entry",
        about: "a global index is wrong: an entry is no projection of any version of its item, or is out of date after \
            --max-lag",
        parent: Some(API_MISMATCH), severity: Inconsistent, cause: Inferred(Requests), outdated: false,
        script: Replay,
        expected: Some("A global index comes to hold the projected attributes of each item that has its keys.");
    WRONG_STREAM_CONTENT = "wrong-stream-content",
        about: "a stream record is missing, repeated, out of order or wrong",
        parent: Some(API_MISMATCH), severity: Inconsistent, cause: Inferred(Requests), outdated: false,
        script: Replay,
        expected: Some("A stream has one record for each change, in order for each item, from where its iterator \
            starts.");
    MISSING_TABLE = "missing-table",
        about: "a table that was created and active was not found",
        parent: Some(API_MISMATCH), severity: Lost, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some("A table exists until it is deleted.");
    SERVER_CRASH = "server-crash",
        about: "the server went away during a request, while no other request or fault was active",
        parent: Some(API_MISMATCH), severity: Lost, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some("No request stops the server.");
    INVALID_REQUEST_ACCEPTED = "invalid-request-accepted",
        about: "a request that DynamoDB rejects was accepted; a violation only of dynamodb-exact",
        parent: Some(API_MISMATCH), severity: Nonconforming, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some(AS_DOCUMENTED);
    VALID_REQUEST_REJECTED = "valid-request-rejected",
        about: "a valid request was rejected, or an option of it ignored; a violation only of dynamodb-exact",
        parent: Some(API_MISMATCH), severity: Rejected, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some(AS_DOCUMENTED);
    WRONG_RESPONSE_SHAPE = "wrong-response-shape",
        about: "a response has the right data, but differs in an empty map or in where a page ends; a violation only of \
            dynamodb-exact",
        parent: Some(API_MISMATCH), severity: Nonconforming, cause: Inferred(Requests), outdated: false,
        script: Replay,
        expected: Some(AS_DOCUMENTED);

    WRONG_ERROR_TYPE = "wrong-error-type",
        about: "a request was rejected with another error than DynamoDB's; a violation only of dynamodb-exact",
        parent: Some(API_MISMATCH), severity: Nonconforming, cause: Inferred(Requests), outdated: false,
        script: Replay, expected: Some(AS_DOCUMENTED);
}
