//! Runs `tear-down` only if `set-up` has created the cluster, so that it never destroys older data.
//!
//! No node may have run before `set-up`, and `exists` must have run and failed three times.
//!
//! `set-up`, `tear-down`, `exists` and `status` are keys of the cluster file. `exists` tests whether the cluster is there, and
//! `status` whether one node runs. An *external* node is one that the cluster file's commands control, not a child process of
//! growler.

use growler_plan::NodeName;

use super::{CommandRunner, Existence, FIRST_OBSERVATIONS, LOOK_EVERY};
use crate::spec::{Condition, Variables};
use crate::target::cluster::node_state::Observation;
use crate::target::cluster::transport::{Contact, FailureKind};

impl CommandRunner {
    /// Records that the node ran before `set-up`, which rules out `tear-down` whatever else is observed.
    pub(in crate::target::cluster) fn note_running(&self, node: &str) {
        *self.existence.lock() = Existence::Present(format!("{node} existed before set-up"));
    }

    /// Decides and records whether the cluster already exists, from `exists` and the `observations` of its external nodes. Call
    /// it before `set-up`.
    pub(super) async fn note_existence(&self, observations: &[(&NodeName, Observation)]) {
        for (node, seen) in observations {
            let is_in_doubt = matches!(seen, Observation::StatusFailedAlone(_));
            if seen.is_available()
                || (is_in_doubt && self.contact_repeated(node).await == Some(Contact::Responds))
            {
                self.note_running(node);
                break;
            }
        }
        if matches!(*self.existence.lock(), Existence::Present(_)) {
            return;
        }

        if let Some((command, variables)) = self.file.exists.clone().zip(self.node_variables.values().next())
        {
            let existence = self.probe_existence(variables, &Condition::Command(command)).await;
            *self.existence.lock() = existence;
        }
    }

    async fn probe_existence(&self, variables: &Variables, exists: &Condition) -> Existence {
        for _ in 0..FIRST_OBSERVATIONS {
            match self.holds("exists", variables, exists).await {
                Ok(_) => return Existence::Present("`exists` succeeded before set-up".to_owned()),
                Err(failure) if failure.kind == FailureKind::Negative => tokio::time::sleep(LOOK_EVERY).await,
                Err(failure) => {
                    return Existence::Present(format!("a probe could not ask ({})", failure.reason));
                }
            }
        }
        Existence::Absent
    }

    pub(in crate::target::cluster) async fn tear_down(&self) -> Result<(), String> {
        let is_absent = matches!(*self.existence.lock(), Existence::Absent);
        match self.file.tear_down.as_ref().zip(self.node_variables.values().next()) {
            Some((command, variables)) if is_absent => {
                self.run("tear-down", variables, command).await.map(drop)
            }
            _ => Ok(()),
        }
    }

    /// A note with the reason and the command, if `tear-down` must not run.
    pub(super) fn skipped_tear_down(&self) -> Option<String> {
        let command = self.tear_down_command()?;
        let Existence::Present(reason) = self.existence.lock().clone() else { return None };

        Some(format!("skipped tear-down, because {reason}: `{command}`"))
    }

    fn tear_down_command(&self) -> Option<String> {
        Some(self.node_variables.values().next()?.fill(self.file.tear_down.as_ref()?).unwrap_or_default())
    }
}
