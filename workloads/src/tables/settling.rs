//! Reads of the control plane, which may show an earlier state.
//!
//! AWS documents DescribeTable as eventually consistent, and advises trying again after "a few seconds". Lists, and the
//! descriptions of streams and backups, promise no more. So a response that lacks a recent change proves nothing by itself.

use std::time::Duration;

use tokio::time::Instant;

use crate::dynamodb::Failure;

/// How long a response may lack a change.
pub(crate) const STALE_FOR: Duration = Duration::from_secs(5);

const PAUSE: Duration = Duration::from_millis(250);

/// Repeats `ask` while its response `may_be_stale`. Returns the first other response, or else one that was requested after
/// [`STALE_FOR`].
pub(crate) async fn settled<T, F: Future<Output = T>>(
    ask: impl Fn() -> F,
    may_be_stale: impl Fn(&T) -> bool,
) -> T {
    let began = Instant::now();
    loop {
        let is_last = began.elapsed() >= STALE_FOR;
        let response = ask().await;
        if is_last || !may_be_stale(&response) {
            return response;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Whether the server does not know the table, stream or backup.
pub(crate) fn is_unknown<T>(response: &Result<T, Failure>) -> bool {
    let names = ["ResourceNotFoundException", "BackupNotFoundException"];
    response.as_ref().is_err_and(|failure| names.contains(&failure.error.as_str()))
}
