//! What the names of the nemesis' events mean, as Jepsen's nemeses use them.
//!
//! | begins a fault | ends it |
//! |---|---|
//! | `start-partition`, `partition`; likewise `packet` or any other word | `stop-partition`, `heal-partition` |
//! | `start` | `stop` |
//! | `kill`, `kill-db` | `start`, `restart`, `start-db` |
//! | `pause` | `resume` |
//! | `bump-clock`, `strobe-clock`, `clock` | `reset-clock` |
//! | anything but a kill or a pause | `stop`, unless it ends a `start` |
//! | anything | `heal`, `recover` |
//! | `bitflip`, `truncate` | itself |

/// The meaning of an event's name, and its subject: `stop-partition` is `Stop("partition")`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Name<'h> {
    /// Ends a kill, or else begins a fault.
    Start(&'h str),
    Stop(&'h str),
    Kill(&'h str),
    Restart(&'h str),
    Pause(&'h str),
    Resume(&'h str),
    HealAll,
    Skew,
    Corrupt,
    /// Only measures, as `check-clock-offsets` does.
    Check,
    Other(&'h str),
}

impl<'h> Name<'h> {
    pub(super) fn of(f: &'h str) -> Self {
        let (verb, subject) = match f.rsplit_once('-') {
            Some((subject, verb @ ("start" | "stop" | "heal"))) => (verb, subject),
            _ => f.split_once('-').unwrap_or((f, "")),
        };
        match (verb, subject) {
            ("check", _) => Self::Check,
            ("heal" | "recover", "" | "all") => Self::HealAll,
            ("reset", "") => Self::Stop("clock"),
            ("stop" | "heal", "network") => Self::Stop(""),
            ("stop" | "heal" | "end" | "reset" | "restore" | "recover", _) => Self::Stop(subject),
            ("clock" | "bump" | "strobe", _) | (_, "clock") => Self::Skew,
            ("start", _) => Self::Start(subject),
            ("kill" | "crash", _) => Self::Kill(subject),
            ("restart", _) => Self::Restart(subject),
            ("pause", _) => Self::Pause(subject),
            ("resume" | "unpause", _) => Self::Resume(subject),
            ("bitflip" | "truncate", _) | ("lose", "unfsynced-writes") => Self::Corrupt,
            _ => Self::Other(f),
        }
    }

    /// Whether an event of this name can end a fault that an event named `fault` began.
    pub(super) fn ends(self, fault: Self) -> bool {
        match (self, fault) {
            (Self::HealAll, _) | (Self::Stop("" | "clock"), Self::Skew) => true,
            (Self::Start(subject) | Self::Restart(subject), Self::Kill(of))
            | (Self::Resume(subject), Self::Pause(of))
            | (Self::Stop(subject), Self::Start(of) | Self::Other(of)) => of.starts_with(subject),
            (Self::Stop(subject), Self::Kill(_)) => subject == "kill",
            (Self::Stop(subject), Self::Pause(_)) => subject == "pause",
            _ => false,
        }
    }

    /// Whether growler knows the fault that this name begins, and so would recognise its heal. False only for a
    /// `Start` or `Other` name that is not a bare `start`, a partition, `start-packet` or `delay`.
    pub(super) fn is_known(self) -> bool {
        match self {
            Self::Start(subject) => matches!(subject, "" | "packet") || subject.starts_with("partition"),
            Self::Other(f) => matches!(f, "partition" | "delay"),
            _ => true,
        }
    }
}
