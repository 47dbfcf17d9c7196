//! Optional request shapes. One that the server rejects is left out, and the rest is still tested.

use std::collections::BTreeMap;

use growler_checker::finding::{Note, NoteKind};
pub(crate) use growler_checker::internal::features::FeatureSupport;
use growler_checker::internal::features::{ADDED_INDEX, FeatureStatus};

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
    Streams,
    Indexes,
    LocalIndex,
    GlobalIndex,
    CompositeIndexKeys,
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
            Self::Streams => "streams",
            Self::Indexes => "secondary indexes",
            Self::LocalIndex => "local secondary indexes",
            Self::GlobalIndex => "global secondary indexes",
            Self::CompositeIndexKeys => "index keys of several attributes",
            Self::AddedIndex => ADDED_INDEX,
            Self::IndexScan => "Scan on an index",
            Self::IndexRange => "sort key conditions on an index",
            Self::LargePages => "pages cut at 1 MB",
            Self::Remove => "REMOVE in an update expression",
            Self::Call(api) => api,
        }
    }
}

/// Why a feature is left out.
#[derive(Debug, Clone)]
pub(crate) enum Obstacle {
    /// The server rejects or ignores it.
    Missing(String),
    /// Its requests failed for another reason.
    Failed(String),
    /// The run's options rule it out, so it was not tried.
    Skipped(String),
}

impl Obstacle {
    pub(crate) fn reason(&self) -> &str {
        let (Self::Missing(reason) | Self::Failed(reason) | Self::Skipped(reason)) = self;
        reason
    }
}

/// The features that were considered, each with the obstacle to using it, if there is one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Features(BTreeMap<Feature, Option<Obstacle>>);

impl Features {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.0.get(&feature).is_none_or(Option::is_none)
    }

    /// Records the result of a probe: none, or why the server lacks the feature.
    pub(crate) fn record(&mut self, feature: Feature, rejection: Option<String>) {
        self.record_obstacle(feature, rejection.map(Obstacle::Missing));
    }

    /// A feature that is left out stays so.
    pub(crate) fn record_obstacle(&mut self, feature: Feature, obstacle: Option<Obstacle>) {
        let known = self.0.entry(feature).or_default();
        if obstacle.is_some() {
            *known = obstacle;
        }
    }

    pub(crate) fn extend(&mut self, others: Self) {
        for (feature, obstacle) in others.0 {
            self.record_obstacle(feature, obstacle);
        }
    }

    /// One note for each that is left out.
    pub(crate) fn notes(&self) -> Vec<Note> {
        let mut notes = Vec::new();
        for (feature, obstacle) in &self.0 {
            let Some(obstacle) = obstacle else { continue };
            let text = format!("{} ({})", feature.name(), obstacle.reason());
            notes.push(Note::new(NoteKind::NotTested, text));
        }
        notes
    }

    pub(crate) fn support(&self) -> FeatureSupport {
        let mut support = FeatureSupport::new();
        for (feature, obstacle) in &self.0 {
            let status = match obstacle {
                None => FeatureStatus::Supported,
                Some(Obstacle::Missing(_)) => FeatureStatus::Missing,
                Some(Obstacle::Failed(_)) => FeatureStatus::Undecided,
                Some(Obstacle::Skipped(_)) => continue,
            };
            support.insert(feature.name().to_owned(), status);
        }
        support
    }
}

/// The status of a feature whose probe always decides.
pub(crate) fn status(is_supported: bool) -> FeatureStatus {
    if is_supported { FeatureStatus::Supported } else { FeatureStatus::Missing }
}

/// Repeats an idempotent request until it succeeds or is rejected for good, and returns the rejection.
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
        if retrier.repeats_rejected(&failure).await {
            continue;
        }
        if rejects_shape(&failure) {
            return Ok(Some(failure.to_string()));
        }
        retrier.give_up_or_wait(client.home(), feature.name(), failure).await?;
    }
}
