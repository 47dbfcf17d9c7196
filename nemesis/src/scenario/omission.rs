//! Why a goal was not reached.

use std::fmt;

use super::step::{Scenario, ScenarioOutcome, Step};

/// A flood has reached its goal if so many of its writes got no definite response.
pub(super) const UNCOMMITTED_MIN: u64 = 200;

/// A goal that was never reached.
#[derive(Debug, Clone, PartialEq)]
pub struct Omission {
    /// Its name.
    pub goal: String,
    /// Why.
    pub obstacle: Obstacle,
}

/// What kept a goal's scenario from running, or from reaching it.
#[derive(Debug, Clone, PartialEq)]
pub enum Obstacle {
    /// This kind of fault is not enabled.
    Kind(&'static str),
    /// Growler cannot cut the links between nodes.
    Links,
    /// Growler can cut the links between nodes, but not delay them.
    Delays,
    /// It needs this many nodes.
    Nodes(usize),
    /// It takes more nodes out than the cluster allows.
    MaxUnavailable,
    /// Somebody else runs the nodes.
    External,
    /// No node made the disk call again while a crash waited for it.
    RareCall,
    /// No scenario of this run can provoke the disk call.
    Unprovoked,
    /// The isolated leader responded to its writes, or too few reached it.
    FewWrites,
    /// No node could take the fault, such as a change of membership.
    NoCandidate,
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
    /// The run ended while it was under way, or needed its time for other kinds of fault. Its faults may still have caused a finding.
    CutShort,
    /// The run ended first.
    OutOfTime,
}

impl Obstacle {
    /// What stopped this run of a scenario. None if it was completed, or never began a step.
    pub(super) fn of_run(run: &Scenario) -> Option<Self> {
        let last_step = run.steps.iter().rfind(|step| step.actual.is_some());
        match run.outcome? {
            ScenarioOutcome::Completed | ScenarioOutcome::NotLeader => None,
            ScenarioOutcome::Deadline => last_step.map(|step| Self::Deadline(Box::new(step.clone()))),
            ScenarioOutcome::Uninterrupted => Some(Self::Uninterrupted),
            ScenarioOutcome::NoEffect => Some(Self::NoEffect),
            ScenarioOutcome::MaxUnavailable => Some(Self::MaxUnavailable),
            ScenarioOutcome::OutOfTime => last_step.map(|_| Self::CutShort),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kind(kind) => write!(f, "the fault {kind} is not enabled"),
            Self::Links => write!(f, "growler cannot cut the links between these nodes"),
            Self::Delays => write!(f, "growler cannot delay the links between these nodes"),
            Self::Nodes(needed) => write!(f, "there are fewer than {needed} nodes"),
            Self::MaxUnavailable => write!(f, "`max-unavailable` is too low"),
            Self::External => write!(f, "growler does not run these nodes"),
            Self::RareCall => write!(f, "no node repeated the call in time"),
            Self::FewWrites => write!(f, "the isolated leader left fewer than {UNCOMMITTED_MIN} writes open"),
            Self::NoCandidate => write!(f, "no node was eligible"),
            Self::Unprovoked => write!(f, "no scenario can make a node repeat the call"),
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
            Self::CutShort => write!(f, "time ran out between the first step and the last"),
            Self::OutOfTime => write!(f, "the run ended first"),
        }
    }
}
