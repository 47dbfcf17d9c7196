//! Why a scenario was not tested.

use std::fmt;

use super::step::{Scenario, ScenarioOutcome, Step};

/// A scenario that never ran to its end.
#[derive(Debug, Clone, PartialEq)]
pub struct Omission {
    /// Its name.
    pub scenario: String,
    /// Why.
    pub obstacle: Obstacle,
}

/// What kept a scenario from running, or from running to its end.
#[derive(Debug, Clone, PartialEq)]
pub enum Obstacle {
    /// This kind of fault is not enabled.
    Kind(&'static str),
    /// Growler cannot cut the links between nodes.
    Links,
    /// It needs this many nodes.
    Nodes(usize),
    /// It takes more nodes out than the cluster allows.
    MaxUnavailable,
    /// The system has no leaders.
    Leaderless,
    /// The run has only the main scenarios.
    BriefRun,
    /// The wait for the first failover was in vain.
    NoFailover,
    /// This step reached its deadline.
    Deadline(Box<Step>),
    /// Writes never stopped, and no claim showed a failover.
    Uninterrupted,
    /// One of its faults had no effect.
    NoEffect,
    /// The cluster did not recover from earlier faults.
    NotRecovered,
    /// The run ended while it was under way. Its faults may still have caused a finding.
    CutShort,
    /// The run ended first.
    OutOfTime,
}

impl Obstacle {
    /// What stopped the runs of one scenario, or `unreached` if none says. None if one of them was completed.
    pub(super) fn of_runs<'a>(runs: impl Iterator<Item = &'a Scenario>, unreached: Self) -> Option<Self> {
        let mut obstacle = unreached;
        for run in runs {
            let last_step = run.steps.iter().rfind(|step| step.actual.is_some());
            obstacle = match (run.outcome, last_step) {
                (Some(ScenarioOutcome::Completed), _) => return None,
                (Some(ScenarioOutcome::Deadline), Some(step)) if obstacle != Self::NoFailover => {
                    Self::Deadline(Box::new(step.clone()))
                }
                (Some(ScenarioOutcome::Uninterrupted), _) => Self::Uninterrupted,
                (Some(ScenarioOutcome::NoEffect), _) => Self::NoEffect,
                (Some(ScenarioOutcome::MaxUnavailable), _) => Self::MaxUnavailable,
                (Some(ScenarioOutcome::OutOfTime), Some(_)) if obstacle == Self::OutOfTime => Self::CutShort,
                _ => obstacle,
            };
        }
        Some(obstacle)
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kind(kind) => write!(f, "the fault {kind} is not enabled"),
            Self::Links => write!(f, "growler cannot cut the links between these nodes"),
            Self::Nodes(needed) => write!(f, "there are fewer than {needed} nodes"),
            Self::MaxUnavailable => write!(f, "`max-unavailable` is too low"),
            Self::Leaderless => write!(f, "the system has no leader"),
            Self::BriefRun => write!(f, "it needs a longer --time"),
            Self::NoFailover => {
                write!(f, "no new leader acknowledged a write during the wait for the first failover")
            }
            Self::Deadline(step) => write!(f, "the step `{step}` reached its deadline"),
            Self::Uninterrupted => {
                write!(f, "no failover showed: writes never stopped, and no single leader is known")
            }
            Self::NoEffect => write!(f, "a fault had no effect"),
            Self::NotRecovered => write!(f, "the cluster did not recover from earlier faults"),
            Self::CutShort => write!(f, "the run ended between the first step and the last"),
            Self::OutOfTime => write!(f, "the run ended first"),
        }
    }
}
