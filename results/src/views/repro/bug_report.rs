//! The Markdown bug report for one finding. An *exchange* is one recorded request with its response.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::anomaly::descriptor::Descriptor;
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::Finding;
use growler_checker::promise;

use super::case::{Oracle, ReproCase};
use crate::analysis::finding_context::Situation;
use crate::files::contents::Contents;
use crate::files::exchanges::body::layout;
use crate::files::exchanges::{Exchange, FindingExchanges};
use crate::files::test_file::TestFile;
use crate::text::escape::{code_block, escaped};
use crate::text::narrative::api::{ApiStory, Line};
use crate::text::narrative::{Step, fault_sentence, tell};
use crate::text::visible::visible;
use crate::text::words::{clip, sentence_case};

/// No more exchanges are added once they exceed this many bytes, so that the report fits in a GitHub issue (65,536
/// characters).
const EXCHANGE_BYTES_MAX: usize = 30_000;
const BODY_CHARS_MAX: usize = 16 << 10;
const SENTENCE_CHARS_MAX: usize = 400;

pub(super) struct BugReport<'a> {
    pub(super) number: usize,
    pub(super) finding: &'a Finding,
    pub(super) test: &'a TestFile,
    pub(super) exchanges: Result<&'a FindingExchanges, &'static str>,
    pub(super) case: Option<ReproCase>,
    /// The counterexample of a finding of the check `api`.
    pub(super) story: Option<ApiStory>,
}

