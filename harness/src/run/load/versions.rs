//! Copies a store's version metadata from a response into the history.

use growler_checker::history::{Extra, Timestamp};
use growler_workloads::dynamodb::Versioning;

/// Copies the version, vector clock, timestamp and sibling count. The context token is left out, since only the client needs it.
pub(super) fn record_versions(extra: &mut Extra, versioning: Versioning) {
    extra.version = Some(versioning.version.into());
    extra.context = versioning.clock.map(|clock| clock.into_iter().collect());
    extra.timestamp = versioning.timestamp.map(|(ns, node)| Timestamp::new(ns, node));
    extra.siblings = versioning.siblings.filter(|count| *count > 1);
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Event, EventType, Process};

    use super::*;

    #[test]
    fn what_a_store_says_of_its_versions_stands_in_the_history() {
        let mut versioning = Versioning {
            version: "n1/3:5".into(),
            token: Some("AgRu".into()),
            clock: Some([("n1/3".to_owned(), 5)].into()),
            timestamp: Some((70, "n1".into())),
            siblings: Some(1),
        };
        let recorded = |versioning: &Versioning| {
            let mut event = Event::new(Process::Client(1), EventType::Ok, "read", 4.into());
            record_versions(event.extra_mut(), versioning.clone());
            serde_json::to_string(&event).unwrap()
        };
        let line = recorded(&versioning);
        assert!(
            line.ends_with(r#""value":4,"version":"n1/3:5","context":{"n1/3":5},"timestamp":[70,"n1"]}"#),
            "{line}"
        );
        versioning.siblings = Some(2);
        assert!(recorded(&versioning).ends_with(r#""timestamp":[70,"n1"],"siblings":2}"#));
    }
}
