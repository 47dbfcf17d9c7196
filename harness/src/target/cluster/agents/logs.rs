//! Whether the nodes' logs arrive. Without its log, a node's `alarms` cannot fire.
//!
//! If `logs` fails, a node with `alarms` gives `environment`, and any other a note. A node with `alarms` gives a note if
//! `logs` was interrupted, or if the output ends in the middle of a line or is at most a first message.
//!
//! `logs` and `alarms` are keys of a node with an agent (a growler process on its host). The first is the command that follows
//! the node's log, and the second lists the strings in it that count as a crash. `environment` is the verdict that blames the
//! test's surroundings.

use std::collections::BTreeMap;

use growler_checker::finding::{Note, NoteKind};

use super::{AgentNode, Agents};

/// The problems with the nodes' `logs` commands: an error if `alarms` went unchecked, and notes for lesser ones.
#[derive(Debug, Default)]
pub(crate) struct LogHealth {
    /// Why some `alarms` are not checked.
    pub(crate) error: Option<String>,
    pub(crate) notes: Vec<Note>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LogProblem {
    UncheckedAlarms,
    /// The command failed on a node without `alarms`.
    Failure,
    Interruption,
    PartialLine,
    /// A quiet server looks the same as `tail -F` of the wrong file.
    Silence,
}

impl LogProblem {
    fn sentence(self, nodes: &str) -> String {
        match self {
            Self::UncheckedAlarms => format!(
                "`alarms` could not be checked, because `logs` kept ending on {nodes}; its output is in `node.log`"
            ),
            Self::Failure => format!("`logs` kept ending on {nodes}, so lines may be missing"),
            Self::Interruption => {
                format!("`logs` was interrupted on {nodes}, so `alarms` may have missed lines")
            }
            Self::PartialLine => format!(
                "`logs` stopped in the middle of a line on {nodes}; if it has a buffer, `alarms` miss the latest lines"
            ),
            Self::Silence => format!(
                "`logs` printed at most a first message on {nodes}; if it follows the wrong log or has a buffer, `alarms` cannot fire"
            ),
        }
    }
}

impl AgentNode {
    fn take_log_problem(&self, has_alarms: bool) -> Option<LogProblem> {
        let status = self.remote.status();
        let log = status.log;
        let reported = std::mem::replace(&mut *self.reported_log.lock(), log);
        let has_failed = log.failures > reported.failures;
        let was_interrupted = log.interruptions > reported.interruptions || !self.remote.is_connected();

        if !has_alarms {
            has_failed.then_some(LogProblem::Failure)
        } else if has_failed {
            Some(LogProblem::UncheckedAlarms)
        } else if log.has_partial_line {
            Some(LogProblem::PartialLine)
        } else if was_interrupted {
            Some(LogProblem::Interruption)
        } else if !log.has_printed && status.pid().is_some() && !self.config.spec.is_owned {
            Some(LogProblem::Silence)
        } else {
            None
        }
    }
}

impl Agents {
    pub(in crate::target::cluster) fn take_log_health(&self) -> LogHealth {
        let mut by_problem: BTreeMap<LogProblem, Vec<&str>> = BTreeMap::new();
        for (name, node) in &self.nodes {
            let has_alarms = !self.file.nodes[name].alarms.is_empty();
            if let Some(problem) = node.take_log_problem(has_alarms) {
                by_problem.entry(problem).or_default().push(name);
            }
        }

        let mut health = LogHealth::default();
        for (problem, nodes) in by_problem {
            let sentence = problem.sentence(&nodes.join(", "));
            match problem {
                LogProblem::UncheckedAlarms => health.error = Some(sentence),
                _ => {
                    health.notes.push(Note::new(NoteKind::BlindSpot, sentence));
                }
            }
        }
        health
    }
}
