//! Finds out whether `REMOVE` works, and records the evidence if the server ignores it. Under load that would look like a race.

use crate::dynamodb::request::{Expressions, UpdateItem};
use crate::dynamodb::{Answer, Client, Failure, Number, Outcome};
use crate::set_up::error::SetUpError;
use crate::set_up::features::{Feature, rejection};
use crate::tables::{ItemKey, Table};
use crate::workload::{Invocation, Journal};

/// How often it must be ignored before a last, recorded attempt. A write that is lost now and then is for the load to find.
const REHEARSALS: usize = 2;

/// Why `REMOVE` cannot be used, if the server rejects or ignores it. An ignored one is recorded as `op`, for the check of
/// responses. Nothing else may read the item of `op`.
///
/// # Errors
/// When the server does not respond in time, or denies access.
pub(crate) async fn defect(
    client: &Client,
    journal: &dyn Journal,
    workload: &'static str,
    table: &Table,
    op: Invocation,
) -> Result<Option<String>, SetUpError> {
    let (node, key, one) = (client.home(), op.key_text(), [(":one", Number(1))]);
    let partition = table.partition(&key);
    let set = UpdateItem {
        table_name: table.name(),
        key: table.only(&partition),
        update_expression: "SET u = :one",
        expressions: Expressions::new(None, &one),
        return_values: None,
    };
    let remove = UpdateItem { update_expression: "REMOVE u", expressions: Expressions::default(), ..set };
    // Not every workload may call GetItem.
    let show = UpdateItem { update_expression: "SET n = :one", return_values: Some("ALL_NEW"), ..set };
    // The workload's own probes deal with a server that rejects this, or creates no item.
    if rejection(client, workload, Feature::Call("UpdateItem"), || client.send(node, &set)).await?.is_some() {
        return Ok(None);
    }
    for _ in 0..REHEARSALS {
        if let Some(why) = rejection(client, workload, Feature::Remove, || client.send(node, &remove)).await?
        {
            return Ok(Some(why));
        }
        if !has_attribute(client, &show).await {
            return Ok(None);
        }
    }
    journal.begin(&op);
    let is_acknowledged = client.send(node, &remove).await.outcome.into_result().is_ok();
    let is_ignored = is_acknowledged && has_attribute(client, &show).await;
    let outcome = match is_ignored {
        true => Outcome::Fail(Failure::new("not-removed", "")),
        false => Outcome::Info(Failure::new("result-ignored", "")),
    };
    journal.end(&Answer::<serde_json::Value>::from(outcome).completion(&op));
    Ok(is_ignored.then(|| "the server keeps the attribute".to_owned()))
}

async fn has_attribute(client: &Client, show: &UpdateItem<'_, ItemKey<'_>>) -> bool {
    let shown = client.send(client.home(), show).await.outcome.into_result();
    shown.ok().and_then(|shown| shown.attributes).is_some_and(|item| item.0.contains_key("u"))
}
