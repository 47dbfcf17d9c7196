//! Runs `tear-down` only if `set-up` is known to have created the cluster. A stopped node has data, and refuses connections
//! just as an absent one does.

use growler_nemesis::cluster::NodeName;

use super::{CommandRunner, Existence, FIRST_OBSERVATIONS, LOOK_EVERY};
use crate::spec::{Condition, Variables};
use crate::target::cluster::node_state::Observation;
use crate::target::cluster::transport::FailureKind;

const UNKNOWN: &str = "growler cannot tell whether the nodes were absent or only stopped before set-up (to tell it, set \
                       `exists` to a command that succeeds if their data is there)";

const VOLUMES: &str = "it deletes volumes, which may be older than their containers (remove `-v`, or set `exists` to a \
                       command that succeeds if they are there)";

impl CommandRunner {
    /// The node ran before `set-up`. No other evidence overrides that.
    pub(in crate::target::cluster) fn note_running(&self, node: &str) {
        *self.existence.lock() = existed(node);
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
            None => infer_existence(observations),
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
            Existence::Unlisted(_) if deletes_volumes(&command) => VOLUMES.to_owned(),
            Existence::Unlisted(nodes) if nodes.iter().all(|node| self.is_listed_when_down(node)) => {
                return None;
            }
            Existence::Unlisted(_) | Existence::Unknown => UNKNOWN.to_owned(),
            Existence::Present(reason) => reason,
        };

        Some(format!("skipped tear-down, because {reason}: `{command}`"))
    }

    /// Whether the node's `status` is known to succeed for a stopped node. `systemctl is-active` and `pgrep` do not.
    fn is_listed_when_down(&self, node: &str) -> bool {
        let status = self.status_template(node);
        let mut alike = self.places.keys().filter(|other| self.status_template(other) == status);

        status.is_some_and(inspects_container) || alike.any(|other| self.record(other).was_listed_down)
    }

    fn status_template(&self, node: &str) -> Option<&str> {
        self.commands(node).ok()?.status.as_deref()
    }
}

fn existed(node: &str) -> Existence {
    Existence::Present(format!("{node} existed before set-up"))
}

fn infer_existence(observations: &[(&NodeName, Observation)]) -> Existence {
    if observations.is_empty() {
        return Existence::Absent;
    }
    if let Some((node, _)) = observations.iter().find(|(_, seen)| matches!(seen, Observation::Status(_))) {
        return existed(node);
    }
    if observations.iter().all(|(_, seen)| seen.is_unlisted()) {
        return Existence::Unlisted(observations.iter().map(|(node, _)| (*node).clone()).collect());
    }
    Existence::Unknown
}

/// Whether a command only inspects a container, and finds a stopped one too, as that of the released Compose example does.
fn inspects_container(status: &str) -> bool {
    let is_inspect = status.starts_with("docker inspect ") || status.starts_with("podman inspect ");
    let rest = status.replace("$(docker compose ps -aq ", "");

    is_inspect && rest.contains("{{.State.Status}}") && !rest.contains(['(', '`', '|', '&', ';'])
}

/// Whether a command deletes the volumes of containers or pods. An absent node does not show that they are absent.
fn deletes_volumes(command: &str) -> bool {
    let words: Vec<_> = command.split(|c: char| c != '-' && !c.is_alphanumeric()).collect();
    let mut after_down = words.iter().skip_while(|word| **word != "down");

    words.iter().any(|word| names_volumes(word)) || after_down.any(|word| has_short_volumes_flag(word))
}

fn names_volumes(word: &str) -> bool {
    let word = word.trim_start_matches('-');
    word == "pvc" || word.starts_with("volume") || word.starts_with("persistentvolume")
}

fn has_short_volumes_flag(word: &str) -> bool {
    word.starts_with('-') && !word.starts_with("--") && word.contains('v')
}

#[cfg(test)]
mod tests {
    use super::{deletes_volumes, inspects_container};

    #[test]
    fn the_deletion_of_volumes_is_recognised() {
        let cases = [
            ("docker compose down -v", true),
            ("ssh host 'docker-compose -f a.yml down -vt 5'", true),
            ("podman compose down --volumes=true", true),
            ("docker compose down; docker volume rm data", true),
            ("kubectl delete sts,pvc -l app=db", true),
            ("docker compose down --remove-orphans", false),
            ("ssh -v host docker compose down", false),
        ];

        for (command, deletes) in cases {
            assert_eq!(deletes_volumes(command), deletes, "{command}");
        }
    }

    #[test]
    fn only_a_plain_inspect_is_known_to_find_stopped_containers() {
        let cases = [
            ("{{ node }}", true),
            ("$(docker compose ps -aq {{ node }})", true),
            ("$(docker compose ps -q {{ node }})", false),
            ("{{ node }} | grep running", false),
        ];

        for (container, finds) in cases {
            let status = ["docker inspect -f '{% raw %}{{.State.Status}}{% endraw %}'", container].join(" ");
            assert_eq!(inspects_container(&status), finds, "{status}");
        }
    }
}
