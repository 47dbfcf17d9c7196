//! Optional request shapes. One that the server rejects is left out, and the rest is still tested.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::finding::{Note, NoteKind};

use crate::dynamodb::{Answer, Client};
use crate::set_up::error::{PrepareError, rejects_shape};
use crate::set_up::retry::Retrier;

/// A request shape that a workload can do without.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Feature {
    DescendingQuery,
    Projection,
    ParallelScan,
    ScanFilter,
    OldImages,
    FailureImages,
    LocalIndex,
    GlobalIndex,
    AddedIndex,
    IndexScan,
    IndexRange,
    LargePages,
    Remove,
    Call(&'static str),
}

impl Feature {
    /// Baselines store it, so it must not change.
    fn name(self) -> &'static str {
        match self {
            Self::DescendingQuery => "descending queries",
            Self::Projection => "ProjectionExpression",
            Self::ParallelScan => "parallel scans",
            Self::ScanFilter => "FilterExpression",
            Self::OldImages => "ReturnValues ALL_OLD",
            Self::FailureImages => "ReturnValuesOnConditionCheckFailure",
            Self::LocalIndex => "local secondary indexes",
            Self::GlobalIndex => "global secondary indexes",
            Self::AddedIndex => "a global index that is added under load",
            Self::IndexScan => "Scan on an index",
            Self::IndexRange => "sort key conditions on an index",
            Self::LargePages => "pages cut at 1 MB",
            Self::Remove => "REMOVE in an update expression",
            Self::Call(api) => api,
        }
    }

    /// Whether only the server can cause it to be left out. A short run adds no index, and large pages may time out.
    fn depends_only_on_server(self) -> bool {
        !matches!(self, Self::AddedIndex | Self::LargePages)
    }
}

/// Whether the server has each feature that was probed, by the feature's name.
pub(crate) type FeatureSupport = BTreeMap<String, bool>;

/// What the probes found.
#[derive(Debug, Clone, Default)]
pub(crate) struct Features {
    /// Each with the reason.
    left_out: BTreeMap<Feature, String>,
    probed: BTreeSet<Feature>,
}

impl Features {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        !self.left_out.contains_key(&feature)
    }

    /// Records the result of a probe. The feature is left out if there is a reason to.
    pub(crate) fn record(&mut self, feature: Feature, reason: Option<String>) {
        self.probed.insert(feature);
        self.left_out.extend(reason.map(|reason| (feature, reason)));
    }

    /// One note for each that is left out.
    pub(crate) fn notes(&self) -> Vec<Note> {
        self.left_out
            .iter()
            .map(|(feature, reason)| Note::new(NoteKind::NotTested, format!("{} ({reason})", feature.name())))
            .collect()
    }

    pub(crate) fn support(&self) -> FeatureSupport {
        let certain = self.probed.iter().filter(|feature| feature.depends_only_on_server());
        certain.map(|feature| (feature.name().to_owned(), self.has(*feature))).collect()
    }
}

/// Repeats an idempotent request until it succeeds or is rejected, and returns the rejection.
///
/// # Errors
/// When the server does neither in time, or denies access.
pub(crate) async fn rejection<T, F: Future<Output = Answer<T>>>(
    client: &Client,
    workload: &'static str,
    feature: Feature,
    send: impl Fn() -> F,
) -> Result<Option<String>, PrepareError> {
    let retrier = Retrier::new(client, workload);
    loop {
        let Err(failure) = send().await.outcome.into_result() else { return Ok(None) };
        if rejects_shape(&failure) {
            return Ok(Some(failure.to_string()));
        }
        retrier.give_up_or_wait(client.home(), feature.name(), failure).await?;
    }
}
