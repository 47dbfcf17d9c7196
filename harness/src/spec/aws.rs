//! The options that select AWS credentials and endpoints.

use clap::Args;
use serde::Serialize;

/// AWS settings of commands that have an `--endpoint`.
#[derive(Debug, Clone, Default, Args, Serialize)]
pub(crate) struct AwsOptions {
    /// Take credentials and settings from this AWS profile: see docs/guides/testing-a-server.md#credentials
    #[arg(long, value_name = "NAME", requires = "theirs", hide_short_help = true)]
    pub(crate) profile: Option<String>,

    /// Sign requests for this region [default: from an AWS host name, AWS_REGION or the profile]
    #[arg(long, value_name = "NAME", requires = "theirs", hide_short_help = true)]
    pub(crate) region: Option<String>,

    /// Send DynamoDB Streams requests here [default: the endpoint, or its streams host on AWS]
    #[arg(long, value_name = "URL", requires = "theirs", hide_short_help = true)]
    pub(crate) streams_endpoint: Option<String>,
}
