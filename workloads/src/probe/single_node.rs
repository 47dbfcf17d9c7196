//! The canary's set-up on a cluster in which only some node accepts it.

use super::Canary;
use crate::dynamodb::{Client, Failure};
use crate::set_up::error::SetUpError;

/// Creates the canary's table through this node alone, to which `client` then keeps. Returns the node's rejection, if any.
///
/// # Errors
/// When the node accepts the first request, but the table does not become usable.
pub async fn create_canary_at(
    canary: &Canary,
    client: &Client,
    node: usize,
) -> Result<Option<Failure>, SetUpError> {
    let others: Vec<_> = (0..client.nodes()).filter(|other| *other != node).collect();
    client.avoid(&others);

    let rejection = canary.table.begin_at(client, node).await;
    if rejection.is_none() {
        canary.create_table(client).await?;
    }
    Ok(rejection)
}
