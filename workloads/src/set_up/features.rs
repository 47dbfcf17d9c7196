//! Optional request shapes. One that the server rejects is left out, and the rest is still tested.
//!
//! A probe counts as rejected only after three rejections. Probes are recorded and checked like other operations, but do
//! not count towards `--min-ok` or `--min-exposure`. Some workloads adapt further, each time with a `not tested:` note:
//!
//! - A workload on whole items or counters does without old images if three tries return none.
//! - `scan` leaves out large pages if a large item or page fails three times, for any reason.
//! - If `REMOVE` is rejected, or ignored in three tries, `mutex` releases a lock by `SET`, and `index` writes by PutItem.
//!   An ignored one is also the finding `attribute-not-removed`.

use std::collections::BTreeMap;

use growler_checker::dynamodb::indexes::backfill::ADDED_INDEX;
use growler_checker::finding::{Note, NoteKind};
use growler_checker::verdict::features::FeatureStatus;
pub(crate) use growler_checker::verdict::features::FeatureSupport;

use crate::dynamodb::{Answer, Client};
use crate::set_up::error::{SetUpError, rejects_shape};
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
    /// This call returns the item that it replaced. A server may accept the parameter and ignore it.
    OldImagesOf(&'static str),
    /// The same for the item that failed a condition.
    FailureImagesOf(&'static str),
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
    LegacyPut,
    LegacyUpdate,
    Call(&'static str),
}

impl Feature {
    /// Baselines store it, so it must not change.
    pub(crate) fn name(self) -> String {
        match self {
            Self::OldImagesOf(call) | Self::FailureImagesOf(call) => format!("{} in {call}", self.subject()),
            _ => self.subject().to_owned(),
        }
    }

    /// Its name without the call.
    pub(crate) fn subject(self) -> &'static str {
        match self {
            Self::DescendingQuery => "descending queries",
            Self::Projection => "ProjectionExpression",
            Self::ParallelScan => "parallel scans",
            Self::ScanFilter => "FilterExpression",
            Self::OldImages | Self::OldImagesOf(_) => "ReturnValues ALL_OLD",
            Self::FailureImages | Self::FailureImagesOf(_) => "ReturnValuesOnConditionCheckFailure",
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
            Self::LegacyPut => "Expected in PutItem",
            Self::LegacyUpdate => "Expected in UpdateItem",
            Self::Call(api) => api,
        }
    }
}

/// Why an old image is missing, although the server accepts the request.
pub(crate) const NO_IMAGE: &str = "the server returns no old item";

/// Why a feature is left out.
#[derive(Debug, Clone)]
pub(crate) enum Omission {
    /// The server rejects or ignores it.
    Missing(String),
    /// Its requests failed for another reason.
    Failed(String),
    /// The run's options rule it out, so it was not tried.
    Skipped(String),
}

impl Omission {
    pub(crate) fn reason(&self) -> &str {
        let (Self::Missing(reason) | Self::Failed(reason) | Self::Skipped(reason)) = self;
        reason
    }
}

/// The features that were considered, each with the reason to leave it out, if there is one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Features(BTreeMap<Feature, Option<Omission>>);

impl Features {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.0.get(&feature).is_none_or(Option::is_none)
    }

    /// Records the result of a probe: none, or why the server lacks the feature.
    pub(crate) fn record(&mut self, feature: Feature, rejection: Option<String>) {
        self.record_omission(feature, rejection.map(Omission::Missing));
    }

    /// A feature that is left out stays so.
    pub(crate) fn record_omission(&mut self, feature: Feature, omission: Option<Omission>) {
        let known = self.0.entry(feature).or_default();
        if omission.is_some() {
            *known = omission;
        }
    }

    pub(crate) fn extend(&mut self, others: Self) {
        for (feature, omission) in others.0 {
            self.record_omission(feature, omission);
        }
    }

    /// One note for each that is left out.
    pub(crate) fn notes(&self) -> Vec<Note> {
        let mut notes = Vec::new();
        for (feature, omission) in &self.0 {
            let Some(omission) = omission else { continue };
            let text = format!("{} ({})", feature.name(), omission.reason());
            notes.push(Note::new(NoteKind::NotTested, text));
        }
        notes
    }

    pub(crate) fn support(&self) -> FeatureSupport {
        let mut support = FeatureSupport::new();
        for (feature, omission) in &self.0 {
            let status = match omission {
                None => FeatureStatus::Supported,
                Some(Omission::Missing(_)) => FeatureStatus::Missing,
                Some(Omission::Failed(_)) => FeatureStatus::Undecided,
                Some(Omission::Skipped(_)) => continue,
            };
            support.insert(feature.name(), status);
        }
        support
    }
}

/// As [`response`], but returns only the rejection.
///
/// # Errors
/// As there.
pub(crate) async fn rejection<T, F: Future<Output = Answer<T>>>(
    client: &Client,
    workload: &'static str,
    feature: Feature,
    send: impl Fn() -> F,
) -> Result<Option<String>, SetUpError> {
    Ok(response(client, workload, feature, send).await?.err())
}

/// Repeats a request until it succeeds or is rejected for good. No check may depend on how often it is applied.
///
/// # Errors
/// When the server does neither in time, or denies access.
pub(crate) async fn response<T, F: Future<Output = Answer<T>>>(
    client: &Client,
    workload: &'static str,
    feature: Feature,
    send: impl Fn() -> F,
) -> Result<Result<T, String>, SetUpError> {
    let retrier = Retrier::new(client, workload);
    loop {
        let failure = match send().await.outcome.into_result() {
            Ok(output) => return Ok(Ok(output)),
            Err(failure) => failure,
        };
        if retrier.should_repeat(&failure).await {
            continue;
        }
        if rejects_shape(&failure) {
            return Ok(Err(failure.to_string()));
        }
        retrier.give_up_or_wait(client.home(), feature.subject(), failure).await?;
    }
}
