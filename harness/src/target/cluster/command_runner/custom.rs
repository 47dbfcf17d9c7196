//! Injects, verifies and heals the custom faults under `[faults.NAME]`.
//!
//! In the cluster file, the commands `begin` and `end` inject and heal such a fault. The probe `proof` succeeds once it has taken
//! effect, and `still-active` for as long as it lasts. The *journal* is the file that lists unhealed faults, each as an *entry*
//! with the command that heals it.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use growler_clock::{Moment, timeout};
use tokio::time::sleep;

use growler_results::verdict::node_events::Action;

use super::{CommandRunner, LOOK_EVERY, log_length, not_journaled, probe_log, render};
use crate::spec::{Condition, HealCheck, Variables};
use crate::target::cluster::transport::FailureKind;

/// The least time that `proof` gets when it is tried before `begin`, however short the fault is.
const PRIOR_PROBE_MIN: Duration = Duration::from_secs(1);

const PROOF_REMAINS: &str = "`end` succeeded, but `proof` still does (check `end`; if `proof` stays true after a \
                             heal, set `still-active` to a probe that fails then)";
const END_CHANGED: &str = "this run has another `end`, but growler runs the journal's: if that is wrong, \
                           undo the fault yourself and remove it from the journal";
const FAULT_REMAINS: &str = "`end` succeeded, but `still-active` does too";

const PROOF_PRECEDES: &str = "its `proof` already succeeds, so growler could verify neither the fault nor its heal \
                              (make `proof` fail without the fault, or set `still-active`)";

/// What can show that a `begin` has taken effect: a probe that did not succeed before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::target::cluster) enum Evidence {
    Proof,
    /// The lines of the node's log from this offset.
    Log(u64),
    /// `still-active`, because `proof` already succeeded.
    StillActive,
    None,
}

impl CommandRunner {
    /// Sets the template variable `duration` for a custom fault that is about to begin and to last for `length`. Its value is in
    /// whole seconds: `length`, or what remains of an overlapping fault of the same name if that is more, plus up to 2 s.
    pub(in crate::target::cluster) fn set_duration(&self, name: &str, length: Duration) {
        let now = Instant::now();
        let mut durations = self.durations.lock();
        let remaining = durations.get(name).map(|(_, end)| end.saturating_duration_since(now));
        let length = length.max(remaining.unwrap_or_default());

        // Rounded up, with a second for the heal to begin.
        durations.insert(name.to_owned(), (length.as_secs() + 2, now + length));
    }

    /// A copy of `variables` with the `duration` of the custom fault `name` added, which is 1 s if none has been set.
    fn custom_variables(&self, name: &str, variables: &Variables) -> Variables {
        let seconds = self.durations.lock().get(name).map_or(1, |(seconds, _)| *seconds);
        variables.with_duration(seconds)
    }

    /// Probes the state before the fault begins, to choose what can show its effect. That delays `begin`. Fails if `proof` cannot
    /// be run.
    pub(in crate::target::cluster) async fn choose_evidence(
        &self,
        name: &str,
        variables: &Variables,
    ) -> Result<Evidence, String> {
        let fault = self.file.faults.get(name).ok_or("the cluster file has no such fault")?;
        let entry = self.custom_entry(name, &variables.own.node);
        let _turn = self.turn(&entry).await;
        if matches!(fault.proof, Condition::Log(_)) {
            return Ok(Evidence::Log(log_length(variables)));
        }

        // If a fault of the same name is active, the probes succeed because of it, so keep the choice from before that one.
        if self.journal.command(&entry).is_some() {
            return Ok(self.evidence.lock().get(&entry).copied().unwrap_or(Evidence::None));
        }

        // If the heal is going to show that `proof` fails without the fault, a slow probe need not delay it.
        let variables = &self.custom_variables(name, variables);
        let is_refuted_later =
            fault.heal_check(&render("end", variables, &fault.end)?, false) == HealCheck::Proof;
        let limit = if is_refuted_later { self.prior_probe_limit(name) } else { Duration::MAX };
        match timeout(limit, self.holds("proof", variables, &fault.proof)).await {
            Ok(Ok(_)) => (),
            Ok(Err(failure)) if failure.kind != FailureKind::Negative && !is_refuted_later => {
                return Err(format!("its `proof` cannot be tried beforehand: {}", failure.reason));
            }
            _ => return Ok(Evidence::Proof),
        }

        Ok(match &fault.still_active {
            Some(probe) if self.refute("still-active", variables, probe, "").await.is_ok() => {
                Evidence::StillActive
            }
            _ => Evidence::None,
        })
    }

