//! A loss whose reads may only lag is no violation where stale reads are allowed, and hides no loss that is.

use super::*;

#[test]
fn only_a_proven_loss_fails_junit_also_in_a_shortened_list() {
    let loss = |op: u64, is_proven: bool| {
        let mut loss = finding("linearizable", "lost-write", op);
        loss.also_fits.extend((!is_proven).then(|| "stale-read".to_owned()));
        loss
    };
    let mut test = TestFile::default();
    test.options.insert("allow".to_owned(), json!(["stale-read"]));

    for (unproven, proven, verdict) in
        [(1, 0, Unknown), (1, 1, Violation), (1_500, 0, Unknown), (1_500, 1, Violation)]
    {
        let findings = (0..unproven + proven).map(|op| loss(op, op >= unproven)).collect();
        let mut input = run_with("linearizable", findings, None);
        input.expectations.allow = vec!["stale-read".to_owned()];

        let results = input.results();
        assert_eq!(results.verdict, verdict, "{unproven} and {proven}");

        let xml = junit::render(&results, &test).unwrap();
        let outcome = (xml.contains("<failure"), xml.contains("<error"));
        assert_eq!(outcome, (verdict == Violation, verdict == Unknown), "{unproven} and {proven}");
    }
}
