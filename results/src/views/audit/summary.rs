//! The summary of an audit, which tests each of DynamoDB's documented guarantees with one workload.
//!
//! A *row* is a guarantee with its result. A *cause* groups the anomalies of one kind of defect. A `Diagnostic` is the summary's
//! entry for a finding, and a `Fact` is a labelled line. *Details* show only with `-v`. A *known* finding is in the baseline.
//!
//! The *sweep* is the fixed list of cases of the workload `api`. An audit may run only a part of it.

use std::cmp::Reverse;

use growler_checker::finding::{BaselineStatus, Severity};

use crate::analysis::meaning;
use crate::baseline::{Changes, Digest};
use crate::files::audit::{Answer, Asked, Audit, CauseGroup, FindingCount};
use crate::files::test_file::rerun_line;
use crate::text::words::{abridged, clip, count, counted};
use crate::verdict::{Standing, Verdict};
use crate::views::suite::notes::{has_note, merged, with_rows};
use crate::views::suite::runs::SuiteRuns;
use crate::views::suite::summary::bug_reports;
use crate::views::summary::data::{Command, Fact, Summary, Table, TableRow, accepted_totals};
use crate::views::summary::diagnostic::Diagnostic;

/// The most characters shown of the reason why a guarantee is undecided or not offered. The HTML report has all of it.
const REASON_CHARS_MAX: usize = 236;

const ANSWERS: [Answer; 4] = [Answer::Kept, Answer::Broken, Answer::NotShown, Answer::NotOffered];

impl Summary {
    /// The summary of an audit with these runs.
    #[must_use]
    pub fn of_audit(audit: &Audit, runs: &SuiteRuns) -> Self {
        let findings = audit.diagnostics(runs);
        let reports = bug_reports(runs).filter(|_| findings.iter().any(|finding| !finding.is_accepted()));
        let tested = audit.tested() + &runs.under_faults();
        let mut scope = vec![Fact::new("target", &audit.target), Fact::new("tested", tested)];
        scope.extend(runs.provoked().map(|provoked| Fact::new("provoked", provoked)));

        let mut summary = Self {
            verdict: Some(audit.verdict),
            name: "audit".to_owned(),
            lead: audit.lead(),
            reasons: audit.reasons.clone(),
            scope,
            baseline: Digest::of(&audit.changes),
            table: audit.guarantees(),
            outcomes: [accepted_totals(&audit.counts()), audit.outcomes()].concat(),
            findings,
            next: Vec::from_iter(reports),
            again: vec![Command::repeat(rerun_line(&audit.command))],
            ..Self::default()
        };
        summary.add_reruns(audit.rerun.iter());
        summary.add_coverage(audit);
        summary.add_audit_notes(audit);
        if audit.verdict == Verdict::Violation && audit.changes.iter().any(Changes::is_worse) {
            summary.reduce_to_regressions(audit);
        }
        summary
    }

    /// Moves the results, the table's rows and the notes behind `-v`, so that the regressions against the baseline stand out.
    /// Notes on tables or items that could not be removed stay. The findings follow the regressions' order of severity.
    fn reduce_to_regressions(&mut self, audit: &Audit) {
        self.findings.sort_by_key(|finding| (finding.is_accepted(), Reverse(Severity::of(&finding.kind))));
        self.details.splice(0..0, std::mem::take(&mut self.outcomes));
        self.table.rows.iter_mut().for_each(|row| row.is_routine = true);

        let left_behind = merged(&with_rows(&audit.left_behind));
        let mut others = std::mem::take(&mut self.notes);
        others.retain(|note| !left_behind.contains(note));
        self.add_detailed_notes(others);
        self.notes = left_behind;
    }

    /// Adds what the workload `api` covered. With a baseline this is only a detail, because the comparison with the
    /// baseline already states the coverage, and fails if a feature is lost.
    fn add_coverage(&mut self, audit: &Audit) {
        let list = if self.baseline.is_some() { &mut self.details } else { &mut self.outcomes };
        list.extend(audit.exercised().map(|line| Fact::new("coverage", line)));

        if !audit.missing_features.is_empty() {
            list.push(Fact::new("not offered to api", audit.missing_features.join(", ")));
        }
    }

    /// Adds the runs' notes. Those on what was not tested or not cleaned up always show; the many others are details.
    fn add_audit_notes(&mut self, audit: &Audit) {
        self.notes = audit.omissions();
        self.add_untested(&with_rows(&audit.not_tested));
        self.notes.extend(merged(&with_rows(&audit.left_behind)));

        let mut others = with_rows(&audit.notes);
        others.retain(|(row, note)| {
            !has_note(&audit.not_tested, row, note) && !has_note(&audit.left_behind, row, note)
        });
        let others = merged(&others);
        // Under faults, they may say what was not reached. Otherwise a gate has the same ones in every run.
        let is_routine = self.baseline.is_some() && audit.provoked.is_empty();
        if !others.is_empty() && !is_routine {
            let more = counted(others.len(), "more note");
            self.notes.push(format!("the runs have {more} (see -v or the report)"));
        }
        self.add_detailed_notes(others);
    }
}

