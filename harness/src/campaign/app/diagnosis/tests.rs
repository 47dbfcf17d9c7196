//! The failures that are found in the output of several runtimes.

use super::*;

/// Each failure as `TEST | MESSAGE | FRAMES`.
fn failures(clean: &str, failed: &str) -> Vec<String> {
    let mut diagnosis = Diagnosis::default();
    let mut result = CommandResult::default();
    for (exit_code, output) in [(0, clean), (1, failed)] {
        result.exit_code = Some(exit_code);
        diagnosis.explain(&mut result, output, &TestReport::default(), &Secrets::default());
    }
    result.failures.into_iter().map(one_line).collect()
}

fn one_line(failure: AppFailure) -> String {
    [failure.test.unwrap_or_default(), failure.message.join("; "), failure.frames.join("; ")].join(" | ")
}

#[test]
fn frames_are_recognized_in_common_formats() {
    for (line, expected) in [
        (r#"  File "my shop/café.py", line 12, in add"#, "my shop/café.py:12 in add"),
        ("tests/test_a.py:3: in test_a", "tests/test_a.py:3 in test_a"),
        ("  location: 'shop.mjs:2:1'", "shop.mjs:2"),
        ("shop.py:7: AssertionError", "shop.py:7"),
        ("    at async Shop.add (my src/shop.test.ts:4:11)", "my src/shop.test.ts:4 in Shop.add"),
        ("    at shop.mjs:4:11", "shop.mjs:4"),
        ("    at app//com.a.Shop.add(Shop.java:31)", "Shop.java:31 in com.a.Shop.add"),
        ("    shop_test.go:18: got 2 (want 1)", "shop_test.go:18"),
        ("thread 'adds' (7) panicked at src/lib.rs:9:5:", "src/lib.rs:9"),
        ("     # ./spec/shop_spec.rb:5:in `add'", "./spec/shop_spec.rb:5 in add"),
        ("   at Shop.Add(String id) in /a/Shop.cs:line 40", "/a/Shop.cs:40 in Shop.Add"),
        ("#0 /a/Shop.php(22): add()", "/a/Shop.php:22"),
    ] {
        assert_eq!(Frame::parse(line).unwrap().to_string(), expected);
    }
    for line in ["http://example.com:443", "127.0.0.1:80", "a.py::test_a", "a.py:99999999999", "é.é.", ".py"]
    {
        assert!(Frame::parse(line).is_none(), "{line}");
    }
}

#[test]
fn only_a_whole_directory_is_removed_from_a_path() {
    assert_eq!(without_directory("at f (/app/app/a.js:1)", "/app/"), "at f (app/a.js:1)");
    assert_eq!(without_directory("at f (/lib/app/a.js:1)", "/app/"), "at f (/lib/app/a.js:1)");
}

#[test]
fn a_traceback_is_found_among_lines_that_the_clean_run_has_too() {
    let traceback = r#"Traceback (most recent call last):
  File "main.py", line 9, in <module>
    add()
  File "shop.py", line 2, in add
  File "/v/site-packages/botocore/client.py", line 600, in _api_call
shop.Taken: ada
"#;
    let failed = format!("{traceback}{}", "12:07 log.py:5: closed 9f3a\n".repeat(200));
    let found = failures("12:01 log.py:5: closed 77b1", &failed);
    assert_eq!(found, [" | shop.Taken: ada | shop.py:2 in add; main.py:9 in <module>"]);
}

#[test]
fn each_failed_test_of_pytest_has_its_own_stack() {
    let output = "___ test_a ___\n>   add()\nt.py:4: \n_ _ _ _\nE   KeyError: 1\nshop.py:2: KeyError\n\
        --- Captured log call ---\nWARNING root:log.py:8 retry\n___ test_b[1] ___\nE   assert 2 == 1\nt.py:9: AssertionError\n\
        === warnings summary ===\nold.py:1: DeprecationWarning";
    let expected = ["test_a | KeyError: 1 | shop.py:2; t.py:4", "test_b[1] | assert 2 == 1 | t.py:9"];
    assert_eq!(failures("", output), expected);
}

#[test]
fn a_failure_that_jest_repeats_is_reported_once() {
    let output = "  \x1b[1m● shop › adds\x1b[0m\n\n    Expected: 1\n    Received: 2\n\n    > 4 | expect(n)\n\
        at toBe (a.test.js:4:3)\n at run (node_modules/jest/run.js:1:1)\n";
    assert_eq!(
        failures("", &output.repeat(2)),
        ["shop › adds | Expected: 1; Received: 2 | a.test.js:4 in toBe"]
    );
}

#[test]
fn a_message_without_a_stack_is_what_the_clean_run_did_not_print() {
    assert_eq!(
        failures("start\ndone in 1s", "start\nan order is lost\ndone in 2s"),
        [" | an order is lost | "]
    );
    assert!(failures("start", "start").is_empty());
}
