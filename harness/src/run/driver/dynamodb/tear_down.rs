//! Removes a run's tables, and says what is left and how to remove it.

use std::time::Duration;

use growler_checker::finding::{Note, NoteKind};

use super::DynamoDb;
use crate::clean;
use crate::run::NOTABLE_WAIT;
use crate::spec::Endpoints;

/// How long the removal may take beyond `--table-wait`: longer than any request is retried.
pub(super) const TEAR_DOWN: Duration = Duration::from_secs(45);

impl DynamoDb {
    /// Removes the run's tables, or its items from an existing table, unless the system ends with the run. Returns notes on what
    /// is left and on a long wait for tables. A table that remains is not an anomaly of the system.
    pub(super) async fn remove_tables(&self) -> Vec<Note> {
        let Self { tracker, workload, canary, client, prefix, .. } = self;
        let mut notes = Vec::new();
        let table_wait = self.spec.deadlines.tables;
        // The bundled store's tables disappear with its processes.
        if let Some(endpoints) = &self.spec.target.outliving() {
            let removal = tracker.track(async {
                let of_lead =
                    async { if self.spec.is_companion() { Ok(()) } else { canary.tear_down(client).await } };
                let (tables, canaries) = tokio::join!(workload.tear_down(client), of_lead);
                [tables, canaries].into_iter().filter_map(|gone| Some(gone.err()?.to_string())).collect()
            });
            let table = endpoints.table.as_deref();
            let limit = if table.is_some() { TEAR_DOWN } else { TEAR_DOWN.saturating_add(table_wait) };
            let errors: Vec<String> = tokio::select! {
                errors = removal => errors,
                () = self.interrupt.wait_insisted() => vec!["interrupted twice".to_owned()],
                () = tokio::time::sleep(limit) => vec![format!("no response within {limit:?}")],
            };
            let left = match table {
                None => tables_left(&tracker.remaining(), &errors),
                Some(table) => (!errors.is_empty()).then(|| {
                    format!(
                        "LEFT BEHIND: items in {table} whose `pk` begins with {prefix}: {}",
                        errors.join("; ")
                    )
                }),
            };
            if let Some(left) = left {
                let command = clean::command(
                    &to_clean(endpoints, self.route.leader().map(|leader| leader.current())),
                    table,
                    prefix,
                );
                // With `--json` the note does not reach the terminal.
                self.progress.say(&format!("tear-down is incomplete; to finish it: {command}"));
                notes.push(Note::new(NoteKind::LeftBehind, format!("{left}; to clean up: {command}")));
            }
        }
        if tracker.waited() >= NOTABLE_WAIT {
            let seconds = tracker.waited().as_secs();
            notes.push(Note::new(
                NoteKind::Detail,
                format!("waited {seconds} s for tables (deadline {table_wait:?} each)"),
            ));
        }
        notes
    }
}

/// The values of `--endpoint` for `growler clean`: the URL of the node with the index `leader`, since a follower would reject the
/// requests, or without a leader one value for each region.
pub(super) fn to_clean(endpoints: &Endpoints, leader: Option<usize>) -> Vec<String> {
    let of_leader = leader.and_then(|leader| endpoints.urls.get(leader));
    of_leader.map_or_else(|| endpoints.value_per_region(), |url| vec![url.clone()])
}

/// The most tables that a note lists by name.
const NAMED_MAX: usize = 3;

/// Describes the tables that were left behind, and the errors that caused it. Each of `remaining` is a table's name and
/// whether it is known to exist. `None` if `remaining` is empty.
fn tables_left(remaining: &[(String, bool)], errors: &[String]) -> Option<String> {
    let names = |certain: bool| {
        let these = remaining.iter().filter(|(_, exists)| *exists == certain);
        match Vec::from_iter(these.map(|(name, _)| name.as_str())).as_slice() {
            // The tables of a run share a prefix, by which `growler clean` finds them.
            [first, others @ ..] if others.len() >= NAMED_MAX => {
                format!("{first} and {} more tables", others.len())
            }
            names => names.join(", "),
        }
    };
    let (created, unconfirmed) = (names(true), names(false));
    let mut parts = Vec::new();
    parts.extend((!created.is_empty()).then(|| format!("LEFT BEHIND: {created}")));
    parts.extend(
        (!unconfirmed.is_empty())
            .then(|| format!("CreateTable got no clear response, so {unconfirmed} may exist")),
    );
    (!parts.is_empty()).then(|| format!("{}: {}", parts.join("; "), errors.join("; ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clean_is_sent_to_the_leader() {
        let endpoints =
            Endpoints { urls: vec!["http://a".into(), "http://b".into()], ..Endpoints::default() };
        assert_eq!(to_clean(&endpoints, None), ["http://a"]);
        assert_eq!(to_clean(&endpoints, Some(1)), ["http://b"]);
    }

    #[test]
    fn only_a_table_that_was_created_is_left_behind() {
        let errors = ["interrupted twice".to_owned()];
        let left = |exists| tables_left(&[("t".to_owned(), exists)], &errors).unwrap();
        assert_eq!(tables_left(&[], &errors), None);
        assert_eq!(left(true), "LEFT BEHIND: t: interrupted twice");
        assert_eq!(left(false), "CreateTable got no clear response, so t may exist: interrupted twice");

        let many = ["a", "b", "c", "d"].map(|name| (name.to_owned(), true));
        assert_eq!(
            tables_left(&many, &errors).unwrap(),
            "LEFT BEHIND: a and 3 more tables: interrupted twice"
        );
    }
}
