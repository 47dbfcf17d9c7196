//! The canary: small writes and reads beside the load, which show when the system has recovered.
//!
//! They use their own table, and are not in the history. There is one key for each partition that the server reports, or
//! one in all if it reports none. A system has recovered when it serves everything that the workload needs ([`Service`]):
//! one that accepts writes and rejects every read leaves nothing to check.

pub mod single_node;

use std::collections::BTreeMap;

use futures_util::future::join_all;
use serde::Serialize;

use crate::dynamodb::{Client, Failure, Item, Number, Outcome};
use crate::set_up::error::SetUpError;
use crate::set_up::retry::Retrier;
use crate::tables::{ItemKey, Table, Tables};
use crate::workload::Service;

/// The partition name for a server that reports none.
pub const WHOLE: &str = "all";

/// Keys that are tried when partitions are looked for. With three partitions, all but one run in 10^10 find
/// each of them.
pub const KEYS_TRIED: usize = 64;

/// The key under which a run marks itself as alive.
const MARK: &str = "alive";

/// The time of a heartbeat.
fn moment(mark: &Item) -> Result<i64, Failure> {
    let heartbeat = mark.recorded("alive");
    heartbeat.as_i64().ok_or_else(|| Failure::new("its heartbeat is not a timestamp", heartbeat.to_string()))
}

#[derive(Debug, Clone, Copy, Serialize)]
struct Mark<'a> {
    #[serde(flatten)]
    key: ItemKey<'a>,
    alive: Number,
}

/// Its name in messages about set-up and tear-down.
const NAME: &str = "canary";

/// The canary's table.
#[derive(Debug)]
pub struct Canary {
    table: Table,
}

impl Canary {
    /// The canary of the run whose items go there.
    #[must_use]
    pub fn new(tables: &Tables) -> Self {
        Self { table: tables.table(NAME, false, None) }
    }

    /// Makes its table.
    ///
    /// # Errors
    /// When it is refused, or no node responds in time.
    pub async fn create_table(&self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await
    }

    /// Requests one service from `node`, once, for the partition of this key. The value of a read is not checked.
    ///
    /// # Errors
    /// When it was not served.
    pub async fn ask(
        &self,
        client: &Client,
        node: usize,
        key: &str,
        service: Service,
    ) -> Result<(), Failure> {
        if service == Service::Write {
            return self.write(client, node, key).await.map(drop);
        }
        let partition = self.table.partition(key);
        let request = self.table.get(self.table.only(&partition), service == Service::StrongRead);
        client.send_uncapped(node, &request).await.outcome.into_result().map(drop)
    }

    /// Sends one write to `node`, and returns the partition that acknowledged it, if the server reports one. Caps do not
    /// apply, or a run that reached one would report a healthy system as down.
    ///
    /// # Errors
    /// When it was not acknowledged.
    pub async fn write(&self, client: &Client, node: usize, key: &str) -> Result<Option<String>, Failure> {
        let partition = self.table.partition(key);
        let answer = client.send_uncapped(node, &self.table.put(self.table.only(&partition))).await;
        answer.outcome.into_result().map(|_| answer.partition)
    }

    /// One key for each partition, as `(key, partition)`, ordered by partition. The writes go to the first `nodes` nodes in
    /// turn.
    ///
    /// # Errors
    /// When a write is refused for good, or no node responds in time.
    pub async fn find_keys(
        &self,
        client: &Client,
        nodes: usize,
    ) -> Result<Vec<(String, String)>, SetUpError> {
        let mut keys = BTreeMap::new();
        for i in 0..KEYS_TRIED {
            let key = format!("c{i}");
            let write = |node| self.write(client, node, &key);
            let partition = Retrier::new(client, NAME).repeat("PutItem", i % nodes.max(1), write).await?;
            let partition = partition.unwrap_or_else(|| WHOLE.to_owned());
            if partition == WHOLE {
                return Ok(vec![(key, partition)]);
            }
            keys.entry(partition).or_insert(key);
        }
        Ok(keys.into_iter().map(|(partition, key)| (key, partition)).collect())
    }

    /// Writes a heartbeat with this Unix time in every region, so that `growler clean` leaves the run's tables alone.
    ///
    /// # Errors
    /// When the mark was not acknowledged.
    pub async fn mark(&self, client: &Client, node: usize, at_s: i64) -> Result<(), Failure> {
        let partition = self.table.partition(MARK);
        let request = self.table.put(Mark { key: self.table.only(&partition), alive: Number(at_s) });
        let others = client.regions().iter().filter(|region| !region.nodes.contains(&node));
        let nodes = others.map(|region| region.nodes[node % region.nodes.len()]).chain([node]);
        let answers = join_all(nodes.map(|node| client.send_uncapped(node, &request))).await;
        answers.into_iter().try_for_each(|answer| answer.outcome.into_result().map(drop))
    }

    /// The time of the last heartbeat. None if there was none, or the canary's table is gone.
    ///
    /// # Errors
    /// When that cannot be found out, or the mark is none that a run makes.
    pub async fn last_mark(&self, client: &Client) -> Result<Option<i64>, Failure> {
        let partition = self.table.partition(MARK);
        let request = self.table.get(self.table.only(&partition), true);
        match client.send(client.home(), &request).await.outcome {
            Outcome::Ok(got) => got.item.map(|item| moment(&item)).transpose(),
            Outcome::Fail(f) | Outcome::Info(f) if f.error == "ResourceNotFoundException" => Ok(None),
            Outcome::Fail(failure) | Outcome::Info(failure) => Err(failure),
        }
    }

    /// Removes its table.
    ///
    /// # Errors
    /// When it could not be removed: the message names it.
    pub async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.table.delete(client).await
    }
}
