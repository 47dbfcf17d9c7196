"""Judges the runs of each bug, and formats the results as Markdown tables."""
import statistics
from collections import Counter
from dataclasses import dataclass, field

from bugs import Bug
from releases import Release, Unavailable
from trials import Outcome

Result = Outcome | Unavailable

BUG_COLUMNS = ["bug", "reference", "release", "found", "time to finding", "anomalies", "other runs", "fixed release"]


def shows(bug: Bug, result: Result) -> bool:
    if isinstance(result, Unavailable) or result.verdict != "violation":
        return False
    if bug.trigger and bug.trigger not in result.faults:
        return False
    if result.anomalies.isdisjoint(bug.symptoms):
        return False
    return not bug.error or result.has_error(bug.error)


def describe(result: Result) -> str:
    return f"not installed: {result}" if isinstance(result, Unavailable) else str(result)


@dataclass
class Row:
    number: int
    bug: Bug
    results: list[Result] = field(default_factory=list)
    fix_result: Result | None = None

    def findings(self) -> list[Outcome]:
        return [result for result in self.results if isinstance(result, Outcome) and shows(self.bug, result)]

    def cells(self) -> list[str]:
        findings = self.findings()
        runs = sum(isinstance(result, Outcome) for result in self.results)
        found = f"{len(findings)} of {runs}" if runs else "not run"
        anomalies = sorted({name for finding in findings for name in finding.anomalies})
        return [
            str(self.number),
            self.bug.reference,
            self.bug.release.name,
            found,
            median_time(findings),
            ", ".join(anomalies),
            self.other_runs(),
            self.fix_cell(),
        ]

    def other_runs(self) -> str:
        counts = Counter(self.describe_miss(result) for result in self.results if not shows(self.bug, result))
        return "; ".join(text if count == 1 else f"{count} × {text}" for text, count in counts.items())

    def describe_miss(self, result: Result) -> str:
        is_violation = isinstance(result, Outcome) and result.verdict == "violation"
        return f"other {result}" if is_violation else describe(result)

    def fix_cell(self) -> str:
        if self.bug.fix is None:
            return "none"
        if self.fix_result is None:
            return f"{self.bug.fix.version}: not run"
        if shows(self.bug, self.fix_result):
            return f"{self.bug.fix.version}: SAME SYMPTOM, {self.fix_result}"
        return f"{self.bug.fix.version}: {self.describe_miss(self.fix_result)}"


def median_time(findings: list[Outcome]) -> str:
    if not findings:
        return ""
    median = statistics.median(finding.seconds for finding in findings)
    is_exact = all(finding.stopped_early for finding in findings)
    return f"{median:.0f} s" if is_exact else f"≤ {median:.0f} s"


def markdown(header: list[str], rows: list[list[str]]) -> str:
    lines = [header, ["---"] * len(header), *rows]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def bug_table(rows: list[Row]) -> str:
    table = markdown(BUG_COLUMNS, [row.cells() for row in rows])
    found = [row for row in rows if 2 * len(row.findings()) > len(row.results) and not row.bug.is_ambiguous]
    total = f"Found {len(found)} of {len(rows)} bugs in most seeds. Times are medians; ≤ marks a check at the end of a run."
    caveats = [f"Bug {row.number}: {row.bug.caveat}." for row in rows if row.findings() and row.bug.caveat]
    return "\n".join([table, "", total, *caveats])


def newest_table(runs: list[tuple[Release, int, Result]]) -> str:
    rows = [[release.name, str(seed), describe(result)] for release, seed, result in runs]
    return markdown(["release", "seed", "result"], rows)
