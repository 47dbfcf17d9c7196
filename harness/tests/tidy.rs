//! Checks the repository: which crates import which, what the checker and the store may touch, the length and header of each
//! file, that every test runs, and that links lead somewhere.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use cargo_metadata::{DependencyKind, MetadataCommand};

/// A file that is longer wants to be two rooms.
const LONGEST_FILE: usize = 500;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace is above the crate").to_owned()
}

fn sources() -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for room in
        ["checker", "clock", "plan", "workloads", "nemesis", "results", "store", "harness", "bench", "tools"]
    {
        collect(&root().join(room), "rs", &mut found);
    }
    assert!(found.len() > 50, "only {} source files found", found.len());
    found
}

/// The pages for people, in the whole tree.
fn pages() -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    collect(&root(), "md", &mut found);
    assert!(found.len() > 8, "only {} pages found", found.len());
    found
}

fn collect(folder: &Path, extension: &str, found: &mut Vec<(PathBuf, String)>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        // Output lands next to a manifest. Deeper down, `target` and `runs` are source modules.
        let is_output = |name: &str| ["target", "runs"].contains(&name) && folder.join("Cargo.toml").exists();
        let is_ours = |name: &str| !name.starts_with('.') && name != "node_modules" && !is_output(name);
        if path.is_dir() {
            if path.file_name().is_some_and(|name| is_ours(&name.to_string_lossy())) {
                collect(&path, extension, found);
            }
        } else if path.extension().is_some_and(|e| e == extension) {
            let text = std::fs::read_to_string(&path).unwrap();
            found.push((path.strip_prefix(root()).unwrap().to_owned(), text));
        }
    }
}

#[test]
fn crates_import_only_what_the_house_plan_allows() {
    let allowed: BTreeMap<&str, &[&str]> = BTreeMap::from([
        ("growler-checker", &[][..]),
        ("growler-clock", &[]),
        ("growler-plan", &[]),
        ("growler-nemesis", &["growler-clock", "growler-plan"]),
        ("growler-store", &[]),
        ("growler-workloads", &["growler-checker", "growler-clock"]),
        ("growler-results", &["growler-checker", "growler-plan"]),
        (
            "growler",
            &[
                "growler-checker",
                "growler-clock",
                "growler-plan",
                "growler-workloads",
                "growler-nemesis",
                "growler-results",
                "growler-store",
            ],
        ),
        ("growler-shared-features", &["growler-nemesis", "growler-results"]),
        ("growler-zoo", &["growler-workloads"]),
        ("growler-bench", &["growler", "growler-checker", "growler-results", "growler-workloads"]),
    ]);
    let metadata = MetadataCommand::new().manifest_path(root().join("Cargo.toml")).no_deps().exec().unwrap();
    let mut seen = BTreeSet::new();
    for package in &metadata.packages {
        let Some(allowed) = allowed.get(package.name.as_str()) else {
            panic!("the crate {} is not in the house plan: add it here and to ARCHITECTURE.md", package.name)
        };
        seen.insert(package.name.to_string());
        for dependency in package.dependencies.iter().filter(|d| d.name.starts_with("growler")) {
            let is_test_tool = dependency.kind == DependencyKind::Development
                && matches!(
                    (package.name.as_str(), dependency.name.as_str()),
                    (_, "growler-zoo") | ("growler-store", "growler-checker")
                );
            assert!(
                is_test_tool || allowed.contains(&dependency.name.as_str()),
                "{} must not import {}",
                package.name,
                dependency.name
            );
        }
    }
    assert_eq!(seen.len(), allowed.len(), "crates of the house plan are missing: only {seen:?} are there");
}

#[test]
fn the_map_names_only_files_that_exist() {
    let map = std::fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let sources = sources();
    let words = map.split(|c: char| !c.is_ascii_alphanumeric() && !"_./".contains(c));
    for file in words.filter(|word| word.ends_with(".rs")) {
        assert!(sources.iter().any(|(path, _)| path.ends_with(file)), "ARCHITECTURE.md names {file}");
    }
}

