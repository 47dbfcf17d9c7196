//! A second store that gets each write a second late. It answers stale reads, so the proxy evaluates no expression.

use std::collections::{BTreeSet, VecDeque};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::Response;
use serde_json::Value;
use tokio::sync::Mutex;

use super::node::Node;
use super::request::{ApiRequest, Call};
use crate::relay::{Broken, Reply, json};

/// AWS says that all copies usually agree within a second.
const LAG: Duration = Duration::from_secs(1);

pub(super) struct Replica {
    node: Node,
    /// The writes that it lacks. They are serialized, so that both stores apply them in the same order.
    backlog: Mutex<VecDeque<(Instant, ApiRequest)>>,
    /// When the set-up ended. Its data stands for what has long been there.
    settled: OnceLock<Instant>,
}

impl Replica {
    pub(super) fn new(node: Node) -> Self {
        Self { node, backlog: Mutex::default(), settled: OnceLock::new() }
    }

    /// No read will miss the writes so far.
    pub(super) fn settle(&self) {
        self.settled.get_or_init(Instant::now);
    }

    /// Sends a request to the primary store, and remembers it if it may have changed something.
    pub(super) async fn send(&self, primary: &Node, request: &ApiRequest) -> Reply {
        if !request.is_write() && !matches!(request.call, Call::Statement | Call::TableChange) {
            return primary.send(request).await;
        }
        let mut backlog = self.backlog.lock().await;
        let response = primary.send(request).await?;
        if !response.status().is_success() {
            return Ok(response);
        }

        backlog.push_back((Instant::now(), request.clone()));
        if request.call == Call::TableChange {
            self.flush(&mut backlog, request.table()).await?;
        }
        self.catch_up(&mut backlog, request.arrived).await?;
        Ok(response)
    }

    /// Applies the writes of a table, and the earlier ones that they depend on. Those of a parallel test still lag.
    async fn flush(&self, backlog: &mut VecDeque<(Instant, ApiRequest)>, table: &str) -> Result<(), Broken> {
        let has_statement = backlog.iter().any(|(_, write)| write.call == Call::Statement);
        let mut tables = BTreeSet::from([table.to_owned()]);
        let mut due = Vec::new();
        for (at, write) in std::mem::take(backlog).into_iter().rev() {
            if has_statement || !tables.is_disjoint(&write.tables()) {
                tables.extend(write.tables());
                due.push(write);
            } else {
                backlog.push_front((at, write));
            }
        }

        for write in due.iter().rev() {
            self.node.send(write).await?;
        }
        Ok(())
    }

    /// The replica's response to a read, if its data differs from that of the `fresh` one.
    pub(super) async fn stale(
        &self,
        request: &ApiRequest,
        fresh: &Response<Bytes>,
    ) -> Result<Option<Response<Bytes>>, Broken> {
        let mut backlog = self.backlog.lock().await;
        self.catch_up(&mut backlog, request.arrived).await?;
        if backlog.is_empty() || !fresh.status().is_success() {
            return Ok(None);
        }
        let stale = self.node.send(request).await?;
        let data = |response| -> [Value; 4] {
            let body = json(response);
            ["Item", "Items", "Count", "Responses"].map(|member| body[member].clone())
        };
        Ok((stale.status().is_success() && data(&stale) != data(fresh)).then_some(stale))
    }

    fn is_due(&self, acknowledged: Instant, now: Instant) -> bool {
        now.duration_since(acknowledged) >= LAG || self.settled.get().is_none_or(|&end| acknowledged <= end)
    }

    /// Applies the writes that are due.
    async fn catch_up(
        &self,
        backlog: &mut VecDeque<(Instant, ApiRequest)>,
        now: Instant,
    ) -> Result<(), Broken> {
        while let Some((_, write)) = backlog.pop_front_if(|(at, _)| self.is_due(*at, now)) {
            self.node.send(&write).await?;
        }
        Ok(())
    }
}
