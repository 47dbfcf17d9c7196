//! Finds out before the load which old images the server returns for each kind of write.
//!
//! DynamoDB returns the item that a write replaced, and the item that failed a condition. Some compatible servers return
//! only one of them, or only for some calls, or the wrong item. So each call is tried on its own keys: with and without an
//! item, and with true and false conditions. The probes are operations of the history, so the usual checks decide whether a
//! response is correct. This module tells three cases apart:
//!
//! - An old image is returned ([`Image::Returned`]). The load requests and records it.
//! - None is returned for an existing item, or requesting it is rejected ([`Image::Missing`]). Its absence must not be read as
//!   "no item", so the load does not request it, and a note says so.
//! - The call itself is rejected. The workload cannot run, and the error quotes the server.
//!
//! After any other failure, such as a table that is not ready or a first rejection, the script restarts on another key.

use std::collections::BTreeMap;

use growler_checker::finding::{Note, NoteKind};
use growler_checker::history::{EventType, Key};
use growler_checker::verdict::features::{FeatureStatus, TRIES};
use serde_json::{Value, json};

use super::{Pattern, Registers, recorded};
use crate::dynamodb::{Client, Failure, Item};
use crate::generator::invocation;
use crate::operations::old_images::WriteCall;
use crate::set_up::error::{SetUpError, rejects_shape};
use crate::set_up::features::{Feature, FeatureSupport};
use crate::set_up::retry::{RejectionCount, Retrier};
use crate::workload::{Invocation, Journal, Workload};

impl WriteCall {
    const ALL: [Self; 3] = [Self::Put, Self::Update, Self::Delete];

    /// The call that sends this write.
    pub(super) fn of(op: &Invocation) -> Self {
        match op.via.as_deref() {
            _ if written(op).is_null() => Self::Delete,
            Some("update") => Self::Update,
            _ => Self::Put,
        }
    }

    fn operation(self) -> &'static str {
        match self {
            Self::Put => "PutItem",
            Self::Update => "UpdateItem",
            Self::Delete => "DeleteItem",
        }
    }
}

/// What a write puts in place, null for a deletion: the second value of a `cas`.
fn written(op: &Invocation) -> &Value {
    op.value.get(1).unwrap_or(&op.value)
}

/// Which old item a response shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Old {
    /// The one that a write replaced.
    Replaced,
    /// The one that failed a condition.
    Met,
}

impl Old {
    const ALL: [Self; 2] = [Self::Replaced, Self::Met];

    fn feature(self, by: WriteCall) -> Feature {
        match self {
            Self::Replaced => Feature::OldImagesOf(by.operation()),
            Self::Met => Feature::FailureImagesOf(by.operation()),
        }
    }
}

/// What is known of an old image.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Image {
    /// Nothing yet: it is requested, and its absence means nothing.
    #[default]
    Sought,
    /// None was returned so far for an existing item. That may also be a wrong response, such as a stale image.
    Silent,
    /// The server returns it, so its absence means that there was no item.
    Returned,
    /// The server does not offer it.
    Missing,
}

/// What is known of all old images.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct OldImages([[Image; 2]; 3]);

impl OldImages {
    /// For loads that ask for none.
    pub(super) const UNASKED: Self = Self([[Image::Missing; 2]; 3]);

    fn image(&mut self, by: WriteCall, old: Old) -> &mut Image {
        &mut self.0[by as usize][old as usize]
    }

    /// Whether this image is asked for.
    pub(super) fn asks(&self, by: WriteCall, old: Old) -> bool {
        self.0[by as usize][old as usize] != Image::Missing
    }

    /// What the history records of a response's image.
    pub(super) fn observed(&self, by: WriteCall, old: Old, item: Option<&Item>) -> Option<Value> {
        match self.0[by as usize][old as usize] {
            Image::Returned => Some(recorded(item)),
            Image::Sought | Image::Silent => item.map(|item| recorded(Some(item))),
            Image::Missing => None,
        }
    }

