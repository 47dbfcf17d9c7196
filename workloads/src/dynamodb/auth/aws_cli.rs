//! Gets credentials from `aws configure export-credentials`, which knows single sign-on, roles, web identity,
//! `credential_process`, containers and instance profiles. Without that command, a `credential_process` is run directly.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, SystemTime};

use aws_credential_types::Credentials;
use serde::Deserialize;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::Command;

/// Long enough to type an MFA code.
const DEADLINE: Duration = Duration::from_secs(60);

/// The limit on each output stream. Credentials take a few kilobytes.
const OUTPUT_BYTES_MAX: usize = 1 << 16;

/// How much of the CLI's error message is shown.
const MESSAGE_CHARS_MAX: usize = 400;

const EXPORT: &str = "`aws configure export-credentials`";

/// Why a program gave no credentials.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("cannot be run: {0}")]
    Io(std::io::Error),
    #[error("did not finish within {0:?}")]
    Late(Duration),
    #[error("printed more than {OUTPUT_BYTES_MAX} bytes")]
    Flood,
    #[error("printed something other than credentials")]
    Malformed,
    /// With its error output.
    #[error("failed ({status}): {message}", status = .0, message = message(.1))]
    Exit(ExitStatus, String),
}

/// One way to call the AWS CLI.
#[derive(Debug, Clone)]
pub(crate) struct AwsCli {
    /// None if it is not installed.
    program: Option<PathBuf>,
    /// The `credential_process` that the CLI would run.
    process: Option<String>,
    /// The value of `--profile`.
    profile: Option<String>,
    /// The region for STS. A role needs one, and may have none configured.
    region: String,
    /// Whether the instance and container metadata services may be used.
    allows_metadata: bool,
    deadline: Duration,
}

/// The `credential_process` format.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Exported {
    access_key_id: String,
    secret_access_key: String,
    session_token: Option<String>,
    expiration: Option<String>,
}

impl AwsCli {
    /// Finds `aws` in `path`, which is the value of `PATH`. None if it is not there, and there is no `process` either.
    pub(crate) fn find(
        path: &str,
        process: Option<String>,
        profile: Option<&str>,
        region: &str,
        allows_metadata: bool,
    ) -> Option<Self> {
        let is_program = |file: &PathBuf| {
            file.metadata().is_ok_and(|m| m.is_file() && m.permissions().mode() & 0o111 != 0)
        };
        let directories = std::env::split_paths(path).filter(|directory| !directory.as_os_str().is_empty());
        let program = directories.map(|directory| directory.join("aws")).find(is_program);
        let (profile, region) = (profile.map(str::to_owned), region.to_owned());
        let can_export = program.is_some() || process.is_some();
        can_export.then_some(Self { program, process, profile, region, allows_metadata, deadline: DEADLINE })
    }

    /// What issues the credentials, for messages.
    pub(crate) fn issuer(&self) -> &'static str {
        if self.process.is_some() { "`credential_process`" } else { "the AWS CLI" }
    }

    /// Gets credentials once. An error never quotes a program's standard output.
    pub(crate) async fn export(&self) -> Result<Credentials, String> {
        let mut why = "needs the AWS CLI version 2".to_owned();
        if let Some(program) = &self.program {
            let mut command = Command::new(program);
            command.args(["configure", "export-credentials", "--format=process"]);
            command.args(self.profile.iter().map(|profile| format!("--profile={profile}")));
            command.arg(format!("--region={}", self.region));
            why = match self.run(command).await {
                Ok(credentials) => return Ok(credentials),
                Err(Failure::Exit(_, errors)) if errors.to_lowercase().contains("invalid choice") => {
                    format!("is unknown to {}: install a current AWS CLI version 2", program.display())
                }
                Err(failure) => return Err(format!("{EXPORT} {failure}")),
            };
        }
        let Some(process) = &self.process else { return Err(format!("{EXPORT} {why}")) };
        let mut command = Command::new("/bin/sh");
        // With `exec`, the deadline kills the program and not only the shell.
        command.args(["-c", &format!("exec {process}")]);
        self.run(command).await.map_err(|failure| format!("the profile's `credential_process` {failure}"))
    }

    async fn run(&self, command: Command) -> Result<Credentials, Failure> {
        let run = async {
            let mut child = self.confined(command).spawn().map_err(Failure::Io)?;
            let (output, errors) = tokio::try_join!(read(child.stdout.take()), read(child.stderr.take()))?;
            let status = child.wait().await.map_err(Failure::Io)?;
            if !status.success() {
                return Err(Failure::Exit(status, String::from_utf8_lossy(&errors).into_owned()));
            }
            parse(&output).ok_or(Failure::Malformed)
        };
        tokio::time::timeout(self.deadline, run).await.unwrap_or(Err(Failure::Late(self.deadline)))
    }

    /// The process stays in growler's group, so that it can prompt on the terminal.
    fn confined(&self, mut command: Command) -> Command {
        command.env("AWS_CLI_AUTO_PROMPT", "off");
        if !self.allows_metadata {
            command.env("AWS_EC2_METADATA_DISABLED", "true");
            command.env_remove("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
            command.env_remove("AWS_CONTAINER_CREDENTIALS_FULL_URI");
        }
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        command
    }
}

