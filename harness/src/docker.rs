//! Runs Docker's client. Docker runs the containers, and Compose parses the compose file.

use std::ffi::OsStr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail, ensure};
use growler_results::files::input::check_size;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};

use crate::platform::supervisor::DaemonStarter;
use crate::terminal::say;

/// How long a command may take, unless it shows progress.
const TIMEOUT: Duration = Duration::from_secs(120);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);
/// How many of a command's last lines are kept, and how many an error quotes.
const LINES_KEPT: usize = 200;
const LINES_QUOTED: usize = 3;
const LINE_MAX: u64 = 4096;
/// The size limit of a compose file, its `.env` and a Dockerfile.
pub(crate) const FILE_MIB_MAX: u64 = 4;
/// The limit on a command's output, such as a project with all that its compose file includes.
const OUTPUT_MIB_MAX: u64 = 16;

const CONFIG: [&str; 3] = ["config", "--format", "json"];
/// The names that Compose looks for, in its order of preference.
const DEFAULT_NAMES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

/// A command of Docker's client. It is killed if its future is dropped, and Ctrl-C does not reach it.
pub(crate) struct Docker {
    command: Command,
    input: Vec<u8>,
    shows_progress: bool,
}

/// What a command that succeeded has printed.
pub(crate) struct Printed {
    pub(crate) stdout: String,
    /// The last lines of standard error.
    pub(crate) stderr: Vec<String>,
}

/// A command that begins with these words, which spaces separate.
pub(crate) fn docker(words: &str) -> Docker {
    let mut command = Command::new("docker");
    command.args(words.split(' ')).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Docker { command, input: Vec::new(), shows_progress: false }
}

impl Docker {
    pub(crate) fn args(mut self, arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        self.command.args(arguments);
        self
    }

    pub(crate) fn input(self, input: Vec<u8>) -> Self {
        Self { input, ..self }
    }

    /// Lets it take any time, and prints its latest line every few seconds.
    pub(crate) fn showing_progress(self) -> Self {
        Self { shows_progress: true, ..self }
    }

    /// Starts it, with a pipe for each standard stream.
    pub(crate) fn spawn(self) -> anyhow::Result<DaemonStarter> {
        DaemonStarter::spawn(self.command)
            .context("cannot run `docker`; install Docker and its Compose plugin")
    }

    /// Runs it, and returns its standard output. An error is Docker's own message.
    pub(crate) async fn output(self) -> anyhow::Result<String> {
        Ok(self.run().await?.stdout)
    }

    /// The words of its output, such as a list of ids.
    pub(crate) async fn words(self) -> anyhow::Result<Vec<String>> {
        Ok(self.output().await?.split_whitespace().map(str::to_owned).collect())
    }

    pub(crate) async fn json(self) -> anyhow::Result<Value> {
        serde_json::from_str(&self.output().await?).context("Docker printed no valid JSON")
    }

    pub(crate) async fn run(self) -> anyhow::Result<Printed> {
        if self.shows_progress {
            return self.run_without_limit().await;
        }
        let finished = growler_clock::timeout(TIMEOUT, self.run_without_limit()).await;
        finished.map_err(|_| anyhow!("Docker did not respond within {TIMEOUT:?}"))?
    }

    async fn run_without_limit(mut self) -> anyhow::Result<Printed> {
        let input = std::mem::take(&mut self.input);
        let shows_progress = self.shows_progress;
        let mut process = self.spawn()?;
        let child = &mut process.child;
        let (Some(mut stdin), Some(stdout), Some(stderr)) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            unreachable!("all three are pipes")
        };

        // If it exits without reading its input, its own message says why.
        let write = async move { drop(stdin.write_all(&input).await) };
        let read = async {
            if shows_progress {
                return Ok(last_lines(stdout, true).await.join("\n"));
            }
            let mut bytes = Vec::new();
            // Dropping the pipe ends a command that prints more.
            stdout.take((OUTPUT_MIB_MAX << 20) + 1).read_to_end(&mut bytes).await?;
            ensure!(
                bytes.len() as u64 <= OUTPUT_MIB_MAX << 20,
                "Docker printed more than {OUTPUT_MIB_MAX} MiB"
            );
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        };
        let ((), stdout, stderr) = tokio::join!(write, read, last_lines(stderr, shows_progress));

        let status = child.wait().await?;
        let stdout = stdout?;
        ensure!(status.success(), "Docker failed ({status}): {}", message(&stderr));
        Ok(Printed { stdout: stdout.trim().to_owned(), stderr })
    }
}

