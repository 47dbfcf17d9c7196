//! Relative links to the logs beside the report.

use bytesize::ByteSize;
use serde::Serialize;

use crate::files::contents::Contents;
use crate::files::node_log::{Log, Logs};
use crate::text::escape::relative_url;
use crate::text::visible::visible;

const CLIENT_LINKS_MAX: usize = 6;

#[derive(Debug, Serialize)]
pub(crate) struct Link {
    name: String,
    path: String,
    href: String,
    size: String,
}

/// The data of the report's section "Node logs": a link to each node's and each external client's log.
#[derive(Debug, Serialize)]
pub(crate) struct NodeLogs {
    nodes: Vec<Link>,
    clients: Vec<Link>,
}

pub(crate) fn node_logs(contents: &Contents<'_>) -> NodeLogs {
    let Logs { nodes, clients } = &contents.logs;
    NodeLogs { nodes: nodes.iter().map(link).collect(), clients: clients.iter().map(link).collect() }
}

/// The links that a finding shows: one for each log. A client's log cannot be matched to an operation, so if there are
/// many clients they share one link to the section "Node logs".
pub(super) fn of_finding(logs: &Logs) -> Vec<Link> {
    if logs.clients.len() <= CLIENT_LINKS_MAX {
        return logs.nodes.iter().chain(&logs.clients).map(link).collect();
    }
    let clients = Link {
        name: format!("{} client logs", logs.clients.len()),
        path: String::new(),
        href: "#node-logs".to_owned(),
        size: size(logs.clients.iter().map(|log| log.size).fold(0, u64::saturating_add)),
    };
    logs.nodes.iter().map(link).chain([clients]).collect()
}

fn link(log: &Log) -> Link {
    Link {
        name: log.name.clone(),
        path: visible(&log.path.to_string_lossy()).into_owned(),
        href: relative_url(&log.path),
        size: if log.size == 0 { "empty".to_owned() } else { size(log.size) },
    }
}

/// Formats a size in decimal units, such as `17.3 kB`.
pub(super) fn size(bytes: u64) -> String {
    ByteSize(bytes).display().si().to_string()
}
