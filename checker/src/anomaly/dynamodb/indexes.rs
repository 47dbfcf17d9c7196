//! Anomalies of secondary indexes.

use crate::anomaly::descriptor::anomalies;
use crate::anomaly::expected;

const ONE_ENTRY_PER_ITEM: &str = "An index has one current entry for each item that has its key attributes, and no \
    others. A strongly consistent read of a local index shows this at once; a global index converges to it.";

anomalies! {
    INDEX_VIOLATED = "index-violated",
        about: "a secondary index contradicts its table",
        parent: None, severity: Inconsistent, cause: Inferred(Indexes), outdated: false,
        script: Replay, expected: None;
    MISSING_INDEX_ENTRY = "missing-index-entry",
        about: "an index lacks the entry of an item in the table",
        parent: Some(INDEX_VIOLATED), severity: Inconsistent, cause: Inferred(Indexes), outdated: false,
        script: Replay, expected: Some(ONE_ENTRY_PER_ITEM);
    ORPHANED_INDEX_ENTRY = "orphaned-index-entry",
        about: "an index keeps an entry after its item was deleted or changed its index key",
        parent: Some(INDEX_VIOLATED), severity: Inconsistent, cause: Inferred(Indexes), outdated: false,
        script: Replay,
        expected: Some(ONE_ENTRY_PER_ITEM);
    STALE_INDEX_ENTRY = "stale-index-entry",
        about: "an index entry holds a value that was overwritten",
        parent: Some(INDEX_VIOLATED), severity: Inconsistent, cause: Inferred(Indexes), outdated: false,
        script: Replay, expected: Some(ONE_ENTRY_PER_ITEM);
    PHANTOM_INDEX_ENTRY = "phantom-index-entry",
        about: "an index entry holds what no write gave the item",
        parent: Some(INDEX_VIOLATED), severity: Inconsistent, cause: Inferred(Indexes), outdated: false,
        script: Replay,
        expected: Some(expected::ONLY_WRITTEN_VALUES);
    VANISHED_INDEX_ENTRY = "vanished-index-entry",
        about: "an item vanished from a local index while its index key changed: a single page has it at neither key \
            (a warning, unless --strict-indexes is given)",
        parent: Some(INDEX_VIOLATED), severity: Inconsistent, cause: Certain(Indexes), outdated: false,
        script: Permitted,
        expected: Some("With --strict-indexes, an item stays visible while its index key changes. AWS does not \
            document this.");
}
