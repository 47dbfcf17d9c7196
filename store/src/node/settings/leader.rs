//! The settings of the leader mode.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Given, SettingError, SettingInfo, Style, elasticity};
use crate::leader::options::{Options, Reads, Timing};

const STORES: &[&str] = &[Style::Leader.name()];

/// All of them, in the order in which they are listed.
pub(super) const CATALOGUE: &[SettingInfo] = &[
    SettingInfo {
        name: "partitions",
        about: "number of partitions; fixed once a node has data",
        default: "3",
        values: "1 to 64",
        stores: STORES,
    },
    SettingInfo {
        name: "reads",
        about: "how strong reads confirm leadership: by a quorum round trip (read index), or by a leader lease",
        default: "index",
        values: "index, lease",
        stores: STORES,
    },
    SettingInfo {
        name: "election-timeout-ms",
        about: "Raft election timeout, in milliseconds",
        default: "500",
        values: "100 to 60000",
        stores: STORES,
    },
    SettingInfo {
        name: "heartbeat-ms",
        about: "Raft heartbeat interval, in milliseconds; at most a third of the election timeout",
        default: "100",
        values: "10 to 20000",
        stores: STORES,
    },
    SettingInfo {
        name: "snapshot-entries",
        about: "log entries per partition between snapshots",
        default: "5000",
        values: "10 to 10000000",
        stores: STORES,
    },
    SettingInfo {
        name: "token-window",
        about: "how long a transaction's ClientRequestToken is remembered",
        default: "10m",
        values: "1s to 24h",
        stores: STORES,
    },
    SettingInfo {
        name: "archive-interval",
        about: "how often the changes of a table with point-in-time recovery are written to the archive",
        default: "5s",
        values: "1s to 5m",
        stores: STORES,
    },
    SettingInfo {
        name: "ttl-delay",
        about: "how long an expired item stays before it is deleted",
        default: "0s",
        values: "0s to 720h",
        stores: STORES,
    },
    SettingInfo {
        name: "capacity",
        about: "throttle each table and global index at its own throughput (table), or at this many read and write units per second",
        default: "off",
        values: "off, table, 1 to 1000000",
        stores: STORES,
    },
];

/// The settings given by name, and the defaults of the others.
pub fn parse(given: &BTreeMap<String, String>) -> Result<Options, SettingError> {
    let given = Given::new(Style::Leader, given)?;
    let reads = given.word("reads", &[("index", Reads::Index), ("lease", Reads::Lease)])?;
    let election = given.number("election-timeout-ms", 100, 60_000)?;
    let heartbeat = given.number("heartbeat-ms", 10, 20_000)?;
    if heartbeat * 3 > election {
        return Err(SettingError::Heartbeat { heartbeat, election });
    }
    let timing =
        Timing { election: Duration::from_millis(election), heartbeat: Duration::from_millis(heartbeat) };
    Ok(Options {
        partitions: given.small("partitions", 1, 64)?,
        reads,
        timing,
        snapshot_entries: given.number("snapshot-entries", 10, 10_000_000)?,
        token_window: given.seconds("token-window", 1, 24 * 3600)?,
        capacity: match given.word("capacity", &[("off", ()), ("table", ())]) {
            Ok(()) => None,
            Err(_) => Some(given.small("capacity", 1, 1_000_000)?),
        },
        replicas: elasticity::replicas(&given)?,
        replace_after: elasticity::replace_after(&given)?,
        splits: elasticity::splits(&given)?,
        throughput: elasticity::capacity(&given)?,
        archive_interval: given.seconds("archive-interval", 1, 300)?,
        ttl_delay: given.seconds("ttl-delay", 0, 720 * 3600)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(given: &[(&str, &str)]) -> Result<Options, SettingError> {
        let given = given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        super::parse(&given)
    }

    #[test]
    fn the_catalogues_defaults_are_possible() {
        let settings = parse(&[]).unwrap();
        assert_eq!((settings.partitions, settings.reads), (3, Reads::Index));
    }

    #[test]
    fn the_units_of_a_split_size_are_decimal() {
        let size = |text| parse(&[("split-size", text)]).map(|options| options.splits.size);
        for (text, bytes) in [("1KB", 1_000), ("16MB", 16_000_000), ("1000GB", 1_000_000_000_000)] {
            assert_eq!(size(text), Ok(Some(bytes)));
        }
        assert_eq!(size("off"), Ok(None));
        assert!(["0KB", "1001GB", "16", "large"].into_iter().all(|text| size(text).is_err()));
    }

    #[test]
    fn what_is_not_possible_is_refused_by_name() {
        assert_eq!(parse(&[("colour", "red")]).unwrap_err(), SettingError::Unknown("colour".into()));
        for (name, value) in [("partitions", "0"), ("partitions", "many"), ("reads", "guess")] {
            let error = parse(&[(name, value)]).unwrap_err();
            assert!(matches!(error, SettingError::Value { name: at, .. } if at == name), "{error}");
        }
        let error = parse(&[("election-timeout-ms", "200")]).unwrap_err();
        assert_eq!(error, SettingError::Heartbeat { heartbeat: 100, election: 200 });
    }
}
