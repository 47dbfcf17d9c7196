//! How often an anomaly showed in the fresh runs of `growler shrink`, and what passing replays mean given that.
//!
//! It is kept in the directory of the failing run that `shrink` prints.

use std::path::Path;

use anyhow::Context;
use growler_results::files::run::read_json;
use serde::{Deserialize, Serialize};

use super::search::Tally;
use crate::spec::What;
use crate::terminal::counted;

const FILE: &str = "failure-rate.json";

/// The chance of passing by luck that the advised number of runs leaves.
const LUCK: f64 = 0.01;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FailureRate {
    pub(super) anomaly: String,
    reproduced: u32,
    runs: u32,
}

impl FailureRate {
    pub(crate) fn new(anomaly: &str, fresh: Tally) -> Self {
        Self { anomaly: anomaly.to_owned(), reproduced: fresh.reproduced, runs: fresh.runs }
    }

    pub(crate) fn write(&self, run: &Path) -> anyhow::Result<()> {
        let path = run.join(FILE);
        std::fs::write(&path, serde_json::to_vec(self)?)
            .with_context(|| format!("cannot write {}", path.display()))
    }

    /// None unless `shrink` saw its anomaly in fresh runs.
    pub(super) fn read(run: &Path) -> Option<Self> {
        let rate: Self = read_json(&run.join(FILE)).ok()??;
        (What::Anomalies.check(&rate.anomaly).is_ok() && (1..=rate.runs).contains(&rate.reproduced))
            .then_some(rate)
    }

    /// It takes the lowest rate that the measurement allows.
    pub(crate) fn meaning_of(&self, passes: u32) -> String {
        let [lowest, _] = Tally { reproduced: self.reproduced, runs: self.runs }.interval();
        let luck = (1.0 - lowest).powf(f64::from(passes));
        let percent = (100.0 * luck).ceil().max(1.0);

        let measured = format!(
            "shrink saw {} in {} of {}",
            self.anomaly,
            self.reproduced,
            counted(self.runs as usize, "run")
        );
        let passing = counted(passes as usize, "run");
        let sentence = format!(
            "{measured}; at the low end of that rate's 95 % interval, {passing} would pass without a fix at most {percent} % of the time"
        );
        if luck <= LUCK {
            return sentence;
        }
        format!("{sentence}; --repeat {} brings that to 1 %", (LUCK.ln() / (1.0 - lowest).ln()).ceil())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advised_repeats_leave_one_percent_to_luck() {
        let rate = FailureRate::new("lost-write", Tally { reproduced: 5, runs: 10 });
        let few = rate.meaning_of(5);
        let advised: u32 = few.split("--repeat ").nth(1).unwrap().split(' ').next().unwrap().parse().unwrap();

        assert!(advised > 7, "a rate of exactly one half would need seven: {few}");
        assert!(rate.meaning_of(advised).ends_with("at most 1 % of the time"));
        assert!(rate.meaning_of(advised - 1).contains("--repeat"));
    }
}
