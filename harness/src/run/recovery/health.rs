//! Chooses and runs the probes of a node's own health.
//!
//! A *fallback* is a probe that growler chooses for the nodes without `ready`, by *trial* requests before the load. The *canary*
//! is a separate table whose items the probes read and write.
//!
//! An open port does not show that a node works. So a node without a `ready` probe must also keep doing what all nodes did before
//! the load, since that cannot depend on its role. An *obstacle* is a reason why a failed probe says nothing against its node.
//!
//! | before the load | if a node no longer does so |
//! |---|---|
//! | each node's own `endpoint`, or its `leads` URL, responded to a GET with success | it is unhealthy |
//! | behind the cluster's endpoint, each served growler's own client a read at its own `endpoint` or port `client` | it is unhealthy |
//! | there or with `leader-only`, each served a read or rejected it with the same error name | its health is unknown, which gives `environment` (4) |

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use growler_clock::timeout;
use growler_results::text::redaction::known::masked_output;
use growler_results::verdict::errors::RequestError;
use growler_results::verdict::node_events::ProbeRequest;
use growler_workloads::workload::Service;
use tokio::time::sleep;

use crate::run::driver::Driver;
use crate::run::driver::leadership::is_rejection;
use crate::target::{HealthProbes, Page, Unhealthy};

/// How long the nodes get, before the load, to show that a probe works on them.
const TRIAL_LIMIT: Duration = Duration::from_secs(5);
/// How often the trial request is tried, since a node may not have the canary's table at once.
const TRIAL_REQUESTS: usize = 5;

/// One part of a health probe. A node is healthy if it passes all of its steps.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Step {
    Process,
    Ready,
    Page(Page),
    /// A request that every node served at its own endpoint.
    Serves(Service),
    /// A request that the node need not serve, with the name of the error by which healthy nodes rejected it.
    Responds {
        service: Service,
        rejection: Option<String>,
    },
}

impl Step {
    /// The obstacle to report if this step never finishes. Most steps have none, because a hang then means that the node hangs.
    fn obstacle_if_hung(&self) -> Option<String> {
        matches!(self, Self::Process | Self::Responds { .. }).then(|| "its probe did not finish".to_owned())
    }

    /// Derives a step from the nodes' responses to one trial request. If all served it, that is `Serves` when every node must
    /// (`is_owed`), else `Responds`. If some served it and all others rejected it with the same error, it is `Responds`.
    /// Otherwise `None`.
    fn of_responses(service: Service, responses: &[Result<(), RequestError>], is_owed: bool) -> Option<Self> {
        let mut errors = responses.iter().filter_map(|response| response.as_ref().err());
        let Some(first) = errors.next() else {
            return Some(if is_owed {
                Self::Serves(service)
            } else {
                Self::Responds { service, rejection: None }
            });
        };

        let is_usual = responses.iter().any(Result::is_ok)
            && is_rejection(first)
            && errors.all(|error| error.name == first.name);
        is_usual.then(|| Self::Responds { service, rejection: Some(first.name.clone()) })
    }

    /// Classifies an error of this step's request. For `Responds`, the rejection seen before the load is `Ok`, and any other
    /// error is a failure with an obstacle. For other steps, every error counts against the node.
    fn judge(&self, error: RequestError) -> Result<(), Failure> {
        let Self::Responds { rejection, .. } = self else { return Err(Failure { error, obstacle: None }) };
        if rejection.as_ref() == Some(&error.name) {
            return Ok(());
        }

        let why = format!("requests end with {error}, unlike before the load; a `ready` probe would decide");
        Err(Failure { error, obstacle: Some(masked_output(&why)) })
    }
}

struct Failure {
    error: RequestError,
    /// Why it cannot be held against the node.
    obstacle: Option<String>,
}

impl From<Unhealthy> for Failure {
    /// Converts a failed probe to an error named `timeout` or `unhealthy`, with an obstacle if its result is unknown. Like a
    /// refused connection, the error may only mean that a busy machine slows the node's start.
    fn from(unhealthy: Unhealthy) -> Self {
        let name = if matches!(unhealthy, Unhealthy::Silent(_)) { "timeout" } else { "unhealthy" };
        let is_unknown = matches!(unhealthy, Unhealthy::Unknown(_));
        let (Unhealthy::Silent(why) | Unhealthy::Failed(why) | Unhealthy::Unknown(why)) = unhealthy;
        Self { error: RequestError::new(name, &why, false), obstacle: is_unknown.then_some(why) }
    }
}

