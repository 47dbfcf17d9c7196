//! Resolves credentials, region and CA bundle in the AWS CLI's order: options, environment variables, profile.
//!
//! Static keys are read here, and every other source is left to the CLI. The CLI may contact AWS, so for loopback
//! endpoints only `--profile` makes growler call it, and never with access to a metadata service.
//!
//! The first source of credentials that applies is used:
//!
//! - `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`, unless `--profile` is given.
//! - The profile named by `--profile` or `AWS_PROFILE`, or `default`, if it has static keys and no role, single sign-on
//!   or web identity applies. As in the AWS CLI, `credential_process` and `aws login` come before keys in
//!   `~/.aws/config`, but after keys in `~/.aws/credentials`.
//! - `aws configure export-credentials`, which needs the AWS CLI version 2 and may take 60 s. It covers single sign-on,
//!   assumed roles, web identity (OIDC), `credential_process`, containers and instance profiles. The container image
//!   includes the CLI. Without it, growler runs a `credential_process` itself, with `sh`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::aws_cli::AwsCli;
use super::credential_cache::{CredentialCache, Source};
use super::credentials::{
    self, CredentialsError, ENVIRONMENT, Identity, environment_keys, profile_keys, read_profile,
};
use super::profile::{Profile, ProfileFiles};
use crate::dynamodb::error::ClientError;
use crate::dynamodb::transport::aws_host::AwsHost;
use crate::dynamodb::transport::endpoint::Endpoint;
use crate::dynamodb::transport::tls::read_roots;

/// Settings of a profile that the CLI prefers to its static keys.
const BEFORE_KEYS: [&str; 3] = ["role_arn", "sso_session", "sso_start_url"];

/// The AWS settings for a set of endpoints. Resolving them starts no process and sends nothing.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The PEM file for [`ClientConfig::cacert`](crate::dynamodb::ClientConfig::cacert).
    pub cacert: Option<PathBuf>,
    region: String,
    profile: String,
    origin: Origin,
}

/// Where the first credentials come from.
#[derive(Debug, Clone)]
enum Origin {
    Keys(Identity, Option<Source>),
    Cli(AwsCli),
}

/// Why the settings cannot be used. The message says what to change.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// Static keys are incomplete or unreadable.
    #[error(transparent)]
    Keys(#[from] CredentialsError),
    /// An option, a variable or a profile is wrong, or the AWS CLI is missing.
    #[error("{0}")]
    Invalid(String),
    /// The AWS CLI returned no credentials.
    #[error("no AWS credentials: {0}")]
    Cli(String),
}

impl Settings {
    /// Resolves the settings for `endpoints`. The other arguments are the options of the same names.
    ///
    /// # Errors
    /// When a setting is wrong, or credentials need the AWS CLI and it is not installed.
    pub fn resolve(
        environment: &dyn Fn(&str) -> Option<String>,
        endpoints: &[Endpoint],
        profile: Option<&str>,
        region: Option<&str>,
        cacert: Option<&Path>,
    ) -> Result<Self, SettingsError> {
        let get = |name: &str| environment(name).filter(|value| !value.is_empty());
        let files = ProfileFiles::locate(&get, profile);
        let found = read_profile(&files)?;
        if profile.is_some() && !found.exists() {
            let (name, config, keys) = (&files.name, files.config_file(), files.credentials_file());
            return Err(SettingsError::Invalid(format!(
                "--profile {name}: no such profile in {config} or {keys}"
            )));
        }
        let region = match region {
            Some(region) => checked_region(region, endpoints)?,
            None => credentials::region(&get, &found, endpoints),
        };
        let cacert = match cacert {
            Some(path) => Some(path.to_owned()),
            None if endpoints.iter().any(Endpoint::is_https) => ca_bundle(&get, &found)?,
            None => None,
        };
        let origin = origin(&get, endpoints, profile, (files, &found), &region)?;
        Ok(Self { cacert, region, profile: found.name, origin })
    }

    /// Gets the first credentials, from the AWS CLI if necessary.
    ///
    /// # Errors
    /// When the CLI returns none.
    pub async fn credentials(&self) -> Result<Arc<CredentialCache>, SettingsError> {
        Ok(match &self.origin {
            Origin::Keys(identity, source) => CredentialCache::new(identity.clone(), source.clone()),
            Origin::Cli(cli) => {
                let credentials = cli.export().await.map_err(SettingsError::Cli)?;
                let source = format!("{} (profile {})", cli.issuer(), self.profile);
                let identity = Identity { credentials, region: self.region.clone(), source };
                CredentialCache::new(identity, Some(Source::Cli(cli.clone())))
            }
        })
    }
}

