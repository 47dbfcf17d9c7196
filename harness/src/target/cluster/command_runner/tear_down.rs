//! Runs `tear-down` only if `set-up` is known to have created the cluster. Only `exists` can show that, since data
//! outlives nodes and their containers.

use growler_nemesis::cluster::NodeName;

use super::{CommandRunner, Existence, FIRST_OBSERVATIONS, LOOK_EVERY};
use crate::spec::{Condition, Variables};
use crate::target::cluster::node_state::Observation;
use crate::target::cluster::transport::FailureKind;

const UNKNOWN: &str = "growler cannot tell whether the nodes had data before set-up (to tell it, set `exists` to a \
                       command that succeeds if their data is there)";

impl CommandRunner {
    /// The node ran before `set-up`. No other evidence overrides that.
    pub(in crate::target::cluster) fn note_running(&self, node: &str) {
        *self.existence.lock() = Existence::Present(format!("{node} existed before set-up"));
    }

    /// Call it before `set-up`, with what the external nodes show.
    pub(super) async fn note_existence(&self, observations: &[(&NodeName, Observation)]) {
        if let Some((node, _)) = observations.iter().find(|(_, seen)| seen.is_available()) {
            self.note_running(node);
        }
        if matches!(*self.existence.lock(), Existence::Present(_)) {
            return;
        }

        let existence = match self.file.exists.clone().zip(self.places.values().next()) {
            Some((command, place)) => self.probe_existence(place, &Condition::Command(command)).await,
            None if observations.is_empty() => Existence::Absent,
            None => Existence::Unknown,
        };
        *self.existence.lock() = existence;
    }

    async fn probe_existence(&self, place: &Variables, exists: &Condition) -> Existence {
        for _ in 0..FIRST_OBSERVATIONS {
            match self.holds("exists", place, exists).await {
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
        match self.file.tear_down.as_ref().zip(self.places.values().next()) {
            Some((command, place)) if self.skipped_tear_down().is_none() => {
                self.run("tear-down", place, command).await.map(drop)
            }
            _ => Ok(()),
        }
    }

    /// A note with the reason and the command, if `tear-down` must not run.
    pub(super) fn skipped_tear_down(&self) -> Option<String> {
        let command = self.places.values().next()?.fill(self.file.tear_down.as_ref()?).unwrap_or_default();
        let existence = self.existence.lock().clone();
        let reason = match existence {
            Existence::Absent => return None,
            Existence::Unknown => UNKNOWN.to_owned(),
            Existence::Present(reason) => reason,
        };

        Some(format!("skipped tear-down, because {reason}: `{command}`"))
    }
}
