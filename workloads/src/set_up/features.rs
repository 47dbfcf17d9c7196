//! Optional request shapes. One that the server rejects is left out, and the rest is still tested.
//!
//! So is a `REMOVE` that the server ignores. The workload `api` reports that, and elsewhere it would look like a race.

use std::collections::BTreeMap;

use growler_checker::finding::{Note, NoteKind};
use serde::Serialize;

use crate::dynamodb::request::{Expressions, UpdateItem};
use crate::dynamodb::{Answer, Client, Number};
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
    IndexScan,
    IndexRange,
    LargePages,
    Remove,
    Call(&'static str),
}

impl Feature {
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
            Self::IndexScan => "Scan on an index",
            Self::IndexRange => "sort key conditions on an index",
            Self::LargePages => "pages cut at 1 MB",
            Self::Remove => "REMOVE in an update expression",
            Self::Call(api) => api,
        }
    }
}

/// How often a `REMOVE` must be ignored. A write that is lost now and then is for the load to find.
const REMOVALS: usize = 3;

/// The features that are left out, each with the reason.
#[derive(Debug, Clone, Default)]
pub(crate) struct Features(BTreeMap<Feature, String>);

impl Features {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        !self.0.contains_key(&feature)
    }

    /// Leaves a feature out if there is a reason to.
    pub(crate) fn leave_out(&mut self, feature: Feature, reason: Option<String>) {
        self.0.extend(reason.map(|reason| (feature, reason)));
    }

    /// One note for each that is left out.
    pub(crate) fn notes(&self) -> Vec<Note> {
        self.0
            .iter()
            .map(|(feature, reason)| Note::new(NoteKind::NotTested, format!("{} ({reason})", feature.name())))
            .collect()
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

/// Why `REMOVE` cannot be used, if the server rejects or ignores it. It writes to the item with this key, which nothing may read.
///
/// # Errors
/// When the server does not respond in time, or denies access.
pub(crate) async fn removal_defect<K: Serialize + Copy + Send + Sync>(
    client: &Client,
    workload: &'static str,
    table_name: &str,
    key: K,
) -> Result<Option<String>, PrepareError> {
    let one = [(":one", Number(1))];
    let expressions = Expressions::new(None, &one);
    let set =
        UpdateItem { table_name, key, update_expression: "SET u = :one", expressions, return_values: None };
    let remove = UpdateItem { update_expression: "REMOVE u", expressions: Expressions::default(), ..set };
    // Not every workload may call GetItem.
    let show = UpdateItem { update_expression: "SET n = :one", return_values: Some("ALL_NEW"), ..set };
    for _ in 0..REMOVALS {
        // The workload's own probes deal with a server that rejects this, or creates no item.
        if rejection(client, workload, Feature::Call("UpdateItem"), || client.send(client.home(), &set))
            .await?
            .is_some()
        {
            return Ok(None);
        }
        let removal = || client.send(client.home(), &remove);
        if let Some(rejection) = rejection(client, workload, Feature::Remove, removal).await? {
            return Ok(Some(rejection));
        }
        let shown = client.send(client.home(), &show).await.outcome.into_result().ok();
        if !shown.and_then(|shown| shown.attributes).is_some_and(|item| item.0.contains_key("u")) {
            return Ok(None);
        }
    }
    Ok(Some("the server keeps the attribute; the workload api tests this".to_owned()))
}
