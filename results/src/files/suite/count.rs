//! How one run counts in its suite. This is the only place where a suite overrides a run's verdict.
//!
//! A *row*, one test of the suite, may be only measured (its checks do not count), or may expect a verdict. Neither hides a
//! problem that is unrelated to the system under test: a defect of growler, a usage error, an interruption or a failure of
//! the environment counts unless it is the expected verdict, even if a violation outranks it in the run's own verdict.

use crate::text::words::join_and;
use crate::verdict::Verdict;

/// How a run ended: its verdict, and the other verdicts that also apply to it.
#[derive(Debug, Clone, Copy)]
pub struct Ending<'a> {
    /// The run's verdict.
    pub verdict: Verdict,
    /// The outranked verdicts of the run ([`crate::Results::also`]) and of the measurements of its history.
    pub also: &'a [Verdict],
}

/// The verdict that a run counts as, and a reason if it missed the expected one.
///
/// - If `judge` is false, the row is only measured, and only verdicts that are unrelated to the system under test
///   count.
/// - If the row expects a verdict, that one is a pass. Any other result of the checks is a violation, as with
///   `growler test --expect`, and unrelated verdicts stay as they are.
/// - Otherwise the run's own verdict counts, combined with the unrelated verdicts of its measurements.
#[must_use]
pub fn count(ending: Ending<'_>, judge: bool, expect: Option<Verdict>) -> (Verdict, Option<String>) {
    let applied = || [ending.verdict].into_iter().chain(ending.also.iter().copied());
    let trouble = applied()
        .filter(|verdict| is_trouble(*verdict) && Some(*verdict) != expect)
        .fold(Verdict::Pass, Verdict::combine);
    match expect {
        _ if !judge => (trouble, None),
        None => (ending.verdict.combine(trouble), None),
        Some(expected) if expected == ending.verdict => (trouble, None),
        Some(_) if is_trouble(ending.verdict) => (trouble, None),
        Some(expected) => {
            let seen: Vec<&str> = applied().map(Verdict::name).collect();
            let why = format!("expected {expected}, got {}", join_and(&seen, "and"));
            (Verdict::Violation.combine(trouble), Some(why))
        }
    }
}

/// Whether a verdict says nothing about the system under test.
fn is_trouble(verdict: Verdict) -> bool {
    match verdict {
        Verdict::Environment | Verdict::Interrupted | Verdict::Usage | Verdict::Internal => true,
        Verdict::Pass | Verdict::Violation | Verdict::Unknown | Verdict::Vacuous => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Verdict::{Environment, Internal, Interrupted, Pass, Unknown, Vacuous, Violation};

    fn counted(verdict: Verdict, also: &[Verdict], judge: bool, expect: Option<Verdict>) -> Verdict {
        count(Ending { verdict, also }, judge, expect).0
    }

    #[test]
    fn a_judged_run_counts_as_what_it_is() {
        for verdict in Verdict::ALL {
            assert_eq!(counted(verdict, &[], true, None), verdict);
        }
        assert_eq!(counted(Pass, &[Internal], true, None), Internal, "trouble of a measurement");
        assert_eq!(counted(Violation, &[Internal], true, None), Violation);
    }

    #[test]
    fn a_measured_run_counts_only_for_its_trouble() {
        for answer in [Pass, Violation, Unknown, Vacuous] {
            assert_eq!(counted(answer, &[], false, None), Pass);
        }
        for trouble in [Environment, Interrupted, Internal] {
            assert_eq!(counted(trouble, &[], false, None), trouble);
            assert_eq!(counted(Violation, &[trouble], false, None), trouble, "a violation hides nothing");
        }
    }

    #[test]
    fn the_expected_verdict_passes_and_every_other_answer_is_a_violation() {
        assert_eq!(counted(Violation, &[], true, Some(Violation)), Pass);
        assert_eq!(counted(Vacuous, &[], true, Some(Vacuous)), Pass);
        for other in [Pass, Unknown, Vacuous] {
            let (verdict, why) = count(Ending { verdict: other, also: &[] }, true, Some(Violation));
            assert_eq!(verdict, Violation);
            assert_eq!(why, Some(format!("expected violation, got {other}")));
        }
        for trouble in [Environment, Interrupted, Internal] {
            assert_eq!(counted(trouble, &[], true, Some(Violation)), trouble);
            assert_eq!(counted(Violation, &[trouble], true, Some(Violation)), trouble);
        }
        assert_eq!(counted(Environment, &[], true, Some(Environment)), Pass);
        assert_eq!(counted(Environment, &[Unknown], true, Some(Environment)), Pass);
    }
}
