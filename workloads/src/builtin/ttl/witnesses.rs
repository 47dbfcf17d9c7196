//! Waits before the load until the server deletes an expired item, and checks what else that sweep deleted.
//!
//! A server may sweep less often than the load lasts, so the load alone could pass without a single deletion. Therefore some
//! *witnesses*, items that must not expire, are written before the wait and read after it. They are in the history.

use std::time::Duration;

use growler_checker::finding::NoteKind;
use growler_checker::history::{EventType, Key};
use growler_clock::Moment;

use super::{Expiring, LASTING, RENEWED, SECONDS, SOON, TTL};
use crate::descriptor::prelude::*;
use crate::generator::invocation;
use crate::operations::expiry::EXPIRY;
use crate::tables::Tracker;

/// The writes of each witness: no expiry time, a distant one, an extended one, and one that was removed.
const SCRIPTS: [&[&str]; 4] = [&[LASTING], &[LASTING, RENEWED], &[SOON, RENEWED], &[SOON, LASTING]];

/// A server that deletes an expired item within this time sweeps often. A longer delay is only a lower bound of its period.
const PROMPT: Duration = Duration::from_secs(5);

/// The pause between two reads of the expired item is a tenth of the time waited, within these limits.
const PAUSE: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(2)];

fn write(key: &Key, value: i64, via: &'static str) -> Invocation {
    let removal = invocation("cas", serde_json::json!([value, null])).on(key.clone()).by(EXPIRY);
    let with = Vec::from_iter((via == SOON).then_some(removal));
    Invocation { with, ..invocation("write", value.into()).on(key.clone()).by(via) }
}

fn read(key: &Key) -> Invocation {
    invocation("read", Value::Null).on(key.clone())
}

/// The operations of a script, each with its API call. The read tells an item that expires early from a lost write.
fn operations(key: &Key, script: &[&'static str]) -> Vec<(&'static str, Invocation)> {
    let call = |via| if via == RENEWED { "UpdateItem" } else { "PutItem" };
    let writes = (1..).zip(script).map(|(value, &via)| (call(via), write(key, value, via)));
    writes.chain([("GetItem", read(key))]).collect()
}

impl Expiring {
    /// Writes the witnesses, waits for a sweep, and reads them. Returns a note if the load may see no sweep.
    pub(super) async fn witness_sweep(
        &mut self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<Option<Note>, SetUpError> {
        self.write_witnesses(client, journal).await?;
        let delay = self.await_expiry(client).await?;
        let mut is_missing = false;
        for key in &self.witnesses {
            let read = read(key);
            let (retrier, attempt) =
                (Retrier::new(client, TTL.name), |_| self.record(client, journal, &read));
            is_missing |= retrier.repeat("GetItem", client.home(), attempt).await?.is_null();
        }
        let why = match delay {
            Some(delay) if delay <= PROMPT => return Ok(None),
            Some(delay) => {
                format!("an expired item stayed for {} s, so the load may see no sweep", delay.as_secs())
            }
            // The checks must see a server that deletes only the wrong items.
            None if is_missing => format!("an expired item was still present after {:?}", self.wait),
            None => {
                let why = format!(
                    "an expired item was still present after {:?}, as DynamoDB allows; --ttl-wait sets how long a \
                     test waits",
                    self.wait
                );
                return Err(SetUpError::untestable(client, TTL.name, &why));
            }
        };
        Ok(Some(Note::new(NoteKind::NotTested, format!("renewals that race with a deletion ({why})"))))
    }

    /// After a failure the script restarts on another key, since the item's state is unknown.
    async fn write_witnesses(&mut self, client: &Client, journal: &dyn Journal) -> Result<(), SetUpError> {
        let (retrier, mut attempt) = (Retrier::new(client, TTL.name), 0);
        'scripts: while let Some(script) = SCRIPTS.get(self.witnesses.len()) {
            attempt += 1;
            let key = Key::from(format!("witness-{attempt}"));
            for (operation, op) in operations(&key, script) {
                if let Err(failure) = self.record(client, journal, &op).await {
                    retrier.give_up_or_wait(client.home(), operation, failure).await?;
                    continue 'scripts;
                }
            }
            retrier.renew();
            self.witnesses.push(key);
        }
        Ok(())
    }

    /// How long an item stays after its expiry time. None if it outlasts the wait.
    async fn await_expiry(&self, client: &Client) -> Result<Option<Duration>, SetUpError> {
        Retrier::new(client, TTL.name).ask(&self.put("probe", 1, SOON)).await?;
        let written = Moment::now();
        loop {
            let delay = written.elapsed().saturating_sub(Duration::from_secs(SECONDS));
            // One for each read, so that the pauses do not use up its patience.
            let retrier = Retrier::new(client, TTL.name);
            if retrier.ask(&self.table.get(self.table.only("probe"), true)).await?.item.is_none() {
                return Ok(Some(delay));
            }
            if delay > self.wait {
                return Ok(None);
            }
            Tracker::report_wait("an expired item is still present", delay, self.wait);
            tokio::time::sleep((delay / 10).clamp(PAUSE[0], PAUSE[1])).await;
        }
    }

    /// Sends one operation of the history, and returns its result.
    async fn record(
        &self,
        client: &Client,
        journal: &dyn Journal,
        op: &Invocation,
    ) -> Result<Value, Failure> {
        journal.begin(op);
        let completion = self.invoke(client, client.home(), op).await;
        journal.end(&completion);
        match completion.kind {
            EventType::Ok => Ok(completion.value),
            _ => Err(Failure::read_back(&completion.error.unwrap_or_default())),
        }
    }
}
