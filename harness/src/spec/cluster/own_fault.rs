//! `[faults.NAME]` in a cluster file: a custom fault.
//!
//! The commands `begin` and `end` inject and heal it. The probe `proof` succeeds once it has taken effect, and `still-active` for
//! as long as it lasts.
//!
//! A fault counts only if `proof`, or else `still-active`, fails before `begin` and succeeds after it. So growler runs `proof`
//! first, and one that waits delays the fault.
//!
//! A fault is healed once `end` has succeeded and `still-active` fails, or without that key, `proof`. If neither could fail, the
//! file is rejected or the fault is not injected. That does not apply to an *event*, whose `end` is absent. If its
//! `begin` uses `duration` or an external target is unavailable, as in a reboot, growler waits up to `deadline` for `proof` to
//! fail.
//!
//! To follow a custom fault, read this module (what verifies its heal), then `command_runner/custom.rs`.

use anyhow::ensure;
use serde::Deserialize;

use super::template_context::names_node;
use super::template_engine::uses_any;
use super::{ClusterFile, Condition, Variables};

/// The `end` of an event, also in a journal.
const TRUE: &str = "true";

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct OwnFault {
    pub(crate) begin: String,
    /// The command that heals the fault. It may run more than once.
    #[serde(default = "default_end")]
    pub(crate) end: String,
    /// Succeeds once the fault has had an effect.
    pub(crate) proof: Condition,
    /// Succeeds until the fault is healed.
    pub(crate) still_active: Option<Condition>,
}

/// What verifies that a custom fault is healed.
#[derive(Debug, PartialEq)]
pub(crate) enum HealCheck<'a> {
    /// This probe must fail.
    StillActive(&'a Condition),
    /// `proof` must fail.
    Proof,
    /// Only `end` must succeed, because `proof` may stay true. Growler begins no such fault, but a journal may list one.
    EndOnly,
    /// Nothing does: the fault is an event, such as a reboot, that is not undone.
    Nothing,
}

impl OwnFault {
    /// Whether `begin` or `end` uses a node's template variables, so that they run once for each target node.
    pub(crate) fn is_per_node(&self) -> bool {
        names_node(&self.begin) || names_node(&self.end)
    }

    /// Whether `begin` uses the variable `duration`, so that the fault presumably ends by itself.
    pub(crate) fn expires(&self) -> bool {
        uses_any(&self.begin, &["duration"])
    }

    /// Decides what verifies this fault's heal. `end` is the rendered command, and `proof_held_before` means that
    /// `proof` already succeeded before `begin`.
    pub(crate) fn heal_check(&self, end: &str, proof_held_before: bool) -> HealCheck<'_> {
        match &self.still_active {
            Some(probe) => HealCheck::StillActive(probe),
            None if end == TRUE => HealCheck::Nothing,
            None if proof_held_before || stays_true(&self.proof) => HealCheck::EndOnly,
            None => HealCheck::Proof,
        }
    }

    /// Checks that the fault's commands and probes are valid with a node's `variables`. `has_log` means that growler keeps
    /// the node's log.
    pub(super) fn check(&self, variables: &Variables, has_log: bool) -> anyhow::Result<()> {
        let variables = &variables.with_duration(1);
        variables.fill(&self.begin)?;
        let end = variables.fill(&self.end)?;
        self.proof.check(variables, has_log)?;
        ensure!(
            self.heal_check(&end, false) != HealCheck::EndOnly,
            "its `proof` stays true after `end`, so it needs `still-active`, a probe that fails once the fault is healed"
        );

        let Some(probe) = &self.still_active else { return Ok(()) };
        ensure!(
            !matches!(probe, Condition::Log(_)),
            "`still-active` cannot be a log probe: a line stays in the log"
        );
        probe.check(variables, has_log)
    }
}

fn default_end() -> String {
    TRUE.to_owned()
}

/// Whether a probe is `true`, or searches a node's log, which never retracts a line.
fn stays_true(probe: &Condition) -> bool {
    match probe {
        Condition::Log(_) => true,
        Condition::Command(command) => command == TRUE || uses_any(command, &["log"]),
        Condition::Http(_) => false,
    }
}

impl ClusterFile {
    /// Whether it has a custom fault of this name that runs once for each target.
    pub(crate) fn has_per_node_fault(&self, name: &str) -> bool {
        self.faults.get(name).is_some_and(OwnFault::is_per_node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_verifies_a_heal_only_if_end_can_make_it_fail() {
        let own = Condition::Command("is-on".to_owned());
        let cases = [
            ("proof = 'p'", HealCheck::Nothing),
            ("proof = 'p'\nend = ': >rules'", HealCheck::Proof),
            ("proof = 'p'\nend = 'true; undo'", HealCheck::Proof),
            ("proof = 'p'\nend = 'undo || true'", HealCheck::Proof),
            ("proof = 'true'\nend = 'undo'", HealCheck::EndOnly),
            ("proof = { log = 'on' }\nend = 'undo'", HealCheck::EndOnly),
            ("proof = 'grep on {{ log }}'\nend = 'undo'", HealCheck::EndOnly),
            ("proof = 'true'\nstill-active = 'is-on'", HealCheck::StillActive(&own)),
        ];

        for (keys, check) in cases {
            let fault: OwnFault = toml::from_str(&format!("begin = 'b'\n{keys}")).unwrap();
            assert_eq!(fault.heal_check(&fault.end, false), check, "{keys}");
        }
    }
}