/// Reads a stream to its end, and returns its last lines that are not empty.
pub(crate) async fn last_lines(stream: impl AsyncRead + Unpin, shows_progress: bool) -> Vec<String> {
    let mut stream = BufReader::new(stream);
    let mut lines = Vec::new();
    let mut shown = Instant::now();
    loop {
        let mut bytes = Vec::new();
        if (&mut stream).take(LINE_MAX).read_until(b'\n', &mut bytes).await.unwrap_or(0) == 0 {
            return lines;
        }
        let line = String::from_utf8_lossy(&bytes).trim().to_owned();
        if line.is_empty() {
            continue;
        }

        if shows_progress && shown.elapsed() >= PROGRESS_INTERVAL {
            say(&format!("docker: {line}"));
            shown = Instant::now();
        }
        if lines.len() == LINES_KEPT {
            lines.remove(0);
        }
        lines.push(line);
    }
}

/// The last few lines as one, without Compose's lines of progress.
pub(crate) fn message(lines: &[String]) -> String {
    // Compose repeats the engine's error for each service.
    if let Some(last) = lines.last().filter(|line| line.starts_with("Error response from daemon")) {
        return last.clone();
    }

    let is_progress =
        |line: &str| ["Container ", "Network ", "Volume "].iter().any(|start| line.starts_with(start));
    let lines: Vec<&str> = lines.iter().map(String::as_str).filter(|line| !is_progress(line)).collect();
    lines[lines.len().saturating_sub(LINES_QUOTED)..].join("; ")
}

/// `docker compose` in the directory of a compose file, where it finds `.env`.
pub(crate) fn compose(file: &Path) -> Docker {
    let mut compose = docker("compose");
    compose.command.current_dir(directory_of(file));
    compose
}

fn directory_of(file: &Path) -> &Path {
    file.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// The project of a compose file, with its variables, paths and defaults resolved by Compose. If `docker compose up` in the file's
/// directory would read it, Compose also chooses the files to merge. This needs no engine.
pub(crate) async fn read_project(file: &Path) -> anyhow::Result<Value> {
    let name = file.file_name().filter(|_| file.is_file());
    let name = name.with_context(|| format!("the compose file {} does not exist", file.display()))?;
    for path in [file, &directory_of(file).join(".env")] {
        check_size(path, FILE_MIB_MAX).with_context(|| path.display().to_string())?;
    }
    if let Err(e) = docker("compose version").run().await {
        return Err(e.context("a compose file needs `docker compose`, version 2 or later"));
    }

    let read = async {
        let choice = if is_read_by_default(file).await? { &[][..] } else { &[OsStr::new("--file"), name] };
        match compose(file).args(choice).args(CONFIG).json().await {
            Err(e) if format!("{e:#}").contains("types.SSHKey") => {
                bail!(
                    "this version of Compose cannot print a key's path in `build.ssh`: load the key into your SSH agent, and write `ssh: [default]`"
                )
            }
            project => project,
        }
    };
    read.await.with_context(|| file.display().to_string())
}

/// Whether Compose reads this file without `--file`: `COMPOSE_FILE` lists it, or else it has the best of the default names.
async fn is_read_by_default(file: &Path) -> anyhow::Result<bool> {
    let values = variables(file, &["COMPOSE_FILE", "COMPOSE_PATH_SEPARATOR"]).await?;
    let (files, separator) = (values[0].as_str(), if values[1].is_empty() { ":" } else { &values[1] });

    let find = |name: &str| directory_of(file).join(name).canonicalize().ok();
    let own = Some(file.canonicalize()?);
    let is_listed = files.split(separator).any(|name| find(name) == own);
    // The user set it for this command, so ignoring it could leave a production setting in the copy.
    ensure!(
        is_listed || std::env::var_os("COMPOSE_FILE").is_none_or(|files| files.is_empty()),
        "COMPOSE_FILE does not list it: give paths that are absolute or relative to its directory, or unset the variable"
    );
    Ok(is_listed || (files.is_empty() && DEFAULT_NAMES.into_iter().find_map(find) == own))
}

/// The values that Compose gives these variables beside a compose file, from the environment and from `.env`. Empty if unset.
pub(crate) async fn variables(file: &Path, names: &[&str]) -> anyhow::Result<Vec<String>> {
    let references: Vec<String> = names.iter().map(|name| format!("${{{name}:-}}")).collect();
    let question = json!({ "name": "a", "services": { "a": { "image": "a", "command": references } } });
    let command = compose(file).args(["--file", "-"]).args(CONFIG).input(question.to_string().into_bytes());
    let answer = command.json().await?;

    let value =
        |at: usize| answer["services"]["a"]["command"][at].as_str().unwrap_or_default().replace("$$", "$");
    Ok((0..names.len()).map(value).collect())
}

/// Runs Docker's commands from code that is not async, whether or not its thread belongs to a runtime.
pub(crate) fn block_on<T: Send>(work: impl Future<Output = anyhow::Result<T>> + Send) -> anyhow::Result<T> {
    std::thread::scope(|scope| {
        let run = || tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work);
        let thread = std::thread::Builder::new().spawn_scoped(scope, run)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
