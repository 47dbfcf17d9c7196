//! What runs have left on an endpoint, and which of it may go.
//!
//! A run that is killed, or that may not delete, leaves its tables, or its items in a table that was there before. Their
//! names, or partition keys, tell whose they are: `growler-`, the run's start (`20261130T235624123Z`) with something of its own behind it, and what for. While it goes on, a run marks itself as alive in its
//! canary's table ([`keep_marking`]), so that a look from any machine can tell. These marks are written whatever
//! `--max-requests` says: without them a run that has used up its cap would be taken for dead.
//!
//! A table may go if its run began over an hour ago, if it was not made within the hour, where the server says when, and
//! if its run has not marked itself for a quarter of an hour ([`survey`]). That holds by the clocks of three machines,
//! and these need not agree. So before a run's tables are deleted its mark is looked for a second time, and that mark
//! has to be the first one still, although more time has passed than a live run leaves between two ([`SecondLook`]). Growlers
//! before there were marks made none: what protects the tables of their runs is their age alone. Whatever cannot be
//! told is kept, with the reason.
//!
//! A user who names the run ([`survey_run`]) vouches for its age, so only the watch applies.
//!
//! Nothing here may touch a table whose name is not of that form, nor delete one without having asked for the
//! mark just before.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use growler_results::test_file::command_line;
use growler_workloads::dynamodb::Client;
use growler_workloads::probe::Canary;
use growler_workloads::tables::{self, Backup, Left, Tables};
use growler_workloads::workload::SetUpError;
use jiff::{SignedDuration, Timestamp};

/// What the name of every table of a run begins with.
const PREFIX: &str = "growler-";

/// A run's moment of start in a table's name: `%Y%m%dT%H%M%S`, and behind it milliseconds and `Z`.
const START: &str = "%Y%m%dT%H%M%S";
const START_LENGTH: usize = "20261130T235624".len();

/// Younger runs are left alone, whatever they say.
const YOUNG: SignedDuration = SignedDuration::from_hours(1);

/// A run that has marked itself within this time is alive. Links to all nodes may be cut for a while, and the
/// clocks of two machines may differ.
const ALIVE: SignedDuration = SignedDuration::from_mins(15);

/// Options with a value that `clean` shares with the commands that create tables.
const ACCESS_OPTIONS: [&str; 3] = ["--cacert", "--region", "--profile"];

/// Between two marks.
const MARKS_EVERY: Duration = Duration::from_secs(30);

/// So long a run's mark has to stay as it is until the run is taken for dead: two marks, and time for their answers.
pub(crate) const WATCHED_FOR: &str = "75s";

/// What the names of a run's tables begin with, by its folder. Runs that begin in the same millisecond, here or on another machine,
/// are told apart by what follows the moment.
pub(crate) fn table_prefix(folder: &Path) -> String {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let id: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
    let mut hasher = DefaultHasher::new();
    (folder, std::process::id()).hash(&mut hasher);
    format!("{PREFIX}{id}{:06x}-", hasher.finish() & 0xff_ffff)
}

/// Marks the run as alive now and then, until it is dropped. A mark that fails is tried again in time.
pub(crate) async fn keep_marking(canary: Arc<Canary>, client: Arc<Client>) {
    for node in 0.. {
        let _ = canary.mark(&client, node % client.nodes(), Timestamp::now().as_second()).await;
        tokio::time::sleep(MARKS_EVERY).await;
    }
}

/// What a run left.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Leftover {
    /// The name of a table or backup, or what the partition keys of items begin with.
    pub(crate) name: String,
    /// The items, where they stand in a table that was there before.
    pub(crate) items: Vec<Left>,
    /// The backup, if it is one.
    pub(crate) backup: Option<Backup>,
    pub(crate) status: Status,
}

/// Where leftovers are looked for.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) client: &'a Client,
    /// The table that runs were lent. None: among all tables.
    pub(crate) table: Option<&'a str>,
}

impl Scope<'_> {
    /// When this run marked itself last.
    async fn last_mark(&self, prefix: &str) -> Result<Option<i64>, String> {
        let existing = self.table.map(str::to_owned);
        let canary = Canary::new(&Tables { prefix: prefix.to_owned(), existing });
        if self.table.is_some() {
            // Nothing is made there: this finds out what keys the table has.
            canary.set_up(self.client).await.map_err(|e| e.to_string())?;
        }
        canary.last_mark(self.client).await.map_err(|failure| failure.to_string())
    }
}

/// What may become of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Status {
    /// Its run is over: it may go.
    Abandoned {
        /// For how long since the run began, or the table was made.
        age: SignedDuration,
        /// The run's last mark, in seconds since 1970.
        mark: Option<i64>,
    },
    /// It is this old only.
    Young(SignedDuration),
    /// Its run marked itself this short a time ago.
    Alive(SignedDuration),
    /// Its run marked itself while it was watched.
    Beating,
    /// The name is none that a run gives.
    Foreign,
    /// It could not be told whether its run is alive.
    Unsure(String),
}

/// What stands there under growler's prefix, and what may become of each at this moment.
///
/// # Errors
/// When the endpoint cannot be asked for it.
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

/// What the run with this prefix left, however young it is.
///
/// # Errors
/// When the endpoint cannot be asked for it.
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

/// What may become of what the run has left that began then.
async fn status_of(scope: Scope<'_>, prefix: &str, started: Timestamp, now: Timestamp) -> Status {
    let age = now.duration_since(started);
    if age < YOUNG {
        return Status::Young(age);
    }
    scope.last_mark(prefix).await.map_or_else(Status::Unsure, |mark| judge(age, mark, now))
}

/// Of a run that is old enough: alive or over. A mark from the future is one of a clock that goes ahead.
fn judge(age: SignedDuration, mark: Option<i64>, now: Timestamp) -> Status {
    match mark.map(|at| now.duration_since(Timestamp::from_second(at).unwrap_or(now))) {
        Some(since) if since < ALIVE => Status::Alive(since),
        _ => Status::Abandoned { age, mark },
    }
}

/// The younger of two ages counts.
fn younger(age: SignedDuration, mark: Option<i64>, made: Option<i64>, now: Timestamp) -> Status {
    let since = made.map(|at| now.duration_since(Timestamp::from_second(at).unwrap_or(now)));
    match age.min(since.unwrap_or(age)) {
        age if age < YOUNG => Status::Young(age),
        age => Status::Abandoned { age, mark },
    }
}

/// The second look at the runs whose tables are to be deleted.
#[derive(Default)]
pub(crate) struct SecondLook {
    /// Whether a run's mark is what it was, or what was found instead. Asked once for each run: with the first of its
    /// tables the mark may go.
    runs: BTreeMap<String, Option<Status>>,
}

impl SecondLook {
    /// What may become of a leftover, now that its run was watched for a while.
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

/// What a second look makes of a run that seemed to be over. None: it is.
fn changed(first: Option<i64>, second: Result<Option<i64>, String>) -> Option<Status> {
    match second {
        Ok(mark) if mark == first => None,
        Ok(_) => Some(Status::Beating),
        Err(why) => Some(Status::Unsure(why)),
    }
}

/// The prefix of the run that a table is of, and when that run began.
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
