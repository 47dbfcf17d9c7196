//! The way to an endpoint, for commands that ask it something and run no test.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use growler_workloads::dynamodb::{Caps, Client, ClientConfig, ClientFactory, Endpoint, Identity};

use crate::error::{Blame, CommandError};
use crate::spec::check_endpoints;

/// Options of commands that have an `--endpoint`.
#[derive(Debug, Args)]
pub(super) struct Access {
    /// Allow an endpoint that is not on this machine
    #[arg(long, requires = "theirs")]
    allow_remote: bool,

    /// Trust this PEM CA certificate for an https endpoint
    #[arg(long, value_name = "FILE", requires = "endpoint")]
    cacert: Option<PathBuf>,

    /// Request timeout
    #[arg(long, default_value = "10s", value_parser = crate::spec::duration, value_name = "TIME")]
    timeout: Duration,
}

impl Access {
    /// That these nodes may be asked, and can be.
    pub(super) fn check(
        &self,
        nodes: impl Iterator<Item = (String, String)>,
    ) -> Result<Vec<Endpoint>, CommandError> {
        let endpoints: Vec<_> = nodes.map(|(name, url)| Endpoint { name, url, connect_to: None }).collect();
        check_endpoints(&endpoints, self.cacert.as_deref(), self.allow_remote).usage()?;
        Ok(endpoints)
    }

    /// A client of the endpoint at `url`, without any cap. Called inside a runtime.
    pub(super) fn client(&self, url: &str) -> Result<Client, CommandError> {
        let endpoints = self.check([("n1".to_owned(), url.to_owned())].into_iter())?;
        let factory = ClientFactory::new(ClientConfig {
            identity: Identity::from_environment(&endpoints).usage()?,
            endpoints,
            timeout: self.timeout,
            cacert: self.cacert.clone(),
            caps: Arc::new(Caps::new(None, None, None)),
        });
        factory.environment()?.client(0).environment()
    }
}
