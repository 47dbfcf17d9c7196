//! What `suite.json` records about sharding: which part of a suite it holds, or which parts it was merged from.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A suite has at most this many runs, so more shards are useless.
const COUNT_MAX: u32 = 10_000;

/// One part of a suite: `--shard I/N`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Shard {
    /// Its number, from 1 to `count`.
    pub index: u32,
    /// The number of shards.
    pub count: u32,
}

/// The origin of a suite that `growler merge` wrote.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
#[non_exhaustive]
pub struct Merge {
    /// The number of shards.
    pub shards: u32,
    /// Why the suite is incomplete, such as a missing or unfinished shard. With any, it cannot pass.
    pub problems: Vec<String>,
}

impl Shard {
    /// Whether the index is within the count, and the count within its limit.
    #[must_use]
    pub fn is_valid(self) -> bool {
        (1..=self.count).contains(&self.index) && self.count <= COUNT_MAX
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let (index, count) = text.split_once('/')?;
            Some(Self { index: index.trim().parse().ok()?, count: count.trim().parse().ok()? })
        };
        parse()
            .filter(|shard| shard.is_valid())
            .ok_or_else(|| format!("expected I/N, such as 2/3, with I from 1 to N and N at most {COUNT_MAX}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_count_from_one() {
        assert_eq!("3/3".parse(), Ok(Shard { index: 3, count: 3 }));
        for wrong in ["", "2", "0/3", "4/3", "1/0", "-1/3", "1/2/3", "1/10001"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
