//! The variables that lead the AWS SDKs to the proxy, and keep the user's credentials from the command.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use growler_workloads::dynamodb::auth::profile::configured_endpoints;
use tokio::process::Command;

use crate::target::Scratch;

/// Other sources of credentials, and what would override the endpoint.
const REMOVED: [&str; 17] = [
    "AWS_SESSION_TOKEN",
    "AWS_SECURITY_TOKEN",
    "AWS_ACCESS_KEY",
    "AWS_SECRET_KEY",
    "AWS_CREDENTIAL_EXPIRATION",
    "AWS_CREDENTIAL_FILE",
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_ROLE_ARN",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
    "AWS_USE_FIPS_ENDPOINT",
    "AWS_USE_DUALSTACK_ENDPOINT",
];

/// What the command keeps of the user's AWS profile.
#[derive(Default)]
pub(super) struct Environment {
    region: Option<String>,
    /// The profile's endpoints. As variables they would outrank the user's own, and change what the application reads.
    config: Option<ConfigFile>,
    /// Why the profile is lost.
    error: Option<String>,
}

impl Environment {
    pub(super) fn of_user() -> Self {
        Self::read().unwrap_or_else(|error| Self { error: Some(error), ..Self::default() })
    }

    fn read() -> Result<Self, String> {
        let endpoints = configured_endpoints(&variable)
            .map_err(|(path, error)| format!("cannot read {}: {error}", path.display()))?;
        let config = endpoints.config.as_deref().map(ConfigFile::create).transpose();
        let config = config.map_err(|error| format!("cannot write a temporary file: {error}"))?;
        Ok(Self { region: endpoints.region, config, error: None })
    }

    pub(super) fn notes(&self) -> Vec<String> {
        self.error
            .iter()
            .map(|error| format!("the command got no endpoint_url from your AWS profile: {error}"))
            .collect()
    }

    pub(super) fn point_at(&self, proxy: SocketAddr, command: &mut Command) {
        let url = format!("http://{proxy}");
        let region = first_of(["AWS_REGION", "AWS_DEFAULT_REGION"]);
        let region = region.as_deref().or(self.region.as_deref()).unwrap_or("us-east-1");
        let direct = match first_of(["no_proxy", "NO_PROXY"]) {
            Some(all) if all == "*" => all,
            Some(hosts) => format!("{hosts},127.0.0.1,localhost"),
            None => "127.0.0.1,localhost".to_owned(),
        };

        // The summary is growler's: a test runner would add its own in each run.
        for name in REMOVED.into_iter().chain(["GITHUB_STEP_SUMMARY"]) {
            command.env_remove(name);
        }
        command.envs([
            ("AWS_ENDPOINT_URL_DYNAMODB", url.as_str()),
            ("AWS_ENDPOINT_URL_DYNAMODB_STREAMS", &url),
            ("GROWLER_APP_ENDPOINT", &url),
            ("AWS_ACCESS_KEY_ID", "growler"),
            ("AWS_SECRET_ACCESS_KEY", "growler"),
            ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
            ("AWS_REGION", region),
            ("AWS_DEFAULT_REGION", region),
            ("NO_PROXY", &direct),
            ("no_proxy", &direct),
        ]);
        command.env("AWS_CONFIG_FILE", self.config.as_ref().map_or("/dev/null".into(), ConfigFile::path));
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn first_of(names: [&str; 2]) -> Option<String> {
    names.into_iter().find_map(variable)
}

/// A temporary AWS configuration file.
struct ConfigFile(Scratch);

impl ConfigFile {
    fn create(text: &str) -> io::Result<Self> {
        let file = Self(Scratch::create()?);
        std::fs::write(file.path(), text)?;
        Ok(file)
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("aws-config")
    }
}
