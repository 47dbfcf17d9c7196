//! Advice on connecting a command: why it may fail under growler without any deviation, and how to name its tests.

/// Parts of error messages, and the advice for any of them.
const ADVICE: [(&[&str], &str); 2] = [
    (
        &["Table already exists", "ResourceInUseException"],
        "the output mentions a table that already exists. All tests and workers of a run share one store. If the tests use \
         moto's `mock_aws`, their requests now bypass moto, which no longer drops their tables. Delete the tables after \
         each test, or give them random names; docs/guides/testing-an-application.md#suites-that-use-moto has a recipe",
    ),
    (
        &["ProfileNotFound", "failed to get shared config profile", "credentials using profile"],
        "the output mentions a missing AWS profile. Growler hides your profiles, to keep their credentials from the command: \
         select the profile with AWS_PROFILE, and not in the code",
    ),
];

/// The notes for a clean run that failed with this output.
pub(super) fn for_clean_run(output: &str) -> Vec<String> {
    let matching = ADVICE.iter().filter(|(symptoms, _)| symptoms.iter().any(|text| output.contains(text)));
    matching.map(|(_, advice)| (*advice).to_owned()).collect()
}

/// Test runners, and how each writes `report.xml`.
const JUNIT_OPTIONS: [(&str, &str); 4] = [
    ("pytest", "--junit-xml report.xml"),
    ("vitest", "--reporter junit --outputFile report.xml"),
    ("mocha", "--reporter xunit --reporter-options output=report.xml"),
    ("gotestsum", "--junitfile report.xml"),
];

/// The note for a command that ran without `--junit`.
pub(super) fn for_junit(command: &[String]) -> String {
    let known = JUNIT_OPTIONS.iter().find(|(runner, _)| command.iter().any(|word| word.contains(runner)));
    let how = match known {
        Some((runner, option)) => format!("give growler `--junit report.xml`, and {runner} `{option}`"),
        None => "let it write JUnit XML, and name that file with --junit".to_owned(),
    };
    format!(
        "the whole command counted as one test. If it is a suite, {how}: failures are then explained together, and flaky tests are set aside"
    )
}
