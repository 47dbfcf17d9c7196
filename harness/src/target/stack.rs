//! A throw-away copy of a Compose stack, for a cluster file with `compose`.
//!
//! [`isolation`] rewrites the user's project by the table in [`keys`], so that the copy shares nothing with the original, which
//! may be running. [`networks`] gives each service a fixed address, at which clients reach it from the host, and [`firewall`]
//! blocks the other direction. [`helper`] runs the agents, and [`removal`] removes everything, also after a run that was killed.
//!
//! An *agent* is a growler process that injects one node's faults, and the *helper* is the container of the agents. A *spare* is
//! a node that may join the cluster later.

mod binds;
mod firewall;
mod helper;
mod hooks;
mod images;
mod isolation;
mod keys;
mod networks;
mod readiness;
pub(crate) mod removal;
mod secrets;
mod subnets;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, anyhow, bail};
use growler_results::text::redaction::known::masked_output;
use growler_results::verdict::node_events::NodeEvent;
use itertools::Itertools;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::clock::RunClock;
use crate::docker::{Docker, block_on, compose, docker, read_project};
use crate::spec::{ClusterFile, Variables, with_host};
use helper::{Helper, helper_name};
use images::Builds;

/// The label of everything that belongs to a copy. Its value is the name of the copy's project.
const LABEL: &str = "growler.project";

/// The subcommand that starts the services that follow it, in the order of their dependencies. It starts no other, which could be
/// a spare, a node that a fault holds down, or a job that has already run.
const UP: [&str; 4] = ["up", "--detach", "--no-recreate", "--no-deps"];

pub(super) struct Stack {
    /// The name of the copy's project, with which the names of its containers, networks, volumes and images begin.
    pub(super) name: String,
    /// The directory in which the engine keeps containers and volumes.
    pub(super) docker_root: PathBuf,
    /// The project, in the JSON form of a compose file.
    project: Value,
    /// The user's compose file.
    path: PathBuf,
    builds: Builds,
    /// The spares that Compose has not started yet.
    unstarted: Mutex<BTreeSet<String>>,
    /// What is added to the error of a failed start.
    hint: &'static str,
    /// The address of each service that has one.
    addresses: BTreeMap<String, Ipv4Addr>,
    helper: Option<Helper>,
    /// The full IDs of the copy's containers, including the helper. Set once they are created.
    container_ids: OnceLock<Vec<String>>,
    started: OnceLock<Started>,
    is_removed: AtomicBool,
}

/// What is known of a copy once its services are healthy.
struct Started {
    at: Timestamp,
    /// The directory for the services' logs.
    logs: PathBuf,
    /// The project as it was started.
    project: Value,
}

/// Checks that the compose file of a cluster file, if it has one, can be copied. It needs no engine, but asks one that responds
/// whether the user's networks leave the file's subnets free.
pub(crate) fn check(file: &ClusterFile) -> anyhow::Result<()> {
    let Some(compose) = &file.compose else { return Ok(()) };
    block_on(async {
        let (project, _) = read_copy(file, &compose.path, "growler").await?;
        let mut existing = subnets::existing(&project).await.unwrap_or_default();
        // Another copy may be a leftover, which the run removes.
        existing.retain(|network| !subnets::is_of_copy(network));
        subnets::check_free(&project, &existing).with_context(|| compose.path.display().to_string())
    })
}

/// Reads the project at `path`, and rewrites it into a copy with this name.
async fn read_copy(file: &ClusterFile, path: &Path, name: &str) -> anyhow::Result<(Value, Builds)> {
    let spares = file.compose.iter().flat_map(|compose| &compose.spares);
    let nodes: Vec<&str> = file.nodes.keys().chain(spares).map(String::as_str).collect();
    let mut project = read_project(path).await?;
    secrets::register(&project, path).await?;
    let builds =
        isolation::isolate(&mut project, name, &nodes).with_context(|| path.display().to_string())?;
    binds::check(&mut project).with_context(|| path.display().to_string())?;
    Ok((project, builds))
}

/// A clause for the message about a service that has failed. Empty if the copy may connect to the outside.
fn outside_hint(file: &ClusterFile) -> &'static str {
    match &file.compose {
        Some(compose) if !compose.allows_outside => {
            "; if it needs a connection out of the stack, which growler blocks, set `outside-connections = true`"
        }
        _ => "",
    }
}

