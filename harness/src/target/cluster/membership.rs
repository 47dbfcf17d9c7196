//! Changes the shape of a user's cluster, by the commands under `[membership]`.
//!
//! That is a section of the cluster file, and the *shape* is the cluster's members and partitions. A *placement* says which nodes
//! hold each partition's replicas. A *founder* is one of the original nodes.
//!
//! Without `members` or `placement`, the only evidence of a join or leave is its command's success. These two and `split`
//! get the variables of some running member. If their stdout has no result, stderr may hold the JSON, or a plain list of the
//! members' names. A placement may name its `cell`.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use growler_nemesis::cluster::{
    ClusterError, Membership, Placement, Placements, ProcessState, Processes, Splits,
};
use growler_plan::NodeName;
use growler_results::verdict::node_events::Action;

use super::transport::Output;
use super::{Nodes, error, layout};
use crate::spec::Variables;

#[derive(Debug, Default)]
pub(super) struct Changes {
    /// The members that took no part in the latest change. `None` before the first change, which means the founders.
    bystanders: Option<Vec<NodeName>>,
    /// Counts commands, so that a retry goes through another member.
    turn: usize,
    /// The template variables with which a node joined. Its later starts keep them.
    pub(super) joined: BTreeMap<NodeName, Variables>,
}

impl Nodes {
    /// Picks a running member that takes no part in the latest change, and returns its template variables. Successive calls
    /// rotate through such members. Fails, naming `action`, if none runs.
    fn bystander(&self, action: &'static str) -> Result<&Variables, ClusterError> {
        let mut changes = self.changes.lock();
        changes.turn += 1;
        let is_eligible = |node: &&NodeName| match &changes.bystanders {
            Some(bystanders) => bystanders.contains(node),
            None => !self.file.nodes[*node].is_spare,
        };
        let eligible = self.node_variables.keys().filter(is_eligible);
        let running: Vec<_> = eligible.filter(|node| self.state(node) == ProcessState::Running).collect();
        let node = running.get(changes.turn % running.len().max(1));
        self.variables(node.ok_or_else(|| error(action, "cluster", "no member is running"))?)
    }

    /// Runs the command that adds, removes or replaces `node`, and returns the variables that it was rendered with. `action`
    /// names the command in errors, and `others` are the other members.
    async fn change(
        &self,
        action: &'static str,
        command: Option<&String>,
        node: &str,
        others: &[NodeName],
    ) -> Result<Variables, ClusterError> {
        let command = command.ok_or_else(|| error(action, node, "the cluster file has no command for it"))?;
        self.changes.lock().bystanders = Some(others.to_vec());
        // The command may restart the other members, so record it as an intervention on all nodes.
        let _command = self.runner.interventions.command(None);

        let (via, mut variables) = (self.bystander(action)?, self.layouts[node].clone());
        variables.retain(|other| others.iter().any(|member| member == other));
        // `via` gets the member's real addresses, not those of proxies, because the command does not run on a node.
        variables.via = Some(via.own.clone());
        self.runner.run(action, &variables, command).await.map_err(|why| error(action, node, &why))?;
        Ok(variables)
    }

    /// Makes the node's later starts use `variables`, whose peers are the current members.
    fn prepare_start(&self, variables: Variables) -> Result<(), ClusterError> {
        let variables = Variables { joining: true, ..variables };
        if let Some(agents) = self.agents.get() {
            agents.expect_join(&variables.own.node);
        }

        let written = layout::write_joined_script(&self.file.nodes[&variables.own.node], &variables);
        written.map_err(|e| error("join", &variables.own.node, &format!("{e:#}")))?;
        self.changes.lock().joined.insert(variables.own.node.clone(), variables);
        Ok(())
    }

    async fn erase(&self, node: &str) -> Result<(), ClusterError> {
        let data = self.variables(node)?.data.clone();
        // The directory may be a FUSE mount that this process serves, so the runtime must not block on it.
        let emptied = tokio::task::spawn_blocking(move || empty(Path::new(&data))).await;
        let emptied = emptied.unwrap_or_else(|e| Err(e.into()));
        emptied.map_err(|e| error("erase", node, &e.to_string()))
    }

    /// Runs `command` with the variables of a running member that takes no part in the latest change, and returns its output.
    /// `action` names it in errors. Fails if `command` is `None`.
    async fn ask(&self, action: &'static str, command: Option<&String>) -> Result<Output, ClusterError> {
        let command =
            command.ok_or_else(|| error(action, "cluster", "the cluster file has no command for it"))?;
        let variables = self.bystander(action)?;
        self.runner
            .run(action, variables, command)
            .await
            .map_err(|why| error("ask", &variables.own.node, &why))
    }
}

#[async_trait]
impl Membership for Nodes {
    async fn join(&self, node: &str, members: &[NodeName]) -> Result<(), ClusterError> {
        self.runner.interventions.begin(Some(node), Action::Join, Instant::now());
        if self.runner.is_leaving(node) {
            self.erase(node).await?;
            self.runner.interventions.end(Some(node), &Action::Leave);
            self.runner.expect_return(node);
        }
        self.prepare_start(self.change("join", self.file.membership.join.as_ref(), node, members).await?)
    }

    async fn leave(&self, node: &str, members: &[NodeName]) -> Result<(), ClusterError> {
        self.runner.interventions.begin(Some(node), Action::Leave, Instant::now());
        self.runner.expect_exit(node);
        self.change("leave", self.file.membership.leave.as_ref(), node, members).await.map(drop)
    }

