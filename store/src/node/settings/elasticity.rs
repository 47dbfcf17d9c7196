//! The leader mode's settings of replica placement, splits and capacity.

use std::time::Duration;

use bytesize::ByteSize;

use super::{Given, SettingError, SettingInfo, Style, impossible};
use crate::leader::options::{CapacityOptions, Scaling, SplitOptions};

const STORES: &[&str] = &[Style::Leader.name()];

pub(super) const CATALOGUE: &[SettingInfo] = &[
    SettingInfo {
        name: "replicas",
        about: "replicas of each partition; `all` is one per founding node; fixed once a node has data",
        default: "all",
        values: "all, 1 to 64",
        stores: STORES,
    },
    SettingInfo {
        name: "replace-after",
        about: "how long a node may be unreachable before other nodes take over its replicas",
        default: "10m",
        values: "1s to 720h",
        stores: STORES,
    },
    SettingInfo {
        name: "split-size",
        about: "a partition splits when its items and index entries exceed this size",
        default: "16MB",
        values: "off, 1KB to 1000GB",
        stores: STORES,
    },
    SettingInfo {
        name: "split-heat",
        about: "a partition splits when its leader serves more item requests per second than this",
        default: "off",
        values: "off, 1 to 1000000",
        stores: STORES,
    },
    SettingInfo {
        name: "split-window",
        about: "the time over which split-heat is measured",
        default: "10s",
        values: "1s to 1h",
        stores: STORES,
    },
    SettingInfo {
        name: "max-partitions",
        about: "no partition splits once there are this many",
        default: "64",
        values: "1 to 1024",
        stores: STORES,
    },
    SettingInfo {
        name: "burst-window",
        about: "how long unused capacity is saved for bursts",
        default: "5m",
        values: "2s to 1h",
        stores: STORES,
    },
    SettingInfo {
        name: "auto-scaling",
        about: "double provisioned capacity above 70 % use, and lower it by a fifth below 20 %",
        default: "off",
        values: "off, on (with capacity=table)",
        stores: STORES,
    },
    SettingInfo {
        name: "scaling-window",
        about: "the time over which auto scaling averages use",
        default: "1m",
        values: "1s to 24h",
        stores: STORES,
    },
    SettingInfo {
        name: "scaling-min",
        about: "the capacity below which auto scaling does not lower a table or index",
        default: "5",
        values: "1 to 1000000",
        stores: STORES,
    },
    SettingInfo {
        name: "scaling-max",
        about: "the capacity above which auto scaling does not raise a table or index",
        default: "40000",
        values: "scaling-min to 1000000",
        stores: STORES,
    },
    SettingInfo {
        name: "max-requests",
        about: "requests that a node works on at a time; 16 times as many may wait",
        default: "1024",
        values: "1 to 1000000",
        stores: STORES,
    },
    SettingInfo {
        name: "queue-timeout-ms",
        about: "how long a request may wait for its turn before it is throttled, in milliseconds",
        default: "1500",
        values: "1 to 60000",
        stores: STORES,
    },
];

pub(super) fn replicas(given: &Given<'_>) -> Result<Option<u32>, SettingError> {
    let is_number = given.word("replicas", &[("all", ())]).is_err();
    is_number.then(|| given.small("replicas", 1, 64)).transpose()
}

/// Both modes have this setting.
pub(super) fn replace_after(given: &Given<'_>) -> Result<Duration, SettingError> {
    given.seconds("replace-after", 1, 720 * 3600)
}

pub(super) fn splits(given: &Given<'_>) -> Result<SplitOptions, SettingError> {
    let is_on = |name| given.word(name, &[("off", ())]).is_err();
    Ok(SplitOptions {
        size: is_on("split-size").then(|| size(given)).transpose()?,
        heat: is_on("split-heat").then(|| given.number("split-heat", 1, 1_000_000)).transpose()?,
        window: given.seconds("split-window", 1, 3600)?,
        max_partitions: given.small("max-partitions", 1, 1024)?,
    })
}

fn size(given: &Given<'_>) -> Result<u64, SettingError> {
    let (info, text) = given.value("split-size")?;
    let bytes = text.parse::<ByteSize>().ok().map(|size| size.as_u64());
    bytes.filter(|bytes| (1_000..=1_000_000_000_000).contains(bytes)).ok_or_else(|| impossible(info, text))
}

pub(super) fn capacity(given: &Given<'_>) -> Result<CapacityOptions, SettingError> {
    let per_table = given.word("capacity", &[("table", ())]).is_ok();
    let switch: &[_] = if per_table { &[("off", false), ("on", true)] } else { &[("off", false)] };
    let min = given.number("scaling-min", 1, 1_000_000)?;
    let scaling = Scaling {
        window: given.seconds("scaling-window", 1, 24 * 3600)?,
        min,
        max: given.number("scaling-max", min, 1_000_000)?,
    };
    Ok(CapacityOptions {
        per_table,
        burst: given.seconds("burst-window", 2, 3600)?,
        scaling: given.word("auto-scaling", switch)?.then_some(scaling),
        max_requests: given.small("max-requests", 1, 1_000_000)? as usize,
        queue_timeout: Duration::from_millis(given.number("queue-timeout-ms", 1, 60_000)?),
    })
}
