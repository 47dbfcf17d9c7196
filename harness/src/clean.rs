//! Finds what runs left on an endpoint, and decides what is safe to delete.
//!
//! A run that is killed, or may not delete, leaves its tables, or its items in an existing table. Their names or partition
//! keys identify the run: `growler-`, its start (`20261130T235624123Z`), a hash, and the table's purpose. A live run writes
//! a heartbeat (a *mark*) to its canary table ([`keep_marking`]), even past `--max-requests`: otherwise a run that has used
//! up its cap would look dead.
//!
//! A table may be deleted if its run began over an hour ago, the server does not report it as created within the hour, and
//! its run has written no heartbeat for 15 minutes ([`survey`]). That relies on the clocks of three machines. So before deleting, the heartbeat is read again
//! after more than two intervals, and must be unchanged ([`SecondLook`]). Without heartbeats, only age
//! protects their tables. Anything uncertain is kept, with the reason. A user who names the run ([`survey_run`]) vouches for
//! its age, so only the second look applies.
//!
//! Nothing here may touch a table with another form of name, or delete one without having just read the heartbeat.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use growler_results::files::test_file::command_line;
use growler_workloads::dynamodb::Client;
use growler_workloads::probe::Canary;
use growler_workloads::set_up::error::SetUpError;
use growler_workloads::tables::{self, Backup, Left, Tables};
use jiff::{SignedDuration, Timestamp};

const PREFIX: &str = "growler-";

/// The format of a run's start in a table's name. Milliseconds and `Z` follow.
const START: &str = "%Y%m%dT%H%M%S";
const START_LENGTH: usize = "20261130T235624".len();

/// Younger runs are kept, whatever their heartbeat.
const YOUNG: SignedDuration = SignedDuration::from_hours(1);

/// A run with a heartbeat this recent is alive. Links may be cut for a while, and clocks may differ.
const ALIVE: SignedDuration = SignedDuration::from_mins(15);

/// Options with a value that `clean` shares with the commands that create tables.
const ACCESS_OPTIONS: [&str; 3] = ["--cacert", "--region", "--profile"];

const MARKS_EVERY: Duration = Duration::from_secs(30);

/// How long a heartbeat must stay unchanged: two intervals, and time for the responses.
pub(crate) const WATCHED_FOR: &str = "75s";

/// The prefix of the tables of the run in this directory. The hash separates runs that begin in the same millisecond.
pub(crate) fn table_prefix(folder: &Path) -> String {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let id: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
    let mut hasher = DefaultHasher::new();
    (folder, std::process::id()).hash(&mut hasher);
    format!("{PREFIX}{id}{:06x}-", hasher.finish() & 0xff_ffff)
}

/// Writes heartbeats until it is dropped. Failures are ignored: the next one goes to another node.
pub(crate) async fn keep_marking(canary: Arc<Canary>, client: Arc<Client>) {
    for node in 0.. {
        let _ = canary.mark(&client, node % client.nodes(), Timestamp::now().as_second()).await;
        tokio::time::sleep(MARKS_EVERY).await;
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Leftover {
    /// The name of a table or backup, or the prefix of the items' partition keys.
    pub(crate) name: String,
    /// The items, if they are in a table of the user's.
    pub(crate) items: Vec<Left>,
    pub(crate) backup: Option<Backup>,
    pub(crate) status: Status,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) client: &'a Client,
    /// The user's table (`--table`). None: search all tables.
    pub(crate) table: Option<&'a str>,
}

impl Scope<'_> {
    /// The time of this run's last heartbeat.
    async fn last_mark(&self, prefix: &str) -> Result<Option<i64>, String> {
        let existing = self.table.map(str::to_owned);
        let canary = Canary::new(&Tables { prefix: prefix.to_owned(), existing });
        if self.table.is_some() {
            // This creates nothing: it finds the table's key schema.
            canary.create_table(self.client).await.map_err(|e| e.to_string())?;
        }
        canary.last_mark(self.client).await.map_err(|failure| failure.to_string())
    }
}