    /// Learns from a response with or without an image, where there was an item or was none.
    fn learn(&mut self, by: WriteCall, old: Old, came: bool, was_there: bool) {
        let image = self.image(by, old);
        match image {
            Image::Sought | Image::Silent if came => *image = Image::Returned,
            Image::Sought if was_there => *image = Image::Silent,
            _ => {}
        }
    }

    /// After all probes, an image that never came is missing.
    fn settle(&mut self) {
        let silent = self.0.as_flattened_mut().iter_mut().filter(|image| **image == Image::Silent);
        silent.for_each(|image| *image = Image::Missing);
    }

    /// Stops requesting one image of a rejected request. False if it requested none.
    fn give_up(&mut self, by: WriteCall, is_conditional: bool) -> bool {
        let asked = [(is_conditional, Old::Met), (true, Old::Replaced)];
        let left = asked.into_iter().find(|(asked, old)| *asked && self.asks(by, *old));
        left.is_some_and(|(_, old)| {
            *self.image(by, old) = Image::Missing;
            true
        })
    }

    /// A note for each kind of image that the server does not return.
    fn missing(&self) -> Vec<Note> {
        let mut notes = Vec::new();
        for old in Old::ALL {
            let missing: Vec<_> = WriteCall::ALL.into_iter().filter(|by| !self.asks(*by, old)).collect();
            let Some(first) = missing.first() else { continue };

            let parameter = old.feature(*first).subject();
            let calls = Vec::from_iter(missing.iter().map(|by| by.operation())).join(", ");
            let why = "which the server does not support; the run issues extra reads instead";
            notes.push(Note::new(NoteKind::NotTested, format!("{parameter} ({calls}), {why}")));
        }
        notes
    }

    /// Whether each call returns each image, as far as the probes have shown.
    pub(super) fn support(&self) -> FeatureSupport {
        let mut support = FeatureSupport::new();
        for by in WriteCall::ALL {
            for old in Old::ALL {
                let status = match self.0[by as usize][old as usize] {
                    Image::Returned => FeatureStatus::Supported,
                    Image::Missing => FeatureStatus::Missing,
                    Image::Sought | Image::Silent => continue,
                };
                support.insert(old.feature(by).name(), status);
            }
        }
        support
    }

    fn is_silent(&self, by: WriteCall) -> bool {
        self.0[by as usize].contains(&Image::Silent)
    }

    /// Whether any image is not offered.
    pub(super) fn are_missing(&self) -> bool {
        self.0.as_flattened().contains(&Image::Missing)
    }
}

/// The operations on one key, which is absent at first. Each value is written once. Each kind of image is requested after
/// several writes, because a server that returns stale images would return none for the first.
fn script(by: WriteCall, conditional: bool) -> Vec<Invocation> {
    let read = || invocation("read", Value::Null);
    let write = |value: i64| invocation("write", json!(value));
    let delete = || invocation("write", Value::Null);
    let cas = |old: Value, new: Value| invocation("cas", json!([old, new]));
    let put = |old: i64, new: i64| cas(json!(old), json!(new));
    let update = |old: i64, new: i64| put(old, new).by("update");
    let remove = |old: i64| cas(json!(old), Value::Null);
    let insert = |new: i64| cas(Value::Null, json!(new));
    match (by, conditional) {
        (WriteCall::Put, false) => vec![read(), write(1), write(2), write(3), read()],
        (WriteCall::Put, true) => {
            vec![read(), put(0, 1), insert(2), insert(3), put(2, 4), write(5), put(0, 6), insert(7), read()]
        }
        (WriteCall::Update, false) => Vec::new(),
        (WriteCall::Update, true) => {
            vec![update(0, 1), write(2), update(2, 3), update(3, 4), update(0, 5), read()]
        }
        (WriteCall::Delete, false) => vec![delete(), write(1), write(2), delete(), read()],
        (WriteCall::Delete, true) => vec![
            delete(),
            remove(0),
            write(1),
            write(2),
            remove(0),
            remove(2),
            insert(3),
            write(4),
            delete(),
            read(),
        ],
    }
}

