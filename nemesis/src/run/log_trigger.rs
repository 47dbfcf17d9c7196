//! `after_log` in a fault's detail: the fault begins when a node logs a given text.
//!
//! `node` beside `text` watches only that node. Without the role `logger`, the fault hits its usual targets. `plan.json`
//! records the node as `logged_by`, and the fault is skipped if the text does not appear. Logs are searched every 2 ms.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::time::Duration;

use growler_plan::NodeName;
use serde::Deserialize;
use serde_json::Value;

use crate::stage::Stage;

/// The field of the detail that records which node logged the text.
pub(super) const LOGGED_BY: &str = "logged_by";

/// Short, because the step that a line announces may be short too.
const LOOK_EVERY: Duration = Duration::from_millis(2);

/// The most bytes of one log that are read at a time.
const CHUNK: u64 = 256 * 1024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with `text`")]
struct Fields {
    text: String,
    /// None: any node.
    node: Option<NodeName>,
}

impl Fields {
    fn of(detail: &Value) -> Result<Option<Self>, String> {
        match Option::<Self>::deserialize(&detail["after_log"]).map_err(|e| format!("after_log: {e}"))? {
            Some(fields) if fields.text.is_empty() => Err("after_log: the text is empty".to_owned()),
            fields => Ok(fields),
        }
    }
}

/// Checks before a run that a fault's `after_log` can be met on these nodes.
pub fn check_log_trigger(detail: &Value, nodes: &[NodeName]) -> Result<(), String> {
    match Fields::of(detail)? {
        Some(Fields { node: Some(node), .. }) if !nodes.contains(&node) => {
            Err(format!("after_log: there is no node {node}"))
        }
        None if detail["role"] == "logger" => Err("the role `logger` needs `after_log`".to_owned()),
        _ => Ok(()),
    }
}

/// The part of a node's log that has not been searched yet.
struct Tail {
    node: NodeName,
    path: PathBuf,
    offset: u64,
    /// The last bytes before the offset, in which the text may begin.
    overlap: Vec<u8>,
}

impl Tail {
    fn has_gained(&mut self, text: &[u8]) -> io::Result<bool> {
        let mut file = match File::open(&self.path) {
            // A spare has no log before it starts.
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(false),
            file => file?,
        };
        file.seek(SeekFrom::Start(self.offset))?;
        self.offset += file.take(CHUNK).read_to_end(&mut self.overlap)? as u64;
        let is_found = self.overlap.windows(text.len()).any(|window| window == text);
        self.overlap.drain(..self.overlap.len().saturating_sub(text.len() - 1));
        Ok(is_found)
    }
}

/// Watches what nodes log from now on.
pub(super) struct LogTrigger {
    fields: Fields,
    tails: Vec<Tail>,
}

impl LogTrigger {
    /// The trigger in this detail, if it has one. The error is the reason for skipping the fault.
    pub(super) fn of(detail: &Value, stage: &Stage) -> Result<Option<Self>, String> {
        let Some(fields) = Fields::of(detail)? else { return Ok(None) };
        let tail = |node: NodeName| {
            let path = stage.cluster().processes()?.log(&node)?;
            let offset = path.metadata().map_or(0, |log| log.len());
            Some(Tail { node, path, offset, overlap: Vec::new() })
        };
        let nodes = fields.node.clone().map_or_else(|| stage.cluster().nodes(), |node| vec![node]);
        let tails: Vec<_> = nodes.into_iter().filter_map(tail).collect();
        if tails.is_empty() {
            let nodes = fields.node.as_deref().unwrap_or("any node");
            return Err(format!("after_log: growler does not keep the log of {nodes}"));
        }
        Ok(Some(Self { fields, tails }))
    }

    /// Waits for the text, at most until `end`, and returns the node that logged it. The error is the reason for skipping
    /// the fault.
    pub(super) async fn wait(mut self, stage: &Stage, end: u64) -> Result<NodeName, String> {
        let Fields { text, node } = &self.fields;
        while stage.now() < end {
            for tail in &mut self.tails {
                let found = tail.has_gained(text.as_bytes());
                if found.map_err(|e| format!("after_log: cannot read the log of {}: {e}", tail.node))? {
                    return Ok(tail.node.clone());
                }
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        let who =
            node.as_ref().map_or_else(|| "no node logged".to_owned(), |node| format!("{node} did not log"));
        Err(format!("{who} `{text}` during the fault's window"))
    }
}
