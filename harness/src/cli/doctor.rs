//! `growler doctor`: shows which faults work on this machine or on a cluster, or which workloads an endpoint supports.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use growler_nemesis::doctor::Finding;
use growler_results::verdict::Verdict;
use growler_workloads::permissions::{Policy, actions};
use growler_workloads::set_up::error::SetUpError;
use serde_json::json;
use walkdir::WalkDir;

use super::access::Access;
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::mechanism::Mechanism;
use crate::run::try_client;
use crate::spec::{ClusterFile, What, duration, key_value};
use crate::supported_workloads::{Offer, Survey, survey};
use crate::target::{Fallback, OwnCluster, Trial, enter_namespaces};

const LOAD: &str = "A run sends requests as fast as the server responds; limit them with --rate, --max-requests, \
     --max-write-units and --max-read-units.";

const NO_FAULTS: &str =
    "any fault, because growler does not run these nodes; name those to inject, as in --faults kill,pause";

/// The mechanisms that a cluster file can opt into, as `(a fault that needs it, its backend's name, the mechanism)`.
const OPTIONAL: [(&str, &str, Mechanism); 3] = [
    ("packet", "namespaces", Mechanism::Namespaces),
    ("clock", "vdso", Mechanism::Clocks),
    ("power-loss", "fuse", Mechanism::Disks),
];

/// Options of `growler doctor`.
#[derive(Debug, Args)]
pub(crate) struct DoctorCommand {
    /// Show which workloads this endpoint supports and the permissions they need. Each creates its tables,
    /// sends a few dozen requests and deletes the tables
    #[arg(long, value_name = "URL", group = "theirs")]
    endpoint: Option<String>,

    /// Use this existing table instead of creating tables, like `growler test --table`
    #[arg(long, value_name = "NAME", requires = "endpoint")]
    table: Option<String>,

    /// Give up on the endpoint after this long [default: 3m, or 20m if it is not on this machine]
    #[arg(long, value_name = "TIME", value_parser = duration, requires = "endpoint")]
    deadline: Option<Duration>,

    /// Start this cluster and its client, inject each fault once and report which work
    #[arg(long, value_name = "FILE.toml", conflicts_with = "endpoint", group = "theirs")]
    cluster: Option<PathBuf>,

    /// Comma-separated fault kinds to try [default: all on nodes that growler runs, and none on externally managed nodes]
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = fault_kind)]
    #[arg(requires = "cluster", conflicts_with = "endpoint")]
    faults: Vec<String>,

    /// Set a variable that the cluster file declares under `[vars]` (repeatable)
    #[arg(long, value_name = "NAME=VALUE", value_parser = key_value)]
    #[arg(requires = "cluster", conflicts_with = "endpoint")]
    var: Vec<(String, String)>,

    #[command(flatten)]
    access: Access,

    /// Print the results as JSON
    #[arg(long)]
    json: bool,

    /// Try one mechanism in this process
    #[arg(long, hide = true, value_name = "MECHANISM")]
    probe: Option<Mechanism>,
}

/// The result of starting a cluster file's external client: whether it became ready, with its workloads or the error.
#[derive(serde::Serialize)]
struct ClientTrial {
    works: bool,
    reason: String,
}

impl ClientTrial {
    async fn run(file: &Arc<ClusterFile>, cluster: &OwnCluster, logs: &Path) -> Option<Self> {
        // A program with a linked client never runs the file's `client`.
        let command = file.client.as_ref().filter(|_| crate::linked::INSTALLED.get().is_none())?;
        Some(try_client(file, command, &cluster.endpoints, logs).await.into())
    }
}

impl From<Result<Vec<&str>, String>> for ClientTrial {
    fn from(workloads: Result<Vec<&str>, String>) -> Self {
        let works = workloads.is_ok();
        let reason = match workloads {
            Ok(names) if names.is_empty() => "ready, without the functions of any workload".to_owned(),
            Ok(names) => format!("ready, with the functions of: {}", names.join(", ")),
            Err(why) => why,
        };
        Self { works, reason }
    }
}

fn fault_kind(name: &str) -> Result<String, String> {
    What::Faults.check(name).map(|_| name.to_owned()).map_err(|e| e.to_string())
}