/// What a health probe reports before it succeeds.
pub(super) enum Progress {
    Error(RequestError),
    /// The obstacle that applies if the probe ends now. `None` clears the previous one.
    Obstacle(Option<String>),
}

#[derive(Clone)]
pub(crate) struct HealthChecks {
    probes: HealthProbes,
    driver: Arc<dyn Driver>,
    nodes: Vec<String>,
    /// The steps for nodes that have no `ready` probe.
    fallbacks: Vec<Step>,
}

impl HealthChecks {
    pub(crate) fn new(probes: HealthProbes, driver: Arc<dyn Driver>, nodes: Vec<String>) -> Self {
        Self { probes, driver, nodes, fallbacks: Vec::new() }
    }

    /// Chooses as fallbacks the probes that work on all members. Call it before the load. `is_owed` means that every
    /// node must serve requests, not only the leader.
    pub(crate) async fn choose_fallbacks(&mut self, members: &[usize], services: &[Service], is_owed: bool) {
        if self.nodes.iter().all(|node| self.probes.has_ready(node)) {
            return;
        }

        let pages =
            [Page::Endpoint, Page::Leads].map(|page| timeout(TRIAL_LIMIT, self.try_page(members, page)));
        let request = timeout(TRIAL_LIMIT, self.try_request(members, services, is_owed));
        let (pages, request) = tokio::join!(join_all(pages), request);
        self.fallbacks = pages.into_iter().chain([request]).filter_map(|trial| trial.ok()?).collect();
    }

    async fn try_page(&self, members: &[usize], page: Page) -> Option<Step> {
        let outcomes =
            join_all(members.iter().map(|node| self.probes.probe_page(&self.nodes[*node], page))).await;
        outcomes.iter().all(|outcome| *outcome == Some(Ok(()))).then_some(Step::Page(page))
    }

    async fn try_request(&self, members: &[usize], services: &[Service], is_owed: bool) -> Option<Step> {
        let service = *services.iter().min_by_key(|service| **service == Service::Write)?;
        for _ in 0..TRIAL_REQUESTS {
            let responses =
                join_all(members.iter().map(|node| self.driver.probe_directly(*node, service))).await;
            let responses: Vec<_> = responses.into_iter().collect::<Option<_>>()?;
            if let Some(step) = Step::of_responses(service, &responses, is_owed) {
                return Some(step);
            }
            sleep(HealthProbes::INTERVAL).await;
        }
        None
    }

    fn steps(&self, node: usize) -> Vec<Step> {
        if self.probes.has_ready(&self.nodes[node]) {
            return vec![Step::Process, Step::Ready];
        }
        [&[Step::Process], &self.fallbacks[..]].concat()
    }

    /// Whether this node has a health probe: its own, or a fallback.
    pub(crate) fn covers(&self, node: usize) -> bool {
        self.probes.covers(&self.nodes[node]) || !self.fallbacks.is_empty()
    }

    /// What a passed probe shows about this node: that it works (`Health`), or only that it is running (`Liveness`).
    pub(crate) fn request(&self, node: usize) -> ProbeRequest {
        let shows_work = self.steps(node).iter().any(|step| matches!(step, Step::Ready | Step::Serves(_)));
        if shows_work { ProbeRequest::Health } else { ProbeRequest::Liveness }
    }

    pub(super) fn is_owned(&self, node: usize) -> bool {
        self.probes.is_owned(&self.nodes[node])
    }

    pub(super) async fn until_healthy(&self, node: usize, report: impl Fn(Progress)) {
        until_passed(&self.steps(node), |step| self.run(node, step), report).await;
    }

    async fn run(&self, node: usize, step: Step) -> Result<(), Failure> {
        let name = &self.nodes[node];
        match step {
            Step::Process => Ok(self.probes.probe_process(name).await?),
            Step::Ready => Ok(self.probes.probe_ready(name).await?),
            Step::Page(page) => Ok(self.probes.probe_page(name, page).await.unwrap_or(Ok(()))?),
            Step::Serves(service) | Step::Responds { service, .. } => {
                let error = self.driver.probe_directly(node, service).await.and_then(Result::err);
                error.map_or(Ok(()), |error| step.judge(error))
            }
        }
    }
}

