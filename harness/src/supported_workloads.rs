//! Finds out which workloads an endpoint can run, by their own set-up.
//!
//! Each workload creates its tables, tries every operation that it needs, and deletes the tables: a few dozen requests. An
//! interruption ends this between two workloads and leaves nothing behind; a second one ends it at once.

use std::path::Path;
use std::time::Duration;

use growler_checker::promise::Terms;
use growler_workloads::dynamodb::Client;
use growler_workloads::internal::Unrecorded;
use growler_workloads::tables::{TABLE_WAIT, Tables, Tracker};
use growler_workloads::workload::{Description, Mode, Options, Popularity, SetUpError, Shape, Workload};

use crate::clean::{self, table_prefix};
use crate::interrupt::Interrupt;
use crate::spec::Endpoints;
use crate::terminal::say;

/// A survey of all workloads does not wait for expiry as long as a test does.
const TTL_WAIT: Duration = Duration::from_secs(15);

/// One workload, and whether it can be run.
pub(crate) struct Offer {
    pub(crate) workload: &'static Description,
    /// A sentence for each optional feature that the endpoint lacks, or why the workload cannot run.
    pub(crate) answer: Result<Vec<String>, SetUpError>,
    /// What could not be removed again, as a sentence.
    pub(crate) left: Option<String>,
}

/// Tries the workloads one after the other, except those that run only on request. An endpoint
/// that cannot be reached is not asked again.
pub(crate) async fn offers(
    client: &Client,
    endpoint: &str,
    existing: Option<&str>,
    interrupt: &Interrupt,
) -> Vec<Offer> {
    let now = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S%3fZ").to_string();
    let tables = Tables { prefix: table_prefix(Path::new(&now)), existing: existing.map(str::to_owned) };
    let mut options = Options::default();
    options.ttl_wait = TTL_WAIT;
    options.is_remote = Endpoints::parse(&[endpoint.to_owned()]).is_ok_and(|parsed| parsed.is_remote());
    let mut offers: Vec<Offer> = Vec::new();
    for workload in growler_workloads::workloads().iter().filter(|workload| !workload.is_opt_in()) {
        let gone =
            offers.last().is_some_and(|last| matches!(last.answer, Err(SetUpError::Unreachable { .. })));
        if interrupt.requested() || gone {
            break;
        }
        if let Ok(made) = growler_workloads::create_with(workload.name, &shape(workload, &tables), &options) {
            let tracker = Tracker::new(TABLE_WAIT, |line| say(&format!("waiting: {line}")));
            let command = clean::command(&[endpoint.to_owned()], existing, &tables.prefix);
            let offer = tokio::select! {
                offer = tracker.track(offer(client, made)) => offer,
                () = interrupt.wait_insisted() => {
                    say(&format!("interrupted twice; to clean up: {command}"));
                    break;
                }
            };
            let is_left = existing.is_some() || tracker.remaining().iter().any(|(_, exists)| *exists);
            let left = offer.left.filter(|_| is_left).map(|why| format!("{why}; to clean up: {command}"));
            offers.push(Offer { left, ..offer });
        }
    }
    offers
}

async fn offer(client: &Client, mut workload: Box<dyn Workload>) -> Offer {
    let answer = match workload.set_up(client).await {
        Ok(()) => workload.probe(client, &Unrecorded).await,
        Err(e) => Err(e),
    };
    let left = workload.tear_down(client).await.err().map(|e| e.to_string());
    Offer { workload: workload.description(), answer, left }
}

/// The smallest load.
fn shape(workload: &Description, tables: &Tables) -> Shape {
    Shape {
        keys: 2,
        popularity: Popularity::Uniform,
        ops_per_key: 1,
        concurrency: 1,
        seed: 1,
        tables: tables.clone(),
        mode: workload.promises.first().map_or(Mode::Strong, |promise| Mode::of(promise)),
        terms: Terms::default(),
        convergence: Duration::ZERO,
        distrusts_images: false,
        clocks_jump: false,
    }
}