impl DoctorCommand {
    /// The kinds of fault to try. As in a test, a system that growler does not run gets them only on request.
    fn chosen_faults(&self, file: &ClusterFile) -> Vec<&'static str> {
        let is_chosen = |kind: &&str| match self.faults.is_empty() {
            true => file.is_ours(),
            false => self.faults.iter().any(|named| named == kind),
        };
        growler_nemesis::fault::registry::faults().iter().map(|kind| kind.name).filter(is_chosen).collect()
    }

    fn possible_faults(&self, file: &ClusterFile) -> Vec<String> {
        let kinds = self.chosen_faults(file).into_iter();
        kinds
            .filter(|kind| file.lacks(kind).is_none() && file.unavailable(kind).is_none())
            .map(str::to_owned)
            .collect()
    }

    /// As in a test, the file goes without its default disks if it cannot work with them.
    fn prepare_fallback(&self, file: &mut ClusterFile) -> Fallback {
        let is_named = self.faults.iter().any(|kind| Mechanism::Disks.is_needed_by(kind));
        let are_optional = file.defaults.contains(&Mechanism::Disks) && !is_named;
        let possible = self.possible_faults(file);
        let prepared = match file.risk_of_user_namespace(&possible).filter(|_| are_optional) {
            Some(why) => Err(why),
            None => Fallback::prepare(are_optional, &file.mechanisms_for(&possible)),
        };
        prepared.inspect_err(|why| file.leave_out(Mechanism::Disks, why)).unwrap_or_default()
    }

    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        if let Some(mechanism) = self.probe {
            super::print_json(&mechanism.probe_here()).internal()?;
            return Ok(Verdict::Pass);
        }
        let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build().environment();
        if let Some(path) = &self.cluster {
            let mut file = ClusterFile::read(path, &self.var).usage()?.without_spares();
            if !file.has_user_client() {
                self.access.check(file.client_urls())?;
            }
            // Probes connect to the nodes' own endpoints, in any protocol.
            self.access.check_for_client(file.urls())?;
            let mut fallback = self.prepare_fallback(&mut file);
            let possible = self.possible_faults(&file);
            let tried = enter_namespaces(&file.mechanisms_for(&possible)).environment();
            let tried = tried.and_then(|()| runtime()?.block_on(self.try_out(&Arc::new(file), &possible)));
            if let Err(CommandError::Environment(error)) = &tried {
                fallback.take(&format!("{error:#}"));
            }
            return tried;
        }
        let runtime = runtime()?;
        match &self.endpoint {
            None => self.machine(runtime.block_on(growler_nemesis::doctor::probe())),
            Some(url) => runtime.block_on(self.ask(url)),
        }
    }

    fn machine(&self, mut findings: Vec<Finding>) -> Result<Verdict, CommandError> {
        // Decide the exit code first: the optional mechanisms do not affect it.
        let verdict = if findings.iter().all(|f| f.works) { Verdict::Pass } else { Verdict::Environment };
        findings.extend(OPTIONAL.map(|(fault, backend, mechanism)| match mechanism.probe() {
            Ok(reason) => Finding { fault, backend, works: true, reason, unlock: None },
            Err(e) => Finding { fault, backend, works: false, reason: e.reason, unlock: e.remedy },
        }));
        if self.json {
            super::print_json(&findings).internal()?;
        } else {
            for f in &findings {
                let mark = if f.works { "works" } else { "MISSING" };
                super::print(&format!("{:<11} {:<12} {mark:<8} {}", f.fault, f.backend, f.reason));
                if let Some(unlock) = &f.unlock {
                    super::print(&format!("{:<33} to enable: {unlock}", ""));
                }
            }
        }
        Ok(verdict)
    }

    /// Whether the host cannot inject a fault that the file or the user asks for.
    fn needs_other_host(&self, file: &ClusterFile, trial: &Trial) -> bool {
        let is_by_default =
            self.faults.is_empty() && file.defaults.iter().any(|one| one.is_needed_by(&trial.fault));
        trial.is_host_unfit && !is_by_default
    }

    async fn try_out(&self, file: &Arc<ClusterFile>, possible: &[String]) -> Result<Verdict, CommandError> {
        let interrupt = Interrupt::install().environment()?;
        let logs = nix::unistd::mkdtemp(&std::env::temp_dir().join("growler-doctor-XXXXXX")).environment()?;
        let Some(cluster) = start(file, &logs, possible, &interrupt).await? else {
            return Ok(Verdict::Interrupted);
        };
        let nodes: Vec<_> = file.nodes.keys().cloned().collect();
        let patience = if interrupt.requested() { Duration::ZERO } else { file.deadline };
        let leaders = cluster.leaders(patience).await;
        let chosen = self.chosen_faults(file);
        let untried = untried(file, &chosen, &nodes);
        let trying = async {
            let client = ClientTrial::run(file, &cluster, &logs).await;
            (
                client,
                cluster.try_out(&chosen).await,
                cluster.await_health().await,
                cluster.await_processes().await,
            )
        };
        let (client, trials, health, processes) = tokio::select! {
            biased;
            () = interrupt.wait() => Default::default(),
            tried = trying => tried,
        };
        let log_health = cluster.take_log_health();
        let log_notes = log_health.notes.iter().map(|note| &note.text);
        let log_problems: Vec<_> = log_health.error.iter().chain(log_notes).collect();
        let troubles = cluster.shut_down().await;
        let failed = |trial: &Trial| trial.was_tried && !trial.works;
        let is_sound = troubles.is_empty()
            && health.iter().all(|node| node.works != Some(false))
            && !processes.is_incomplete
            && log_health.error.is_none()
            && client.as_ref().is_none_or(|client| client.works);
        let are_logs_removed = remove_logs(&logs, !is_sound || trials.iter().any(failed));
        let logs =
            if are_logs_removed { String::new() } else { format!("; their logs are in {}", logs.display()) };
        if self.json {
            super::print_json(&json!({
                "nodes": nodes, "leaders": leaders, "client": client, "faults": trials, "troubles": troubles,
                "log_problems": log_problems, "health": health, "process_problems": processes.problems, "not_tried": untried,
            }))
            .internal()?;
        } else {
            let state = if file.is_ours() { "started" } else { "running" };
            super::print(&format!("{:<18} {state}: {}{logs}", "nodes", nodes.join(", ")));
            super::print(&format!("{:<18} {}", "leader", describe_leaders(leaders.as_deref())));
            if let Some(ClientTrial { works, reason }) = &client {
                print_trial("client", *works, reason);
            }
            for Trial { fault, works, reason, .. } in &trials {
                print_trial(fault, *works, reason);
            }
            for node in &health {
                super::print(&format!("{:<18} {}: {}", "health", node.node, node.reason));
            }
            for problem in &processes.problems {
                super::print(&format!("{:<18} {problem}", "processes"));
            }
            for problem in log_problems {
                super::print(&format!("{:<18} {problem}", "logs"));
            }
            untried.iter().for_each(|what| super::print(&format!("{:<18} {what}", "not tried")));
            troubles.iter().for_each(|trouble| super::print(&format!("LEFT BEHIND: {trouble}")));
        }
        Ok(match chosen.is_empty() || trials.iter().any(|trial| trial.works) {
            _ if interrupt.requested() => Verdict::Interrupted,
            true if is_sound && !trials.iter().any(|one| self.needs_other_host(file, one)) => Verdict::Pass,
            _ => Verdict::Environment,
        })
    }

    async fn ask(&self, url: &str) -> Result<Verdict, CommandError> {
        let interrupt = Interrupt::install().environment()?;
        let client = self.access.client(&[url.to_owned()]).await?;
        let Survey { offers: found, untried } =
            survey(&client, url, self.table.as_deref(), self.deadline, &interrupt).await;
        if let Some(Offer { answer: Err(e @ SetUpError::Unreachable { .. }), .. }) = found.last() {
            return Err(anyhow::anyhow!("{e}")).environment();
        }
        if self.json {
            let found: Vec<_> = found.iter().map(|offer| self.as_json(url, offer)).collect();
            super::print_json(&found).internal()?;
        } else {
            found.iter().for_each(|offer| super::print_lines(lines(offer)));
            self.needs(url, &found);
        }
        if !untried.is_empty() && !interrupt.requested() {
            let untried = untried.join(", ");
            return Err(anyhow::anyhow!(
                "the deadline passed without a result for {untried}; --deadline waits longer"
            ))
            .environment();
        }
        Ok(match found.iter().any(|offer| offer.answer.is_ok()) {
            _ if interrupt.requested() => Verdict::Interrupted,
            true => Verdict::Pass,
            false => Verdict::Usage,
        })
    }

    /// Prints the IAM policy for the workloads that the endpoint supports, including those that lacked a permission.
    fn needs(&self, url: &str, found: &[Offer]) {
        let supported =
            found.iter().filter(|offer| !matches!(offer.answer, Err(SetUpError::Unsupported { .. })));
        let workloads: Vec<_> = supported.map(|offer| offer.workload).collect();
        if !workloads.is_empty() {
            super::print_lines(["", LOAD, "On AWS these workloads need this IAM policy:"]);
            super::print_lines(Policy::new(&workloads, url, self.table.as_deref()).lines());
        }
    }

    fn as_json(&self, url: &str, offer: &Offer) -> serde_json::Value {
        json!({
            "workload": offer.workload.name,
            "runs": offer.answer.is_ok(),
            "without": offer.answer.as_ref().ok(),
            "why": offer.answer.as_ref().err().map(ToString::to_string),
            "left": offer.left,
            "actions": actions(offer.workload, self.table.is_some()),
            "policy": Policy::new(&[offer.workload], url, self.table.as_deref()),
        })
    }
}

