//! Credentials and region, from AWS's standard places.
//!
//! [`Identity`] holds static keys, from environment variables or the shared credentials and configuration files.
//! [`Settings`](crate::dynamodb::Settings) adds the sources that need the AWS CLI. Loopback endpoints rarely check a
//! signature, so they alone get a dummy pair when nothing is found. Secrets never appear in `Debug` output or in errors.

use std::path::PathBuf;

pub use aws_credential_types::Credentials;

use super::profile::{Profile, ProfileFiles};
use crate::dynamodb::transport::aws_host::AwsHost;
use crate::dynamodb::transport::endpoint::Endpoint;

/// The region when nothing names one.
pub(crate) const DEFAULT_REGION: &str = "us-east-1";

/// Credentials and the region that requests are signed for. `Debug` hides the secret and the token.
#[derive(Debug, Clone)]
pub struct Identity {
    /// Key pair, and session token where there is one.
    pub credentials: Credentials,
    /// The region's name, for instance `eu-central-1`.
    pub region: String,
    /// Where the credentials were found, for people.
    pub source: String,
}

/// Why there are no credentials.
#[derive(Debug, thiserror::Error)]
pub enum CredentialsError {
    /// One half of a pair is missing.
    #[error("{found} is set and {missing} is not; set both, or neither")]
    HalfPair {
        /// What is there.
        found: String,
        /// What is not.
        missing: String,
    },
    /// Nothing was found, and the endpoint is not on this machine.
    #[error(
        "no AWS credentials for {endpoint}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (and \
         AWS_SESSION_TOKEN where there is one), or put them under [{profile}] in {file}; for single sign-on \
         or roles, run: eval \"$(aws configure export-credentials --format env)\""
    )]
    Missing {
        /// The endpoint that needs them.
        endpoint: String,
        /// The profile that was looked for.
        profile: String,
        /// The credentials file that was looked at.
        file: String,
    },
    /// A file of the chain could not be read.
    #[error("cannot read {path}: {source}", path = .path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// Why.
        source: std::io::Error,
    },
}

impl Identity {
    /// Resolves the identity from this process's environment and the user's files.
    ///
    /// # Errors
    /// When a pair is incomplete, a file is unreadable, or an endpoint beyond this machine has no
    /// credentials. The message says what to set.
    pub fn from_environment(endpoints: &[Endpoint]) -> Result<Self, CredentialsError> {
        Self::resolve(&|name| std::env::var(name).ok(), endpoints)
    }

    /// As [`Identity::from_environment`], with the environment given.
    ///
    /// # Errors
    /// The same.
    pub fn resolve(
        environment: &dyn Fn(&str) -> Option<String>,
        endpoints: &[Endpoint],
    ) -> Result<Self, CredentialsError> {
        let get = |name: &str| environment(name).filter(|value| !value.is_empty());
        let files = ProfileFiles::locate(&get, None);
        let profile = read_profile(&files)?;
        let region = region(&get, &profile, endpoints);
        if let Some(credentials) = environment_keys(&get)? {
            return Ok(Self { credentials, region, source: ENVIRONMENT.to_owned() });
        }
        if let Some(credentials) = profile_keys(&profile)? {
            return Ok(Self { credentials, region, source: format!("profile {}", files.name) });
        }
        if let Some(remote) = endpoints.iter().find(|endpoint| !endpoint.is_loopback()) {
            let (endpoint, file) = (remote.url.clone(), files.credentials_file());
            return Err(CredentialsError::Missing { endpoint, profile: files.name, file });
        }
        Ok(Self::dummy(region))
    }

    pub(crate) fn dummy(region: String) -> Self {
        let credentials = Credentials::from_keys("growler", "growler", None);
        Self { credentials, region, source: "dummy credentials, for loopback endpoints only".to_owned() }
    }
}

/// The [`Identity::source`] of keys from environment variables.
pub(crate) const ENVIRONMENT: &str = "the environment";

pub(crate) fn read_profile(files: &ProfileFiles) -> Result<Profile, CredentialsError> {
    files.read().map_err(|(path, source)| CredentialsError::Unreadable { path, source })
}

/// The region in an AWS host name, or else the configured one.
pub(crate) fn region(
    get: &dyn Fn(&str) -> Option<String>,
    profile: &Profile,
    endpoints: &[Endpoint],
) -> String {
    let of_host = endpoints.iter().find_map(|endpoint| AwsHost::of(&endpoint.url)).map(|host| host.region);
    of_host
        .or_else(|| get("AWS_REGION"))
        .or_else(|| get("AWS_DEFAULT_REGION"))
        .or_else(|| profile.get("region"))
        .unwrap_or_else(|| DEFAULT_REGION.to_owned())
}

