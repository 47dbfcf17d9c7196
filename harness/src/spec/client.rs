//! The user's own client, external (`--client`) or linked, and what a run with one cannot do.
//!
//! An *external* client is a separate program. A *linked* one is Rust code in a program that uses growler as a library. A
//! *mechanism* is something that a cluster file can put around its nodes for faults: network namespaces, clocks or disks.

use std::path::PathBuf;

use anyhow::{anyhow, bail};
use growler_workloads::descriptor::Descriptor;
use growler_workloads::external;

use super::cluster::ClusterFile;
use super::options::TestOptions;
use crate::linked::Linked;
use crate::linked::model::CustomModel;

/// How to start an external client.
#[derive(Debug, Clone)]
pub(crate) struct ClientCommand {
    /// What `sh -c` runs. It may hold secrets.
    pub(crate) command: String,
    /// Its working directory.
    pub(crate) folder: PathBuf,
}

/// A client other than growler's DynamoDB client.
#[derive(Debug, Clone)]
pub(crate) enum UserClient {
    Command(ClientCommand),
    Linked(Linked),
}

impl UserClient {
    /// Chooses the client: the one linked into this program, else that of `--client`, else that of the cluster file. `None`
    /// means growler's own. Fails if an option cannot be used with the chosen client.
    pub(super) fn of(
        options: &TestOptions,
        file: Option<&ClusterFile>,
        linked: Option<&Linked>,
    ) -> anyhow::Result<Option<Self>> {
        let given = options.client.clone().map(|command| ClientCommand { command, folder: ".".into() });
        let of_file =
            || Some(ClientCommand { command: file?.client.clone()?, folder: file?.folder().to_owned() });
        let client = match (linked, given.or_else(of_file)) {
            (Some(_), _) if options.client.is_some() => {
                bail!("--client cannot replace this program's own client")
            }
            (Some(_), _) if options.model_command.is_some() => {
                bail!("--model-command needs an external client")
            }
            (Some(linked), _) => {
                check_linked(linked, options, file)?;
                Self::Linked(linked.clone())
            }
            (None, Some(client)) if client.command.trim().is_empty() => {
                bail!("the client's command is empty")
            }
            (None, Some(client)) => Self::Command(client),
            (None, None) => return Ok(None),
        };
        check_options(options)?;
        Ok(Some(client))
    }

    pub(crate) fn command(&self) -> Option<&str> {
        match self {
            Self::Command(client) => Some(&client.command),
            Self::Linked(_) => None,
        }
    }

    pub(crate) fn linked(&self) -> Option<&Linked> {
        match self {
            Self::Command(_) => None,
            Self::Linked(linked) => Some(linked),
        }
    }
}

/// Validates the data model that is linked in, if any. It also rejects the bundled store and the mechanisms, unless this
/// executable accepts growler's own commands (through `Test::main`), which they need.
fn check_linked(linked: &Linked, options: &TestOptions, file: Option<&ClusterFile>) -> anyhow::Result<()> {
    linked.model.iter().try_for_each(CustomModel::validate)?;
    if linked.is_command() {
        return Ok(());
    }
    match file.map(|file| (file.path.display(), file.mechanisms.first())) {
        None if options.endpoint.is_empty() => {
            bail!("give --endpoint or --cluster: the bundled store needs Test::main")
        }
        Some((path, Some(mechanism))) => bail!("{path}: `{}` needs Test::main", mechanism.setting()),
        _ => Ok(()),
    }
}

/// Rejects the options that only growler's own client can honour.
fn check_options(options: &TestOptions) -> anyhow::Result<()> {
    const CAP: &str = "growler cannot count the client's requests; limit the run with --rate and --time";
    const SETTING: &str = "it is a setting of growler's own DynamoDB client; configure your client instead";
    let rejected = [
        ("max-requests", options.max_requests.is_some(), CAP),
        ("max-write-units", options.max_write_units.is_some(), CAP),
        ("max-read-units", options.max_read_units.is_some(), CAP),
        ("table", options.table.is_some(), SETTING),
        ("cacert", options.cacert.is_some(), SETTING),
        ("profile", options.aws.profile.is_some(), SETTING),
        ("region", options.aws.region.is_some(), SETTING),
        ("streams-endpoint", options.aws.streams_endpoint.is_some(), SETTING),
    ];
    match rejected.into_iter().find(|(_, is_given, _)| *is_given) {
        Some((name, _, why)) => bail!("--{name} cannot be used with an external client: {why}"),
        None => Ok(()),
    }
}

/// Finds the workload of this name among those that an external client can run. The error lists them.
pub(super) fn find_workload(name: &str) -> anyhow::Result<&'static Descriptor> {
    external::workloads().iter().find(|workload| workload.name == name).ok_or_else(|| {
        let names: Vec<_> = external::workloads().iter().map(|workload| workload.name).collect();
        anyhow!("an external client cannot run the {name} workload; it can run: {}", names.join(", "))
    })
}
