//! The runs of an audit on nodes that growler runs: groups of workloads, which pursue goals under scenarios as `growler test` does.
//!
//! `register` leads every group, because scenarios follow its writes and every server offers it. An audit without it has a run
//! for each workload.

use std::time::Duration;

use growler_results::files::audit::JOINER;
use growler_workloads::audit::Guarantee;
use growler_workloads::descriptor::{Descriptor, TableKind};

use crate::spec::{DEFAULT_COMPANIONS, LONGEST};

const LEAD: &str = "register";

/// The longest audit with groups.
const AUDIT_MAX: Duration = Duration::from_secs(10 * 60);

/// What a run takes beside its load and its checks: the start of the cluster, the last recovery and the final reads.
const OVERHEAD: Duration = Duration::from_secs(10);

/// One run of an audit.
#[derive(Debug, Clone)]
pub(super) struct Group {
    pub(super) lead: &'static Guarantee,
    pub(super) companions: Vec<&'static Guarantee>,
    pub(super) has_scenarios: bool,
}

impl Group {
    /// A run of one workload, with timed faults.
    pub(super) fn alone(lead: &'static Guarantee) -> Self {
        Self { lead, companions: Vec::new(), has_scenarios: false }
    }

    /// Divides these guarantees into runs. Those with scenarios come first, and the first has the workloads of the default test.
    pub(super) fn all(guarantees: &[&'static Guarantee]) -> Vec<Self> {
        let can_share = |one: &&Guarantee| one.descriptor().is_some_and(Descriptor::can_share_a_run);
        let (mut shared, others): (Vec<_>, Vec<_>) = guarantees.iter().copied().partition(can_share);
        let lead = shared.extract_if(.., |one| one.workload == LEAD).next();
        // Streams and indexes are together, so that only one run's final reads wait for them.
        let lags =
            |one: &Guarantee| one.descriptor().and_then(Descriptor::tables).and_then(TableKind::lagging_part);
        shared.sort_by_key(|one| (!DEFAULT_COMPANIONS.contains(&one.workload), lags(one).is_some()));

        let group =
            |lead, companions: &[_]| Self { lead, companions: companions.to_vec(), has_scenarios: true };
        let mut groups: Vec<_> = match lead {
            Some(lead) if shared.is_empty() => vec![group(lead, &[])],
            Some(lead) => shared.chunks(DEFAULT_COMPANIONS.len()).map(|some| group(lead, some)).collect(),
            None => shared.iter().map(|one| group(one, &[])).collect(),
        };
        groups.extend(others.into_iter().map(Self::alone));
        groups
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &'static Guarantee> {
        std::iter::once(self.lead).chain(self.companions.clone())
    }

    /// The name of its row in the suite.
    pub(super) fn name(&self) -> String {
        Vec::from_iter(self.members().map(|one| one.workload)).join(JOINER)
    }
}

/// The longest load of each of so many `groups`, of which `parallel` run at a time. `others` is how long each run without
/// scenarios takes, and how many of those follow each other.
pub(super) fn longest_load(groups: u32, parallel: u32, (each, rounds): (Duration, u32)) -> Duration {
    let shared = AUDIT_MAX.saturating_sub((each + OVERHEAD) * rounds);
    let one_run = (shared / groups.div_ceil(parallel).max(1)).saturating_sub(OVERHEAD);
    // The checks may take a third as long as the load.
    Duration::from_secs(one_run.as_secs() * 3 / 4).min(LONGEST)
}

/// The sentence that tells the user how long the audit takes.
pub(super) fn announcement(groups: usize, longest_load: Duration, runs_all_cases: bool) -> String {
    let minutes = AUDIT_MAX.as_secs() / 60;
    let cases = if runs_all_cases { ", plus the time for the cases of `api`" } else { "" };
    let runs = crate::terminal::counted(groups, "run");
    format!(
        "the audit takes at most {minutes} minutes{cases}, and has {runs} under scenarios, of up to {longest_load:?} each"
    )
}