    /// A note for each fault whose `proof` has succeeded before a `begin` since the last call.
    pub(in crate::target::cluster) fn take_proof_notes(&self) -> Vec<String> {
        let names = std::mem::take(&mut *self.early_proofs.lock());
        Vec::from_iter(names.iter().map(|name| {
            format!(
                "the `proof` of the custom fault {name} already succeeded before a `begin`, so it cannot show \
                 that this injection took effect"
            )
        }))
    }

    /// The timeout of `proof` before `begin`: half the fault's remaining time, so that a probe that waits for the effect cannot
    /// use it all up, but at least `PRIOR_PROBE_MIN`. For a fault without a planned end it is the file's `deadline`.
    fn prior_probe_limit(&self, name: &str) -> Duration {
        let remaining =
            self.durations.lock().get(name).map(|(_, end)| end.saturating_duration_since(Instant::now()));
        remaining.map_or(self.file.deadline, |remaining| remaining / 2).max(PRIOR_PROBE_MIN)
    }

    pub(in crate::target::cluster) async fn begin_custom(
        &self,
        name: &str,
        variables: &Variables,
        began: Instant,
        evidence: Evidence,
    ) -> Result<(), String> {
        let fault = self.file.faults.get(name).ok_or("the cluster file has no such fault")?;
        let variables = self.custom_variables(name, variables);
        let begin = render("begin", &variables, &fault.begin)?;
        let end = render("end", &variables, &fault.end)?;
        let entry = self.custom_entry(name, &variables.own.node);

        let mut in_flight = self.turn(&entry).await;
        let proof_held_before = matches!(evidence, Evidence::StillActive | Evidence::None);
        if proof_held_before {
            self.early_proofs.lock().insert(name.to_owned());
        }
        let heal_check = fault.heal_check(&end, proof_held_before);
        // Nothing would notice a failed heal, and the outage that it left would be blamed on the system.
        if heal_check == HealCheck::EndOnly {
            return Err(PROOF_PRECEDES.to_owned());
        }

        in_flight.is_masked = heal_check != HealCheck::Proof || self.journal.command(&entry).is_some();
        self.journal.record(&entry, end, proof_held_before).map_err(|e| not_journaled(&e))?;
        self.evidence.lock().insert(entry, evidence);

        let target = self.custom_target(name, &variables.own.node);
        self.interventions.begin(target, Action::CustomFault(name.to_owned()), began);
        self.send("begin", &begin, &mut in_flight.injection).await
    }

    /// Whether a probe shows that the fault's latest `begin` has taken effect.
    pub(in crate::target::cluster) async fn has_effect(&self, name: &str, variables: &Variables) -> bool {
        let Some(fault) = self.file.faults.get(name) else { return false };
        let evidence = self.evidence.lock().get(&self.custom_entry(name, &variables.own.node)).copied();

        match (evidence, &fault.still_active) {
            (Some(Evidence::StillActive), Some(probe)) => {
                self.holds("still-active", &self.custom_variables(name, variables), probe).await.is_ok()
            }
            (Some(Evidence::Proof | Evidence::Log(_)), _) => self.is_proven(name, variables).await,
            _ => false,
        }
    }

