//! The catalogue of modes: what Amazon DynamoDB or ScyllaDB Alternator may do, by their documentation.

mod access;
mod capacity;
mod control_plane;
mod latency;
mod local_index;
mod streams;
mod transactions;

use std::time::Duration;

use anyhow::{Context, bail};

use crate::chain::Mode;
use access::{Expiry, Policy, Region};
use capacity::{DescribeLimit, Meter, Throttle};
use control_plane::{SlowIndex, SlowRecovery, SlowReplica, SlowTable};
use latency::Latency;
use local_index::LocalIndexView;
use streams::{EmptyPages, ManyShards, StreamDelay, StreamsElsewhere};
use transactions::{Conflicts, NoTransactions};

type Build = fn(&str) -> anyhow::Result<Box<dyn Mode>>;

/// Each mode's name, with its default value if it takes one; its help; and its constructor.
static MODES: &[(&str, &str, Build)] = &[
    ("latency=30-80", "a round trip takes this many ms", |range| {
        let (low, high) = range.split_once('-').unwrap_or((range, range));
        Ok(Box::new(Latency::new(milliseconds(low)?, milliseconds(high)?)?))
    }),
    ("region=eu-west-1", "signatures must name this region", |name| Ok(Box::new(Region(name.to_owned())))),
    ("expiry=8", "all credentials expire this many seconds after the first request", |time| {
        Ok(Box::new(Expiry::of_all(seconds(time)?)))
    }),
    ("token-expiry=8", "each session token, or else access key, lasts this many seconds", |time| {
        Ok(Box::new(Expiry::per_token(seconds(time)?)))
    }),
    ("iam=", "only these actions are allowed, as in GetItem+PutItem", |actions| {
        Ok(Box::new(Policy(actions.split('+').map(str::to_owned).collect())))
    }),
    ("slow-table=8", "creating a table takes this many seconds", |time| {
        Ok(Box::new(SlowTable::new(seconds(time)?)))
    }),
    ("slow-index=300", "adding a global index takes this many seconds", |time| {
        Ok(Box::new(SlowIndex::new(seconds(time)?)))
    }),
    ("slow-recovery=60", "a new table cannot get point-in-time recovery for this many seconds", |time| {
        Ok(Box::new(SlowRecovery::new(seconds(time)?)))
    }),
    (
        "slow-replica=180",
        "a table that seeded a replica outlasts its first DeleteTable by this many seconds",
        |time| Ok(Box::new(SlowReplica::new(seconds(time)?))),
    ),
    ("lsi-view=5", "a write reaches a local index this many ms after the table", |time| {
        Ok(Box::new(LocalIndexView::new(milliseconds(time)?)))
    }),
    ("no-transactions", "transactions are unknown operations", |_| Ok(Box::new(NoTransactions))),
    ("conflicts=10", "a transaction locks its items for this many ms more", |time| {
        Ok(Box::new(Conflicts::new(milliseconds(time)?)))
    }),
    ("throttle=1000", "a partition key takes this many write units per second", |units| {
        Ok(Box::new(Throttle::new(units.parse()?)))
    }),
    ("streams-elsewhere", "only --streams-port serves streams", |_| Ok(Box::new(StreamsElsewhere))),
    ("stream-delay=10", "records become readable after this many seconds", |time| {
        Ok(Box::new(StreamDelay::new(seconds(time)?)))
    }),
    ("many-shards=1536", "a stream has this many idle shards more", |count| {
        Ok(Box::new(ManyShards(count.parse()?)))
    }),
    ("empty-pages=3", "this many empty pages precede each page of records", |count| {
        Ok(Box::new(EmptyPages(count.parse()?)))
    }),
    ("describe-limit", "DescribeStream takes 10 calls per second", |_| Ok(Box::new(DescribeLimit::new()))),
    ("meter", "counts requests and units; prints them at each DeleteTable", |_| {
        Ok(Box::new(Meter::default()))
    }),
];

/// The mode that `NAME` or `NAME=VALUE` stands for.
pub(crate) fn parse(choice: &str) -> anyhow::Result<Box<dyn Mode>> {
    let (name, value) = split(choice);
    let Some((usage, _, build)) = MODES.iter().find(|(usage, ..)| split(usage).0 == name) else {
        bail!("no mode is called `{name}`\n\n{}", help());
    };
    let default = split(usage).1;
    if value.is_some() && default.is_none() {
        bail!("the mode `{name}` takes no value");
    }
    build(value.or(default).unwrap_or_default()).with_context(|| format!("invalid mode `{choice}`"))
}

pub(crate) fn help() -> String {
    let lines: Vec<_> = MODES.iter().map(|(usage, about, _)| format!("  {usage:19}{about}")).collect();
    format!("Modes, with their default values:\n{}", lines.join("\n"))
}

fn split(choice: &str) -> (&str, Option<&str>) {
    choice.split_once('=').map_or((choice, None), |(name, value)| (name, Some(value)))
}

fn seconds(text: &str) -> anyhow::Result<Duration> {
    Ok(Duration::try_from_secs_f64(text.parse()?)?)
}

fn milliseconds(text: &str) -> anyhow::Result<Duration> {
    Ok(seconds(text)? / 1000)
}
