//! The DynamoDB client: it sends one request, and classifies its outcome.
//!
//! A consistency test must know which requests certainly had no effect. So the client sends each request at most once,
//! follows no redirect, and gives each call a deadline. One table ([`TABLE`]) classifies every result as *ok*,
//! *fail* (certainly not applied) or *info* (indeterminate).
//!
//! A [`ClientFactory`] holds what all sessions share: endpoints, credentials, TLS and the [`Caps`]. A [`Client`] is one
//! session with its own connections, so it never queues behind another. It deliberately shares no code with the bundled
//! store: a shared parser would hide its own bugs.

pub mod auth;
pub(crate) mod caps;
mod client;
mod error;
pub mod exchange;
mod extension;
pub mod fault_proxy;
pub mod mishaps;
mod normalization;
pub(crate) mod outcome;
pub mod request;
mod response;
mod settings_file;
pub mod transport;
mod value;

pub use auth::credential_cache::CredentialCache;
pub use auth::credentials::{Credentials, CredentialsError, Identity};
pub use auth::settings::{Settings, SettingsError};
pub use caps::{CapReached, Caps};
pub use client::{Client, ClientConfig, ClientFactory, ClientOptions};
pub use error::ClientError;
pub use extension::{Ask, Versioning};
pub use normalization::ShapeCounts;
pub use outcome::{Answer, CAP_REACHED, Class, Failure, Outcome, Seen, TABLE, is_refusal};
pub use transport::endpoint::{Endpoint, check};
pub use transport::proxy::HttpsProxy;
pub use transport::region::Region;
pub(crate) use value::Numbers;
pub use value::{AttributeValue, Item, Number, Pairs, Text};
