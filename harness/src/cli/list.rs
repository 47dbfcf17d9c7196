//! `growler list WHAT`: prints a catalogue.

use clap::Args;
use growler_checker::promise::Terms;
use growler_results::baseline::is_pattern;
use growler_results::files::formats::Format;
use growler_results::verdict::Verdict;
use growler_workloads::builtin::api::{case_requests, sweep_ids};
use growler_workloads::descriptor::Descriptor;
use serde_json::Value;

use crate::checking::needs_whole_history;
use crate::error::{Blame, CommandError};
use crate::spec::{What, matching_cases};
use crate::terminal::{is_verbose, is_watched, say};

/// Options of `growler list`.
#[derive(Debug, Args)]
pub(crate) struct ListCommand {
    /// What to list
    #[arg(value_enum)]
    what: What,

    /// Show only this entry, with its details
    name: Option<String>,

    /// Show the details of every entry
    #[arg(long)]
    details: bool,

    /// Print a JSON array, with all details
    #[arg(long)]
    json: bool,
}

impl ListCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        if self.what == What::Cases {
            return self.list_cases();
        }

        let mut rows = rows(self.what).internal()?;
        if let Some(name) = &self.name {
            self.what.check(name).usage()?;
            rows.retain(|row| row["name"] == name.as_str());
        }
        if self.json {
            super::print_json(&rows).internal()?;
        } else if self.details || self.name.is_some() || is_verbose() {
            super::print_lines(table(&rows).lines());
        } else {
            super::print_lines(summaries(&rows));
            if is_watched() {
                say("Add a name, or --details, for more.");
            }
        }
        Ok(Verdict::Pass)
    }

    /// Prints the test cases of the `api` workload that match the name or pattern. There are thousands, so by default only IDs
    /// are printed, unless a single case is named.
    fn list_cases(&self) -> Result<Verdict, CommandError> {
        let ids = matching_cases(self.name.as_deref().unwrap_or("*")).usage()?;
        if self.json {
            super::print_json(&Vec::from_iter(ids.iter().map(|id| case(id)))).internal()?;
        } else if self.details || self.name.as_deref().is_some_and(|name| !is_pattern(name)) || is_verbose() {
            super::print_lines(ids.iter().flat_map(|id| case_lines(id)));
        } else {
            super::print_lines(ids);
        }
        Ok(Verdict::Pass)
    }
}

fn case(id: &str) -> Value {
    let requests = case_requests(id);
    serde_json::json!({"name": id, "about": requests.join("; "), "requests": requests})
}

fn case_lines(id: &str) -> Vec<String> {
    let steps = (1..).zip(case_requests(id)).map(|(step, request)| format!("  {step}. {request}"));
    std::iter::once(id.to_owned()).chain(steps).collect()
}

/// The entries of the catalogue `what`. Every row is an object with at least `name` and `about`.
fn rows(what: What) -> serde_json::Result<Vec<Value>> {
    let value = match what {
        What::Workloads => workloads()?,
        What::Faults => serde_json::to_value(growler_nemesis::fault::registry::faults())?,
        What::Recipes => serde_json::to_value(growler_nemesis::planner::recipes::recipes())?,
        What::Models => serde_json::to_value(growler_checker::model::catalogue())?,
        What::Promises => promises()?,
        What::Anomalies => serde_json::to_value(growler_checker::anomaly::catalogue())?,
        What::Bugs => serde_json::to_value(growler_store::bugs::catalogue())?,
        What::Settings => serde_json::to_value(growler_store::node::settings())?,
        What::Deviations => serde_json::to_value(growler_workloads::deviation::Kind::ALL)?,
        What::Formats => serde_json::to_value(Format::all().map(Format::info).collect::<Vec<_>>())?,
        What::Cases => sweep_ids().map(case).collect(),
    };
    serde_json::from_value(value)
}

/// The field with the consistency models under which a workload's whole history must fit in memory.
const WHOLE_HISTORY: &str = "needs_whole_history";

/// The workloads, each with the consistency model that each target guarantees for it, and why.
fn workloads() -> serde_json::Result<Value> {
    let row = |workload: &Descriptor| {
        let mut row = serde_json::to_value(workload)?;
        // DynamoDB's guarantees say nothing of a workload that needs an external client.
        let mut promised = growler_workloads::promises::of_workload(workload.name, workload.stores);
        promised.retain(|_| !workload.stores.is_empty());
        row["promised"] = serde_json::to_value(promised)?;

        row[WHOLE_HISTORY] = promises_that_need_whole_history(workload).into();
        Ok(row)
    };
    crate::spec::workloads().map(row).collect()
}

/// The consistency models under which a workload cannot be checked in batches, including those of its external-client form.
fn promises_that_need_whole_history(workload: &Descriptor) -> Vec<&'static str> {
    let external = growler_workloads::external::workloads().iter().find(|other| other.name == workload.name);
    let mut promises = workload.promises.to_vec();
    let further = external.into_iter().flat_map(|external| external.promises);
    promises.extend(further.filter(|promise| !workload.promises.contains(promise)));

    promises.retain(|promise| needs_whole_history(workload, promise, &Terms::default()));
    promises
}

/// The consistency models. The row `sessions` also lists the quorum store's session guarantees, and why they hold.
fn promises() -> serde_json::Result<Value> {
    let mut rows = serde_json::to_value(growler_checker::promise::catalogue())?;
    let of_sessions = rows.as_array_mut().into_iter().flatten().find(|row| row["name"] == "sessions");
    if let Some(row) = of_sessions {
        row["promised"] = serde_json::to_value(growler_workloads::promises::of_sessions())?;
    }
    Ok(rows)
}