impl BugReport<'_> {
    pub(super) fn title(&self) -> String {
        if let Some(story) = &self.story {
            return format!("{}: {}", self.finding.name(), story.headline);
        }
        let key = self.finding.anomaly.key.as_ref().map(|key| format!(" on {key}")).unwrap_or_default();
        format!("{}{key}", self.finding.name())
    }

    /// Renders the report, and also returns whether a fault had begun by the end of the finding's operations.
    /// `no_script` is the reason why there is no script, if there is none.
    pub(super) fn render(&self, contents: &Contents<'_>, no_script: Option<&str>) -> (String, bool) {
        let test = self.test;
        let end_ns = contents.end_ns();
        let story = tell(&self.finding.anomaly, contents.operations, None, end_ns);
        let (from, to) = story.as_ref().map_or((0, end_ns), |story| story.span);
        let after_fault = contents.faults().any(|fault| fault.overlaps(0, to, end_ns));
        let steps = story.iter().flat_map(|story| &story.steps).map(step_line);

        let version = test.versions.get("growler").map_or("", String::as_str);
        let origin = format!(
            "Found by growler {version} with the {} workload, on {}. Times count from {}.",
            test.workload, test.system.description, test.timings.started
        );
        let evidence = match &self.story {
            Some(story) => self.counterexample(story),
            None => format!(
                "## Expected\n\n{}\n\n## Observed\n\n{}\n\n{}",
                self.expected(),
                escaped(&self.observed()),
                list(steps)
            ),
        };

        let sections = [
            format!("# {}\n\n{}", escaped(&self.title()), escaped(&origin)),
            evidence,
            format!("## Rule\n\n{}", self.rule()),
            format!("## Active faults\n\n{}{}", self.situation(contents), active_faults(contents, from, to)),
            format!("## To reproduce\n\n{}", self.instructions(no_script, after_fault)),
            format!("## Requests and responses\n\n{}", self.exchanges()),
        ];
        (sections.map(|section| format!("{}\n", section.trim_end())).join("\n"), after_fault)
    }

    /// A Markdown paragraph on the faults and leaders at the time of the finding. Empty unless a fault had recently been
    /// healed or a leader is known.
    fn situation(&self, contents: &Contents<'_>) -> String {
        let Some(situation) = Situation::of(contents, self.finding, true) else {
            return String::new();
        };
        // Without a recently healed fault or a known leader, the paragraph would only repeat the list of active faults.
        if situation.healed.is_empty() && situation.leadership.is_empty() {
            return String::new();
        }
        format!("{}.\n\n", escaped(&situation.summary()))
    }

    fn counterexample(&self, story: &ApiStory) -> String {
        let definitions: Vec<_> = story.tables.iter().map(|table| table.join("\n  ")).collect();
        let mut text = String::from("## Requests\n\n");
        if !story.reproduced {
            text += "The reference model derived these requests from the history. One client did not reproduce the difference, so it \
                     may depend on a fault, on timing or on other requests.\n\n";
        }
        text += &format!("The tables start empty.\n\n{}\n", code_block("text", &definitions.join("\n")));
        for (request, number) in story.requests.iter().zip(1..) {
            let note = request.note.as_ref().map(|note| format!(" {}.", escaped(note))).unwrap_or_default();
            let body =
                request.body.as_ref().map(|body| code_block("json", &layout(&clip(body, BODY_CHARS_MAX))));
            text += &format!("**{number}. {}.**{note}\n\n{}\n", request.operation, body.unwrap_or_default());
        }
        let block = |lines: &[Line], sign: char| {
            let line = |line: &Line| format!("{} {}", if line.differs { sign } else { ' ' }, line.text);
            code_block("diff", &lines.iter().map(line).collect::<Vec<_>>().join("\n"))
        };
        let expected: Vec<_> = story.expected.iter().map(|lines| block(lines, '-')).collect();
        format!(
            "{text}## Expected\n\n{}\n\nIn the response to the last request, {}:\n\n{}\n## Observed\n\n{}\n{}",
            self.expected(),
            story.subject,
            expected.join("\nor\n\n"),
            block(&story.actual, '+'),
            list(story.differences.iter().cloned())
        )
    }

    fn observed(&self) -> String {
        format!("{}.", sentence_case(self.finding.anomaly.explanation.trim()).trim_end_matches('.'))
    }

    fn expected(&self) -> String {
        let own = Descriptor::of(self.finding.name()).and_then(|kind| kind.expected);
        match (own, promise::find(&self.test.promise)) {
            (Some(text), _) => text.to_owned(),
            (None, Some(model)) => format!("The consistency model `{}` holds: {}.", model.name, model.about),
            (None, None) => "The anomaly defined below does not occur.".to_owned(),
        }
    }

    fn rule(&self) -> String {
        let definition = Descriptor::of(self.finding.name()).map(|kind| format!(": {}", kind.about));
        let rule = format!(
            "The {} check forbids {}{}.",
            self.finding.check,
            self.finding.name(),
            definition.unwrap_or_default()
        );
        let exchanges = self.exchanges.iter().flat_map(|finding| &finding.exchanges);
        let apis: BTreeSet<_> =
            exchanges.filter(|exchange| exchange.is_primary()).map(|exchange| &exchange.api).collect_tree();
        let apis = apis.into_iter().filter(|api| api.chars().all(|c| c.is_ascii_alphabetic()));
        let links: Vec<_> = apis.map(|api| format!("[{api}]({})", reference(api))).collect();
        match links.is_empty() {
            true => escaped(&rule),
            false => format!("{}\n\nAPI reference: {}.", escaped(&rule), links.join(", ")),
        }
    }

    fn instructions(&self, no_script: Option<&str>, after_fault: bool) -> String {
        let command = format!(
            "```sh\npip install boto3\npython3 finding-{}.py http://127.0.0.1:8000  # your server\n```",
            self.number
        );
        let script = match (no_script, self.case.as_ref().filter(|_| self.story.is_none())) {
            (None, None) => format!(
                "{command}\n\nThe script creates the tables, sends exactly the requests above, compares the last response \
                 with the expected one, and deletes the tables. It exits with 1 if they differ, 0 if they do not, and 2 on \
                 an error."
            ),
            (None, Some(case)) => format!(
                "{command}\n\nThe script creates a table, repeats the requests below{} for up to a minute with retries off, and \
                 deletes the table. It checks that {}. It exits with 1 if it observes a violation, 0 if it does not, \
                 and 2 on an error.",
                if case.steps.iter().any(|step| step.len() > 1) {
                    ", concurrently where they overlapped,"
                } else {
                    ""
                },
                match case.oracle {
                    Oracle::Items => "some order of the requests explains all responses and the final items",
                    Oracle::Pages => "the pages hold each matching item once, in order and up to date",
                    Oracle::GlobalIndex => "the index converges to the table",
                    Oracle::Stream => "the stream has each change once, in order and with the right images",
                    Oracle::Ttl => "no item changes or disappears before its time",
                    Oracle::Creation => "UpdateItem creates an absent item",
                }
            ),
            (Some(reason), _) => format!("No script can be derived: {reason}."),
        };
        let rerun = match after_fault {
            true => {
                "**This finding may need a fault, and scripts inject none.** To repeat the test with its faults:"
            }
            false => "To repeat the whole test:",
        };
        format!("{script}\n\n{rerun}\n\n{}", code_block("sh", &visible(&self.test.command_line())))
    }

    fn exchanges(&self) -> String {
        let finding = match self.exchanges {
            Ok(finding) => finding,
            Err(reason) => return format!("None: {reason}."),
        };

        let shown = exchanges_that_fit(&finding.exchanges);
        let mut text = String::new();
        let mut others = String::new();
        for (&at, rendered) in &shown {
            let section = if finding.exchanges[at].is_primary() { &mut text } else { &mut others };
            section.push_str(rendered);
        }
        if !others.is_empty() {
            text += &format!(
                "<details><summary>Other pages and nearby writes</summary>\n\n{others}</details>\n\n"
            );
        }

        let omitted = finding.exchanges.len() - shown.len();
        let omitted = (omitted > 0).then(|| format!("The run's exchanges.json has {omitted} more."));
        let padding = text.contains('×').then(|| "⟨N×c⟩ stands for N times the character c.".to_owned());
        text + &list(finding.missing.iter().cloned().chain(omitted).chain(padding))
    }
}