/// What the trials of the `chosen` faults leave out, if anything.
fn untried(file: &ClusterFile, chosen: &[&str], nodes: &[String]) -> Option<String> {
    if chosen.is_empty() {
        return Some(NO_FAULTS.to_owned());
    }
    (file.has_agents() && nodes.len() > 1).then(|| format!("faults and `start` on {}", nodes[1..].join(", ")))
}

/// None if the start was interrupted.
async fn start(
    file: &Arc<ClusterFile>,
    logs: &Path,
    possible: &[String],
    interrupt: &Interrupt,
) -> Result<Option<OwnCluster>, CommandError> {
    let started = tokio::select! {
        cluster = OwnCluster::start(file, logs, possible, 0) => cluster.map(Some),
        () = interrupt.wait(), if file.can_abandon_start() => Ok(None),
    };
    if !matches!(started, Ok(Some(_))) {
        remove_logs(logs, started.is_err());
    }
    started.environment()
}

/// Removes the directory of the nodes' logs, unless it holds some that may explain a failure. Returns whether it did.
fn remove_logs(logs: &Path, has_failed: bool) -> bool {
    let has_logs = || WalkDir::new(logs).into_iter().flatten().any(|entry| entry.file_type().is_file());
    !(has_failed && has_logs()) && std::fs::remove_dir_all(logs).is_ok()
}

fn print_trial(subject: &str, works: bool, reason: &str) {
    let mark = if works { "works" } else { "NO" };
    super::print(&format!("{subject:<18} {mark:<6} {reason}"));
}

fn describe_leaders(leaders: Option<&[String]>) -> String {
    match leaders {
        None => "unknown: the file has no `leads`, so no fault is aimed at a leader".to_owned(),
        Some([]) => "none: the `leads` probe succeeds on no node".to_owned(),
        Some(leaders) => leaders.join(", "),
    }
}

fn lines(offer: &Offer) -> Vec<String> {
    let mut lines = vec![match &offer.answer {
        Ok(_) => format!("{:<13} runs", offer.workload.name),
        Err(SetUpError::Unsupported { reason, .. }) => format!("{:<13} NO: {reason}", offer.workload.name),
        Err(e) => format!("{:<13} NO: {e}", offer.workload.name),
    }];
    lines.extend(offer.answer.iter().flatten().map(|without| format!("{:<13} {without}", "")));
    lines.extend(offer.left.iter().map(|left| format!("{:<13} LEFT BEHIND: {left}", "")));
    lines
}
