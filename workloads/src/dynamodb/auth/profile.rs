//! Reads a profile from AWS's shared configuration and credentials files.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use crate::dynamodb::settings_file::read_settings;

/// The two shared files, and the name of the profile to read from them.
#[derive(Debug, Clone)]
pub(crate) struct ProfileFiles {
    pub(crate) name: String,
    credentials: Option<PathBuf>,
    config: Option<PathBuf>,
}

/// A profile's settings. It has no `Debug`, because they include secrets.
pub(crate) struct Profile {
    pub(crate) name: String,
    /// None if neither file has the profile.
    settings: Option<BTreeMap<String, String>>,
    /// Whether its access key is from the credentials file, which the AWS CLI ranks above the configuration file.
    pub(crate) has_key_in_credentials_file: bool,
}

impl ProfileFiles {
    /// `name` overrides the environment's choice of profile.
    pub(crate) fn locate(get: &dyn Fn(&str) -> Option<String>, name: Option<&str>) -> Self {
        let at_home = |name: &str| {
            get("HOME").or_else(|| get("USERPROFILE")).map(|home| Path::new(&home).join(".aws").join(name))
        };
        let file = |variable: &str, name: &str| get(variable).map(PathBuf::from).or_else(|| at_home(name));
        let name =
            name.map(str::to_owned).or_else(|| get("AWS_PROFILE")).or_else(|| get("AWS_DEFAULT_PROFILE"));
        Self {
            name: name.unwrap_or_else(|| "default".to_owned()),
            credentials: file("AWS_SHARED_CREDENTIALS_FILE", "credentials"),
            config: file("AWS_CONFIG_FILE", "config"),
        }
    }

    /// The path of the credentials file, for messages.
    pub(crate) fn credentials_file(&self) -> String {
        self.credentials.as_ref().map_or_else(|| "~/.aws/credentials".to_owned(), |f| f.display().to_string())
    }

    /// The path of the configuration file, for messages.
    pub(crate) fn config_file(&self) -> String {
        self.config.as_ref().map_or_else(|| "~/.aws/config".to_owned(), |f| f.display().to_string())
    }

    /// Reads the profile. The credentials file overrides the configuration file.
    pub(crate) fn read(&self) -> Result<Profile, (PathBuf, io::Error)> {
        let prefixed = format!("profile {}", self.name);
        let in_config = [prefixed.as_str(), "default"];
        let in_config = &in_config[..if self.name == "default" { 2 } else { 1 }];
        let mut settings: Option<BTreeMap<_, _>> = None;
        let mut has_key_in_credentials_file = false;
        let in_credentials = &[self.name.as_str()][..];
        for (file, sections, is_credentials_file) in
            [(&self.config, in_config, false), (&self.credentials, in_credentials, true)]
        {
            let Some(path) = file else { continue };
            let text = text_of(path)?;
            for found in sections.iter().filter_map(|section| section_of(&text, section)) {
                has_key_in_credentials_file |= is_credentials_file && found.contains_key("aws_access_key_id");
                settings.get_or_insert_default().extend(found);
            }
        }
        Ok(Profile { name: self.name.clone(), settings, has_key_in_credentials_file })
    }
}

impl Profile {
    pub(crate) fn exists(&self) -> bool {
        self.settings.is_some()
    }

    pub(crate) fn get(&self, key: &str) -> Option<String> {
        self.settings.as_ref()?.get(key).filter(|value| !value.is_empty()).cloned()
    }
}

/// Where a profile sends requests.
pub struct ConfiguredEndpoints {
    /// The profile's region.
    pub region: Option<String>,
    /// A configuration file whose default profile has the same endpoints, and no credentials. None if there are no endpoints.
    pub config: Option<String>,
}

/// Reads the endpoints of the profile that the environment's variables select.
///
/// # Errors
/// The file that exists but cannot be read, and why.
pub fn configured_endpoints(
    get: &dyn Fn(&str) -> Option<String>,
) -> Result<ConfiguredEndpoints, (PathBuf, io::Error)> {
    let files = ProfileFiles::locate(get, None);
    let profile = files.read()?;
    let services = match (&files.config, profile.get("services")) {
        (Some(path), Some(name)) => section_of(&text_of(path)?, &format!("services {}", unquoted(&name))),
        _ => None,
    };

    let ignore =
        get("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS").or_else(|| profile.get("ignore_configured_endpoint_urls"));
    let are_ignored = ignore.is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let config = endpoint_config(&profile, services.as_ref()).filter(|_| !are_ignored);
    Ok(ConfiguredEndpoints { region: profile.get("region").as_deref().map(unquoted), config })
}

/// Go's SDK accepts values in quotes.
fn unquoted(value: &str) -> String {
    value.trim_matches(['"', '\'']).to_owned()
}

