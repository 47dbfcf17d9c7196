//! Finds out before the load which requests the server accepts.

use growler_checker::history::Key;
use growler_checker::verdict::features::TRIES;
use serde_json::{Value, json};

use super::{
    BATCH, GET, Items, NESTED, NEVER_WRITTEN, Offered, PUT, Pattern, QUERY, SCAN, TXN, UNPROCESSED, UPDATE,
    read, write,
};
use crate::dynamodb::{Client, Failure};
use crate::generator::invocation;
use crate::operations::removal;
use crate::pages::Options;
use crate::set_up::error::{SetUpError, is_unsupported, rejects_shape};
use crate::set_up::features::{self, Feature, NO_IMAGE};
use crate::set_up::retry::Retrier;
use crate::workload::{Completion, Invocation, Journal};

/// The item of the probes, in a partition that the load does not read.
const PROBE: &str = "probe/00";

/// The API call that sends an operation.
fn api(op: &Invocation) -> &'static str {
    match (op.f.as_str(), op.via.as_deref()) {
        ("read", Some(QUERY)) => "Query",
        ("read", Some(SCAN)) => "Scan",
        ("read", Some(BATCH)) => "BatchGetItem",
        ("read", Some(TXN)) => "TransactGetItems",
        ("read", _) => "GetItem",
        (_, Some(BATCH)) => "BatchWriteItem",
        (_, Some(TXN)) => "TransactWriteItems",
        (_, Some(UPDATE | NESTED)) => "UpdateItem",
        _ if op.value.is_null() => "DeleteItem",
        _ => "PutItem",
    }
}

/// The old images that an operation requests if the server returns them, in the order in which they are given up.
fn images_of(op: &Invocation) -> Vec<Feature> {
    let is_single_write = ["PutItem", "UpdateItem", "DeleteItem"].contains(&api(op));
    let on_failure = (op.f == "cas").then_some(Feature::FailureImages);
    let on_success = is_single_write.then_some(Feature::OldImages);
    on_failure.into_iter().chain(on_success).collect()
}

