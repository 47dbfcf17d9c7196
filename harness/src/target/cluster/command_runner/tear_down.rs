//! Runs `tear-down` only if `set-up` has created the cluster, so that it never destroys older data.
//!
//! No node may have run before `set-up`. In addition, `exists` must have run and failed three times. Without `exists`,
//! every endpoint must have refused connections or been unreachable, and no `status` may have succeeded. A Compose
//! `down` with `-v` or `--volumes` never runs without `exists`.
//!
//! `set-up`, `tear-down`, `exists` and `status` are keys of the cluster file. `exists` tests whether the cluster is there, and
//! `status` whether one node runs. An *external* node is one that the cluster file's commands control, not a child process of
//! growler.

use growler_nemesis::cluster::NodeName;
use growler_results::internal::masked_output;

use super::{CommandRunner, Existence, FIRST_OBSERVATIONS, LOOK_EVERY};
use crate::spec::{Condition, Variables};
use crate::target::cluster::node_state::Observation;
use crate::target::cluster::transport::{Contact, FailureKind};

const SET_EXISTS: &str = "set `exists` to a command that succeeds if the nodes' data is already there";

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

        let existence = match self.file.exists.clone().zip(self.node_variables.values().next()) {
            Some((command, variables)) => self.probe_existence(variables, &Condition::Command(command)).await,
            None if observations.is_empty() => Existence::Absent,
            None => self.infer_existence(observations),
        };
        *self.existence.lock() = existence;
    }

    /// Decides whether the cluster exists, for a file without `exists`. It counts as present unless every node is surely absent,
    /// and also if `tear-down` removes Compose volumes. Otherwise it warns that `tear-down` will run, since data can outlive its
    /// nodes.
    fn infer_existence(&self, observations: &[(&NodeName, Observation)]) -> Existence {
        if let Some((node, _)) = observations.iter().find(|(_, seen)| !seen.is_absent()) {
            return Existence::Present(format!("{node} may have existed before set-up ({SET_EXISTS})"));
        }

        let Some(command) = self.tear_down_command() else { return Existence::Absent };
        if removes_compose_volumes(&command) {
            return Existence::Present(format!(
                "it removes volumes, which may be older than their containers ({SET_EXISTS})"
            ));
        }

        let command = masked_output(&command);
        tracing::warn!(
            "found no node, so tear-down will run at the end: `{command}`; to protect older data, {SET_EXISTS}"
        );
        Existence::Absent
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
        match self.file.tear_down.as_ref().zip(self.node_variables.values().next()) {
            Some((command, variables)) if self.skipped_tear_down().is_none() => {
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

/// Whether a script runs `docker compose down -v`. Users may have copied that from a released example, without meaning
/// to lose data.
fn removes_compose_volumes(script: &str) -> bool {
    let script = script.replace("\\\n", " ");
    script.to_lowercase().contains("compose") && script.split(['\n', ';', '&', '|']).any(is_down_with_volumes)
}

fn is_down_with_volumes(command: &str) -> bool {
    let words = command.split(|c: char| c.is_whitespace() || "'\"()<>".contains(c));
    words.skip_while(|word| *word != "down").any(is_volumes_flag)
}

fn is_volumes_flag(word: &str) -> bool {
    match word.strip_prefix("--") {
        Some(name) => name.starts_with("volume") && !name.ends_with("=false"),
        None => word.starts_with('-') && word.contains('v'),
    }
}

#[cfg(test)]
mod tests {
    use super::removes_compose_volumes;

    #[test]
    fn only_a_compose_down_with_volumes_needs_exists() {
        let cases = [
            ("docker compose down -v", true),
            ("ssh host 'docker-compose -f a.yml down -vt 5'", true),
            ("cd stack && podman compose down \\\n --volumes", true),
            ("$COMPOSE down --volumes=true", true),
            ("docker compose down --remove-orphans", false),
            ("ssh -v host docker compose down; rm -v pid", false),
            ("./stack.sh down -v", false),
        ];

        for (script, removes) in cases {
            assert_eq!(removes_compose_volumes(script), removes, "{script}");
        }
    }
}