impl Audit {
    fn with_answer(&self, answer: Answer) -> Vec<&str> {
        self.promises.iter().filter(|row| row.answer == answer).map(|row| row.workload.as_str()).collect()
    }

    /// How many guarantees were decided: `3 guarantees`, or `1 of 3 guarantees` if the others were undecided or not
    /// offered.
    fn tested(&self) -> String {
        let all = counted(self.promises.len(), "guarantee");
        let decided = self.with_answer(Answer::Kept).len() + self.with_answer(Answer::Broken).len();
        if decided == self.promises.len() { all } else { format!("{decided} of {all}") }
    }

    fn lead(&self) -> String {
        let [kept, broken, not_shown, not_offered] = ANSWERS.map(|answer| self.with_answer(answer).len());
        let offered = counted(
            kept + broken + not_shown,
            if not_offered > 0 { "offered guarantee" } else { "guarantee" },
        );
        let tally = match broken {
            0 => format!("{kept} of {offered} kept"),
            _ => format!("{broken} of {offered} broken"),
        };

        if self.verdict == Verdict::Pass && !self.changes.is_empty() {
            format!("No worse than the baseline: {tally}.")
        } else if self.changes.iter().any(Changes::is_worse) {
            format!("The audit found failures that the baseline does not have: {tally}.")
        } else if broken == 0 && !self.causes.is_empty() {
            format!("Anomalies were found, with {tally}.")
        } else {
            format!("{tally}.")
        }
    }

    /// One fact for each result (kept, broken and so on), which lists the guarantees with that result.
    fn outcomes(&self) -> Vec<Fact> {
        let mut facts = Vec::new();
        for answer in ANSWERS {
            let rows = self.promises.iter().filter(|row| row.answer == answer);
            let names: Vec<_> = rows.map(|row| self.name_with_standing(row)).collect();
            facts.extend((!names.is_empty()).then(|| Fact::new(answer.words(), names.join(", "))));
        }
        facts
    }

    /// The workload's name with a qualifier, if one applies: `api (known)` if the baseline covers its anomalies, or
    /// `api (12 % of the sweep)` if the guarantee is kept.
    fn name_with_standing(&self, row: &Asked) -> String {
        let remark = if row.known { Some("known".to_owned()) } else { self.share_kept(row) };
        remark.map_or_else(|| row.workload.clone(), |remark| format!("{} ({remark})", row.workload))
    }

    /// The fraction of the sweep that ran, rounded down: `12 % of the sweep`. `None` unless the row is `api` and is
    /// kept.
    fn share_kept(&self, row: &Asked) -> Option<String> {
        let [run, sweep] = ["run", "sweep"].map(|name| self.cases.get(name).copied());
        let percent = (100 * run?).checked_div(sweep?)?;
        (row.workload == "api" && row.answer == Answer::Kept).then(|| format!("{percent} % of the sweep"))
    }

    /// The table of guarantees. A short summary shows only the undecided rows that are not known, since the findings
    /// already explain the broken ones.
    fn guarantees(&self) -> Table {
        let mut rows = Vec::new();
        for row in &self.promises {
            let is_unexplained = row.answer == Answer::NotShown && !row.known;
            let cells = vec![row.workload.clone(), row.answer.words().to_owned(), self.evidence(row)];
            rows.push(TableRow {
                cells,
                is_routine: !is_unexplained,
                has_passed: row.answer == Answer::Kept,
            });
        }
        Table { columns: ["guarantee", "result", "evidence"].map(str::to_owned).into(), rows }
    }

    /// The evidence for a row's result, in a line. For a guarantee that was kept under faults, it adds what those caused, such as
    /// failovers.
    pub(super) fn grounds(&self, row: &Asked) -> String {
        match self.provoked.get(&row.workload).filter(|_| row.answer == Answer::Kept) {
            Some(provoked) => format!("{}; {provoked}", row.grounds()),
            None => row.grounds(),
        }
    }

    fn evidence(&self, row: &Asked) -> String {
        if matches!(row.answer, Answer::Kept | Answer::Broken) {
            let share = self.share_kept(row).map(|share| format!("; {share}"));
            return format!("{}: {}{}", row.promise, self.grounds(row), share.unwrap_or_default());
        }
        // An unreachable server gives every row the same long reason.
        let first = self.promises.iter().find(|other| other.grounds() == row.grounds());
        match first.filter(|first| first.workload != row.workload && !row.reasons.is_empty()) {
            Some(first) => format!("the same as {}", first.workload),
            None => clip(&row.grounds(), REASON_CHARS_MAX),
        }
    }

    /// One diagnostic for each finding of each cause, with its count and baseline status, but without its evidence.
    fn counts(&self) -> Vec<Diagnostic> {
        let mut all = Vec::new();
        for group in &self.causes {
            all.extend(group.findings.iter().map(|finding| group.marked(finding, finding.sentence())));
        }
        all
    }