async fn read(pipe: Option<impl AsyncRead + Unpin>) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        let mut pipe = pipe.take(OUTPUT_BYTES_MAX as u64 + 1);
        pipe.read_to_end(&mut bytes).await.map_err(Failure::Io)?;
    }
    if bytes.len() > OUTPUT_BYTES_MAX {
        return Err(Failure::Flood);
    }
    Ok(bytes)
}

fn parse(output: &[u8]) -> Option<Credentials> {
    let Exported { access_key_id: id, secret_access_key: secret, session_token, expiration } =
        serde_json::from_slice(output).ok()?;
    // Without a readable time, the server's rejection triggers the refresh.
    let expiry = expiration.and_then(|time| time.parse::<jiff::Timestamp>().ok()).map(SystemTime::from);
    let token = session_token.filter(|token| !token.is_empty());
    (!id.is_empty() && !secret.is_empty()).then(|| Credentials::new(id, secret, token, expiry, "AWS CLI"))
}

/// The end of the CLI's error output, on one line. It includes that of a `credential_process`, which may print keys
/// that growler has never seen, so anything that looks like one is removed.
fn message(errors: &str) -> String {
    let is_delimiter = |c: char| !c.is_ascii_alphanumeric() && !"/+_-".contains(c);
    let looks_secret = |word: &str| {
        let has = |test: fn(&u8) -> bool| word.as_bytes().iter().any(test);
        word.len() >= 40 || (word.len() >= 16 && has(u8::is_ascii_digit) && has(u8::is_ascii_uppercase))
    };
    let mut message = String::new();
    for piece in errors.split_whitespace().collect::<Vec<_>>().join(" ").split_inclusive(is_delimiter) {
        let (word, delimiter) = piece.split_at(piece.trim_end_matches(is_delimiter).len());
        message.extend([if looks_secret(word) { "(redacted)" } else { word }, delimiter]);
    }
    let excess = message.chars().count().saturating_sub(MESSAGE_CHARS_MAX);
    message.chars().skip(excess).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs `script` as the CLI.
    async fn export(script: &str, deadline: Duration) -> Result<Credentials, String> {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("aws");
        // A file that this process had open for writing may be busy, if another test forks meanwhile.
        let write = "printf '#!/bin/sh\\n%s\\n' \"$1\" > \"$2\" && chmod +x \"$2\"";
        assert!(
            Command::new("sh")
                .args(["-c", write, "sh", script])
                .arg(&program)
                .status()
                .await
                .unwrap()
                .success()
        );
        let cli = AwsCli::find(folder.path().to_str().unwrap(), None, None, "us-east-1", false).unwrap();
        AwsCli { deadline, ..cli }.export().await
    }

    #[tokio::test]
    async fn credentials_are_read_with_their_expiry() {
        let script = r#"echo '{"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "secret",
            "SessionToken": "token", "Expiration": "2023-11-14T22:13:20+00:00"}'"#;
        let credentials = export(script, DEADLINE).await.unwrap();
        assert_eq!((credentials.secret_access_key(), credentials.session_token()), ("secret", Some("token")));
        assert_eq!(credentials.expiry(), Some(SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000)));
    }

    #[tokio::test]
    async fn each_failure_has_a_message_without_secrets() {
        for (script, expected) in [
            (r#"echo '{"AccessKeyId": "wJalrXUtnFEMI"}'"#, "printed something other than credentials"),
            ("exec yes wJalrXUtnFEMI", "printed more than 65536 bytes"),
            ("exec yes wJalrXUtnFEMI >&2", "printed more than 65536 bytes"),
            ("echo 'argument subcommand: Invalid choice' >&2; exit 2", "AWS CLI version 2"),
            (
                "printf '+ key=wJalrXUtnFEMI/K7MDENG/bPxRfiCY\\nToken has expired\\n' >&2; exit 253",
                "failed (exit status: 253): + key=(redacted) Token has expired",
            ),
        ] {
            let message = export(script, DEADLINE).await.unwrap_err();
            assert!(message.contains(expected) && !message.contains("wJalrXUtnFEMI"), "{message}");
        }
        let message = export("exec sleep 600", Duration::from_millis(100)).await.unwrap_err();
        assert!(message.ends_with("did not finish within 100ms"), "{message}");
    }
}
