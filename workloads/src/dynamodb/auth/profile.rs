//! Reads a profile from AWS's shared configuration and credentials files.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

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
            let text = match std::fs::read(path) {
                Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
                Err(e) if e.kind() == io::ErrorKind::NotFound => continue,
                Err(e) => return Err((path.clone(), e)),
            };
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

/// The `key = value` lines of one `[section]` of an INI text. Nested settings (indented lines) are left out, but a
/// `credential_process` continues on them.
fn section_of(text: &str, section: &str) -> Option<BTreeMap<String, String>> {
    let (mut inside, mut is_continued) = (false, false);
    let mut settings: Option<BTreeMap<String, String>> = None;
    for line in text.trim_start_matches('\u{feff}').split(['\n', '\r']) {
        let (trimmed, is_indented) = (line.trim(), line.starts_with([' ', '\t']));
        if trimmed.is_empty() || trimmed.starts_with(['#', ';']) {
            continue;
        }
        is_continued &= is_indented;
        if is_continued {
            if let Some(command) = settings.get_or_insert_default().get_mut("credential_process") {
                command.extend([" ", trimmed]);
            }
        } else if let Some(header) = trimmed.strip_prefix('[').and_then(|rest| rest.split(']').next()) {
            inside = header.replace(['"', '\''], "").split_whitespace().eq(section.split_whitespace());
            if inside {
                settings.get_or_insert_default();
            }
        } else if inside
            && !is_indented
            && let Some((key, value)) = trimmed.split_once('=')
        {
            let (key, value) =
                (key.trim().to_ascii_lowercase(), value.split(" #").next().unwrap_or_default());
            is_continued = key == "credential_process";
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
        assert_eq!(settings.len(), 2);
    }

    #[test]
    fn a_byte_order_mark_line_ends_and_quotes_do_not_matter() {
        for text in [
            "[profile my work]\nregion = eu-west-1\n",
            "\u{feff}[profile my work]\r\nregion = eu-west-1 \r\n",
            "[profile \"my work\"]\rregion=eu-west-1",
        ] {
            assert_eq!(section_of(text, "profile my work").unwrap()["region"], "eu-west-1", "{text:?}");
            assert_eq!(section_of(text, "profile my"), None);
        }
    }
}
