//! Starts a client as far as its `ready` message, for `growler doctor`. No request is sent, so no data changes.
//!
//! The client is a program of the user's that sends the workload's operations (`--client`).

use std::path::Path;
use std::sync::Arc;

use growler_workloads::dynamodb::Endpoint;
use growler_workloads::external::protocol::{self, NotReady};
use growler_workloads::external::workloads;

use super::log::{DIRECTORY, Log};
use super::process::{Breach, Process};
use crate::spec::{CUSTOM, ClientCommand, ClusterFile, PROPOSE};

/// The request timeout that the client is given, as in a test with default options.
const TIMEOUT_MS: u64 = 2_000;

/// Starts the client `command` for the first node. Returns the names of the workloads whose functions it offers, or why it did
/// not become ready. If it exits, it is started again for the next workload. Its standard error is logged under `logs`.
pub(crate) async fn try_client(
    file: &ClusterFile,
    command: &str,
    endpoints: &[Endpoint],
    logs: &Path,
) -> Result<Vec<&'static str>, String> {
    let mut nodes: Vec<_> = endpoints.iter().map(|node| (node.name.clone(), node.url.clone())).collect();
    nodes.retain(|(node, _)| !file.backends().contains(node));
    let log = Arc::new(Log::new(logs.join(DIRECTORY).join("doctor.log")));
    let client = ClientCommand { command: command.to_owned(), folder: file.folder().to_owned() };
    let mut first_failure = None;
    // A client may exit when it is started for a workload that it does not know.
    for workload in workloads().iter().chain([&CUSTOM]) {
        let mut process = Process::spawn(&client, &log).map_err(|e| format!("it could not be run: {e}"))?;
        let init = protocol::init(workload.name, "growler_doctor", &nodes, &nodes[0], TIMEOUT_MS);
        let line = process.exchange(&init, file.deadline).await;
        process.close().await;
        let (breach, what) = match line.map(|line| protocol::ready(&line)) {
            Ok(Ok(functions)) => return Ok(served(&functions)),
            Ok(Err(NotReady::Version(theirs))) => {
                return Err(format!("it speaks protocol {theirs}, and growler speaks {}", protocol::VERSION));
            }
            Ok(Err(NotReady::Malformed)) => (Breach::Garbage, "sent another line".to_owned()),
            Err(failure) => failure,
        };
        first_failure.get_or_insert_with(|| format!("it {what} before it was ready; {}", log.tail()));
        if breach != Breach::Exit {
            break;
        }
    }
    Err(first_failure.unwrap_or_default())
}

fn served(functions: &[String]) -> Vec<&'static str> {
    let offers = |needed: &&str| functions.iter().any(|offered| offered == needed);
    let built_in = workloads().iter().filter(|workload| workload.needs.iter().all(offers));
    built_in.chain(offers(&PROPOSE).then_some(&CUSTOM)).map(|workload| workload.name).collect()
}