#[test]
fn modules_named_like_output_directories_are_checked() {
    let sources = sources();
    for module in ["harness/src/target", "harness/tests/runs"] {
        assert!(sources.iter().any(|(path, _)| path.starts_with(module)), "{module} is skipped");
    }
}

#[test]
fn the_checker_stays_pure() {
    for (path, text) in sources().iter().filter(|(p, _)| p.starts_with("checker/src")) {
        for forbidden in
            ["std::fs", "std::net", "std::io::", "SystemTime", "Instant::now", "tokio", "async fn"]
        {
            assert!(!text.contains(forbidden), "{} uses {forbidden}: the checker is pure", path.display());
        }
    }
}

#[test]
fn the_store_asks_its_world_and_nobody_else() {
    let past_the_world = [
        "tokio::spawn",
        "spawn_blocking",
        "JoinSet",
        "thread::",
        "tokio::time",
        "TokioTimer",
        "Instant::now",
        "SystemTime",
        "std::fs",
        "tokio::fs",
        "TcpListener",
        "TcpStream",
        "UdpSocket",
        "rand::random",
        "rand::rng",
    ];
    // What else stands outside, and why.
    let exceptions = BTreeSet::from([
        // The edge of the process: it reads how much memory that has.
        ("node/host.rs", "std::fs"),
        // The operator's file, read before there is a node.
        ("peer/secret.rs", "std::fs"),
        // openraft wants a handle for each task that it begins.
        ("leader/runtime.rs", "tokio::spawn"),
        // A secret, and what proves that somebody knows it, must not follow from a seed.
        ("peer/handshake.rs", "rand::random"),
        ("peer/secret.rs", "rand::random"),
    ]);
    let mut found = BTreeSet::new();
    let store = sources()
        .into_iter()
        .filter_map(|(path, text)| Some((path.strip_prefix("store/src").ok()?.to_str()?.to_owned(), text)));
    let store: Vec<_> = store.filter(|(path, _)| !path.starts_with("world")).collect();
    for (path, text) in &store {
        // It has no randomness but its seed.
        let text = text.replace("rand::rngs::ChaCha8Rng", "");
        let code = text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
        let code: Vec<_> = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
        let used = past_the_world.iter().filter(|name| code.iter().any(|line| line.contains(**name)));
        found.extend(used.map(|name| (path.as_str(), *name)));
    }
    assert_eq!(found, exceptions, "ask the `World` that the node was given, or say here why not");
}

#[test]
fn files_are_short_enough_to_be_read() {
    let long: Vec<_> = sources()
        .into_iter()
        .map(|(path, text)| (path, text.lines().count()))
        .filter(|(_, lines)| *lines > LONGEST_FILE)
        .collect();
    assert!(long.is_empty(), "files over {LONGEST_FILE} lines, make two rooms of each: {long:?}");
}

/// With `autotests = false`, cargo silently ignores a test file that nothing declares.
#[test]
fn every_test_file_is_declared() {
    let metadata = MetadataCommand::new().manifest_path(root().join("Cargo.toml")).no_deps().exec().unwrap();
    let targets = metadata.packages.iter().flat_map(|package| &package.targets);
    let targets: BTreeSet<&Path> = targets.map(|target| target.src_path.as_std_path()).collect();
    let sources: BTreeMap<PathBuf, String> = sources().into_iter().collect();
    let is_declared = |path: &Path| {
        let module = if path.ends_with("mod.rs") { path.with_file_name("") } else { path.with_extension("") };
        let declaration = format!("mod {};", module.file_name().unwrap().to_string_lossy());
        let folder = module.parent().unwrap();
        let mut parents = vec![folder.join("mod.rs"), folder.with_extension("rs")];
        let roots = targets.iter().filter_map(|target| target.strip_prefix(root()).ok());
        parents.extend(roots.filter(|target| target.parent() == Some(folder)).map(Path::to_owned));
        let mut lines = parents.iter().filter_map(|parent| sources.get(parent)).flat_map(|text| text.lines());
        lines.any(|line| !line.trim_start().starts_with("//") && line.ends_with(&declaration))
    };
    // The SDK tests are projects of their own.
    let undeclared: Vec<_> = sources
        .keys()
        .filter(|path| path.iter().nth(1).is_some_and(|part| part == "tests"))
        .filter(|path| !path.starts_with("store/tests/sdks"))
        .filter(|path| !targets.contains(root().join(path).as_path()) && !is_declared(path))
        .collect();
    assert!(undeclared.is_empty(), "these files need a `mod` line, or they never run: {undeclared:?}");
}

