//! How a baseline is written to its file, and read from it.

use super::*;

#[test]
fn the_file_groups_cases_and_keeps_what_others_wrote() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("b.json");
    fs::write(&path, "\u{feff}{\"schema\": 1,\r\n\"workloads\": {}, \"zone\": 1}\r\n").unwrap();

    let stored = record(&cases("x/b/1 x/b/2=7 x/a/1 x/a/2=7"));
    BaselineFile::update(&path, |file| drop(file.workloads.insert("api".to_owned(), stored))).unwrap();

    let expected = r#"{
  "schema": 1,
  "workloads": {
    "api": {
      "failures": [
        {
          "name": "wrong-item",
          "result": "7",
          "step": 2,
          "cases": [
            "x/{a,b}/2"
          ]
        }
      ],
      "recorded": [
        "x/{a,b}/{1,2}"
      ],
      "revision": 3
    }
  },
  "zone": 1
}
"#;
    assert_eq!(fs::read_to_string(&path).unwrap(), expected.replace('\n', "\r\n"));
}

#[test]
fn concurrent_updates_lose_nothing_and_leave_no_other_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = &directory.path().join("b.json");
    std::thread::scope(|scope| {
        for name in 0..16 {
            scope.spawn(move || {
                BaselineFile::update(path, |file| _ = file.workloads.entry(name.to_string()).or_default())
            });
        }
    });

    assert_eq!(BaselineFile::read(path).unwrap().unwrap().workloads.len(), 16);
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
}

#[test]
fn a_file_that_cannot_be_read_is_not_overwritten() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let skipping = |pattern: &str| json!({"workloads": {"api": {"skip": [pattern]}}}).to_string();
    let half = ["{a,b}"; 18].join("/");
    for (text, why) in [
        (json!({"name": "a package"}).to_string(), "missing field `workloads`"),
        (json!({"schema": 2}).to_string(), "update growler"),
        ("{\n<<<<<<< HEAD".to_owned(), "line 2"),
        (skipping("a/{b,c"), "between its slashes"),
        (skipping(&["{a,b}"; 40].join("/")), "too many cases"),
        // Each of these is within the limit.
        (json!({"workloads": {"api": {"skip": [half], "recorded": [half]}}}).to_string(), "too many cases"),
    ] {
        fs::write(&file, &text).unwrap();
        let error = BaselineFile::update(file.path(), |_| ()).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
        assert_eq!(fs::read_to_string(&file).unwrap(), text);
    }
}

proptest! {
    #[test]
    fn patterns_name_exactly_their_cases(ids in prop::collection::vec("[ab](/[abc]){0,3}", 0..60)) {
        let stored = Record { recorded: BTreeSet::from_iter(ids), ..Record::default() };
        prop_assert_eq!(&serde_json::from_value::<Record>(json!(stored)).unwrap(), &stored);
    }
}