fn endpoint_config(profile: &Profile, services: Option<&BTreeMap<String, String>>) -> Option<String> {
    let url = profile.get("endpoint_url");
    let section = profile.get("services").as_deref().map(unquoted);
    if url.is_none() && section.is_none() {
        return None;
    }

    let mut lines = vec!["[default]".to_owned()];
    lines.extend(url.map(|url| format!("endpoint_url = {url}")));
    lines.extend(
        profile.get("s3.addressing_style").map(|style| format!("s3 =\n  addressing_style = {style}")),
    );

    // The name of a missing section stays, so that the SDK reports it and does not use the public service.
    lines.extend(section.as_ref().map(|name| format!("services = {name}")));
    if let Some((name, services)) = section.zip(services) {
        lines.push(format!("[services {name}]"));
        for (key, url) in services {
            let service = key.strip_suffix(".endpoint_url");
            lines.extend(service.map(|service| format!("{service} =\n  endpoint_url = {url}")));
        }
    }
    Some(lines.join("\n") + "\n")
}

/// A file that does not exist is empty.
fn text_of(path: &Path) -> Result<String, (PathBuf, io::Error)> {
    match read_settings(path) {
        Ok(bytes) => Ok(encoding_rs::UTF_8.decode(&bytes).0.into_owned()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        Err(error) => Err((path.to_owned(), error)),
    }
}

/// The `key = value` lines of one `[section]` of an INI text. A line that is indented under a setting is nested, and gets
/// a key such as `s3.endpoint_url`. A `credential_process` continues on such lines.
fn section_of(text: &str, section: &str) -> Option<BTreeMap<String, String>> {
    let mut is_inside = false;
    let mut settings: Option<BTreeMap<String, String>> = None;
    // The key and the indentation of the last setting that was not nested.
    let mut outer: Option<(String, usize)> = None;

    for line in text.split(['\n', '\r']) {
        let trimmed = line.trim();
        if trimmed.is_empty() || trimmed.starts_with(['#', ';']) {
            continue;
        }

        let indentation = line.len() - line.trim_start().len();
        let parent = outer.as_ref().filter(|(_, depth)| indentation > *depth).map(|(key, _)| key.as_str());
        if parent == Some("credential_process") {
            if let Some(command) = settings.get_or_insert_default().get_mut("credential_process") {
                command.extend([" ", trimmed]);
            }
        } else if let Some(header) = trimmed.strip_prefix('[').and_then(|rest| rest.split(']').next()) {
            outer = None;
            is_inside = header.replace(['"', '\''], "").split_whitespace().eq(section.split_whitespace());
            if is_inside {
                settings.get_or_insert_default();
            }
        } else if is_inside && let Some((key, value)) = trimmed.split_once(['=', ':']) {
            let mut key = key.trim().to_ascii_lowercase();
            match parent {
                Some(parent) => key = format!("{parent}.{key}"),
                None => outer = Some((key.clone(), indentation)),
            }

            let value = value.split(" #").next().unwrap_or_default();
            settings.get_or_insert_default().insert(key, value.trim().to_owned());
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_process_continues_on_indented_lines() {
        let text = "[a]\r\ncredential_process = helper\r\n  --role=staging\r\ns3 =\r\n  style = path\r\n";
        let settings = section_of(text, "a").unwrap();
        assert_eq!(settings["credential_process"], "helper --role=staging");
        assert_eq!(settings["s3.style"], "path");
        assert_eq!(settings.len(), 3);
    }

    #[test]
    fn endpoints_are_kept_as_the_sdk_would_read_them() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let get = |name: &str| (name == "AWS_CONFIG_FILE").then(|| file.path().display().to_string());
        for (settings, expected) in [
            ("aws_access_key_id = a", None),
            ("endpoint_url = http://a\nignore_configured_endpoint_urls = True", None),
            ("endpoint_url = http://a\nrole_arn = b", Some("[default]\nendpoint_url = http://a\n")),
            ("services = absent", Some("[default]\nservices = absent\n")),
        ] {
            std::fs::write(&file, format!("[default]\n{settings}")).unwrap();
            assert_eq!(configured_endpoints(&get).unwrap().config.as_deref(), expected);
        }
    }

    #[test]
    fn a_byte_order_mark_line_ends_and_quotes_do_not_matter() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for text in [
            "[profile my work]\nregion = eu-west-1\n",
            "\u{feff}[profile my work]\r\nregion = eu-west-1 \r\n",
            "[profile \"my work\"]\rregion=eu-west-1",
            "[profile my work]\n  region: eu-west-1\n  s3 =\n    region = other\n",
        ] {
            std::fs::write(&file, text).unwrap();
            let text = &text_of(file.path()).unwrap();
            assert_eq!(section_of(text, "profile my work").unwrap()["region"], "eu-west-1", "{text:?}");
            assert_eq!(section_of(text, "profile my"), None);
        }
    }
}
