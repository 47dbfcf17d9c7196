//! Warns of runs that may not reach a verdict, and advises the lowest rate, time and caps that should suffice.
//!
//! A *cap* is a limit on a run's requests or capacity units, such as `--max-requests`. A `Need` is the least load and caps that
//! one run needs for a verdict.

use super::estimate::{CAP_FLAGS, is_cut_before};
use super::need::Need;
use crate::spec::TestSpec;

/// The highest `--rate` that is advised, in operations per second.
const RATE_MAX: u32 = 100_000;

/// The time and the spending caps that a command gives its runs.
pub(crate) struct Allowance {
    /// The caps of all runs together, on requests, write units and read units.
    pub(crate) caps: [Option<u64>; 3],
    /// The seconds of load that each run gets.
    pub(crate) load: f64,
    /// How many runs share the command's `--rate`.
    pub(crate) peak: u32,
}

impl Allowance {
    /// Returns a line for each alternative set of options with which these runs should reach a verdict, or none if the
    /// given ones suffice.
    ///
    /// `load_at` gives the seconds of load that the runs need at one run's rate (`None` is unlimited), and `time_for` the
    /// `--time`, in seconds, that provides them.
    pub(crate) fn advice(
        &self,
        needs: &[Need<'_>],
        load_at: impl Fn(Option<f64>) -> f64,
        time_for: impl Fn(f64) -> f64,
    ) -> Vec<String> {
        let rate = needs.first().and_then(|need| need.spec.load.rate);
        let of_run = |total: u32| Some(f64::from(total) / f64::from(self.peak));
        let least_rate = |above: f64| {
            let mut totals = (1..=RATE_MAX).skip_while(|total| of_run(*total) <= Some(above));
            let total = totals.find(|total| load_at(of_run(*total)) <= self.load)?;
            Some(format!(" --rate {total}{}", self.higher_caps(needs, of_run(total))))
        };
        let caps = self.higher_caps(needs, rate);
        let mut lasting = needs.iter().filter(|need| !need.time.is_zero());
        let choices = if load_at(rate) > self.load {
            [rate.and_then(least_rate), Some(format!(" --time {}s{caps}", time_for(load_at(rate))))]
        } else if rate.is_none() && lasting.clone().any(|need| is_cut_before(need.spec, need.time)) {
            // Without a rate, a cap may be used up at any time, so advise a rate.
            [least_rate(0.0), None]
        } else if caps.is_empty() {
            [None, None]
        } else {
            let lasts = |need: &Need<'_>| rate.is_some() && need.time.as_secs_f64() > need.seconds(rate);
            [Some(caps), lasting.any(lasts).then(|| least_rate(0.0)).flatten()]
        };
        ["use", "or"]
            .iter()
            .zip(choices.iter().flatten())
            .map(|(word, options)| format!("  {word}{options}"))
            .collect()
    }

    /// The options, each with a leading space, that raise the given caps to what these runs need together at this rate. Empty if
    /// the caps suffice.
    fn higher_caps(&self, needs: &[Need<'_>], rate: Option<f64>) -> String {
        let needed: Vec<_> = needs.iter().map(|need| need.caps(rate)).collect();
        let options = CAP_FLAGS.iter().zip(self.caps).enumerate().filter_map(|(at, (flag, given))| {
            let needed: f64 = needed.iter().map(|caps| caps[at]).sum();
            ((given? as f64) < needed).then(|| format!(" {flag} {needed:.0}"))
        });
        options.collect()
    }
}

/// The lines of a warning with advice, if this run's time, rate or caps may not suffice for a verdict. Otherwise empty.
pub(crate) fn shortfall(spec: &TestSpec) -> Vec<String> {
    let (need, load) = (Need::of(spec, spec.min_ok()), &spec.load);
    let allowance =
        Allowance { caps: load.caps, load: load.longest.unwrap_or(load.time).as_secs_f64(), peak: 1 };
    let mut lines = allowance.advice(std::slice::from_ref(&need), |rate| need.seconds(rate), f64::ceil);
    if !lines.is_empty() {
        lines.insert(0, format!("warning: this run may not reach a verdict: it needs {need}"));
    }
    lines
}
