//! Explains why a command that passes by itself may fail under growler, without any deviation.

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
