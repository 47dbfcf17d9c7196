//! The helper container, in which the agents have the rights that faults need, without sudo.
//!
//! A *stack* is the throw-away copy of the user's Compose project that a run tests. An *agent* is a growler process that injects
//! the faults of one of its nodes.
//!
//! Its image is empty, and it mounts the host's programs read-only, so it needs no registry. It runs until growler's pipe to it
//! closes. A stack without a running helper is therefore that of a killed run.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use tokio::io::{AsyncBufReadExt, BufReader};

use super::LABEL;
use crate::docker::{docker, last_lines, message};
use crate::platform::supervisor::DaemonStarter;

/// The label that only helpers have.
pub(super) const HELPER_LABEL: &str = "growler.helper";

/// Where the host may keep `sh`, `cp`, `nft` and their libraries.
const HOST_PATHS: [&str; 9] = [
    "/usr",
    "/bin",
    "/sbin",
    "/lib",
    "/lib64",
    "/nix",
    "/etc/ld.so.cache",
    "/etc/alternatives",
    "/etc/protocols",
];

/// The options of `docker run` that let the agents enter the nodes' network namespaces, signal their processes, and patch their
/// clocks.
const RIGHTS: &str = "--pid=host --userns=host --cap-add=SYS_ADMIN --cap-add=NET_ADMIN --cap-add=SYS_PTRACE \
                      --security-opt=apparmor=unconfined --security-opt=label=disable";
const PATH: &str = "/growler:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The script that copies `/source` to `/copies/$1`. It fails on any error except a file that has vanished, as files do while the
/// user's own stack runs.
const COPY: &str = "! cp -a /source /copies/$1 2>&1 | grep -v 'No such file or directory' >&2";

/// A tar archive without files.
const EMPTY_ARCHIVE: [u8; 1024] = [0; 1024];

pub(super) struct Helper {
    project: String,
    /// The directory on the host of the helper's volume, which holds the copies of bind-mounted files.
    copies: PathBuf,
    _client: DaemonStarter,
}

/// The name of a project's helper, and of its image.
pub(super) fn helper_name(project: &str) -> String {
    format!("{project}_helper")
}

impl Helper {
    /// Creates the helper's image, and starts its container. With `is_growler`, the agents run this executable, which must have
    /// the command `agent`. Otherwise they run the installed `growler`.
    pub(super) async fn start(project: &str, is_growler: bool) -> anyhow::Result<Self> {
        let name = helper_name(project);
        let growler = if is_growler { std::env::current_exe()? } else { find_program("growler")? };
        let mounts = [
            bind(&growler, "/growler/growler"),
            bind(&find_program("docker")?, "/growler/docker"),
            bind(&engine_socket().await?, "/growler/docker.sock"),
        ];
        import_image(project).await?;

        let mut client = docker("run --interactive --network=none --volume=/copies --log-driver=none")
            .args(RIGHTS.split(' '))
            .args(["--env=DOCKER_HOST=unix:///growler/docker.sock".to_owned(), format!("--env=PATH={PATH}")])
            .args([
                format!("--name={name}"),
                format!("--label={LABEL}={project}"),
                format!("--label={HELPER_LABEL}"),
            ])
            .args(mounts.into_iter().chain(host_mounts()))
            .args([&name, "sh", "-c", "echo; exec cat"])
            .spawn()?;
        await_first_line(&mut client).await.context("cannot start growler's helper container")?;

        let inspected = docker("container inspect").args([&name]).json().await?;
        let mut mounts = inspected[0]["Mounts"].as_array().into_iter().flatten();
        let copies =
            mounts.find(|mount| mount["Destination"] == "/copies").and_then(|mount| mount["Source"].as_str());
        Ok(Self {
            project: project.to_owned(),
            copies: copies.context("the helper has no volume")?.into(),
            _client: client,
        })
    }

    /// Copies a file or directory of the host to `/copies/INDEX` in the helper's volume, with its owners and modes. A container
    /// does that, since the user may not be allowed to read it.
    pub(super) async fn copy(&self, source: &Path, index: usize) -> anyhow::Result<()> {
        let name = helper_name(&self.project);
        let command = docker("run --rm --network=none --security-opt=label=disable")
            .args([
                format!("--label={LABEL}={}", self.project),
                format!("--volumes-from={name}"),
                bind(source, "/source"),
            ])
            .args([&name, "sh", "-c", COPY, "sh", &index.to_string()]);
        command.showing_progress().run().await.map(drop)
    }

    pub(super) fn path_of_copy(&self, index: usize) -> PathBuf {
        self.copies.join(index.to_string())
    }

    /// Writes a file in the helper's container.
    pub(super) async fn write(&self, path: &str, text: String) -> anyhow::Result<()> {
        let command =
            docker("exec --interactive").args([&helper_name(&self.project), "sh", "-c", "cat >$0", path]);
        command.input(text.into_bytes()).run().await.map(drop)
    }
}

/// Runs a script with one argument and the right to change the host's firewall. It needs only the helper's image, so it also works
/// for the stack of a killed run.
pub(super) async fn run_in_host_network(project: &str, script: &str, argument: &str) -> anyhow::Result<()> {
    let command = docker("run --rm --pull=never --network=host --userns=host --cap-add=NET_ADMIN")
        .args(["--security-opt=label=disable".to_owned(), format!("--env=PATH={PATH}")])
        .args([format!("--label={LABEL}={project}")].into_iter().chain(host_mounts()))
        .args([&helper_name(project), "sh", "-c", script, "sh", argument]);
    command.run().await.map(drop)
}

/// Creates the helper's image, which is empty.
pub(super) async fn import_image(project: &str) -> anyhow::Result<()> {
    docker("import -").args([helper_name(project)]).input(EMPTY_ARCHIVE.to_vec()).run().await.map(drop)
}

async fn await_first_line(client: &mut DaemonStarter) -> anyhow::Result<()> {
    let child = &mut client.child;
    let (stdout, stderr) = child.stdout.as_mut().zip(child.stderr.as_mut()).context("it has no pipes")?;
    if BufReader::new(stdout).read_line(&mut String::new()).await? == 0 {
        bail!("{}", message(&last_lines(stderr, false).await));
    }
    Ok(())
}

/// The option for a read-only bind mount. Its fields are in CSV, so the source is quoted.
fn bind(source: &Path, target: &str) -> String {
    let source = source.to_string_lossy().replace('"', "\"\"");
    format!("--mount=type=bind,readonly,\"source={source}\",target={target}")
}

fn host_mounts() -> impl Iterator<Item = String> {
    HOST_PATHS.into_iter().filter(|path| Path::new(path).exists()).map(|path| bind(Path::new(path), path))
}

fn find_program(name: &str) -> anyhow::Result<PathBuf> {
    Ok(which::which(name).ok().with_context(|| format!("`{name}` is not on the PATH"))?.canonicalize()?)
}

async fn engine_socket() -> anyhow::Result<PathBuf> {
    let host = docker("context inspect --format {{.Endpoints.docker.Host}}").output().await?;
    let socket = host.strip_prefix("unix://");
    Ok(socket
        .context("`compose` needs an engine on this machine, but Docker's client uses a remote one")?
        .into())
}
