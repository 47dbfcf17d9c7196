//! Why a client could not be created. The user can fix each cause.

use std::path::PathBuf;

/// Why no client could be made.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// An endpoint is not a URL that a client can ask.
    #[error("endpoint {url}: {reason}; give it as http://host:port or https://host:port")]
    Endpoint {
        /// As the user named it, or the node's name where that must not be shown.
        url: String,
        /// What is wrong.
        reason: String,
    },
    /// No endpoint was given.
    #[error("no endpoint: give at least one URL")]
    NoEndpoint,
    /// The file with additional roots cannot be used.
    #[error("--cacert {path}: {reason}; it must be a PEM file with at least one CERTIFICATE", path = .path.display())]
    CaCert {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// The TLS set-up failed.
    #[error("TLS cannot be set up: {0}; install your system's CA certificates, or name a root with --cacert")]
    Tls(String),
    /// reqwest refused its configuration.
    #[error("the HTTP client cannot be set up: {0}")]
    Http(#[from] reqwest::Error),
}