pub(crate) fn environment_keys(
    get: &dyn Fn(&str) -> Option<String>,
) -> Result<Option<Credentials>, CredentialsError> {
    pair(get, ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"], "")
}

pub(crate) fn profile_keys(profile: &Profile) -> Result<Option<Credentials>, CredentialsError> {
    let keys = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"];
    pair(&|key| profile.get(key), keys, &format!(" in profile {}", profile.name))
}

/// Key, secret and optional token under the given names; none if neither key nor secret is there.
fn pair(
    get: &dyn Fn(&str) -> Option<String>,
    [key, secret, token]: [&str; 3],
    origin: &str,
) -> Result<Option<Credentials>, CredentialsError> {
    let half = |found: &str, missing: &str| {
        Err(CredentialsError::HalfPair { found: format!("{found}{origin}"), missing: missing.to_owned() })
    };
    match (get(key), get(secret)) {
        (Some(id), Some(hidden)) => Ok(Some(Credentials::from_keys(id, hidden, get(token)))),
        (Some(_), None) => half(key, secret),
        (None, Some(_)) => half(secret, key),
        (None, None) => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    const REMOTE: &str = "https://dynamodb.eu-west-1.amazonaws.com";

    fn resolve(variables: &[(&str, &str)], url: &str) -> Result<Identity, CredentialsError> {
        let map: BTreeMap<String, String> =
            variables.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let endpoint = Endpoint { name: "n1".into(), url: url.into(), connect_to: None };
        Identity::resolve(&move |name| map.get(name).cloned(), &[endpoint])
    }

    #[test]
    fn the_environment_comes_first_with_its_token() {
        let home = tempfile::tempdir().unwrap();
        std::fs::create_dir(home.path().join(".aws")).unwrap();
        let file = "[default]\naws_access_key_id = FILE\naws_secret_access_key = hidden\n";
        std::fs::write(home.path().join(".aws/credentials"), file).unwrap();
        let home = home.path().to_str().unwrap();
        let environment = [
            ("HOME", home),
            ("AWS_ACCESS_KEY_ID", "ENV"),
            ("AWS_SECRET_ACCESS_KEY", "s3cret"),
            ("AWS_SESSION_TOKEN", "t0ken"),
            ("AWS_DEFAULT_REGION", "eu-west-1"),
        ];
        let identity = resolve(&environment, REMOTE).unwrap();
        assert_eq!(identity.credentials.access_key_id(), "ENV");
        assert_eq!(identity.credentials.session_token(), Some("t0ken"));
        assert_eq!(identity.region, "eu-west-1");
        assert_eq!(resolve(&environment[..1], REMOTE).unwrap().credentials.access_key_id(), "FILE");
    }

    #[test]
    fn a_profile_is_read_from_both_files() {
        let folder = tempfile::tempdir().unwrap();
        let (keys, config) = (folder.path().join("keys"), folder.path().join("config"));
        std::fs::write(
            &keys,
            "# mine\n[default]\naws_access_key_id=NO\naws_secret_access_key=NO\n\n[ work ]\n\
             AWS_ACCESS_KEY_ID = WORK # a comment\naws_secret_access_key=abc=/+\n",
        )
        .unwrap();
        std::fs::write(&config, "[profile work]\ns3 =\n  region = wrong\nregion = ap-south-1\n").unwrap();
        let identity = resolve(
            &[
                ("AWS_PROFILE", "work"),
                ("AWS_SHARED_CREDENTIALS_FILE", keys.to_str().unwrap()),
                ("AWS_CONFIG_FILE", config.to_str().unwrap()),
            ],
            "https://db.example",
        )
        .unwrap();
        assert_eq!(identity.credentials.access_key_id(), "WORK");
        assert_eq!(identity.credentials.secret_access_key(), "abc=/+");
        assert_eq!(identity.region, "ap-south-1");
    }

    #[test]
    fn only_loopback_gets_a_dummy_pair() {
        let local = resolve(&[], "http://127.0.0.1:8000").unwrap();
        assert_eq!((local.credentials.access_key_id(), local.region.as_str()), ("growler", DEFAULT_REGION));
        let message = resolve(&[], REMOTE).unwrap_err().to_string();
        assert!(message.contains("AWS_ACCESS_KEY_ID") && message.contains(REMOTE), "{message}");
    }

    #[test]
    fn half_a_pair_is_an_error_that_names_the_other_half() {
        let message = resolve(&[("AWS_ACCESS_KEY_ID", "A")], "http://localhost:1").unwrap_err().to_string();
        assert!(message.contains("AWS_SECRET_ACCESS_KEY"), "{message}");
    }

    #[test]
    fn debug_output_hides_secret_and_token() {
        let environment = [
            ("AWS_ACCESS_KEY_ID", "ENV"),
            ("AWS_SECRET_ACCESS_KEY", "s3cret"),
            ("AWS_SESSION_TOKEN", "t0ken"),
        ];
        let shown = format!("{:?}", resolve(&environment, REMOTE).unwrap());
        assert!(!shown.contains("s3cret") && !shown.contains("t0ken"), "{shown}");
    }
}