/// Runs the steps in order until all pass in a row; after a failure it pauses and starts over. `report` gets each error, and
/// each change of the obstacle.
async fn until_passed<F: Future<Output = Result<(), Failure>>>(
    steps: &[Step],
    run: impl Fn(Step) -> F,
    report: impl Fn(Progress),
) {
    let mut last_failed = None;
    let mut next = 0;
    while let Some(step) = steps.get(next) {
        // Keep the last failure's obstacle until the step that failed has passed.
        if last_failed.is_none_or(|failed| failed < next) {
            report(Progress::Obstacle(step.obstacle_if_hung()));
        }

        let Err(Failure { error, obstacle }) = run(step.clone()).await else {
            next += 1;
            continue;
        };
        report(Progress::Error(error));
        report(Progress::Obstacle(obstacle));

        last_failed = Some(next);
        next = 0;
        sleep(HealthProbes::INTERVAL).await;
    }
    report(Progress::Obstacle(None));
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use tokio::sync::Notify;

    use super::*;

    fn response(name: &str) -> Result<(), RequestError> {
        if name == "ok" { Ok(()) } else { Err(RequestError::new(name, "", false)) }
    }

    #[test]
    fn a_node_must_respond_as_all_did_before_the_load() {
        let cases = [
            (true, "ok ok ok", "http-503", "unhealthy"),
            (true, "ok http-503 http-503", "http-503", "passes"),
            (true, "http-404 http-404", "http-500", "not probed"),
            (false, "ok ok ok", "http-503", "unknown"),
            (false, "http-503 ok http-503", "http-503", "passes"),
            (false, "http-503 ok http-503", "http-500", "unknown"),
            (false, "http-503 ok http-503", "timeout", "unknown"),
            (false, "http-503 ok http-500", "http-500", "not probed"),
            (false, "ok timeout", "http-500", "not probed"),
        ];

        for (is_owed, before, after, expected) in cases {
            let responses: Vec<_> = before.split(' ').map(response).collect();
            let step = Step::of_responses(Service::StrongRead, &responses, is_owed);
            let outcome = match step.map(|step| step.judge(response(after).unwrap_err())) {
                None => "not probed",
                Some(Ok(())) => "passes",
                Some(Err(Failure { obstacle: None, .. })) => "unhealthy",
                Some(Err(_)) => "unknown",
            };
            assert_eq!(outcome, expected, "{before}, then {after}");
        }
    }

    /// Whether a node is excused whose steps have these outcomes, and then hang.
    async fn is_excused(outcomes: Vec<Result<(), Unhealthy>>) -> bool {
        let outcomes = RefCell::new(outcomes.into_iter());
        let hung = Notify::new();
        let run = |_| async {
            let Some(outcome) = outcomes.borrow_mut().next() else {
                hung.notify_one();
                return std::future::pending().await;
            };
            outcome.map_err(Failure::from)
        };

        let has_obstacle = Cell::new(false);
        let report = |progress| {
            if let Progress::Obstacle(obstacle) = progress {
                has_obstacle.set(obstacle.is_some());
            }
        };
        tokio::select! {
            () = until_passed(&[Step::Process, Step::Ready], run, report) => panic!("it passed"),
            () = hung.notified() => has_obstacle.get(),
        }
    }

    #[tokio::test]
    async fn a_hung_ready_counts_against_its_node_and_a_hung_agent_does_not() {
        let unknown = || Err(Unhealthy::Unknown(String::new()));
        let cases = [
            ("the agent hangs", vec![], true),
            ("`ready` hangs", vec![Ok(())], false),
            ("it hangs once the agent is back", vec![unknown(), Ok(())], false),
            ("it could not ask, and is being repeated", vec![Ok(()), unknown(), Ok(())], true),
            ("it failed, and is being repeated", vec![Ok(()), Err(Unhealthy::Failed(String::new()))], false),
        ];

        for (case, outcomes, expected) in cases {
            assert_eq!(is_excused(outcomes).await, expected, "{case}");
        }
    }
}
