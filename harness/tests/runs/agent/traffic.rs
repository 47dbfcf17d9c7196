//! When an agent reports what its firewall has dropped. A script stands in for `nft`.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use growler_nemesis::agent::protocol::{Effect, Filter, Loss, PeerRule};
use growler_nemesis::agent::remote_node::RemoteNode;
use serde_json::json;

use super::{AGENT, Host};
use crate::support::PATIENCE;

#[tokio::test(flavor = "multi_thread")]
async fn the_drops_of_a_cut_that_ends_before_a_poll_are_reported_after_its_heal() {
    let host = Host::new();
    let element = json!({ "val": { "concat": [1, 2] }, "counter": { "packets": 2, "bytes": 90 } });
    let listing = json!({ "nftables": [{ "set": { "name": "tcp_0", "elem": [{ "elem": element }] } }] });
    fs::write(host.path("nft"), format!("#!/bin/sh\necho '{listing}'\n")).unwrap();
    fs::set_permissions(host.path("nft"), Permissions::from_mode(0o755)).unwrap();

    let mut config = host.config(PATIENCE);
    config.command = format!("PATH=$PWD:$PATH exec {AGENT}");
    let node = RemoteNode::connect(config).await.unwrap();
    node.start().await.unwrap();

    let addresses = [[192, 0, 2, 1].into()].into();
    let rules = vec![PeerRule { peer: "n2".to_owned(), addresses, loss: Loss::Total }];
    node.trace(true);
    node.filter(Filter { rules, ..Filter::default() }).await.unwrap();
    node.heal(Effect::Filtered).await.unwrap();
    node.report_traffic().await;

    let reports = json!(node.take_traffic());
    let dropped = reports.as_array().unwrap().iter().flat_map(|report| report["dropped"].as_array().unwrap());
    assert_eq!(Vec::from_iter(dropped.map(|one| &one["amount"])), [90], "{reports}");
}