    /// Whether `proof` succeeds. A log probe ignores the lines before `begin`, which would prove every later fault.
    async fn is_proven(&self, name: &str, variables: &Variables) -> bool {
        let Some(fault) = self.file.faults.get(name) else { return false };
        let Condition::Log(text) = &fault.proof else {
            return self.holds("proof", &self.custom_variables(name, variables), &fault.proof).await.is_ok();
        };

        let evidence = self.evidence.lock().get(&self.custom_entry(name, &variables.own.node)).copied();
        matches!(evidence, Some(Evidence::Log(offset)) if probe_log(variables, text, offset).is_ok())
    }

    pub(super) async fn heal_custom(
        &self,
        entry: &str,
        name: &str,
        variables: &Variables,
    ) -> Result<(), String> {
        let mut in_flight = self.turn(entry).await;
        let Some(end) = self.journal.command(entry) else { return Ok(()) };
        let variables = &self.custom_variables(name, variables);
        let fault = &self.file.faults[name];

        in_flight.await_injection(|| self.is_proven(name, variables)).await;
        if let Err(reason) = self.run_end(entry, name, variables, &end).await {
            let has_changed = variables.fill(&fault.end).is_ok_and(|current| current != end);
            return Err(if has_changed { format!("{reason} ({END_CHANGED})") } else { reason });
        }

        let target = self.custom_target(name, &variables.own.node);
        self.interventions.end(target, &Action::CustomFault(name.to_owned()));
        self.close(entry)
    }

    /// Runs `end`, the heal command of the journal's `entry`, and checks that `still-active` or `proof` then fails, if the fault
    /// can be verified that way. For a fault whose `end` does nothing, such as a reboot, it waits for the fault to pass.
    async fn run_end(&self, entry: &str, name: &str, variables: &Variables, end: &str) -> Result<(), String> {
        let fault = &self.file.faults[name];
        self.execute("end", end).await.map_err(|failure| failure.reason)?;

        match fault.heal_check(end, self.journal.proof_held_before(entry) == Some(true)) {
            HealCheck::StillActive(probe) => {
                self.refute("still-active", variables, probe, FAULT_REMAINS).await?;
            }
            HealCheck::Proof => self.refute("proof", variables, &fault.proof, PROOF_REMAINS).await?,
            HealCheck::EndOnly => (),
            HealCheck::Nothing => self.await_event(name, variables).await,
        }
        Ok(())
    }

    /// Runs `probe`, whose key in the cluster file is `key`, and succeeds if it ran and was false. If it is true, the error is
    /// `otherwise`. It also fails if the probe could not be run.
    async fn refute(
        &self,
        key: &str,
        variables: &Variables,
        probe: &Condition,
        otherwise: &str,
    ) -> Result<(), String> {
        match self.holds(key, variables, probe).await {
            Ok(_) => Err(otherwise.to_owned()),
            Err(failure) if failure.kind == FailureKind::Negative => Ok(()),
            Err(failure) => Err(format!("`end` succeeded, but cannot be verified: {}", failure.reason)),
        }
    }

    /// Waits for a custom fault whose `end` does nothing, such as a reboot, to pass, so that its time does not count as recovery.
    /// Returns once `proof` fails or `may_be_under_way` is false, or without an error after the cluster file's `deadline`.
    async fn await_event(&self, name: &str, variables: &Variables) {
        let began = Moment::now();
        while began.elapsed() < self.file.deadline
            && self.may_be_under_way(name, &variables.own.node).await
            && self.is_proven(name, variables).await
        {
            sleep(LOOK_EVERY).await;
        }
    }

    /// Whether a custom fault whose `end` does nothing may still be active: its `begin` uses the variable `duration`, or a node
    /// that it may have hit, and that is not a child process of growler, is unavailable.
    async fn may_be_under_way(&self, name: &str, node: &str) -> bool {
        if self.file.faults[name].expires() {
            return true;
        }

        let target = self.custom_target(name, node);
        let mut targets = self.external_nodes();
        targets.retain(|node| target.is_none_or(|target| target == node.as_str()));
        join_all(targets.iter().map(|node| self.is_missing(node))).await.contains(&true)
    }
}
