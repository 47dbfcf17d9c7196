//! Optional request shapes. One that the server rejects is left out, and the rest is still tested.

use std::collections::BTreeMap;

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

/// The features that were probed, each with the reason to leave it out, if there is one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Features(BTreeMap<Feature, Option<String>>);

impl Features {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.0.get(&feature).is_none_or(Option::is_none)
    }

    /// Records the result of a probe. A feature that is left out stays so.
    pub(crate) fn record(&mut self, feature: Feature, reason: Option<String>) {
        let known = self.0.entry(feature).or_default();
        if reason.is_some() {
            *known = reason;
        }
    }

    /// One note for each that is left out.
    pub(crate) fn notes(&self) -> Vec<Note> {
        let left_out = self.0.iter().filter_map(|(feature, reason)| Some((feature.name(), reason.as_ref()?)));
        left_out.map(|(name, reason)| Note::new(NoteKind::NotTested, format!("{name} ({reason})"))).collect()
    }

    pub(crate) fn support(&self) -> FeatureSupport {
        let certain = self.0.iter().filter(|(feature, _)| feature.depends_only_on_server());
        certain.map(|(feature, reason)| (feature.name().to_owned(), reason.is_none())).collect()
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