impl Items {
    /// Tries every request of the workload, and leaves out those that the server rejects.
    ///
    /// # Errors
    /// When it rejects one that the workload needs, denies access, or does not respond in time.
    pub(crate) async fn probe_requests(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<(), SetUpError> {
        let mix = self.mix;
        let mut key = Key::from(PROBE);
        // Updates need an item to change.
        for item in mix.keys(mix.groups_of(0)).filter(|_| !mix.removes).collect::<Vec<_>>() {
            key = item;
            self.accepts(client, journal, &key, write(PUT, 0.into()), true).await?;
        }
        let Offered { writes, reads } = self.offered.clone();
        for (index, (via, _)) in writes.into_iter().enumerate() {
            let cas = invocation("cas", json!([NEVER_WRITTEN, 0])).by(via);
            let is_needed = index == 0 || mix.groups > 0;
            let op = if via == TXN { cas.clone() } else { write(via, 0.into()) };
            if !self.accepts(client, journal, &key, op, is_needed).await? {
                self.offered.writes.retain(|(offered, _)| *offered != via);
            } else if mix.pattern == Pattern::Creation && matches!(via, PUT | UPDATE) {
                self.accepts(client, journal, &key, Invocation { value: json!([null, 0]), ..cas }, true)
                    .await?;
            }
        }
        for (index, (via, _)) in reads.into_iter().enumerate() {
            if !self.accepts(client, journal, &key, read(via), index == 0 || via == GET).await? {
                self.offered.reads.retain(|(offered, _)| *offered != via);
            }
        }
        self.probe_page_options(client).await?;
        for op in self.writes_with_images() {
            self.probe_image(client, journal, op.on(key.clone())).await?;
        }
        // Scans and global indexes would return it, and no operation of the load covers it.
        let is_needed = self.descriptor.needs.contains(&"DeleteItem");
        let delete = write(PUT, Value::Null);
        let is_sent = is_needed || (mix.removes && mix.pattern == Pattern::Mixed);
        if is_sent && self.accepts(client, journal, &key, delete.clone(), is_needed).await? {
            self.probe_image(client, journal, delete.on(key)).await?;
        }
        Ok(())
    }

    /// One write of each kind that requests an old image in the load, apart from deletes. The conditions are false.
    fn writes_with_images(&self) -> Vec<Invocation> {
        let mut ops = Vec::new();
        for &(via, _) in &self.offered.writes {
            let is_single = matches!(via, PUT | UPDATE);
            if is_single {
                ops.push(write(via, 0.into()));
            }
            if is_single && self.mix.pattern == Pattern::Creation {
                ops.push(invocation("cas", json!([null, 0])).by(via));
            }
            if via == TXN {
                ops.push(invocation("cas", json!([NEVER_WRITTEN, 0])).by(via));
            }
        }
        ops
    }

    /// Records whether a write that requests an old image gets one. The load goes on requesting it either way.
    async fn probe_image(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
        op: Invocation,
    ) -> Result<(), SetUpError> {
        let (parameter, image) = match op.f.as_str() {
            "cas" => (Feature::FailureImages, Feature::FailureImagesOf(api(&op))),
            _ => (Feature::OldImages, Feature::OldImagesOf(api(&op))),
        };
        if !self.features.has(parameter) {
            return Ok(());
        }

        let put = Invocation { key: op.key.clone(), ..write(PUT, 0.into()) };
        for _ in 0..TRIES {
            self.rejection(client, journal, &put).await?;
            let completion = self.serve(client, journal, &op).await?.map_err(|failure| {
                SetUpError::rejected(client, self.descriptor.name, api(&op), " after accepting it", &failure)
            })?;
            if completion.observed.is_some_and(|item| !item.is_null()) {
                self.features.record(image, None);
                return Ok(());
            }
        }
        self.features.record(image, Some(NO_IMAGE.to_owned()));
        Ok(())
    }

    /// Leaves updates out if they cannot remove an index key. Only for a workload that does not scan its table.
    pub(crate) async fn probe_removal(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<(), SetUpError> {
        let update = write(UPDATE, NEVER_WRITTEN.into()).on("probe-remove");
        let defect = removal::defect(client, journal, self.descriptor.name, &self.table, update).await?;
        if let Some(defect) = defect {
            self.offered.writes.retain(|(via, _)| *via != UPDATE);
            self.features.record(Feature::Call("UpdateItem"), Some(format!("it needs REMOVE: {defect}")));
        }
        Ok(())
    }

    async fn probe_page_options(&mut self, client: &Client) -> Result<(), SetUpError> {
        use Feature::{DescendingQuery, ParallelScan, Projection, ScanFilter};
        let (name, node) = (self.descriptor.name, client.home());
        let of_queries = [DescendingQuery, Projection].map(|feature| (QUERY, feature));
        let of_scans = [Projection, ParallelScan, ScanFilter].map(|feature| (SCAN, feature));
        for (via, feature) in of_queries.into_iter().chain(of_scans) {
            if !self.reads_by(via) {
                continue;
            }
            let options = Options::PLAIN.with(feature);
            let rejection = match via {
                QUERY => {
                    let partition = self.table.partition("g0");
                    let query = || self.query(client, node, None, &partition, options);
                    features::rejection(client, name, feature, query).await?
                }
                _ => features::rejection(client, name, feature, || self.scan(client, node, options)).await?,
            };
            self.features.record(feature, rejection);
        }
        Ok(())
    }

    /// Whether the server accepts an operation, if need be without returning old items.
    async fn accepts(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
        key: &Key,
        op: Invocation,
        is_needed: bool,
    ) -> Result<bool, SetUpError> {
        let op = op.on(key.clone());
        let images = images_of(&op);
        let Some(failure) = self.rejection(client, journal, &op).await? else {
            for feature in images.into_iter().chain([Feature::Call(api(&op))]) {
                self.features.record(feature, None);
            }
            return Ok(true);
        };

        let before = self.features.clone();
        for feature in images {
            if self.features.has(feature) && rejects_shape(&failure) {
                self.features.record(feature, Some(failure.to_string()));
                if self.rejection(client, journal, &op).await?.is_none() {
                    self.features.record(Feature::Call(api(&op)), None);
                    return Ok(true);
                }
            }
        }
        if is_needed || !rejects_shape(&failure) {
            return Err(SetUpError::rejected(client, self.descriptor.name, api(&op), "", &failure));
        }
        self.features = before;
        self.features.record(Feature::Call(api(&op)), Some(failure.to_string()));
        Ok(false)
    }

    /// The rejection of an operation, if the server keeps rejecting it.
    pub(crate) async fn rejection(
        &self,
        client: &Client,
        journal: &dyn Journal,
        op: &Invocation,
    ) -> Result<Option<Failure>, SetUpError> {
        let rejection = self.serve(client, journal, op).await?.err();
        Ok(rejection.filter(|failure| failure.error != UNPROCESSED))
    }

    /// Repeats an operation until it is served, left unprocessed, or rejected for good. Each attempt writes a new value.
    async fn serve(
        &self,
        client: &Client,
        journal: &dyn Journal,
        op: &Invocation,
    ) -> Result<Result<Completion, Failure>, SetUpError> {
        let (retrier, mut op) = (Retrier::new(client, self.descriptor.name), op.clone());
        loop {
            let written = if op.f == "cas" { &mut op.value[1] } else { &mut op.value };
            if written.is_number() {
                *written = (-1 - i64::from(self.turn())).into();
            }
            let failure = match self.attempt(client, journal, &op).await {
                Err(failure) if failure.error != UNPROCESSED => failure,
                outcome => return Ok(outcome),
            };
            if retrier.should_repeat(&failure).await {
                continue;
            }
            if is_unsupported(&failure) || (failure.is_refusal() && !retrier.is_settling(&failure)) {
                return Ok(Err(failure));
            }
            retrier.give_up_or_wait(client.home(), api(&op), failure).await?;
        }
    }

    /// Sends and records one operation, without the optional features of pages.
    pub(crate) async fn attempt(
        &self,
        client: &Client,
        journal: &dyn Journal,
        op: &Invocation,
    ) -> Result<Completion, Failure> {
        journal.begin(op);
        let completion = self.send(client, client.home(), op, Options::PLAIN).await;
        journal.end(&completion);
        if completion.is_at_work() {
            return Ok(completion);
        }
        Err(Failure::read_back(&completion.error.unwrap_or_default()))
    }
}
