//! Background jobs that run on the catalogue's leader, one for each table or series that needs it.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use crate::api::backend::BackendError;
use crate::leader::protocol::wire::CATALOGUE;
use crate::leader::route::Router;
use crate::world::Seldom;

/// How often the catalogue is checked for work, and how soon a job that failed runs again.
pub(crate) const POLL: Duration = Duration::from_millis(100);

/// Keeps a job running for each key that `find` returns, while this node leads the catalogue. A job may be dropped at any
/// point, and may briefly run on a deposed leader too.
pub(crate) async fn supervise<K, F>(router: &Router, find: impl Fn() -> Vec<K>, job: impl Fn(K) -> F)
where
    K: Ord + Clone + Debug,
    F: Future<Output = Result<(), BackendError>>,
{
    let (mut keys, mut running, trouble) = (BTreeSet::new(), FuturesUnordered::new(), Seldom::default());
    loop {
        let mut pause = router.clock.sleep(POLL);
        loop {
            tokio::select! {
                biased;
                () = &mut pause => break,
                Some((key, outcome)) = running.next() => {
                    keys.remove(&key);
                    if let Err(error) = outcome && trouble.is_due() {
                        tracing::info!("background work on {key:?} will be retried: {error}");
                    }
                }
            }
        }
        if !router.leads(CATALOGUE) {
            keys.clear();
            running.clear();
            continue;
        }
        for key in find() {
            if keys.insert(key.clone()) {
                let job = job(key.clone());
                running.push(async move { (key, job.await) });
            }
        }
    }
}
