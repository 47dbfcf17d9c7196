//! Removes a copy of a stack. It finds the parts by their label, so it needs neither the compose file nor the run that made them.
//!
//! The *copy* is the throw-away copy of the user's Compose project (*stack*) that a run tests. Its *helper* is the container that
//! injects faults. It exits with its run, so a stack whose helper has exited or is gone is abandoned.

use std::collections::BTreeSet;
use std::time::Duration;

use super::helper::{HELPER_LABEL, helper_name, import_image};
use super::{LABEL, firewall};
use crate::docker::docker;

/// The most attempts to remove a stack. After an interruption, the engine may still be creating a container, which keeps its
/// network or its volume in use.
const ATTEMPTS: usize = 4;
const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub(super) async fn remove(project: &str) -> anyhow::Result<()> {
    for _ in 1..ATTEMPTS {
        if remove_once(project).await.is_ok() {
            return Ok(());
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    remove_once(project).await
}

/// Tries once to remove the project's containers, firewall rules, networks, volumes and images. The helper goes last, so that a
/// stack that is only partly removed is found again.
async fn remove_once(project: &str) -> anyhow::Result<()> {
    let by_label = [format!("--filter=label={LABEL}={project}")];
    let helper = helper_name(project);

    let mut containers = BTreeSet::new();
    // The containers of hooks have only Compose's label.
    for label in [LABEL, "com.docker.compose.project"] {
        let listing =
            docker("ps --all --format {{.Names}}").args([format!("--filter=label={label}={project}")]);
        containers.extend(listing.words().await?);
    }
    let (helpers, others) = containers.into_iter().partition(|name| *name == helper);
    remove_all("rm --force --volumes", others).await?;

    // The rules are removed by a container of the helper's image, which a prune may have deleted.
    if list_images(&helper).await?.is_empty() {
        import_image(project).await?;
    }
    let firewall = firewall::remove(project).await;
    remove_all("network rm", docker("network ls --quiet").args(&by_label).words().await?).await?;
    remove_all("volume rm", docker("volume ls --quiet").args(&by_label).words().await?).await?;
    remove_all("image rm", list_images(&format!("{project}-image-*")).await?).await?;
    firewall?;
    remove_all("rm --force --volumes", helpers).await?;
    remove_all("image rm", list_images(&helper).await?).await
}

async fn list_images(pattern: &str) -> anyhow::Result<Vec<String>> {
    docker("image ls --format {{.Repository}}").args([format!("--filter=reference={pattern}")]).words().await
}

async fn remove_all(command: &str, names: Vec<String>) -> anyhow::Result<()> {
    if !names.is_empty() {
        docker(command).args(names).run().await?;
    }
    Ok(())
}

/// What became of the stacks of earlier runs, as a sentence for each.
#[derive(Default)]
pub(crate) struct Leftovers {
    pub(crate) removed: Vec<String>,
    pub(crate) remaining: Vec<String>,
}

/// Removes the stacks that earlier runs have left. Fails only if the engine cannot list them.
pub(crate) async fn remove_abandoned() -> anyhow::Result<Leftovers> {
    let projects_of = async |listing: &str, label: &str| {
        let options = [format!("--filter=label={label}"), format!("--format={{{{.Label \"{LABEL}\"}}}}")];
        docker(listing).args(options).words().await
    };
    let mut projects = BTreeSet::new();
    for listing in ["ps --all", "network ls", "volume ls"] {
        projects.extend(projects_of(listing, LABEL).await?);
    }
    // A run creates its helper first, so a stack that began meanwhile is in this list too.
    let alive = "ps --all --filter=status=created --filter=status=running --filter=status=paused";
    let alive = projects_of(alive, HELPER_LABEL).await?;

    let mut leftovers = Leftovers::default();
    for project in projects.iter().filter(|project| !alive.contains(project)) {
        match remove(project).await {
            Ok(()) => leftovers.removed.push(format!("removed the stack {project}")),
            Err(e) => leftovers.remaining.push(format!("cannot remove the stack {project}: {e:#}")),
        }
    }
    Ok(leftovers)
}