/// `.ci/long` runs only the main test binary of some crates, so a long test elsewhere would never run.
#[test]
fn every_long_test_is_run() {
    let script = std::fs::read_to_string(root().join(".ci/long")).unwrap();
    let metadata = MetadataCommand::new().manifest_path(root().join("Cargo.toml")).no_deps().exec().unwrap();
    let targets = Vec::from_iter(metadata.packages.iter().flat_map(|package| &package.targets));

    for (path, _) in sources().iter().filter(|(_, text)| text.contains("#[ignore = \"long\"]")) {
        let directory = path.iter().next().unwrap().to_str().unwrap();
        let is_in_script = script.contains(&format!("    {directory}) "));
        let is_integration_test = path.starts_with(Path::new(directory).join("tests"));
        let is_own_binary = targets.iter().any(|target| target.src_path.ends_with(path));
        assert!(is_in_script && is_integration_test && !is_own_binary, ".ci/long misses {}", path.display());
    }
}

#[test]
fn every_module_says_what_it_is_for() {
    let silent: Vec<_> = sources()
        .into_iter()
        .filter(|(_, text)| !text.trim_start().starts_with("//!"))
        .map(|(path, _)| path)
        .collect();
    assert!(silent.is_empty(), "these files do not open with `//!`: {silent:?}");
}

/// The names by which a page's headings are linked to: small letters, `-` for each space, and nothing else but letters,
/// digits, `-` and `_`.
fn anchors(page: &str) -> BTreeSet<String> {
    let letter = |c: char| match c {
        ' ' => Some('-'),
        c if c.is_alphanumeric() || "-_".contains(c) => Some(c),
        _ => None,
    };
    let headings = page.lines().filter(|line| line.starts_with('#'));
    headings
        .map(|line| line.trim_start_matches('#').trim().to_lowercase().chars().filter_map(letter).collect())
        .collect()
}

/// Why a link from a page or a comment in this folder leads nowhere.
fn is_broken(folder: &Path, link: &str) -> Option<String> {
    let (path, anchor) = link.split_once('#').map_or((link, None), |(path, anchor)| (path, Some(anchor)));
    let target = folder.join(path);
    if !target.exists() {
        return Some(format!("{link}: there is no such file"));
    }
    let text = std::fs::read_to_string(&target).ok()?;
    let anchor = anchor.filter(|anchor| path.ends_with(".md") && !anchors(&text).contains(*anchor))?;
    Some(format!("{link}: the page has no heading `{anchor}`"))
}

#[test]
fn links_between_pages_lead_somewhere() {
    for (path, text) in pages() {
        let folder = root().join(path.parent().unwrap());
        let links = text.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(link, _)| link);
        for link in links.filter(|link| !link.contains("://")) {
            let own = path.file_name().unwrap().to_string_lossy();
            let link = if link.starts_with('#') { format!("{own}{link}") } else { link.to_owned() };
            assert_eq!(is_broken(&folder, &link), None, "{}", path.display());
        }
    }
}

#[test]
fn comments_point_to_pages_and_sections_that_are_there() {
    let in_link = |c: char| c.is_ascii_alphanumeric() || "-_./#".contains(c);
    for (path, text) in sources().iter().chain(&pages()).filter(|(path, _)| !path.ends_with("tidy.rs")) {
        for (at, _) in text.match_indices("docs/").filter(|(at, _)| !text[..*at].ends_with(in_link)) {
            let link = text[at..].split(|c| !in_link(c)).next().unwrap().trim_end_matches('.');
            if link.contains(".md") {
                assert_eq!(is_broken(&root(), link), None, "{}", path.display());
            }
        }
    }
}
