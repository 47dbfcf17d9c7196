//! The network between a client and a distant region.

use std::ops::RangeInclusive;
use std::time::Duration;

use async_trait::async_trait;
use rand::RngExt;

use crate::chain::{Mode, Next, Reply};
use crate::request::Request;

/// Delays requests and responses independently.
pub(super) struct Latency {
    one_way: RangeInclusive<Duration>,
}

impl Latency {
    /// With round trips between these bounds.
    pub(super) fn new(low: Duration, high: Duration) -> anyhow::Result<Self> {
        anyhow::ensure!(low <= high, "the lower bound comes first");
        Ok(Self { one_way: low / 2..=high / 2 })
    }

    fn draw(&self) -> Duration {
        rand::rng().random_range(self.one_way.clone())
    }
}

#[async_trait]
impl Mode for Latency {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        tokio::time::sleep(self.draw()).await;
        let reply = next.send(request).await;
        tokio::time::sleep(self.draw()).await;
        reply
    }
}
