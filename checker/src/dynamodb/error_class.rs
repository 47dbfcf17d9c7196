//! What the name of an error in a history says about its cause. Clients, checks and reports share this classification.

/// The cause of an error, or of a transaction's cancellation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorClass {
    /// The request was rejected for lack of capacity.
    Throttled,
    /// No connection or no response came in time.
    TimedOut,
    /// An HTTP status of 500 or more.
    ServerError,
    /// The table does not exist.
    MissingTable,
    /// The user's client gave no usable response.
    Client(ClientFailure),
    /// Anything else, including the errors that a user's client reports itself.
    Other,
}

impl ErrorClass {
    /// The class of an error's name or a cancellation reason.
    #[must_use]
    pub fn of(error: &str) -> Self {
        match error {
            "ProvisionedThroughputExceededException"
            | "ThrottlingException"
            | "RequestLimitExceeded"
            | "ProvisionedThroughputExceeded"
            | "ThrottlingError"
            | "http-429" => Self::Throttled,
            "timeout" | "connect-timeout" => Self::TimedOut,
            "ResourceNotFoundException" => Self::MissingTable,
            _ if error.starts_with("http-5") => Self::ServerError,
            _ => ClientFailure::named(error).map_or(Self::Other, Self::Client),
        }
    }

    /// Whether the request was rejected for lack of capacity.
    #[must_use]
    pub fn is_throttling(self) -> bool {
        self == Self::Throttled
    }

    /// Whether the user's client is to blame. A busy one was only waiting for the system.
    #[must_use]
    pub fn is_protocol_error(self) -> bool {
        matches!(self, Self::Client(failure) if failure != ClientFailure::Busy)
    }
}

/// Why a user's client gave no usable response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientFailure {
    /// It was silent.
    Timeout,
    /// Its process ended.
    Exit,
    /// It sent something other than a response.
    Garbage,
    /// It reported success, with a result that the history cannot hold.
    UnusableResult,
    /// A linked client panicked or misused a response.
    Bug,
    /// It could not be started.
    NotRunning,
    /// It cannot serve this run.
    Incompatible,
    /// All clients of the node had a request open.
    Busy,
}

impl ClientFailure {
    const ALL: [Self; 8] = [
        Self::Timeout,
        Self::Exit,
        Self::Garbage,
        Self::UnusableResult,
        Self::Bug,
        Self::NotRunning,
        Self::Incompatible,
        Self::Busy,
    ];

    /// Its name in the history.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Timeout => "client-timeout",
            Self::Exit => "client-exit",
            Self::Garbage => "client-garbage",
            Self::UnusableResult => "client-unusable-result",
            Self::Bug => "client-bug",
            Self::NotRunning => "client-not-running",
            Self::Incompatible => "client-incompatible",
            Self::Busy => "client-busy",
        }
    }

    fn named(error: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|failure| failure.name() == error)
    }
}