impl Stack {
    /// Reads and isolates the Compose project, removes the stacks of killed runs, and creates the copy's helper and networks, so
    /// that its addresses are known. It starts no service. `None` unless the file has `compose`.
    pub(super) async fn reserve(file: &ClusterFile) -> anyhow::Result<Option<Self>> {
        let Some(compose) = &file.compose else { return Ok(None) };
        let name = format!("growler-{:08x}", rand::random::<u32>());
        let (project, builds) = read_copy(file, &compose.path, &name).await?;

        let leftovers = removal::remove_abandoned().await?;
        for sentence in leftovers.removed.iter().chain(&leftovers.remaining) {
            tracing::warn!("an earlier run left its stack: {sentence}");
        }

        subnets::check_free(&project, &subnets::existing(&project).await?)?;
        let docker_root = docker("info --format {{.DockerRootDir}}").output().await?;

        // From here on, dropping the stack removes what has been created.
        let mut stack = Self {
            name,
            docker_root: docker_root.into(),
            project,
            path: compose.path.clone(),
            builds,
            unstarted: Mutex::new(compose.spares.iter().cloned().collect()),
            hint: outside_hint(file),
            addresses: BTreeMap::new(),
            helper: None,
            container_ids: OnceLock::new(),
            started: OnceLock::new(),
            is_removed: AtomicBool::new(false),
        };
        stack.helper = Some(Helper::start(&stack.name, file.is_run_by_growler).await?);
        stack.addresses = networks::create(&mut stack.project, &stack.name, compose.allows_outside).await?;
        Ok(Some(stack))
    }

    pub(super) fn address(&self, service: &str) -> Option<Ipv4Addr> {
        self.addresses.get(service).copied()
    }

    pub(super) fn container_ids(&self) -> Option<&[String]> {
        self.container_ids.get().map(Vec::as_slice)
    }

    /// A copy of `file` whose endpoint templates are filled in, with each service name replaced by its address in the copy. Fails
    /// if an endpoint names a host outside the copy.
    pub(super) fn resolve_endpoints(
        &self,
        file: &ClusterFile,
        node_variables: &BTreeMap<String, Variables>,
    ) -> anyhow::Result<ClusterFile> {
        let mut file = file.clone();
        for (name, node) in &mut file.nodes {
            node.endpoint = self.resolve(&node_variables[name].fill(&node.endpoint)?)?;
        }
        if let Some((shared, variables)) = file.shared_endpoint.as_mut().zip(node_variables.values().next()) {
            shared.template = self.resolve(&variables.fill(&shared.template)?)?;
        }
        Ok(file)
    }

    /// Replaces the service name in `url` by that service's address in the copy. Fails for any host outside the copy:
    /// `localhost`, for example, would lead to the user's own stack.
    fn resolve(&self, url: &str) -> anyhow::Result<String> {
        let parsed = reqwest::Url::parse(url).context("an `endpoint` is no URL")?;
        let host = parsed.host_str().unwrap_or_default();
        let is_host = |(service, address): &(&String, &Ipv4Addr)| {
            service.eq_ignore_ascii_case(host) || address.to_string() == host
        };
        match self.addresses.iter().find(is_host).and_then(|(_, address)| with_host(url, *address)) {
            Some(url) => Ok(url),
            None => bail!(
                "an `endpoint` names the host {host}, which is outside growler's copy of the stack; use the name of a \
                 service ({}), and its port inside the container",
                self.addresses.keys().join(", ")
            ),
        }
    }

    /// Builds the images, copies the writable bind mounts, starts all services but the spares, and waits until they are healthy.
    /// Returns a copy of `file` whose nodes have their containers' health checks, stop signals and hooks. If a service fails, its
    /// log is saved under `logs`.
    pub(super) async fn start(
        &self,
        file: &ClusterFile,
        node_variables: &BTreeMap<String, Variables>,
        logs: &Path,
    ) -> anyhow::Result<ClusterFile> {
        let mut project = self.project.clone();
        for (name, node) in &file.nodes {
            for (variable, value) in &node.env {
                project["services"][name]["environment"][variable] =
                    json!(escape(&node_variables[name].fill(value)?));
            }
        }
        for group in self.builds.plan(&mut project) {
            self.compose(&project).args(["build"]).args(group).run().await?;
        }
        let helper = self.helper.as_ref().context("the stack has no helper")?;
        binds::copy_sources(&mut project, helper).await?;

        if let Err(e) = self.compose(&project).args(["create"]).run().await {
            return Err(naming_missing_image(e, &project).await);
        }
        let ids = list_containers(&self.name).await?;
        self.container_ids.get_or_init(|| ids);

        let spares = self.unstarted.lock().clone();
        let founders = services(&project).map(|(name, _)| name).filter(|name| !spares.contains(*name));
        let started = async {
            self.compose(&project).args(UP).args(founders).run().await?;
            readiness::await_health(&self.name, file).await
        };
        let mut file = match started.await {
            Ok(containers) => readiness::complete(file, &containers),
            Err(e) => return Err(self.explain(&e, logs).await),
        };
        hooks::install(&mut file, &project, helper).await?;
        self.started.get_or_init(|| Started { at: Timestamp::now(), logs: logs.to_owned(), project });
        Ok(file)
    }

    /// Starts `node` if it is a spare that has never run. Compose must do that, since it writes configs and secrets and runs
    /// hooks only then.
    pub(super) async fn start_spare(&self, node: &str) -> anyhow::Result<()> {
        let is_new = self.unstarted.lock().contains(node);
        if let Some(started) = self.started.get().filter(|_| is_new) {
            self.compose(&started.project).args(UP).args([node]).run().await?;
            self.unstarted.lock().remove(node);
        }
        Ok(())
    }