/// Whether a leftover may be deleted, and why not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Status {
    /// Its run has ended, so it may be deleted.
    Abandoned {
        /// The time since the run began or the table was created, whichever is less.
        age: SignedDuration,
        /// The last heartbeat, in seconds since 1970.
        mark: Option<i64>,
    },
    /// It is only this old.
    Young(SignedDuration),
    /// Its run's last heartbeat is this old.
    Alive(SignedDuration),
    /// Its run's heartbeat changed while it was watched.
    Beating,
    /// Growler does not generate such a name.
    Foreign,
    /// This error hides whether its run is active.
    Unsure(String),
}

/// All leftovers with growler's prefix, classified as of `now`.
pub(crate) async fn survey(scope: Scope<'_>, now: Timestamp) -> Result<Vec<Leftover>, SetUpError> {
    let mut runs: BTreeMap<String, Status> = BTreeMap::new();
    let mut found = leftovers(scope, PREFIX).await?;
    for Leftover { name, items, backup, status } in &mut found {
        let Some((prefix, started)) = run_of(name) else { continue };
        if !runs.contains_key(prefix) {
            runs.insert(prefix.to_owned(), status_of(scope, prefix, started, now).await);
        }
        *status = runs[prefix].clone();
        // The server may know that a table is younger than its name says.
        if let Status::Abandoned { age, mark } = *status
            && items.is_empty()
            && backup.is_none()
        {
            let made = tables::made_at(scope.client, name).await;
            *status =
                made.map_or_else(|e| Status::Unsure(e.to_string()), |made| younger(age, mark, made, now));
        }
    }
    Ok(found)
}

/// The leftovers of the run with this prefix, however young it is.
pub(crate) async fn survey_run(
    scope: Scope<'_>,
    prefix: &str,
    now: Timestamp,
) -> Result<Vec<Leftover>, SetUpError> {
    let age = run_of(prefix).map_or(SignedDuration::ZERO, |(_, started)| now.duration_since(started));
    let found = leftovers(scope, prefix).await?;
    let status =
        scope.last_mark(prefix).await.map_or_else(Status::Unsure, |mark| Status::Abandoned { age, mark });
    Ok(found.into_iter().map(|leftover| Leftover { status: status.clone(), ..leftover }).collect())
}

/// Reads `--run`: the prefix of a run's tables, or the name of one.
pub(crate) fn run_prefix(name: &str) -> Result<String, String> {
    let name = format!("{name}-");
    let prefix = run_of(&name).map(|(prefix, _)| prefix.to_owned());
    prefix.ok_or_else(|| {
        "expected the start of a table's name, such as growler-20261130T235624123Z0a1b2c".to_owned()
    })
}

/// The command that removes what a run left, with this process's options for reaching the endpoint. `name` is the run's
/// prefix, or one of its tables.
pub(crate) fn command(endpoints: &[String], table: Option<&str>, name: &str) -> String {
    let run = run_of(name).map_or(name, |(prefix, _)| prefix).trim_end_matches('-');
    let mut words = vec!["clean".to_owned()];
    words.extend(endpoints.iter().flat_map(|endpoint| ["--endpoint".to_owned(), endpoint.clone()]));
    words.extend(table.map(|table| format!("--table={table}")));
    words.extend(access_options(std::env::args_os().map(|word| word.to_string_lossy().into_owned())));
    words.extend(["--run", run, "--yes"].map(str::to_owned));
    command_line(&words)
}

/// Those of these arguments that say how an endpoint is reached.
fn access_options(mut arguments: impl Iterator<Item = String>) -> Vec<String> {
    let mut kept = Vec::new();
    while let Some(argument) = arguments.next() {
        match argument.split_once('=') {
            Some((name, _)) if ACCESS_OPTIONS.contains(&name) => kept.push(argument),
            None if argument == "--allow-remote" => kept.push(argument),
            None if ACCESS_OPTIONS.contains(&argument.as_str()) => {
                kept.extend([argument].into_iter().chain(arguments.next()));
            }
            _ => {}
        }
    }
    kept
}

