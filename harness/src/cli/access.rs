//! Connects to an endpoint, for commands that run no test.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use growler_workloads::dynamodb::{Caps, Client};

use crate::error::{Blame, CommandError};
use crate::spec::{AwsOptions, Endpoints};
use crate::target::Connector;

/// Options of commands that have an `--endpoint`.
#[derive(Debug, Args)]
pub(crate) struct Access {
    /// Allow an endpoint that is not on this machine
    #[arg(long, requires = "theirs")]
    allow_remote: bool,

    /// Trust this PEM CA certificate for an https endpoint
    #[arg(long, value_name = "FILE", requires = "endpoint")]
    cacert: Option<PathBuf>,

    #[command(flatten)]
    aws: AwsOptions,

    /// Request timeout
    #[arg(long, default_value = "10s", value_parser = crate::spec::duration, value_name = "TIME")]
    timeout: Duration,
}

impl Access {
    /// Adds the CA certificate and the AWS settings of these options to the endpoints.
    fn endpoints(&self, given: Endpoints) -> Endpoints {
        Endpoints { cacert: self.cacert.clone(), aws: self.aws.clone(), ..given }
    }

    /// Returns a usage error unless the URLs are valid DynamoDB endpoints. A remote one needs `--allow-remote`.
    pub(crate) fn check(&self, urls: Vec<String>) -> Result<(), CommandError> {
        self.endpoints(Endpoints { urls, ..Endpoints::default() }).check(self.allow_remote).usage()
    }

    /// Like `check`, for an external client, which may speak any protocol.
    pub(crate) fn check_for_client(&self, urls: Vec<String>) -> Result<(), CommandError> {
        Endpoints { urls, ..Endpoints::default() }.check_for_client(self.allow_remote).usage()
    }

    /// Validates these values of `--endpoint`, and creates a DynamoDB client for the first endpoint, without spending caps.
    pub(crate) async fn client(&self, values: &[String]) -> Result<Client, CommandError> {
        let access = self.endpoints(Endpoints::parse(values).usage()?).with_proxy();
        access.check(self.allow_remote).usage()?;
        let connector = Connector::new(&access).await.usage()?;
        let factory = connector.factory(access.nodes(), self.timeout, Caps::new(None, None, None));
        factory.environment()?.client(0).environment()
    }
}
