//! Puts a proxy that injects `request` faults between external clients and each node.
//!
//! Only DynamoDB's requests on items are affected. With another HTTP API, the fault has no evidence and the run is vacuous.
//! A protocol that is not HTTP cannot pass the proxies, so the set-up fails with the client's errors.
//!
//! `endpoint` and `nodes` name the proxies, which must read the requests, so the fault is rejected with `https://`. For
//! each kind, this lists what happens to the request, what the client sees, and how it must respond:
//!
//! - `answer-lost`: is sent; a closed connection; `info`.
//! - `late`: is sent after a delay; a closed connection; `info`.
//! - `twice`: is sent again after a delay, if it is a read or a transaction with a `ClientRequestToken`; the response if it
//!   is a success, or else a closed connection; `ok` or `info`.
//! - `error`: is not sent; `InternalServerError`; `info`.
//! - `throttled`: is not sent; `ThrottlingException`; `fail`.

use std::sync::Arc;

use anyhow::Context;
use growler_nemesis::stage::Capability;
use growler_workloads::dynamodb::Endpoint;
use growler_workloads::dynamodb::fault_proxy::{FaultProxy, Upstream};
use growler_workloads::dynamodb::mishaps::Mishaps;
use reqwest::Url;

use crate::spec::{TestSpec, needs};

/// The proxies of a run, and their faults.
pub(super) struct RequestFaults {
    pub(super) mishaps: Arc<Mishaps>,
    proxies: Vec<FaultProxy>,
}

impl RequestFaults {
    /// Starts the proxies if the run has request faults, and redirects `endpoints` through them.
    pub(super) fn start(
        spec: &TestSpec,
        endpoints: &mut [Endpoint],
        mishaps: Arc<Mishaps>,
    ) -> anyhow::Result<Self> {
        let mut faults = Self { mishaps, proxies: Vec::new() };
        if !spec.faults.kinds.iter().any(|kind| needs(kind).contains(&Capability::Requests)) {
            return Ok(faults);
        }
        for (node, endpoint) in endpoints.iter_mut().enumerate() {
            let failure = format!("cannot start the proxy for the request faults of {}", endpoint.name);
            let address = address(endpoint).with_context(|| format!("{failure}: its URL has no host"))?;
            let (mishaps, timeout) = (Arc::clone(&faults.mishaps), spec.load.timeout);
            let proxy = FaultProxy::start(Upstream { node, address, mishaps, timeout }).context(failure)?;
            endpoint.connect_to = Some(proxy.address);
            faults.proxies.push(proxy);
        }
        Ok(faults)
    }
}

/// The `host:port` that connections to a node go to: the proxy that injects its network faults if it has one, or else that of
/// its URL. `None` if the URL has no host or port.
fn address(endpoint: &Endpoint) -> Option<String> {
    if let Some(link) = endpoint.connect_to {
        return Some(link.to_string());
    }
    let url = Url::parse(&endpoint.url).ok()?;
    Some(format!("{}:{}", url.host_str()?, url.port_or_known_default()?))
}