/// One line per row: its name, its description up to the first colon or semicolon, and in brackets what it needs.
fn summaries(rows: &[Value]) -> Vec<String> {
    let width = rows.iter().map(|row| plain_text(&row["name"]).len()).max().unwrap_or(0);
    let line = |row: &Value| {
        let about = plain_text(&row["about"]);
        let end = [": ", "; "].iter().filter_map(|mark| about.find(mark)).min().unwrap_or(about.len());
        let store = match row["stores"].as_array().map(Vec::as_slice) {
            // Name the store only for rows that are not workloads. A workload also runs on endpoints, so the name would mislead.
            Some([only]) if row["promised"].is_null() => format!(" [{}]", plain_text(only)),
            Some([]) if row["promised"].is_array() => " [needs --client]".to_owned(),
            _ => String::new(),
        };
        let always_needs_it = row[WHOLE_HISTORY].get(0).is_some() && row[WHOLE_HISTORY] == row["promises"];
        let memory = if always_needs_it { " [needs the whole history in memory]" } else { "" };
        format!("{:<width$}  {}{memory}{store}", plain_text(&row["name"]), &about[..end])
    };
    rows.iter().map(line).collect()
}

/// Each row's name and description, then one line for each of its other fields.
fn table(rows: &[Value]) -> String {
    let name = |row: &Value| row["name"].as_str().unwrap_or_default().to_owned();
    let width = rows.iter().map(|r| name(r).len()).max().unwrap_or(0);
    let mut lines = Vec::new();
    for row in rows {
        lines.push(format!("{:<width$}  {}", name(row), row["about"].as_str().unwrap_or_default()));
        for (field, value) in row.as_object().into_iter().flatten() {
            if field == "name" || field == "about" || value.is_null() {
                continue;
            }
            let texts = match field.as_str() {
                "promised" => value.as_array().into_iter().flatten().map(promised).collect(),
                _ => vec![format!("{field}: {}", plain_text(value))],
            };
            lines.extend(texts.iter().map(|text| format!("{:<width$}    {text}", "")));
        }
    }
    lines.join("\n")
}

/// Formats one entry of a row's `promised` field as a sentence: which consistency model is guaranteed on which system, and why.
fn promised(row: &Value) -> String {
    let text = |field: &str| row[field].as_str().unwrap_or_default();
    let when = if text("when").is_empty() { String::new() } else { format!(" ({})", text("when")) };
    format!("guaranteed on {}{when}: {}; {}", text("system"), text("promise"), text("why"))
}

fn plain_text(value: &Value) -> String {
    match value {
        Value::String(s) => s.clone(),
        Value::Array(items) if items.is_empty() => "–".to_owned(),
        Value::Array(items) => {
            let separator =
                if items.iter().any(|i| i.as_str().is_some_and(|s| s.starts_with('-'))) { " " } else { ", " };
            items.iter().map(plain_text).collect::<Vec<_>>().join(separator)
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[test]
    fn workloads_are_listed_with_their_guarantees_and_the_reasons() {
        let text = table(&rows(What::Workloads).unwrap());
        assert!(
            text.contains("guaranteed on quorum (resolve=lww): nothing; a cart merges siblings"),
            "{text}"
        );
        assert!(text.contains("guaranteed on leader: linearizable; a leader orders"), "{text}");
        let text = table(&rows(What::Promises).unwrap());
        assert!(text.contains("guaranteed on quorum (quorum=strict, r+w>n): read-your-writes;"), "{text}");
    }

    #[test]
    fn workloads_say_whether_they_need_the_whole_history() {
        let rows = rows(What::Workloads).unwrap();
        let lines = summaries(&rows);
        let marked = lines.iter().filter(|line| line.contains("whole history"));
        let names: Vec<_> = marked.filter_map(|line| line.split(' ').next()).collect();
        assert_eq!(names, ["index", "stream", "restore", "api", "api-concurrent", "log", "unique-ids"]);

        let session = rows.iter().find(|row| row["name"] == "session").unwrap();
        assert_eq!(session[WHOLE_HISTORY], serde_json::json!(["causal", "sessions"]));
    }

    #[test]
    fn every_planted_bug_has_options_that_expose_it_and_options_that_do_not() {
        for bug in growler_store::bugs::catalogue() {
            for expected in bug.expect {
                assert!(growler_checker::anomaly::find(expected).is_some(), "{}: {expected}", bug.name);
            }
            for (store, options) in
                bug.stores.iter().flat_map(|store| [(store, bug.options), (store, bug.quiet)])
            {
                let command = ["growler", "test", "--bug", bug.name, "--store", store];
                let parsed = crate::cli::Cli::try_parse_from(command.iter().chain(options));
                assert!(parsed.is_ok(), "{}: {options:?}", bug.name);
                assert!(options.contains(&"--workload") || bug.expect.is_empty(), "{}", bug.name);
                assert!(options.contains(&"--faults"), "{}", bug.name);
            }
        }
        let text = table(&rows(What::Bugs).unwrap());
        assert!(text.contains("options: --workload register --faults partition --set"), "{text}");
        assert!(text.contains("quiet: --workload register --faults none --set"), "{text}");
    }

    #[test]
    fn settings_are_listed_with_the_stores_that_have_them() {
        let rows = rows(What::Settings).unwrap();
        let row = |name: &str| rows.iter().find(|row| row["name"] == name).unwrap();
        assert_eq!(row("reads")["stores"], serde_json::json!(["leader"]));
        assert_eq!(row("resolve")["stores"], serde_json::json!(["quorum"]));
        assert!(table(&rows).contains("stores: quorum"), "{}", table(&rows));
    }
}
