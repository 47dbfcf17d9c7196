//! Finds out which workloads an endpoint can run, by their own set-up.
//!
//! Each workload creates its tables, tries every operation that it needs, and deletes the tables: a few dozen requests. An
//! interruption ends this between two workloads and leaves nothing behind; a second one ends it at once.
//!
//! `doctor` gives up (4) after `--deadline`. It then has ten seconds to delete its tables, and otherwise prints the
//! command that does.

use std::path::Path;
use std::time::{Duration, Instant};

use growler_workloads::descriptor::Descriptor;
use growler_workloads::dynamodb::Client;
use growler_workloads::set_up::error::SetUpError;
use growler_workloads::tables::{TABLE_WAIT, Tables, Tracker};
use growler_workloads::workload::{Deadline, Mode, Shape, Unrecorded, Workload};
use tokio::time::timeout;

use crate::clean::{self, table_prefix};
use crate::interrupt::Interrupt;
use crate::spec::Endpoints;
use crate::terminal::{say, warning};

/// A survey of all workloads does not wait for expiry as long as a test does.
const TTL_WAIT: Duration = Duration::from_secs(15);

/// The default deadlines. AWS takes many seconds to create or delete each table.
const LOCAL_LIMIT: Duration = Duration::from_secs(3 * 60);
const REMOTE_LIMIT: Duration = Duration::from_secs(20 * 60);

/// The time for cleaning up after the deadline.
const GRACE: Duration = Duration::from_secs(10);

/// One workload, and whether it can be run.
pub(crate) struct Offer {
    pub(crate) workload: &'static Descriptor,
    /// A sentence for each optional feature that the endpoint lacks, or why the workload cannot run.
    pub(crate) answer: Result<Vec<String>, SetUpError>,
    /// What could not be removed again, as a sentence.
    pub(crate) left: Option<String>,
}

/// The workloads that were tried, and the others.
#[derive(Default)]
pub(crate) struct Survey {
    pub(crate) offers: Vec<Offer>,
    /// Those for which the time did not suffice.
    pub(crate) untried: Vec<&'static str>,
}

/// Tries the workloads one after the other, except those that run only on request. An endpoint that cannot be reached is not
/// asked again. After `limit`, the current workload has [`GRACE`] to remove its tables.
pub(crate) async fn survey(
    client: &Client,
    endpoint: &str,
    existing: Option<&str>,
    limit: Option<Duration>,
    interrupt: &Interrupt,
) -> Survey {
    let now = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S%3fZ").to_string();
    let tables = Tables { prefix: table_prefix(Path::new(&now)), existing: existing.map(str::to_owned) };
    let is_remote = Endpoints::parse(&[endpoint.to_owned()]).is_ok_and(|parsed| parsed.is_remote());
    let (began, limit) =
        (Instant::now(), limit.unwrap_or(if is_remote { REMOTE_LIMIT } else { LOCAL_LIMIT }));
    let command = clean::command(&[endpoint.to_owned()], existing, &tables.prefix);
    let mut survey = Survey::default();
    for workload in growler_workloads::workloads().iter().filter(|workload| !workload.is_opt_in()) {
        let gone = survey
            .offers
            .last()
            .is_some_and(|last| matches!(last.answer, Err(SetUpError::Unreachable { .. })));
        if interrupt.requested() || gone {
            break;
        }
        let Some(made) = workload.create(&shape(workload, &tables, is_remote)) else {
            continue;
        };
        let time_left = limit.saturating_sub(began.elapsed());
        if time_left.is_zero() {
            survey.untried.push(workload.name);
            continue;
        }
        let tracker = Tracker::new(TABLE_WAIT, |line| say(&format!("waiting: {line}")));
        let (answer, failure) = tokio::select! {
            tried = tracker.track(try_out(client, made, time_left)) => tried,
            () = interrupt.wait_insisted() => {
                say(&format!("interrupted twice; to clean up: {command}"));
                break;
            }
        };
        // A request that the deadline cut off may still create its table.
        let is_left =
            existing.is_some() || tracker.remaining().iter().any(|(_, exists)| *exists || answer.is_none());
        let left = failure.filter(|_| is_left).map(|why| format!("{why}; to clean up: {command}"));
        if let Some(answer) = answer {
            survey.offers.push(Offer { workload, answer, left });
        } else {
            left.iter().for_each(|left| {
                warning(&format!("{} may have left tables or items: {left}", workload.name));
            });
            survey.untried.push(workload.name);
        }
    }
    survey
}

/// The workload's answer, unless `limit` ends first, and why its tear-down failed.
async fn try_out(
    client: &Client,
    mut workload: Box<dyn Workload>,
    limit: Duration,
) -> (Option<Result<Vec<String>, SetUpError>>, Option<String>) {
    let began = Instant::now();
    let trial = async {
        workload.set_up(client).await?;
        let notes = workload.probe(client, &Unrecorded).await?;
        Ok(notes.iter().map(ToString::to_string).collect())
    };
    let answer = timeout(limit, trial).await.ok();
    let grace = limit.saturating_sub(began.elapsed()).saturating_add(GRACE);
    let failure = match timeout(grace, workload.tear_down(client)).await {
        Ok(removed) => removed.err().map(|e| e.to_string()),
        Err(_) => Some("the deadline passed during the clean-up".to_owned()),
    };
    (answer, failure)
}

/// The smallest load.
fn shape(workload: &Descriptor, tables: &Tables, is_remote: bool) -> Shape {
    Shape {
        keys: 2,
        ops_per_key: 1,
        concurrency: 1,
        tables: tables.clone(),
        mode: workload.promises.first().map_or(Mode::Strong, |promise| Mode::of(promise)),
        convergence: Deadline::bound(Duration::ZERO),
        ttl_wait: TTL_WAIT,
        is_remote,
        ..Shape::default()
    }
}