/// Chooses the source of credentials. `option` is the value of `--profile`, which overrides the environment's.
fn origin(
    get: &dyn Fn(&str) -> Option<String>,
    endpoints: &[Endpoint],
    option: Option<&str>,
    (files, profile): (ProfileFiles, &Profile),
    region: &str,
) -> Result<Origin, SettingsError> {
    let identity = |credentials, source| Identity { credentials, region: region.to_owned(), source };
    if option.is_none()
        && let Some(keys) = environment_keys(get)?
    {
        return Ok(Origin::Keys(identity(keys, ENVIRONMENT.to_owned()), None));
    }
    let remote = endpoints.iter().find(|endpoint| !endpoint.is_loopback());
    let may_call_cli = option.is_some() || remote.is_some();
    let has = |key: &str| profile.get(key).is_some();
    let before_keys = BEFORE_KEYS.into_iter().any(has)
        || (option.is_none() && get("AWS_WEB_IDENTITY_TOKEN_FILE").is_some());
    // Next come the credentials file, `aws login`, the process, and the configuration file's keys.
    let prefers_cli = before_keys || (!profile.has_key_in_credentials_file && has("login_session"));
    let process =
        profile.get("credential_process").filter(|_| !prefers_cli && !profile.has_key_in_credentials_file);
    // Keys beside `role_arn` are those that assume the role, and may belong to another account.
    let are_keys_outranked = may_call_cli && (has("role_arn") || process.is_some());
    let keys = if are_keys_outranked { None } else { profile_keys(profile)? };
    let cli = AwsCli::find(&get("PATH").unwrap_or_default(), process, option, region, remote.is_some());
    match (keys, cli.filter(|_| may_call_cli)) {
        (Some(_), Some(cli)) if prefers_cli => Ok(Origin::Cli(cli)),
        (Some(keys), _) => Ok(Origin::Keys(
            identity(keys, format!("profile {}", profile.name)),
            Some(Source::Profile(files)),
        )),
        (None, Some(cli)) => Ok(Origin::Cli(cli)),
        (None, None) if !may_call_cli => Ok(Origin::Keys(Identity::dummy(region.to_owned()), None)),
        (None, None) => Err(SettingsError::Invalid(format!(
            "no AWS credentials{}: install the AWS CLI version 2 (`aws` is not in PATH), which growler needs for \
             single sign-on, roles and other temporary credentials; or {}put static keys under [{}] in {}",
            remote.map(|endpoint| format!(" for {}", endpoint.url)).unwrap_or_default(),
            if option.is_none() { "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or " } else { "" },
            profile.name,
            files.credentials_file(),
        ))),
    }
}

fn checked_region(region: &str, endpoints: &[Endpoint]) -> Result<String, SettingsError> {
    let invalid = |why: &str| Err(SettingsError::Invalid(format!("--region {region}: {why}")));
    if region.is_empty() || !region.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)) {
        return invalid("expected a name such as eu-west-1");
    }
    for Endpoint { url, .. } in endpoints {
        if let Some(host) = AwsHost::of(url).filter(|host| host.region != region) {
            return invalid(&format!("{url} is in {}", host.region));
        }
    }
    Ok(region.to_owned())
}