/// An operation that was not served.
struct FailedProbe {
    /// Its position in the script.
    step: usize,
    op: Invocation,
    /// Whether an item existed, as far as is known.
    was_there: bool,
    failure: Failure,
}

impl Registers {
    /// Tries every kind of write of this workload, and returns a note on each old image that the server lacks.
    pub(super) async fn probe_writes(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<Vec<Note>, SetUpError> {
        for by in WriteCall::ALL {
            let mut attempt = 0;
            for _ in 0..TRIES {
                self.complete_script(client, journal, by, &mut attempt).await?;
                if !self.images.is_silent(by) {
                    break;
                }
            }
        }
        self.images.settle();
        Ok(self.images.missing())
    }

    /// Repeats a script until all of it is served. Each attempt has its own key, so `attempt` counts on.
    async fn complete_script(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
        by: WriteCall,
        attempt: &mut u32,
    ) -> Result<(), SetUpError> {
        // Patience counts from the first failure on: a slow server may take its time for a script.
        let mut retrier = None;
        let mut rejections = BTreeMap::<usize, RejectionCount>::new();
        loop {
            *attempt += 1;
            let Err(failed) = self.perform(client, journal, by, *attempt).await else { return Ok(()) };

            let FailedProbe { step, op, failure, .. } = &failed;
            let retrier = retrier.get_or_insert_with(|| Retrier::new(client, self.name));
            if rejections.entry(*step).or_default().should_repeat(failure).await {
                continue;
            }
            let is_shape = rejects_shape(failure);
            if retrier.is_settling(failure) || !(is_shape || failure.is_refusal()) {
                retrier.give_up_or_wait(client.home(), operation(op), failed.failure).await?;
            } else if !is_shape || op.f == "read" || !self.images.give_up(WriteCall::of(op), op.f == "cas") {
                return Err(self.refused(client, &failed));
            } else {
                // The request is now a simpler one.
                rejections.clear();
            }
        }
    }

    /// Runs one script until an operation is not served.
    async fn perform(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
        by: WriteCall,
        attempt: u32,
    ) -> Result<(), FailedProbe> {
        let key = Key::from(format!("probe-{}-{attempt}", by.operation()));
        let mut was_there = false;
        for (step, op) in script(by, self.pattern == Pattern::Conditional).into_iter().enumerate() {
            let op = op.on(key.clone());
            journal.begin(&op);
            let completion = self.invoke(client, client.home(), &op).await;
            journal.end(&completion);
            let applied = completion.kind == EventType::Ok;
            if !completion.is_at_work() {
                let failure = Failure::read_back(&completion.error.unwrap_or_default());
                return Err(FailedProbe { step, op, was_there, failure });
            }
            if op.f != "read" {
                let old = if applied { Old::Replaced } else { Old::Met };
                self.images.learn(WriteCall::of(&op), old, completion.observed.is_some(), was_there);
                was_there = if applied { !written(&op).is_null() } else { was_there };
            }
        }
        Ok(())
    }

    /// The error for a rejected operation.
    fn refused(&self, client: &Client, failed: &FailedProbe) -> SetUpError {
        let FailedProbe { op, was_there, failure, .. } = failed;
        let condition = match op.value.get(0) {
            None => String::new(),
            Some(Value::Null) => " on the condition that there is no item".to_owned(),
            Some(old) => format!(" on the condition that the value is {old}"),
        };
        let existing = if *was_there { "an item" } else { "no item" };
        let context = format!("{condition}, where there is {existing}");
        SetUpError::rejected(client, self.name, operation(op), &context, failure)
    }
}

/// The name of the operation that sends this.
fn operation(op: &Invocation) -> &'static str {
    if op.f == "read" { "GetItem" } else { WriteCall::of(op).operation() }
}
