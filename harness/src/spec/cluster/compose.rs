//! Cluster files with `compose`, whose nodes are the services of a compose file. Growler runs a throw-away copy of that stack,
//! and controls each node through an agent in a helper container.
//!
//! An *agent* is a growler process that injects one node's faults. `lease` is how long those outlast a silent connection to it.

pub(super) mod starter;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;

use super::agent::AgentKeys;
use super::{ClusterFile, Node, Variables, Written};

/// The default `lease` with `compose`. Nobody else depends on the stack, so it need only outlast the stalls of a busy machine.
pub(super) const LEASE: Duration = Duration::from_secs(60);

const AGENT: &str = "exec docker exec --interactive {{ project }}_helper growler agent";
const PID: &str = "docker container inspect --format {% raw %}'{{.State.Pid}}'{% endraw %} {{ container }}";
/// The command template that starts a service's container. It first waits for the container to exit, because `docker start` does
/// nothing until the engine has noticed that.
const START: &str = "docker wait {{ container }} && docker start {{ container }}";
/// The command template that streams a container's log across restarts. `docker logs` ends with its container, so it runs once
/// now, and once for each later start. It continues from the last exit, because before Docker 27 a start is recorded only after the
/// first lines. Names are compared because the event filter also matches longer ones.
const LOGS: &str = "{
  echo {{ container }} die $(docker container inspect \\
    --format {% raw %}'{{if .State.Running}}{{.State.FinishedAt}}{{end}}'{% endraw %} {{ container }})
  echo {{ container }} start
  docker events --filter container={{ container }} --filter event=start --filter event=die \\
    --format {% raw %}'{{.Actor.Attributes.name}} {{.Action}} {{.Time}}.{{slice (printf \"%019d\" .TimeNano) 10}}'{% endraw %}
} | while read -r name action time; do
  [ \"$name\" = {{ container }} ] || continue
  if [ \"$action\" = die ]; then exited=$time; else docker logs --follow --since \"${exited:-0}\" {{ container }}; fi
done";

/// The compose file whose services the nodes are.
#[derive(Debug, Clone)]
pub(crate) struct ComposeFile {
    pub(crate) path: PathBuf,
    /// The services that do not start with the others. They stay here in a run that has dropped its spare nodes.
    pub(crate) spares: Vec<String>,
    /// Whether the services may connect to anything outside the copy.
    pub(crate) allows_outside: bool,
}

impl Written {
    /// The file's `compose` with its settings, if it has one. `path` is that of the cluster file.
    pub(super) fn compose_file(
        &self,
        path: &Path,
        nodes: &BTreeMap<String, Node>,
    ) -> anyhow::Result<Option<ComposeFile>> {
        let Some(name) = &self.compose else {
            ensure!(
                self.outside_connections.is_none(),
                "{}: `outside-connections` needs `compose`",
                path.display()
            );
            return Ok(None);
        };
        Ok(Some(ComposeFile {
            path: path.with_file_name("").join(name),
            spares: nodes.iter().filter(|(_, node)| node.is_spare).map(|(name, _)| name.clone()).collect(),
            allows_outside: self.outside_connections == Some(true),
        }))
    }
}

/// The agent settings of a Compose service. The agent, and so its commands, run in the helper container.
pub(super) fn agent_keys() -> AgentKeys {
    AgentKeys {
        command: AGENT.to_owned(),
        pid: PID.to_owned(),
        cgroup: None,
        start: START.to_owned(),
        kill: None,
        shutdown: None,
        logs: Some(LOGS.to_owned()),
        listen_port: None,
        addresses: Vec::new(),
    }
}

/// The name of a service's container in growler's copy of the stack, whose Compose project is `project`.
pub(crate) fn container_name(project: &str, service: &str) -> String {
    format!("{project}-{service}")
}

impl Variables {
    /// Sets the template variables `project` and `container`, for this node's service in the Compose project `project`.
    pub(crate) fn in_project(self, project: &str) -> Self {
        let container = container_name(project, &self.own.node);
        Self { project: Some(project.to_owned()), container: Some(container), ..self }
    }
}

impl ClusterFile {
    /// With `compose`, replaces the host of `url` by 127.0.0.1, so that the checks for remote hosts accept a service's name.
    /// Otherwise returns `url` unchanged.
    pub(super) fn as_local(&self, url: String) -> String {
        let on_loopback = || with_host(&url, Ipv4Addr::LOCALHOST);
        self.compose.as_ref().and_then(|_| on_loopback()).unwrap_or(url)
    }
}

/// The URL with another host. None if it is no URL with a host.
pub(crate) fn with_host(url: &str, host: Ipv4Addr) -> Option<String> {
    let mut parsed = reqwest::Url::parse(url).ok()?;
    parsed.set_ip_host(host.into()).ok()?;
    // The parser adds a slash to an empty path.
    let text = parsed.as_str();
    Some(if url.ends_with('/') { text } else { text.trim_end_matches('/') }.to_owned())
}
