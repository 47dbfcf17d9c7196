//! What an application connects to: a proxy that deviates, in front of the bundled store.

use std::sync::Arc;

use anyhow::Context;
use growler_store::node::Style;
use growler_workloads::deviation::{DeviationProxy, Effect, Journal, Policy, Precedent, ProxyOptions};

use crate::spec::Store;
use crate::target::{Bundled, BundledOptions, Scratch};

/// The settings that the store needs for this policy.
pub(crate) fn store_settings(policy: &Policy) -> Vec<(String, String)> {
    let is_late =
        !matches!(policy, Policy::Observe(_)) && policy.has(|effect| effect == Effect::ExpiredItemsStay);
    Vec::from_iter(is_late.then(|| ("ttl-delay".to_owned(), "48h".to_owned())))
}

/// An empty store of one node. With one partition, no transaction conflicts and no shard closes unless it is told to.
pub(super) async fn start_store(mut settings: Vec<(String, String)>) -> anyhow::Result<Bundled> {
    let fixed = [("partitions", "1"), ("split-size", "off")];
    settings.extend(fixed.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let store = Store::new(Style::Leader, Some(1), &settings, &[])?;
    let scratch = Scratch::create().context("cannot create a temporary directory")?;
    let data = scratch.path().to_owned();
    let (roster, logs) = (store.roster(), data.join("logs"));
    let options = BundledOptions {
        store,
        roster,
        first_port: None,
        data,
        logs,
        seed: 1,
        under_test: false,
        has_started: false,
    };
    Bundled::start(options, Some(scratch)).await
}

pub(crate) struct Backend {
    pub(crate) proxy: DeviationProxy,
    /// The store that lags, if the policy has stale reads.
    replica: Option<Bundled>,
}

impl Backend {
    /// Port 0 stands for any.
    pub(crate) async fn start(
        store: &Bundled,
        policy: Policy,
        port: u16,
        precedent: Precedent,
    ) -> anyhow::Result<Self> {
        let replica = match policy.has(Effect::is_stale) {
            true => Some(start_store(store_settings(&policy)).await?),
            false => None,
        };
        let cluster = Arc::clone(&store.cluster);
        let options = ProxyOptions {
            port,
            store: store.first_address()?,
            replica: replica.as_ref().map(Bundled::first_address).transpose()?,
            roll_over: Box::new(move || Box::pin(Arc::clone(&cluster).split_all())),
            policy,
            precedent,
        };
        let proxy = DeviationProxy::start(options);
        let proxy =
            proxy.with_context(|| format!("cannot listen on port {port} (choose another with --port)"))?;
        Ok(Self { proxy, replica })
    }

    pub(crate) async fn stop(self) -> Journal {
        let journal = self.proxy.finish().await;
        if let Some(replica) = self.replica {
            replica.shut_down().await;
        }
        journal
    }
}
