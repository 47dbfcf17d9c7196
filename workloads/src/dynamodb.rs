//! The DynamoDB client: one request in, one sorted answer out.
//!
//! A consistency test stands on knowing which requests certainly had no effect. So this client sends every
//! request at most once, follows no redirect, keeps a deadline on every call, and
//! sorts whatever comes back through one explicit table ([`outcome::TABLE`]) into *ok*, *fail* (certainly
//! not applied) and *info* (unknown).
//!
//! A [`ClientFactory`] holds what all sessions share: endpoints, credentials, the TLS set-up and the
//! [`Caps`]. A [`Client`] is one logical client, with its own connections, so that one session never waits
//! in another one's queue. It shares no code with the bundled store on purpose: a tester that reads the wire
//! with the tested system's own parser cannot see that parser's faults.

mod aws_cli;
mod aws_host;
pub mod caps;
mod client;
mod connection;
mod credential_cache;
pub mod credentials;
mod endpoint;
mod error;
pub mod exchange;
mod extension;
pub(crate) mod limitation;
pub mod mishaps;
pub mod outcome;
mod profile;
mod proxy;
mod reading;
mod region;
pub mod request;
mod settings;
mod shapes;
mod signer;
mod tls;
mod value;

pub use caps::{CapReached, Caps};
pub use client::{Client, ClientConfig, ClientFactory, ClientOptions};
pub use credential_cache::CredentialCache;
pub use credentials::{Credentials, CredentialsError, Identity};
pub use endpoint::{Endpoint, check};
pub use error::ClientError;
pub use extension::{Ask, Versioning};
pub use outcome::{Answer, Failure, Outcome};
pub use proxy::HttpsProxy;
pub use region::Region;
pub use request::Request;
pub use settings::{Settings, SettingsError};
pub use shapes::ShapeCounts;
pub use value::{AttributeValue, Item, Number, Numbers, Pairs, Text};
