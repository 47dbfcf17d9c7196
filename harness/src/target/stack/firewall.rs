//! Blocks the connections that the copy of a stack opens to the host or beyond it.
//!
//! The *copy* is the throw-away copy of the user's Compose project that a run tests. The rules are a table of nftables on the host,
//! which matches only the copy's bridges. Like the copy, it outlives a killed run.
//!
//! Docker's internal networks would not do. They leave the host reachable at the gateway, and they block the multicast by which
//! some stores find their peers.

use anyhow::Context;

use super::helper::run_in_host_network;

/// How the names of a copy's bridges begin. Firewalls know Docker's bridges by `br-`, and a name has at most 15 characters.
pub(super) fn bridge_prefix(project: &str) -> String {
    format!("br-{}-", project.trim_start_matches("growler-"))
}

pub(super) async fn install(project: &str) -> anyhow::Result<()> {
    let bridges = format!("\"{}*\"", bridge_prefix(project));
    let rules = format!(
        "table inet {project} {{
           chain input {{
             type filter hook input priority -1
             iifname {bridges} ct state established,related accept
             iifname {bridges} drop
           }}
           chain forward {{
             type filter hook forward priority -1
             iifname {bridges} oifname != {bridges} reject
           }}
         }}"
    );
    run_in_host_network(project, "echo \"$1\" | nft -f -", &rules)
        .await
        .context("cannot keep the copy of the stack from connecting to the outside, which needs nftables")
}

/// Removes the rules, if there are any.
pub(super) async fn remove(project: &str) -> anyhow::Result<()> {
    let script = "! nft list table inet \"$1\" >/dev/null 2>&1 || nft delete table inet \"$1\"";
    run_in_host_network(project, script, project).await
}
