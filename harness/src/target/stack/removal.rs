//! Removes a copy of a stack. It finds the parts by their label, so it needs neither the compose file nor the run that made them.
//!
//! The *copy* is the throw-away copy of the user's Compose project (*stack*) that a run tests. Its *helper* is the container that
//! injects faults. It exits with its run, so a stack whose helper has exited is abandoned.

use std::time::Duration;

use super::LABEL;
use super::helper::{HELPER_LABEL, helper_name};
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

/// Tries once to remove the project's containers, networks, volumes and images. The helper goes last, since it is what marks a
/// stack as abandoned.
async fn remove_once(project: &str) -> anyhow::Result<()> {
    let by_label = [format!("--filter=label={LABEL}={project}")];
    let helper = helper_name(project);

    let containers = docker("ps --all --format {{.Names}}").args(&by_label).words().await?;
    let (helpers, others) = containers.into_iter().partition(|name| *name == helper);
    remove_all("rm --force --volumes", others).await?;
    remove_all("network rm", docker("network ls --quiet").args(&by_label).words().await?).await?;
    remove_all("volume rm", docker("volume ls --quiet").args(&by_label).words().await?).await?;
    remove_images(&format!("{project}-image-*")).await?;
    remove_all("rm --force --volumes", helpers).await?;
    remove_images(&helper).await
}

async fn remove_images(pattern: &str) -> anyhow::Result<()> {
    let images = docker("image ls --format {{.Repository}}").args([format!("--filter=reference={pattern}")]);
    remove_all("image rm", images.words().await?).await
}

async fn remove_all(command: &str, names: Vec<String>) -> anyhow::Result<()> {
    if !names.is_empty() {
        docker(command).args(names).run().await?;
    }
    Ok(())
}

/// Removes the stacks of killed runs, and returns their names.
pub(crate) async fn remove_abandoned() -> anyhow::Result<Vec<String>> {
    let options = [format!("--filter=label={HELPER_LABEL}"), format!("--format={{{{.Label \"{LABEL}\"}}}}")];
    let projects = docker("ps --all --filter=status=exited").args(options).words().await?;
    for project in &projects {
        remove(project).await?;
    }
    Ok(projects)
}
