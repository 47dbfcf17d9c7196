//! What an error in a history says about its cause. Clients, checks and reports share this classification.
//!
//! The *user's client* is a client program that the user supplies for the system under test.

use crate::api::Support;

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
    /// Classifies an error by its name in the history, or a cancelled transaction by its reason code.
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

    /// Whether the error is a failure of the user's client. `Busy` does not count, since that client was only waiting for the
    /// system.
    #[must_use]
    pub fn is_protocol_error(self) -> bool {
        matches!(self, Self::Client(failure) if failure != ClientFailure::Busy)
    }
}

/// Whether an error says that the server does not support the request: it is `http-501`, or its `name` or `message` has words
/// such as "unsupported". Such words do not count in network errors, access errors, or errors that may pass on a retry.
#[must_use]
pub fn says_unsupported(name: &str, message: &str) -> bool {
    let is_denied = denies_support(name) || denies_support(message);
    name == "http-501" || (is_denied && concerns_request(name) && !may_pass(name, message))
}

/// Whether an error's name is about authentication, permissions, a token or a resource such as the table. Such an error says
/// nothing about the server's features.
#[must_use]
pub fn concerns_access(name: &str) -> bool {
    const IN_NAMES: [&str; 8] =
        ["Access", "Auth", "Credential", "Forbidden", "Resource", "Signature", "Token", "UnrecognizedClient"];
    matches!(name, "http-401" | "http-403" | "http-407") || IN_NAMES.iter().any(|part| name.contains(part))
}

/// Whether the details of a cancelled transaction say that it is invalid, so that a retry cannot help.
#[must_use]
pub fn is_cancelled_as_invalid(details: &str) -> bool {
    details.contains("ValidationError")
}

/// Whether an error is the server's judgement of the request itself. Other errors can also say "not supported", such as
/// the network's "address family not supported".
fn concerns_request(name: &str) -> bool {
    let is_from_api =
        name.starts_with(char::is_uppercase) || name.starts_with("http-4") || name == "http-500";
    is_from_api && Support::is_server_error(name) && !concerns_access(name)
}

/// Whether the same request may succeed later, as after "concurrent restores are not supported".
fn may_pass(name: &str, message: &str) -> bool {
    match name {
        "TransactionCanceledException" => !is_cancelled_as_invalid(message),
        "ContinuousBackupsUnavailableException" | "InvalidRestoreTimeException" | "http-408" => true,
        _ => name.contains("InUse"),
    }
}

fn denies_support(text: &str) -> bool {
    const STATEMENTS: [&str; 7] = [
        "unknownoperation",
        "unsupported",
        "notsupport",
        "doesntsupport",
        "unimplemented",
        "notimplemented",
        "nothandled",
    ];
    let mut letters: String = text.to_lowercase().chars().filter(char::is_ascii_alphabetic).collect();
    for filler in ["yet", "been", "currently"] {
        letters = letters.replace(filler, "");
    }
    STATEMENTS.iter().any(|words| letters.contains(words))
}

/// Why a user's client gave no usable response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientFailure {
    /// The client did not respond in time.
    Timeout,
    /// Its process ended.
    Exit,
    /// It sent something other than a response.
    Garbage,
    /// It reported success, with a result that the history cannot hold.
    UnusableResult,
    /// A client written in Rust and linked with growler panicked or misused a response.
    Bug,
    /// It could not be started.
    NotRunning,
    /// It cannot serve this run.
    Incompatible,
    /// Every client of the node was still waiting for an earlier request.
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

    /// The error name that the history records for this failure, such as `client-timeout`.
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