/// The tables and backups with this prefix, or the items of a table by run. Each is `Foreign` until it is examined.
async fn leftovers(scope: Scope<'_>, prefix: &str) -> Result<Vec<Leftover>, SetUpError> {
    let leftover = |name, items, backup| Leftover { name, items, backup, status: Status::Foreign };
    let Some(table) = scope.table else {
        let tables = BTreeSet::from_iter(tables::list(scope.client, prefix).await?).into_iter();
        let backups = tables::backups(scope.client, prefix).await?.into_iter();
        let backups = backups.map(|backup| leftover(backup.name.clone(), Vec::new(), Some(backup)));
        return Ok(tables.map(|name| leftover(name, Vec::new(), None)).chain(backups).collect());
    };
    let mut runs: BTreeMap<String, Vec<Left>> = BTreeMap::new();
    for item in tables::items(scope.client, table, prefix).await? {
        let name = run_of(&item.pk).map_or(item.pk.as_str(), |(prefix, _)| prefix).to_owned();
        runs.entry(name).or_default().push(item);
    }
    Ok(runs.into_iter().map(|(name, items)| leftover(name, items, None)).collect())
}

/// Classifies the run that began at `started`.
async fn status_of(scope: Scope<'_>, prefix: &str, started: Timestamp, now: Timestamp) -> Status {
    let age = now.duration_since(started);
    if age < YOUNG {
        return Status::Young(age);
    }
    scope.last_mark(prefix).await.map_or_else(Status::Unsure, |mark| judge(age, mark, now))
}

/// Classifies a run that is old enough. A heartbeat in the future comes from a fast clock, and counts as recent.
fn judge(age: SignedDuration, mark: Option<i64>, now: Timestamp) -> Status {
    match mark.map(|at| now.duration_since(Timestamp::from_second(at).unwrap_or(now))) {
        Some(since) if since < ALIVE => Status::Alive(since),
        _ => Status::Abandoned { age, mark },
    }
}

fn younger(age: SignedDuration, mark: Option<i64>, made: Option<i64>, now: Timestamp) -> Status {
    let since = made.map(|at| now.duration_since(Timestamp::from_second(at).unwrap_or(now)));
    match age.min(since.unwrap_or(age)) {
        age if age < YOUNG => Status::Young(age),
        age => Status::Abandoned { age, mark },
    }
}

/// Reads the heartbeats again before leftovers are deleted.
#[derive(Default)]
pub(crate) struct SecondLook {
    /// Each run's new status, if its heartbeat changed. Read once per run: deleting its first table may delete the
    /// heartbeat.
    runs: BTreeMap<String, Option<Status>>,
}

impl SecondLook {
    /// Classifies a leftover again, after its run was watched.
    pub(crate) async fn look_again(&mut self, scope: Scope<'_>, leftover: &Leftover) -> Status {
        let (Status::Abandoned { mark, .. }, Some((prefix, _))) = (&leftover.status, run_of(&leftover.name))
        else {
            return leftover.status.clone();
        };
        if !self.runs.contains_key(prefix) {
            let changed = changed(*mark, scope.last_mark(prefix).await);
            self.runs.insert(prefix.to_owned(), changed);
        }
        self.runs[prefix].clone().unwrap_or_else(|| leftover.status.clone())
    }
}

/// The new status of a run that seemed to have ended. None if it has.
fn changed(first: Option<i64>, second: Result<Option<i64>, String>) -> Option<Status> {
    match second {
        Ok(mark) if mark == first => None,
        Ok(_) => Some(Status::Beating),
        Err(why) => Some(Status::Unsure(why)),
    }
}