    /// Runs a node's `pre_stop` hooks.
    pub(super) async fn prepare_shutdown(&self, node: &str) -> anyhow::Result<()> {
        hooks::run_pre_stop(&self.project, node).await
    }

    /// The services that run now. If the engine does not respond, these are all services.
    pub(super) async fn running_services(&self) -> BTreeSet<String> {
        let Ok(containers) = readiness::inspect(&self.name).await else {
            return services(&self.project).map(|(name, _)| name.clone()).collect();
        };
        containers
            .iter()
            .filter(|one| one.is_running())
            .filter_map(|one| Some(one.service()?.to_owned()))
            .collect()
    }

    /// The reason for the verdict if the engine does not respond or the helper has stopped. `None` if both work.
    pub(super) async fn why_agents_are_lost(&self) -> Option<String> {
        let helper = helper_name(&self.name);
        match docker("ps --quiet").args([format!("--filter=name={helper}")]).words().await {
            Ok(running) => running
                .is_empty()
                .then(|| format!("growler's helper container {helper} stopped during the run")),
            Err(e) => Some(format!("Docker's engine stopped responding during the run: {e:#}")),
        }
    }

    /// An event for each service that is not a node, and has exited with an error since the stack became healthy. It also
    /// saves their logs. Empty if the engine does not respond, which `why_agents_are_lost` reports.
    pub(super) async fn failed_services(&self, file: &ClusterFile, clock: RunClock) -> Vec<NodeEvent> {
        let Some(started) = self.started.get() else { return Vec::new() };
        let mut events = Vec::new();
        for container in readiness::inspect(&self.name).await.unwrap_or_default() {
            let Some(service) = container.service().filter(|name| !file.nodes.contains_key(*name)) else {
                continue;
            };
            let Some(failed_at) = container.failed_at().filter(|at| *at > started.at) else { continue };
            let quotation = readiness::save_log(&container, &started.logs).await.unwrap_or_default();
            let reason = format!(
                "the service {service} {}, and the nodes or the clients may need it; growler restarts only nodes{quotation}{}",
                container.trouble(),
                self.hint
            );
            let reason = masked_output(&reason);
            events.push(NodeEvent::ServiceFailure { at: clock.time_of_timestamp(failed_at), reason });
        }
        events
    }

    /// Saves the logs of the failed services under `logs`, and returns `error` with the last line of each, and a hint.
    pub(super) async fn explain(&self, error: &anyhow::Error, logs: &Path) -> anyhow::Error {
        anyhow!("{error:#}{}{}", readiness::save_failures(&self.name, logs).await, self.hint)
    }

    /// A `docker compose` command for the copy, without a subcommand yet. It reads `project` from a pipe, since the project's
    /// environment may hold secrets.
    fn compose(&self, project: &Value) -> Docker {
        let command = compose(&self.path).args(["--file", "-", "--project-name", &self.name]);
        command.input(project.to_string().into_bytes()).showing_progress()
    }

    pub(super) async fn remove(&self) -> anyhow::Result<()> {
        let removed = removal::remove(&self.name).await;
        self.is_removed.store(true, Ordering::Relaxed);
        removed.map_err(|e| anyhow!("cannot remove the stack {}: {e:#}; run `growler clean`", self.name))
    }
}

impl Drop for Stack {
    /// Removes the stack, blocking, unless `remove` has already been called, as after a failed or interrupted start.
    fn drop(&mut self) {
        if !self.is_removed.load(Ordering::Relaxed)
            && let Err(e) = block_on(self.remove())
        {
            tracing::warn!("{e:#}");
        }
    }
}

/// The full IDs of the containers of the copy named `project`, including those that do not run.
async fn list_containers(project: &str) -> anyhow::Result<Vec<String>> {
    docker("ps --all --quiet --no-trunc").args([format!("--filter=label={LABEL}={project}")]).words().await
}

/// Adds to `error` the first of the project's images that is not on this machine, if any. Docker's message about a failed pull
/// may name only the registry.
async fn naming_missing_image(error: anyhow::Error, project: &Value) -> anyhow::Error {
    for image in images::used(project) {
        if docker("image inspect").args([image]).run().await.is_err() {
            return error.context(format!("the image {image} is not on this machine"));
        }
    }
    error
}

fn services(project: &Value) -> impl Iterator<Item = (&String, &Value)> {
    project["services"].as_object().into_iter().flatten()
}

/// The entries of one of a project's sections, such as `services`.
fn entries_mut<'a>(
    project: &'a mut Value,
    section: &str,
) -> impl Iterator<Item = (&'a String, &'a mut Value)> + use<'a> {
    project.get_mut(section).and_then(Value::as_object_mut).into_iter().flatten()
}

/// Doubles each dollar sign, so that Compose does not read it as a variable.
fn escape(text: &str) -> String {
    text.replace('$', "$$")
}

fn unescape(text: &str) -> String {
    text.replace("$$", "$")
}
