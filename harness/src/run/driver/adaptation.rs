//! Reports the harmless deviations from DynamoDB's response format that growler tolerated.

use std::collections::BTreeMap;

use growler_workloads::dynamodb::ShapeCounts;

/// A note on the responses that differed harmlessly from DynamoDB's, if any did.
pub(crate) fn odd_shapes(counts: &ShapeCounts) -> Option<String> {
    let mut by_shape: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for ((operation, what), count) in counts {
        by_shape.entry(what).or_default().push(format!("{count} × {operation}"));
    }
    let parts: Vec<_> =
        by_shape.iter().map(|(what, operations)| format!("{what} ({})", operations.join(", "))).collect();
    (!parts.is_empty())
        .then(|| format!("nonstandard but harmless responses were accepted: {}", parts.join("; ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn odd_shapes_are_reported_once_each_with_who_answered_so() {
        assert_eq!(odd_shapes(&ShapeCounts::new()), None);
        let counts = ShapeCounts::from([
            (("DeleteItem", "no item"), 2),
            (("GetItem", "a number"), 1),
            (("PutItem", "no item"), 30),
        ]);
        let note = odd_shapes(&counts).unwrap();
        assert!(note.ends_with(": a number (1 × GetItem); no item (2 × DeleteItem, 30 × PutItem)"), "{note}");
    }
}