    /// The example diagnostics of all causes. Those that fail the audit come first.
    fn diagnostics(&self, runs: &SuiteRuns) -> Vec<Diagnostic> {
        let mut all = Vec::new();
        for group in &self.causes {
            let mut examples = group.examples(runs);
            for example in &mut examples {
                example.notes.push(format!("cause: {}; breaks {}", group.summary, group.broken()));
            }
            all.extend(examples);
        }

        let (accepted, failing): (Vec<_>, Vec<_>) = all.into_iter().partition(Diagnostic::is_accepted);
        [failing, accepted].concat()
    }

    /// What the workload `api` covered, in one line, or `None` if that was not recorded. If `cases` is absent, the
    /// features are counted instead.
    pub(super) fn exercised(&self) -> Option<String> {
        if let [Some(run), Some(sweep), Some(random)] =
            ["run", "sweep", "random"].map(|name| self.cases.get(name).copied())
        {
            return Some(format!(
                "api ran {} of the sweep's {}, and {}",
                count(run),
                counted(sweep, "case"),
                counted(random, "random case")
            ));
        }

        let missed =
            self.features.iter().filter(|(_, requests)| **requests == 0).map(|(name, _)| name.as_str());
        let (missed, all): (Vec<_>, _) = (missed.collect(), self.features.len());
        let except = if missed.is_empty() { String::new() } else { format!("; not {}", missed.join(", ")) };
        (all > 0).then(|| format!("api exercised {} of {all} features{except}", all - missed.len()))
    }

    /// Notes that list the guarantees that did not run, or that cannot fail the audit.
    pub(super) fn omissions(&self) -> Vec<String> {
        let (unasked, asked): (Vec<_>, Vec<_>) = self
            .skipped
            .iter()
            .filter(|name| !self.not_reached.contains(name))
            .cloned()
            .partition(|name| self.left_out.contains_key(name));

        let mut lines = Vec::new();
        for (label, names) in [
            ("not in --expect-file, so reported without failing the audit", self.unlisted.join(", ")),
            ("left out by --only or --skip", abridged(&asked)),
            ("not decided, because --fail-fast ended the audit", abridged(&self.not_reached)),
            ("optional, and not run", unasked.join(", ")),
        ] {
            lines.extend((!names.is_empty()).then(|| format!("{label}: {names}")));
        }
        lines
    }
}

impl CauseGroup {
    pub(super) fn broken(&self) -> String {
        if self.breaks.is_empty() { "no listed guarantee".to_owned() } else { self.breaks.join(", ") }
    }

    /// The diagnostics that illustrate this cause: one for each kind of `api` request with a wrong result. The clearest finding
    /// is added if there is none, or if the cause is new and none of those is.
    pub(super) fn examples(&self, runs: &SuiteRuns) -> Vec<Diagnostic> {
        let requests =
            self.findings.iter().filter(|finding| !finding.features.is_empty() && !finding.side_effect);
        let mut chosen: Vec<&FindingCount> = requests.collect();
        // A new cause must show a new finding, even if that is only a side effect of known requests. New findings sort
        // first.
        let lacks_new = !self.known && chosen.iter().all(|finding| !finding.fails());
        if chosen.is_empty() || lacks_new {
            chosen.extend(self.findings.first());
        }
        chosen.into_iter().map(|finding| self.marked(finding, finding.diagnostic(runs))).collect()
    }

    /// Returns `diagnostic` with the baseline status and count of `finding`, because the run that stored it may not have had the
    /// baseline. It also clears `is_symptom`.
    fn marked(&self, finding: &FindingCount, diagnostic: Diagnostic) -> Diagnostic {
        // `status` may be absent although the cause is known.
        let baseline = finding.status.or(self.known.then_some(BaselineStatus::Known));
        // An audit groups findings by their causes, and not by the incidents of one run.
        Diagnostic {
            standing: Standing::of(baseline, false),
            count: finding.count,
            is_symptom: false,
            ..diagnostic
        }
    }
}

impl FindingCount {
    fn fails(&self) -> bool {
        self.status.is_none_or(|status| status == BaselineStatus::New)
    }

    /// The diagnostic that the workload's run stored for this example, or outside `api` for any example of the anomaly. Otherwise
    /// one with only the recorded explanation. Outside `api`, a note names the workload.
    fn diagnostic(&self, runs: &SuiteRuns) -> Diagnostic {
        let alike: Vec<_> =
            runs.of_workload(&self.workload).filter(|stored| stored.kind == self.anomaly).collect();
        let same = alike.iter().find(|stored| stored.explanation == self.example);
        // Fall back on another example of the anomaly, except in `api`, where other request features mean another
        // defect.
        let stored = same.or(alike.first().filter(|_| self.features.is_empty()));

        let mut diagnostic = stored.map_or_else(|| self.sentence(), |stored| (*stored).clone());
        if self.features.is_empty() {
            diagnostic.notes.push(format!("in the workload {}", self.workload));
        }
        diagnostic
    }

    fn sentence(&self) -> Diagnostic {
        let title = match self.features.as_slice() {
            [] => meaning::title(&self.anomaly).to_owned(),
            features => features.join(", "),
        };
        Diagnostic {
            kind: self.anomaly.clone(),
            subject: self.anomaly.clone(),
            title,
            explanation: self.example.clone(),
            ..Diagnostic::default()
        }
    }
}