/// The prefix and the start of a table's run.
fn run_of(table: &str) -> Option<(&str, Timestamp)> {
    let id = table.strip_prefix(PREFIX)?.split_once('-')?.0;
    let (start, rest) = (id.get(..START_LENGTH)?, id.get(START_LENGTH..)?);
    let milliseconds = rest.split_once('Z')?.0;
    let is_number = milliseconds.len() == 3 && milliseconds.bytes().all(|b| b.is_ascii_digit());
    let started = jiff::civil::DateTime::strptime(START, start).ok().filter(|_| is_number)?;
    let started = started.to_zoned(jiff::tz::TimeZone::UTC).ok()?.timestamp();
    Some((&table[..PREFIX.len() + id.len() + 1], started))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_keeps_the_options_for_access_and_quotes_its_words() {
        let given =
            ["test", "--profile", "a b", "--time", "5s", "--allow-remote", "--cacert=ca.pem", "--seed=1"];
        let kept = access_options(given.map(str::to_owned).into_iter());
        assert_eq!(kept, ["--profile", "a b", "--allow-remote", "--cacert=ca.pem"]);
        assert_eq!(
            command(
                &["http://[::1]:8000".to_owned()],
                None,
                "growler-20261130T235624123Z0a1b2c-cas-register"
            ),
            "growler clean --endpoint 'http://[::1]:8000' --run growler-20261130T235624123Z0a1b2c --yes"
        );
        assert!(run_prefix("growler").is_err() && run_prefix("growler-2026").is_err());
    }

    #[test]
    fn a_tables_name_tells_its_run_and_when_that_began() {
        for folder in ["20261130T235624.123Z", "20261130T235624.123Z-02"] {
            let folder = Path::new(folder);
            let table = format!("{}register", table_prefix(folder));
            let (prefix, started) = run_of(&table).unwrap();
            assert_eq!(prefix, table_prefix(folder));
            assert_eq!(started.to_string(), "2026-11-30T23:56:24Z");
        }
        let [one, other] = ["register", "set"].map(|test| Path::new(test).join("20261130T235624.123Z"));
        assert_ne!(table_prefix(&one), table_prefix(&other));
        for other in [
            "growler-",
            "growler-register",
            "growler-20261130-x",
            "growler-20269930T235624123Z-register",
            "growler-20261130T235624-register",
            "growler-20261130T235624abcZ-register",
            "growler-20261130T235624123Z",
            "growler-ü0261130T235624123Z-x",
            "other-20261130T235624123Z-register",
        ] {
            assert_eq!(run_of(other), None, "{other}");
        }
    }

    #[test]
    fn a_run_is_over_when_its_last_mark_is_old_or_it_never_made_one() {
        let (minutes, now) = (SignedDuration::from_mins, Timestamp::from_second(1_000_000).unwrap());
        let age = minutes(90);
        let before = |count: i64| Some(1_000_000 - 60 * count);
        assert_eq!(judge(age, None, now), Status::Abandoned { age, mark: None });
        assert_eq!(judge(age, before(15), now), Status::Abandoned { age, mark: before(15) });
        assert_eq!(judge(age, before(14), now), Status::Alive(minutes(14)));
        assert_eq!(judge(age, before(-300), now), Status::Alive(minutes(-300)), "a clock that goes ahead");
        assert_eq!(judge(age, Some(i64::MAX), now), Status::Alive(minutes(0)), "no moment at all");
    }

    #[test]
    fn the_younger_of_two_ages_counts() {
        let (minutes, now) = (SignedDuration::from_mins, Timestamp::from_second(1_000_000).unwrap());
        let made = |count: i64| Some(1_000_000 - 60 * count);
        let abandoned = |age| Status::Abandoned { age: minutes(age), mark: Some(7) };
        let status = |made| younger(minutes(90), Some(7), made, now);
        assert_eq!(status(None), abandoned(90), "the server does not say");
        assert_eq!(status(made(600)), abandoned(90));
        assert_eq!(status(made(60)), abandoned(60));
        assert_eq!(status(made(59)), Status::Young(minutes(59)));
        assert_eq!(status(made(-5)), Status::Young(minutes(-5)), "the server's clock goes ahead");
        assert_eq!(status(Some(i64::MAX)), Status::Young(minutes(0)), "no moment at all");
    }

    #[test]
    fn a_run_is_over_only_if_a_second_look_finds_the_same_mark() {
        assert_eq!(changed(Some(7), Ok(Some(7))), None);
        assert_eq!(changed(None, Ok(None)), None);
        for (first, second) in [(Some(7), Some(8)), (Some(7), Some(6)), (None, Some(7)), (Some(7), None)] {
            assert_eq!(changed(first, Ok(second)), Some(Status::Beating), "{first:?} {second:?}");
        }
        let silence = "timeout: 5 s".to_owned();
        assert_eq!(changed(Some(7), Err(silence.clone())), Some(Status::Unsure(silence)));
        assert!(WATCHED_FOR.parse::<SignedDuration>().unwrap().unsigned_abs() > MARKS_EVERY * 2);
    }
}
