//! Summarises the measurements of the staleness check: percentiles, and stale reads by the time since the last write.

use serde_json::{Value, json};

use crate::verdict::summands::{Points, Summands};

/// The number of buckets for the time since a write. The last holds all times from 2³⁴ microseconds (almost five hours) on.
const BUCKETS: usize = 36;

/// The staleness measurements of the reads of one kind, such as `eventual`.
#[derive(Debug, Clone, Default)]
pub(super) struct Distribution {
    /// The number of versions by which each stale read lags.
    versions: Vec<u64>,
    times_ns: Vec<u64>,
    reads: u64,
    /// By age of the last write: reads, and those that lacked it.
    ages: Vec<(u64, u64)>,
}

impl Distribution {
    /// Adds a read that is `versions` versions and `time_ns` behind. `since` is the time in nanoseconds since its key's last
    /// acknowledged write, and whether the read lacks that write. It is `None` if there is no such write.
    pub(super) fn push(&mut self, versions: u64, time_ns: u64, since: Option<(u64, bool)>) {
        self.reads += 1;
        if versions > 0 {
            self.versions.push(versions);
            self.times_ns.push(time_ns);
        }
        if let Some((age_ns, lacks)) = since {
            let bucket = bucket(age_ns);
            if self.ages.len() <= bucket {
                self.ages.resize(bucket + 1, (0, 0));
            }
            self.ages[bucket].0 += 1;
            self.ages[bucket].1 += u64::from(lacks);
        }
    }

    pub(super) fn reads(&self) -> u64 {
        self.reads
    }

    pub(super) fn json(self, kind: &str, summands: &mut Summands) -> Value {
        let stale = self.versions.len() as u64;
        let mut percentiles = |name, behind| {
            summands.distribution(&["by", kind, name], Points::NearestRank, behind, self.reads - stale)
        };
        let bounds: Vec<u64> = (0..self.ages.len()).map(|bucket| 1 << bucket).collect();
        let (reads, lacking): (Vec<u64>, Vec<u64>) = self.ages.iter().copied().unzip();
        json!({
            "reads": self.reads,
            "stale": stale,
            "share": stale as f64 / self.reads.max(1) as f64,
            "versions_behind": percentiles("versions_behind", &self.versions),
            "time_behind_ns": percentiles("time_behind_ns", &self.times_ns),
            "by_age": { "below_us": bounds, "reads": reads, "stale": lacking },
        })
    }
}

/// The index of the histogram bucket for a time since a write: the least i with `age_ns` below 2ⁱ microseconds, or the last.
fn bucket(age_ns: u64) -> usize {
    let age_us = age_ns / 1_000;
    let bits = u64::BITS - age_us.leading_zeros();
    (bits as usize).min(BUCKETS - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_by_nearest_rank_and_count_what_is_fresh() {
        let mut distribution = Distribution::default();
        for _ in 0..90 {
            distribution.push(0, 0, None);
        }
        for k in 1..=10 {
            distribution.push(k, 1_000 * k, None);
        }
        let json = distribution.json("eventual", &mut Summands::default());
        assert_eq!(json["versions_behind"], json!({"p50": 0, "p90": 0, "p99": 9, "p999": 10, "max": 10}));
        assert_eq!(json["time_behind_ns"]["p99"], json!(9_000));
        assert_eq!((json["stale"].as_u64(), json["share"].as_f64()), (Some(10), Some(0.1)));
        assert_eq!(
            Distribution::default().json("eventual", &mut Summands::default())["versions_behind"]["max"],
            json!(0)
        );
    }

    #[test]
    fn ages_fall_below_the_bound_of_their_bucket() {
        for (age_ns, bound_us) in [(0, 1), (999, 1), (1_000, 2), (1_999, 2), (2_000, 4), (3_999_999, 4_096)] {
            assert_eq!(1_u64 << bucket(age_ns), bound_us, "{age_ns} ns");
        }
        assert_eq!(bucket(u64::MAX), BUCKETS - 1);
        let mut distribution = Distribution::default();
        distribution.push(1, 5, Some((2_500, true)));
        distribution.push(0, 0, Some((2_500, false)));
        let ages = &distribution.json("eventual", &mut Summands::default())["by_age"];
        assert_eq!(*ages, json!({"below_us": [1, 2, 4], "reads": [0, 0, 2], "stale": [0, 0, 1]}));
    }
}
