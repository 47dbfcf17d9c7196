//! Leaves out the default mechanisms that a run cannot use, with the faults that need them.
//!
//! A *mechanism* is something that a cluster file can put around its nodes, such as clocks. A kind of fault is *optional* if only
//! a default mechanism made it a part of the run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use growler_nemesis::planner::PlanError;

use super::planner;
use crate::mechanism::Mechanism;
use crate::spec::{Target, TestOptions, TestSpec};

/// Any faults fit a run of so many minimum fault windows, so its plan need not be tried.
const ROOMY_WINDOWS: u32 = 100;

/// Whether growler chooses the kinds of fault.
pub(super) fn has_default_faults(options: &TestOptions) -> bool {
    options.faults.is_empty()
        && options.case.is_none()
        && (options.plan.is_none() || planner::named(options).is_some())
}

/// Whether this kind of fault is optional in a run with these options.
pub(super) fn is_optional(kind: &str, options: &TestOptions, target: &Target) -> bool {
    let mut defaults = target.cluster().into_iter().flat_map(|file| &file.defaults);
    has_default_faults(options) && defaults.any(|mechanism| mechanism.is_needed_by(kind))
}

/// Leaves out what this machine, or this user, cannot have.
pub(super) fn fit_to_machine(spec: &mut TestSpec) {
    for (mechanism, kind) in spec.optional_mechanisms() {
        if let Some(why) = spec.target.cluster().and_then(|file| file.unavailable(kind)) {
            spec.leave_out(mechanism, &format!("{}; see `growler doctor`", why.reason));
        }
    }
    let risk = spec.target.cluster().and_then(|file| file.risk_of_user_namespace(&spec.faults.kinds));
    if let Some(why) = risk.filter(|_| spec.has_optional_disks()) {
        spec.leave_out(Mechanism::Disks, &why);
    }
}

/// Leaves out what would make the faults too many for the run's time.
pub(super) fn fit_to_time(spec: &mut TestSpec) {
    for (mechanism, _) in spec.optional_mechanisms() {
        if spec.load.time < spec.faults.window.saturating_mul(ROOMY_WINDOWS)
            && let Err(PlanError::TooShort { .. }) = spec.random_request(&[], Duration::ZERO).random_plan()
        {
            spec.leave_out(mechanism, "--time is too short");
        }
    }
}

impl TestSpec {
    /// The mechanisms that growler sets up for the run.
    pub(crate) fn mechanisms(&self) -> Vec<Mechanism> {
        self.target.cluster().map(|file| file.mechanisms_for(&self.faults.kinds)).unwrap_or_default()
    }

    /// The mechanisms of the optional kinds, each with its kind.
    fn optional_mechanisms(&self) -> Vec<(Mechanism, &'static str)> {
        let optional = self.optional_kinds();
        let defaults = self.target.cluster().into_iter().flat_map(|file| &file.defaults);
        let with_kinds = defaults.filter_map(|mechanism| Some((*mechanism, mechanism.default_kind()?)));
        with_kinds.filter(|(_, kind)| optional.iter().any(|one| one == kind)).collect()
    }

    /// The run's kinds of fault that need not take effect.
    pub(crate) fn optional_kinds(&self) -> Vec<String> {
        self.faults
            .kinds
            .iter()
            .filter(|kind| is_optional(kind, &self.options, &self.target))
            .cloned()
            .collect()
    }

    /// The other kinds.
    pub(crate) fn required_kinds(&self) -> Vec<String> {
        self.faults
            .kinds
            .iter()
            .filter(|kind| !is_optional(kind, &self.options, &self.target))
            .cloned()
            .collect()
    }

    /// Whether the nodes get disks only by default.
    pub(crate) fn has_optional_disks(&self) -> bool {
        self.target.cluster().is_some_and(|file| file.defaults.contains(&Mechanism::Disks))
            && !self.required_kinds().iter().any(|kind| Mechanism::Disks.is_needed_by(kind))
            && !self.faults.names_crash_point()
    }

    /// Goes without a default mechanism, which no required fault may need. `why` is a clause for the summary.
    pub(crate) fn leave_out(&mut self, mechanism: Mechanism, why: &str) {
        self.faults.kinds.retain(|kind| !mechanism.is_needed_by(kind));
        if let Target::Cluster(file) = &mut self.target {
            Arc::make_mut(file).leave_out(mechanism, why);
        }
    }

    /// The kinds of fault that the run would have by default, each with why it does not.
    pub(crate) fn left_out_kinds(&self) -> BTreeMap<String, String> {
        let left_out = self.target.cluster().into_iter().flat_map(|file| &file.left_out);
        let kinds =
            left_out.filter_map(|(mechanism, why)| Some((mechanism.default_kind()?.to_owned(), why.clone())));
        kinds.filter(|_| has_default_faults(&self.options)).collect()
    }
}