    /// Whether a node that has left can join again. That needs a list of members, or nothing would show that it has its
    /// data. A founder also needs `replace`: otherwise its `run` may ignore `joining`, and found a second cluster.
    fn can_rejoin(&self, node: &str) -> bool {
        let commands = &self.file.membership;
        let lists_members = commands.members.is_some() || commands.placement.is_some();
        let expects_joining = self.file.nodes[node].is_spare || self.can_replace();
        self.file.has_only_processes() && commands.join.is_some() && lists_members && expects_joining
    }

    fn can_replace(&self) -> bool {
        self.file.membership.replace.is_some()
    }

    async fn replace(&self, node: &str, members: &[NodeName]) -> Result<(), ClusterError> {
        self.runner.interventions.begin(Some(node), Action::Replace, Instant::now());
        self.erase(node).await?;
        self.prepare_start(
            self.change("replace", self.file.membership.replace.as_ref(), node, members).await?,
        )
    }

    async fn members(&self) -> Result<Option<Vec<NodeName>>, ClusterError> {
        let commands = &self.file.membership;
        if commands.members.is_none() {
            let cells = if commands.placement.is_some() { Some(self.placement().await?) } else { None };
            return Ok(cells.map(|cells| cells.into_iter().flat_map(|cell| cell.nodes).collect()));
        }
        let output = self.ask("members", commands.members.as_ref()).await?;
        let nodes: Vec<_> = self.node_variables.keys().map(String::as_str).collect();
        let listed = parse_members(&output, &nodes);
        // An empty list would confirm every leave.
        if listed.is_empty() {
            return Err(error("list", "members", "the output names no node"));
        }
        Ok(Some(listed))
    }

    fn minimum(&self) -> usize {
        self.file.membership.minimum()
    }

    fn deadline(&self) -> Duration {
        self.file.deadline.saturating_mul(2)
    }

    fn departed(&self, node: &str) {
        self.runner.forget(node);
        if let Some(agents) = self.agents.get() {
            agents.forget(node);
        }
    }
}

#[async_trait]
impl Splits for Nodes {
    async fn split(&self, _pick: u64) -> Result<(), ClusterError> {
        let _command = self.runner.interventions.command(None);
        self.ask("split", self.file.membership.split.as_ref()).await.map(drop)
    }
}

#[async_trait]
impl Placements for Nodes {
    async fn placement(&self) -> Result<Vec<Placement>, ClusterError> {
        let output = self.ask("placement", self.file.membership.placement.as_ref()).await?;
        parse_placement(&output).map_err(|why| error("read", "placement", &why))
    }
}

/// Those of `nodes` that appear as words on stdout. If there are none, those on stderr's lines that consist only of node names;
/// the result is empty if another line of stderr names a further node.
fn parse_members(output: &Output, nodes: &[&str]) -> Vec<NodeName> {
    let named_in = |text: &str| -> Vec<NodeName> {
        let named = nodes.iter().filter(|node| words(text).any(|word| word == **node));
        named.map(|node| (*node).to_owned()).collect()
    };

    let on_stdout = named_in(&output.stdout);
    if !on_stdout.is_empty() {
        return on_stdout;
    }

    // Accept only lines that consist of node names. "Connection to n1 closed" would imply that all other nodes have left.
    let lists: Vec<_> =
        output.stderr.lines().filter(|line| words(line).all(|word| nodes.contains(&word))).collect();
    let listed = named_in(&lists.join("\n"));
    if listed == named_in(&output.stderr) { listed } else { Vec::new() }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || ",\"[]".contains(c)).filter(|word| !word.is_empty())
}

fn parse_placement(output: &Output) -> Result<Vec<Placement>, String> {
    let text = [&output.stdout, &output.stderr].into_iter().find(|text| !text.is_empty());
    let cells = serde_json::Deserializer::from_str(text.ok_or("the command printed nothing")?).into_iter();
    cells.collect::<Result<_, _>>().map_err(|e| e.to_string())
}

/// Removes a directory's contents, but not the directory, which may be a mount point.
fn empty(directory: &Path) -> std::io::Result<()> {
    for entry in directory.read_dir()? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            std::fs::remove_dir_all(entry.path())?;
        } else {
            std::fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(stdout: &str, stderr: &str) -> Output {
        Output { stdout: stdout.to_owned(), stderr: stderr.to_owned() }
    }

    #[test]
    fn stderr_gives_the_members_only_as_a_plain_list() {
        let cases = [
            ("members: n1 n2", "n3", "n1 n2"),
            ("", r#"["n1", "n3"]"#, "n1 n3"),
            ("", "n1\nn2\nConnection to n1 closed.", "n1 n2"),
            ("", "Connection to n1 closed.", ""),
            ("", "n1\nn2 (leader)", ""),
        ];

        for (stdout, stderr, members) in cases {
            assert_eq!(
                parse_members(&output(stdout, stderr), &["n1", "n2", "n3"]).join(" "),
                members,
                "{stderr}"
            );
        }
    }

    #[test]
    fn stderr_gives_the_placement_if_stdout_is_empty() {
        let cell = r#"{"replication_factor": 1, "is_changing": false, "nodes": ["n1"], "partitions": []}"#;
        let cases = [(cell, "Warning", true), ("", cell, true), ("", "Warning", false), ("", "", false)];

        for (stdout, stderr, is_read) in cases {
            assert_eq!(parse_placement(&output(stdout, stderr)).is_ok(), is_read, "{stdout} {stderr}");
        }
    }
}