fn ca_bundle(
    get: &dyn Fn(&str) -> Option<String>,
    profile: &Profile,
) -> Result<Option<PathBuf>, SettingsError> {
    let of_environment = get("AWS_CA_BUNDLE").map(|path| ("AWS_CA_BUNDLE", path));
    let Some((name, path)) = of_environment.or_else(|| Some(("ca_bundle", profile.get("ca_bundle")?))) else {
        return Ok(None);
    };
    match read_roots(Path::new(&path)) {
        Err(ClientError::CaCert { reason, .. }) => Err(SettingsError::Invalid(format!(
            "{name} {path}: {reason}; it must be a PEM file with at least one CERTIFICATE"
        ))),
        _ => Ok(Some(path.into())),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    const LOCAL: &str = "http://127.0.0.1:8000";
    const AWS: &str = "https://dynamodb.eu-west-1.amazonaws.com";
    const KEYS: [(&str, &str); 2] = [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret")];
    const NO_CLI: (&str, &str) = ("PATH", "");
    const CONFIG: &str = "\
        [profile static]\naws_access_key_id = a\naws_secret_access_key = b\nregion = sa-east-1\n\
        [profile sso]\nsso_session = work\n\
        [profile synced]\nsso_session = work\naws_access_key_id = a\naws_secret_access_key = b\n\
        [profile role]\nrole_arn = arn\naws_access_key_id = a\naws_secret_access_key = b\n\
        [profile process]\ncredential_process = p\naws_access_key_id = a\naws_secret_access_key = b\n\
        [profile login]\nlogin_session = s\naws_access_key_id = a\naws_secret_access_key = b\n\
        [profile split]\ncredential_process = p\n";
    const CREDENTIALS: &str = "[split]\naws_access_key_id = a\naws_secret_access_key = b\n";

    /// Resolves with `CONFIG`, and with an `aws` in `PATH` that is never run.
    fn resolve(
        variables: &[(&str, &str)],
        url: &str,
        profile: Option<&str>,
        region: Option<&str>,
    ) -> Result<Settings, String> {
        let folder = tempfile::tempdir().unwrap();
        let (cli, config) = (folder.path().join("aws"), folder.path().join("config"));
        std::fs::write(&cli, "").unwrap();
        std::fs::set_permissions(&cli, std::fs::Permissions::from_mode(0o755)).unwrap();
        std::fs::write(&config, CONFIG).unwrap();
        let credentials = folder.path().join("credentials");
        std::fs::write(&credentials, CREDENTIALS).unwrap();
        let defaults = [
            ("PATH", folder.path().to_str().unwrap()),
            ("AWS_CONFIG_FILE", config.to_str().unwrap()),
            ("AWS_SHARED_CREDENTIALS_FILE", credentials.to_str().unwrap()),
        ];
        let get =
            |name: &str| variables.iter().chain(&defaults).find(|v| v.0 == name).map(|v| v.1.to_owned());
        let endpoint = Endpoint { name: "n1".into(), url: url.into(), connect_to: None };
        Settings::resolve(&get, &[endpoint], profile, region, None).map_err(|e| e.to_string())
    }

    #[test]
    fn credentials_come_from_the_first_source_that_applies() {
        let web_identity = ("AWS_WEB_IDENTITY_TOKEN_FILE", "token");
        for (variables, url, profile, expected) in [
            (&KEYS[..], AWS, None, "the environment"),
            (&[KEYS[0], KEYS[1], ("AWS_PROFILE", "sso")], AWS, None, "the environment"),
            (&KEYS, AWS, Some("static"), "profile static"),
            (&[("AWS_PROFILE", "static"), NO_CLI], AWS, None, "profile static"),
            (&[("AWS_PROFILE", "static"), web_identity], AWS, None, "CLI"),
            (&[], AWS, None, "CLI"),
            (&[], AWS, Some("role"), "CLI"),
            (&[], AWS, Some("synced"), "CLI"),
            (&[], AWS, Some("process"), "credential_process"),
            (&[], LOCAL, Some("process"), "credential_process"),
            (&[("AWS_PROFILE", "process")], AWS, None, "credential_process"),
            (&[("AWS_PROFILE", "process")], LOCAL, None, "profile process"),
            (&[("AWS_PROFILE", "process"), web_identity], AWS, None, "CLI"),
            (&[NO_CLI], AWS, Some("process"), "credential_process"),
            (&[NO_CLI], AWS, Some("login"), "profile login"),
            (&[], AWS, Some("login"), "CLI"),
            (&[], AWS, Some("split"), "profile split"),
            (&[NO_CLI], AWS, Some("synced"), "profile synced"),
            (&[NO_CLI], AWS, Some("role"), "`aws` is not in PATH"),
            (&[NO_CLI], AWS, None, "`aws` is not in PATH"),
            (&[], AWS, Some("typo"), "--profile typo: no such profile"),
            (&[], LOCAL, None, "dummy"),
            (&[("AWS_PROFILE", "sso"), web_identity], LOCAL, None, "dummy"),
            (&[], LOCAL, Some("sso"), "CLI"),
        ] {
            let found = match resolve(variables, url, profile, None).map(|settings| settings.origin) {
                Ok(Origin::Keys(identity, _)) => identity.source,
                Ok(Origin::Cli(cli)) => cli.issuer().to_owned(),
                Err(message) => message.replace("CLI", ""),
            };
            assert!(found.contains(expected), "{variables:?} {url} {profile:?}: {found}");
        }
    }

    #[test]
    fn the_region_comes_from_the_host_the_option_the_environment_or_the_profile() {
        let region = |variables: &[(&str, &str)], url, option| {
            resolve(variables, url, Some("static"), option)
                .map_or_else(|message| message, |found| found.region)
        };
        let variable = [("AWS_REGION", "us-west-2")];
        assert_eq!(region(&variable, AWS, None), "eu-west-1");
        assert_eq!(region(&variable, LOCAL, Some("ap-south-1")), "ap-south-1");
        assert_eq!(region(&variable, LOCAL, None), "us-west-2");
        assert_eq!(region(&[], LOCAL, None), "sa-east-1");
        assert_eq!(region(&[], AWS, Some("us-west-2")), format!("--region us-west-2: {AWS} is in eu-west-1"));
        assert!(region(&[], LOCAL, Some("a/b")).contains("expected a name"));
    }

    #[test]
    fn a_missing_ca_bundle_matters_only_for_https() {
        let bundle = [("AWS_CA_BUNDLE", "/no/such.pem")];
        assert!(resolve(&bundle, LOCAL, None, None).unwrap().cacert.is_none());
        assert!(resolve(&bundle, AWS, None, None).unwrap_err().starts_with("AWS_CA_BUNDLE /no/such.pem: "));
    }
}
