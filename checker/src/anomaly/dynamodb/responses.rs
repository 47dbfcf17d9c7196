//! Anomalies of single responses, and of the pages of a Query or Scan.

use crate::anomaly::descriptor::anomalies;
use crate::anomaly::{NONLINEARIZABLE, PHANTOM_VALUE, expected};

const EACH_ITEM_ONCE: &str =
    "Following LastEvaluatedKey to the end returns each matching item exactly once, if it exists throughout.";
const METADATA_NOT_CHECKED: &str =
    "scripts check a stream's records but not its metadata; the response itself shows the defect";

anomalies! {
    INVALID_RESPONSE = "invalid-response",
        about: "a response breaks a rule that AWS documents for its API call",
        parent: None, severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: Replay, expected: None;
    WRONG_KEY = "wrong-key",
        about: "a response holds an item with another key than the one requested",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Response, outdated: false,
        script: Replay, expected: Some(expected::REQUESTED_ITEM);
    WRONG_ATTRIBUTES = "wrong-attributes",
        about: "an item has the wrong attributes: one that was never written or not projected, one too few, or one \
            of another type",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: Replay, expected: Some(expected::REQUESTED_ITEM);
    WRONG_RETURN_VALUES = "wrong-return-values",
        about: "a write returned other attributes than ReturnValues asks for",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(ReturnValues), outdated: false,
        script: Replay, expected: Some(expected::CURRENT_IMAGES);
    WRONG_BATCH_RESULT = "wrong-batch-result",
        about: "a batch response does not match its request: it names a key twice, or an item or table that was not \
            requested",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Response, outdated: false,
        script: Replay, expected: Some(expected::COMPLETE_BATCHES);
    WRONG_TRANSACTION_RESULT = "wrong-transaction-result",
        about: "a transaction's responses or cancellation reasons do not match its items",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: Replay,
        expected: Some("Responses and CancellationReasons have one entry for each action of the transaction, in the \
            order of the request.");
    WRONG_ERROR = "wrong-error",
        about: "a request was rejected with an error that cannot apply to it",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: Replay,
        expected: Some("An error describes the request: only a request with a condition can fail that condition.");
    ITEM_NOT_CREATED = "item-not-created",
        about: "UpdateItem did not create an item that was absent",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: Replay,
        expected: Some("UpdateItem adds a new item to the table if none has the key.");
    WRONG_STREAM_METADATA = "wrong-stream-metadata",
        about: "a stream or record is described wrongly: its keys, view type, shards, sequence number or event id",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: Unsupported(METADATA_NOT_CHECKED),
        expected: Some("A stream's responses describe the requested stream, and sequence numbers increase within a \
            shard.");
    PHANTOM_ITEM = "phantom-item",
        about: "a Query or Scan returned an item whose key was never written",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Response, outdated: false,
        script: Replay, expected: Some(expected::ONLY_WRITTEN_VALUES);
    ITEM_OUTSIDE_QUERY = "item-outside-query",
        about: "a page holds an item that fails the key condition or the filter",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Response, outdated: false,
        script: Replay,
        expected: Some("A page holds only items that match the key condition, the filter and the segment.");
    PAGE_OUT_OF_ORDER = "page-out-of-order",
        about: "a Query returned items out of sort key order",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: DeleteCursor,
        expected: Some("A Query returns items after ExclusiveStartKey in sort key order, descending if \
            ScanIndexForward is false.");
    PAGE_OVER_LIMIT = "page-over-limit",
        about: "a page evaluated more items than its Limit",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: Replay, expected: Some("A page holds at most Limit items.");
    WRONG_COUNT = "wrong-count",
        about: "Count or ScannedCount contradicts the items of a page",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: Replay,
        expected: Some("Count is the number of items returned. ScannedCount is the number evaluated before the \
            filter.");
    WRONG_CURSOR = "wrong-cursor",
        about: "LastEvaluatedKey is not the key at which the page stopped",
        parent: Some(INVALID_RESPONSE), severity: Inconsistent, cause: Certain(Responses), outdated: false,
        script: Replay,
        expected: Some("LastEvaluatedKey is the key of the item at which the page stopped.");
    REPEATED_ITEM = "repeated-item",
        about: "a Query or Scan returned the same item more than once",
        parent: Some(PHANTOM_VALUE), severity: Inconsistent, cause: Response, outdated: false,
        script: DeleteCursor, expected: Some(EACH_ITEM_ONCE);
    SKIPPED_ITEM = "skipped-item",
        about: "a strongly consistent Query or Scan omitted an item that existed",
        parent: Some(NONLINEARIZABLE), severity: Inconsistent, cause: Inferred(Pagination), outdated: true,
        script: DeleteCursor, expected: Some(EACH_ITEM_ONCE);
}