fn step_line(step: &Step<'_>) -> String {
    format!("{}, operation {}: {}", step.time(), step.op.index, clip(&step.sentence(), SENTENCE_CHARS_MAX))
}

/// A Markdown list of the faults that were active between `from` and `to`, in nanoseconds of the run. If there were none,
/// it says so and names the last earlier one, or says that the run has no record of its faults.
fn active_faults(contents: &Contents<'_>, from: u64, to: u64) -> String {
    let end_ns = contents.end_ns();
    let begun: Vec<_> = contents.faults().filter(|fault| fault.overlaps(0, to, end_ns)).collect();
    let active = begun.iter().filter(|fault| fault.overlaps(from, to, end_ns));

    let mut lines: Vec<_> = active.map(|fault| fault_sentence(fault, end_ns)).collect();
    if lines.is_empty() {
        lines.push(match begun.last() {
            Some(last) => format!("None. The last one before was: {}.", fault_sentence(last, end_ns)),
            None if contents.plan.is_none() => "Unknown: the run has no plan.json.".to_owned(),
            None => "None, and none had been injected before.".to_owned(),
        });
    }
    list(lines.into_iter())
}

/// Renders exchanges as Markdown, those that the finding is directly about first, up to and including the one with which
/// the total exceeds `EXCHANGE_BYTES_MAX`. The keys are indexes into `exchanges`.
fn exchanges_that_fit(exchanges: &[Exchange]) -> BTreeMap<usize, String> {
    let mut ranked: Vec<_> = exchanges.iter().enumerate().collect();
    ranked.index_sort_by_key(|(_, exchange)| (!exchange.is_primary(), exchange.role));

    let mut shown = BTreeMap::new();
    let mut bytes = 0;
    for (at, exchange) in ranked {
        let text = exchange_text(exchange);
        bytes += text.len();
        shown.insert(at, text);
        if bytes > EXCHANGE_BYTES_MAX {
            break;
        }
    }
    shown
}

/// The URL of the page for the call `api` in AWS's DynamoDB API reference.
fn reference(api: &str) -> String {
    let service =
        if matches!(api, "DescribeStream" | "GetShardIterator" | "GetRecords") { "streams_" } else { "" };
    format!("https://docs.aws.amazon.com/amazondynamodb/latest/APIReference/API_{service}{api}.html")
}

fn exchange_text(exchange: &Exchange) -> String {
    let bodies = [&exchange.request].into_iter().chain(&exchange.response);
    let bodies: String =
        bodies.map(|body| code_block("json", &layout(&clip(body, BODY_CHARS_MAX))) + "\n").collect();
    format!("**{}**, {}\n\n{bodies}", escaped(&exchange.api), escaped(&exchange.caption()))
}

fn list(lines: impl Iterator<Item = String>) -> String {
    lines.map(|line| format!("- {}\n", escaped(&line))).collect()
}
