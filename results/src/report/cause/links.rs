//! Relative links to the logs beside the report.

use std::os::unix::ffi::OsStrExt;

use serde::Serialize;

use crate::files::contents::Contents;
use crate::files::node_log::{Log, Logs};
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
    let encoded = |byte: &u8| match byte.is_ascii_alphanumeric() || b"-_./".contains(byte) {
        true => char::from(*byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    Link {
        name: log.name.clone(),
        path: visible(&log.path.to_string_lossy()).into_owned(),
        href: log.path.as_os_str().as_bytes().iter().map(encoded).collect(),
        size: if log.size == 0 { "empty".to_owned() } else { size(log.size) },
    }
}

/// Formats a size in decimal units, such as `17.3 kB`.
pub(super) fn size(bytes: u64) -> String {
    match bytes {
        0..1_000 => format!("{bytes} B"),
        1_000..999_950 => format!("{:.1} kB", bytes as f64 / 1e3),
        999_950..999_950_000 => format!("{:.1} MB", bytes as f64 / 1e6),
        _ => format!("{:.1} GB", bytes as f64 / 1e9),
    }
}
