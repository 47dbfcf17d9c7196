//! Makes clients with the user's AWS settings and credentials.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use growler_results::text::redaction::known::masked_output;
use growler_workloads::dynamodb::{
    Caps, ClientConfig, ClientError, ClientFactory, ClientOptions, CredentialCache, Endpoint,
};

use crate::spec::Endpoints;

pub(crate) struct Connector {
    pub(crate) credentials: Arc<CredentialCache>,
    cacert: Option<PathBuf>,
    options: ClientOptions,
}

impl Connector {
    /// Resolves the AWS settings of `access`, and fetches the first credentials, which may run the AWS CLI.
    pub(crate) async fn new(access: &Endpoints) -> anyhow::Result<Self> {
        let settings = access.settings()?;
        let credentials = settings.credentials().await?;
        let mut options =
            ClientOptions { credentials: Some(Arc::clone(&credentials)), ..ClientOptions::default() };
        options.streams_endpoint.clone_from(&access.aws.streams_endpoint);
        options.proxy = access.proxy.clone();
        options.regions.clone_from(&access.regions);
        options.redact = Some(masked_output);
        Ok(Self { credentials, cacert: settings.cacert, options })
    }

    pub(crate) fn factory(
        &self,
        endpoints: Vec<Endpoint>,
        timeout: Duration,
        caps: Caps,
    ) -> Result<ClientFactory, ClientError> {
        let (identity, cacert) = (self.credentials.identity().clone(), self.cacert.clone());
        let config = ClientConfig { endpoints, identity, timeout, cacert, caps: Arc::new(caps) };
        ClientFactory::with_options(config, self.options.clone())
    }
}
