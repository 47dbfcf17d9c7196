//! Keeps the load of a watch on the endpoints that serve.

use std::sync::Arc;

use tokio::sync::watch;

use super::Load;

/// Steers workers away from the `avoided` endpoints: at once, and after every change for as long as the future is polled.
pub(crate) fn follow(
    load: &Arc<Load>,
    mut avoided: watch::Receiver<Vec<usize>>,
) -> impl Future<Output = ()> + use<> {
    let load = Arc::clone(load);
    let now = avoided.borrow_and_update().clone();
    if !now.is_empty() {
        load.avoid(&now);
    }
    async move {
        while avoided.changed().await.is_ok() {
            let now = avoided.borrow_and_update().clone();
            load.avoid(&now);
        }
    }
}
