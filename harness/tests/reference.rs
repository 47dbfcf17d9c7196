//! Generates the manual's tables of options, workloads, faults, models, anomalies and settings, and fails if one is stale.
//!
//! A page asks for a table with the lines `<!-- generated: NAME -->` and `<!-- end generated -->`. The text around
//! them is written by hand. `WRITE_REFERENCE=1` rewrites the text between them.

mod catalogues;
mod glossary;
mod markdown;
mod options;

use std::path::{Path, PathBuf};

const START: &str = "<!-- generated: ";
const END: &str = "<!-- end generated -->";

/// The tables that some page must have. The others are excerpts.
const REQUIRED: [&str; 13] = [
    "options",
    "workloads",
    "faults",
    "plans",
    "scenarios",
    "disk-scenarios",
    "data-models",
    "consistency-models",
    "default-models",
    "session-guarantees",
    "anomalies",
    "settings leader",
    "settings quorum",
];

fn generate(name: &str) -> String {
    match name.split(' ').collect::<Vec<_>>()[..] {
        ["options"] => options::commands(),
        ["workloads"] => catalogues::workloads(),
        ["faults"] => catalogues::faults(),
        ["plans"] => catalogues::plans(),
        ["scenarios"] => catalogues::scenarios(),
        ["replica-scenarios"] => catalogues::replica_scenarios(),
        ["state-scenarios"] => catalogues::state_scenarios(),
        ["lag-scenarios"] => catalogues::lag_scenarios(),
        ["disk-error-scenarios"] => catalogues::disk_error_scenarios(),
        ["disk-scenarios"] => catalogues::disk_scenarios(),
        ["data-models"] => catalogues::data_models(),
        ["consistency-models"] => catalogues::consistency_models(),
        ["default-models"] => catalogues::default_models(),
        ["session-guarantees"] => catalogues::session_guarantees(),
        ["anomalies"] => catalogues::anomalies(),
        ["anomalies", parent] => catalogues::cases_of(parent),
        ["settings", mode] => catalogues::settings(mode),
        _ => panic!("no generated table is called `{name}`"),
    }
}

/// The page with all its generated tables up to date.
fn regenerate(page: &str) -> String {
    let mut parts = page.split(START);
    let mut current = parts.next().unwrap().to_owned();

    for part in parts {
        let (name, rest) = part.split_once(" -->").unwrap();
        let (_, after) = rest.split_once(END).unwrap_or_else(|| panic!("`{name}` lacks its {END}"));
        current.extend([START, name, " -->\n\n", &generate(name), "\n\n", END, after]);
    }

    current
}

fn pages(path: &Path) -> Vec<(PathBuf, String)> {
    if path.is_dir() {
        path.read_dir().unwrap().flat_map(|entry| pages(&entry.unwrap().path())).collect()
    } else if path.extension().is_some_and(|extension| extension == "md") {
        vec![(path.to_owned(), std::fs::read_to_string(path).unwrap())]
    } else {
        Vec::new()
    }
}

#[test]
fn generated_tables_are_current() {
    let pages = pages(&Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("docs"));
    for name in REQUIRED {
        let marker = format!("{START}{name} -->");
        assert!(pages.iter().any(|(_, text)| text.contains(&marker)), "no page has {marker}");
    }

    let mut stale = Vec::new();
    for (path, text) in pages {
        let current = regenerate(&text);
        if current == text {
            continue;
        }

        if std::env::var_os("WRITE_REFERENCE").is_some() {
            std::fs::write(path, current).unwrap();
        } else {
            stale.push(path);
        }
    }

    assert!(
        stale.is_empty(),
        "these pages differ from the descriptors: {stale:#?}\n\
         Run WRITE_REFERENCE=1 cargo test --test harness reference::"
    );
}

#[test]
fn only_the_text_between_the_markers_is_replaced() {
    let page = regenerate(&format!("before\n{START}faults -->\noutdated\n{END}\nafter\n"));

    assert!(page.starts_with("before\n") && page.ends_with("\nafter\n"), "{page}");
    assert!(page.contains("| `kill` |") && !page.contains("outdated"), "{page}");
    assert_eq!(regenerate(&page), page);
}
