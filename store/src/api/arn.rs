//! The ARNs of tables, indexes and streams: `arn:aws:dynamodb:REGION:ACCOUNT:table/NAME…`.

use std::sync::Arc;

use http::HeaderValue;

use crate::item::Stream;

/// The region in the ARNs of a store without regions.
const DEFAULT_REGION: &str = "us-east-1";

/// What decides the region of a request.
pub(crate) struct Scope {
    /// The region of the node that serves it, if the store has regions.
    pub(crate) region: Option<Arc<str>>,
    /// Its `Authorization` header.
    pub(crate) authorization: Option<HeaderValue>,
}

tokio::task_local! {
    /// The scope of the current request. Errors name ARNs too, and serde gives them no context.
    pub(crate) static SCOPE: Scope;
}

/// The region in ARNs and stream records.
pub(crate) fn region() -> Arc<str> {
    SCOPE.try_with(|scope| scope.region.clone()).ok().flatten().unwrap_or_else(|| Arc::from(DEFAULT_REGION))
}

/// A `TableId`: a table's number as a version 4 UUID, which overwrites six of its bits.
///
/// Each region numbers its own tables, so the first 32 bits tell regions apart. They are zero in the default region.
pub(crate) fn table_id(number: u128) -> String {
    let region = crc32fast::hash(region().as_bytes()) ^ crc32fast::hash(DEFAULT_REGION.as_bytes());
    let id = number ^ (u128::from(region) << 96);
    let marked = (id & !((0xf << 76) | (0b11 << 62))) | (4 << 76) | (0b10 << 62);
    let hex = format!("{marked:032x}");
    format!("{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
}

/// Whether an ARN with this region is of this node. A store without regions is also in whichever region its client signs for.
fn is_local(region: &str) -> bool {
    let is_in = |scope: &Scope| match &scope.region {
        Some(own) => **own == *region,
        None => {
            region == DEFAULT_REGION || scope.authorization.as_ref().and_then(signed_region) == Some(region)
        }
    };
    SCOPE.try_with(is_in).unwrap_or(region == DEFAULT_REGION)
}

/// The region in an `Authorization` header: `Credential=KEY/DATE/REGION/SERVICE/aws4_request`.
fn signed_region(header: &HeaderValue) -> Option<&str> {
    let credential =
        header.to_str().ok()?.split([',', ' ']).find_map(|part| part.strip_prefix("Credential="))?;
    credential.rsplit('/').nth(2)
}

/// The account that owns all resources.
const ACCOUNT: &str = "123456789012";

const DAY_MS: u64 = 24 * 3600 * 1000;

pub(crate) const SHORTEST_TABLE_NAME: usize = 3;

/// An ARN that names no table of this store.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ArnError {
    #[error("Invalid TableArn: Invalid ResourceArn provided as input {0}")]
    NoTable(String),
    #[error(
        "User: arn:aws:iam::{ACCOUNT}:user/growler is not authorized to perform: dynamodb:{operation} on resource: {arn}"
    )]
    OtherAccount { arn: String, operation: String },
    #[error("1 validation error detected: Invalid AWS region in '{0}'")]
    OtherRegion(String),
}

pub(crate) fn of_table(table: &str) -> String {
    format!("arn:aws:dynamodb:{}:{ACCOUNT}:table/{table}", region())
}

pub(crate) fn of_backup(table: &str, id: &str) -> String {
    format!("{}/backup/{id}", of_table(table))
}

/// The ARN of a stream, which includes its creation time.
pub(crate) fn of_stream(table: &str, stream: &Stream) -> String {
    format!("{}/stream/{}", of_table(table), label(stream))
}

/// A stream's label, which is its creation time.
pub(crate) fn label(stream: &Stream) -> String {
    timestamp(stream.created_ms)
}

/// Milliseconds since 1970, as in `2026-12-19T23:54:39.123`.
pub(crate) fn timestamp(at_ms: u64) -> String {
    let (days, ms) = (at_ms / DAY_MS, at_ms % DAY_MS);
    // Civil days from a number of days, by H. Hinnant: years begin in March, so that the odd day is the last one.
    let days = days + 719_468;
    let (era, of_era) = (days / 146_097, days % 146_097);
    let year = (of_era - of_era / 1460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year + year / 4 - year / 100);
    let (month, day) = ((5 * of_year + 2) / 153, of_year - (153 * ((5 * of_year + 2) / 153) + 2) / 5 + 1);
    let month = if month < 10 { month + 3 } else { month - 9 };
    let year = era * 400 + year + u64::from(month <= 2);
    let (hours, minutes, seconds) = (ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60);
    format!("{year:04}-{month:02}-{day:02}T{hours:02}:{minutes:02}:{seconds:02}.{:03}", ms % 1000)
}

/// The table in an ARN of this account and region, and the rest of its path.
pub(crate) fn read<'a>(arn: &'a str, operation: &str) -> Result<(&'a str, Option<&'a str>), ArnError> {
    let wrong = || ArnError::NoTable(arn.to_owned());
    let (region, rest) =
        arn.strip_prefix("arn:aws:dynamodb:").and_then(|rest| rest.split_once(':')).ok_or_else(wrong)?;
    let (account, resource) = rest.split_once(':').ok_or_else(wrong)?;
    let path = resource.strip_prefix("table/").ok_or_else(wrong)?;
    let (name, rest) = path.split_once('/').map_or((path, None), |(name, rest)| (name, Some(rest)));
    if name.len() < SHORTEST_TABLE_NAME {
        return Err(wrong());
    }
    if account != ACCOUNT {
        return Err(ArnError::OtherAccount { arn: arn.to_owned(), operation: operation.to_owned() });
    }
    if !is_local(region) {
        return Err(ArnError::OtherRegion(arn.to_owned()));
    }
    Ok((name, rest))
}

/// The table that an ARN names. That of an index, a stream or a backup names none.
pub(crate) fn read_table<'a>(arn: &'a str, operation: &str) -> Result<&'a str, ArnError> {
    match read(arn, operation)? {
        (name, None) => Ok(name),
        (_, Some(_)) => Err(ArnError::NoTable(arn.to_owned())),
    }
}

/// The table that a `TableName` parameter means, which is a name or a table's ARN.
pub(crate) fn table_name(given: &str) -> Result<&str, ArnError> {
    if given.starts_with("arn:") { read_table(given, "*") } else { Ok(given) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::View;

    #[test]
    fn a_stream_is_labelled_with_its_moment() {
        let label = |created_ms| label(&Stream { id: 1, created_ms, view: View::Keys, is_on: true });
        assert_eq!(label(0), "1970-01-01T00:00:00.000");
        assert_eq!(label(951_782_400_000), "2000-02-29T00:00:00.000");
        assert_eq!(label(951_868_799_999), "2000-02-29T23:59:59.999");
        assert_eq!(label(1_797_724_479_123), "2026-12-19T23:54:39.123");
    }
}
