//! AWS credentials: where they come from, how they are refreshed, and how requests are signed.

pub(crate) mod aws_cli;
pub(crate) mod credential_cache;
pub(crate) mod credentials;
pub mod profile;
pub(crate) mod settings;
pub(crate) mod signer;
