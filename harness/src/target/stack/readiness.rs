//! Waits for the containers of a copy to become healthy, and reads what they say about their nodes.
//!
//! The *copy* is the throw-away copy of the user's Compose project (*stack*) that a run tests. Some of its services are the
//! cluster's nodes.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::bail;
use growler_nemesis::process::kept_log::kept_log;
use growler_results::text::escape::single_quoted;
use itertools::Itertools;
use jiff::Timestamp;
use nix::sys::signal::Signal;
use serde_json::Value;

use super::{list_containers, outside_hint};
use crate::docker::{docker, message};
use crate::spec::{ClusterFile, Condition};
use crate::terminal::say;

const POLL: Duration = Duration::from_millis(250);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// What `docker inspect` says of the container of a service.
pub(super) struct Container(Value);

impl Container {
    pub(super) fn service(&self) -> Option<&str> {
        self.0["Config"]["Labels"]["com.docker.compose.service"].as_str()
    }

    fn status(&self) -> &str {
        self.0["State"]["Status"].as_str().unwrap_or_default()
    }

    pub(super) fn is_running(&self) -> bool {
        self.status() == "running"
    }

    /// Whether it runs, and its health check has this status.
    fn has_health(&self, status: &str) -> bool {
        self.is_running() && self.0["State"]["Health"]["Status"] == status
    }

    fn has_failed(&self) -> bool {
        self.has_health("unhealthy") || self.0["State"]["ExitCode"] != 0
    }

    /// When it exited with an error. `None` if it has not.
    pub(super) fn failed_at(&self) -> Option<Timestamp> {
        let finished_at = self.0["State"]["FinishedAt"].as_str()?.parse().ok()?;
        (self.status() == "exited" && self.has_failed()).then_some(finished_at)
    }

    /// Describes a container that has exited or is unhealthy, as a clause such as `exited with 1` or `is unhealthy`.
    pub(super) fn trouble(&self) -> String {
        let state = &self.0["State"];
        if self.status() == "exited" {
            return format!("exited with {}", state["ExitCode"]);
        }

        let checks = state["Health"]["Log"].as_array();
        let output = checks.and_then(|checks| checks.last()?["Output"].as_str()).unwrap_or_default();
        let lines: Vec<_> =
            output.lines().map(str::trim).filter(|line| !line.is_empty()).map(str::to_owned).collect();
        match message(&lines) {
            quoted if quoted.is_empty() => "is unhealthy".to_owned(),
            quoted => format!("is unhealthy, and its health check printed `{quoted}`"),
        }
    }

    /// A probe that runs the container's health check with `docker exec`, since Docker's own status may be a whole interval old.
    /// `None` if it has no health check.
    fn health_check(&self) -> Option<Condition> {
        let test = self.0["Config"]["Healthcheck"]["Test"].as_array()?;
        let words: Vec<&str> = test.iter().filter_map(Value::as_str).collect();
        let command = match words[..] {
            ["CMD", ..] => words[1..].to_vec(),
            ["CMD-SHELL", script] => vec!["/bin/sh", "-c", script],
            _ => return None,
        };

        let quoted = command.iter().map(|word| single_quoted(word)).join(" ");
        Some(Condition::Command(format!("docker exec {{{{ container }}}} {{% raw %}}{quoted}{{% endraw %}}")))
    }

    fn stop_signal(&self) -> Option<Signal> {
        let name = self.0["Config"]["StopSignal"].as_str()?;
        match name.parse::<i32>() {
            Ok(number) => Signal::try_from(number).ok(),
            Err(_) => format!("SIG{}", name.trim_start_matches("SIG")).parse().ok(),
        }
    }
}

pub(super) async fn inspect(project: &str) -> anyhow::Result<Vec<Container>> {
    let ids = list_containers(project).await?;
    let Value::Array(all) = docker("container inspect").args(ids).json().await? else {
        return Ok(Vec::new());
    };
    Ok(all.into_iter().map(Container).filter(|container| container.service().is_some()).collect())
}

/// Waits until no health check is still starting, and returns the containers. Fails if one is unhealthy, or a node's has exited.
/// It needs no deadline, since each check has a limited number of retries.
pub(super) async fn await_health(project: &str, file: &ClusterFile) -> anyhow::Result<Vec<Container>> {
    let is_node =
        |container: &Container| container.service().is_some_and(|name| file.nodes.contains_key(name));
    let mut shown = Instant::now();
    loop {
        let containers = inspect(project).await?;
        let is_lost =
            |one: &&Container| one.has_health("unhealthy") || (is_node(one) && one.status() == "exited");
        if let Some(lost) = containers.iter().find(is_lost) {
            bail!("the service {} {}", lost.service().unwrap_or_default(), lost.trouble());
        }

        let starting = containers
            .iter()
            .filter(|one| one.has_health("starting"))
            .filter_map(Container::service)
            .join(", ");
        if starting.is_empty() {
            // A service that is no node may be a client or a job that the test does not need.
            for failed in containers.iter().filter(|one| one.has_failed()) {
                let service = failed.service().unwrap_or_default();
                tracing::warn!("the service {service} {}{}", failed.trouble(), outside_hint(file));
            }
            return Ok(containers);
        }

        if shown.elapsed() >= PROGRESS_INTERVAL {
            say(&format!(
                "docker: waiting until the health checks of {starting} succeed, or use up their retries"
            ));
            shown = Instant::now();
        }
        tokio::time::sleep(POLL).await;
    }
}

/// A copy of `file` in which each node has its container's health check, and the container's stop signal unless the file sets
/// another than `SIGTERM`.
pub(super) fn complete(file: &ClusterFile, containers: &[Container]) -> ClusterFile {
    let mut file = file.clone();
    for container in containers {
        let Some(node) = container.service().and_then(|name| file.nodes.get_mut(name)) else { continue };
        node.health_check = container.health_check();
        if node.shutdown_signal == Signal::SIGTERM {
            node.shutdown_signal = container.stop_signal().unwrap_or(Signal::SIGTERM);
        }
    }
    file
}

/// Saves the log of each failed service under `logs`. Returns the clauses of [`save_log`], to append to an error.
pub(super) async fn save_failures(project: &str, logs: &Path) -> String {
    let mut clauses = String::new();
    for container in inspect(project).await.unwrap_or_default().iter().filter(|one| one.has_failed()) {
        clauses.extend(save_log(container, logs).await);
    }
    clauses
}

/// Saves the last 200 log lines of a service as `SERVICE/node.log` under `logs`. Returns a clause that begins with `; ` and
/// quotes the last line, or `None` if no line was saved.
pub(super) async fn save_log(container: &Container, logs: &Path) -> Option<String> {
    let (service, id) = container.service().zip(container.0["Id"].as_str())?;
    let printed = docker("logs --tail 200").args([id]).run().await.ok()?;
    let lines: Vec<String> = printed.stdout.lines().map(str::to_owned).chain(printed.stderr).collect();

    let directory = logs.join(service);
    let log = directory.join("node.log");
    std::fs::create_dir_all(&directory).and_then(|()| std::fs::write(&log, lines.join("\n"))).ok()?;
    Some(format!("; the log of {service}, {}, ends with `{}`", kept_log(&log).display(), lines.last()?))
}
