//! The clocks of nodes with agents.
//!
//! An *agent* is a growler process on a node's host, which injects the node's faults.

use async_trait::async_trait;
use growler_nemesis::agent::protocol::Effect;
use growler_nemesis::cluster::{ClockSetting, Clocks, ClusterError};

use super::Agents;

#[async_trait]
impl Clocks for Agents {
    async fn set(&self, node: &str, setting: ClockSetting) -> Result<(), ClusterError> {
        let remote = &self.node(node)?.remote;
        let failed = |why: String| self.error("set the clock of", node, &why);

        if setting != ClockSetting::default() && !remote.has_expired(Effect::Skewed) {
            let skewed = remote.skew(setting).await;
            if !remote.has_expired(Effect::Skewed) {
                return skewed.map_err(failed);
            }
        }
        // The end of a lease ends all of the node's skews.
        self.undo(node, Effect::Skewed).await.map_err(failed)
    }

    async fn reported_offset_ns(&self, node: &str) -> Result<i64, ClusterError> {
        let offset_ns = self.node(node)?.remote.clock_offset_ns().await;
        offset_ns.map_err(|why| self.error("read the clock of", node, &why))
    }
}
