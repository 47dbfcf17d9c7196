//! Holds the structure inside the crates: no two modules of a folder import each other, directly or through others.
//!
//! What the compiler does not ask for, a reader does: who follows an import must not come back to where he began. The
//! imports are read from the text, `super::…` and `crate::…` alike; tests may import what they like.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use petgraph::algo::tarjan_scc;
use petgraph::graphmap::DiGraphMap;

/// A module, by the names on the way to it from the crate's root.
type Module = Vec<String>;

/// The modules of a crate, and the paths that each of them names.
fn modules(source: &Path) -> BTreeMap<Module, BTreeSet<Module>> {
    let mut found = BTreeMap::new();
    let mut folders = vec![source.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|end| end == "rs") {
                let module = module_of(path.strip_prefix(source).unwrap());
                // `compat` is re-exported at old paths by the very modules that it wraps.
                if !module.iter().any(|name| name == "tests")
                    && !matches!(module[0].as_str(), "lib" | "main" | "compat" | "deprecated")
                {
                    let named = named(&std::fs::read_to_string(&path).unwrap(), &module);
                    found.insert(module, named);
                }
            }
        }
    }
    found
}

fn module_of(file: &Path) -> Module {
    file.with_extension("").iter().map(|part| part.to_string_lossy().into_owned()).collect()
}

/// All paths that the text of a module names, from the crate's root.
fn named(text: &str, module: &Module) -> BTreeSet<Module> {
    let code = text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
    let code: String = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let mut found = BTreeSet::new();
    for (start, base) in [("crate::", 0), ("super::", module.len() - 1)] {
        for (at, _) in code.match_indices(start) {
            let before = code[..at].chars().next_back().unwrap_or(' ');
            if !before.is_alphanumeric() && before != ':' && before != '$' {
                follow(&code[at + start.len()..], module[..base].to_vec(), &mut found);
            }
        }
    }
    found
}

/// Reads a path, or the tree of several, that begins here below `base`.
fn follow(text: &str, mut base: Module, found: &mut BTreeSet<Module>) {
    let text = text.trim_start();
    if let Some(tree) = text.strip_prefix('{') {
        let (mut depth, mut begin) = (0, 0);
        for (at, letter) in tree.char_indices() {
            match letter {
                '{' => depth += 1,
                '}' if depth > 0 => depth -= 1,
                ',' | '}' if depth == 0 => {
                    follow(&tree[begin..at], base.clone(), found);
                    begin = at + 1;
                    if letter == '}' {
                        return;
                    }
                }
                _ => {}
            }
        }
        return;
    }
    let end = text.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(text.len());
    match &text[..end] {
        "" => return,
        "self" => {}
        "super" => drop(base.pop()),
        name => base.push(name.to_owned()),
    }
    match text[end..].strip_prefix("::") {
        Some(rest) => follow(rest, base, found),
        None => drop(found.insert(base)),
    }
}

/// The circles among the modules of each folder.
fn circles(modules: &BTreeMap<Module, BTreeSet<Module>>) -> Vec<Vec<String>> {
    let mut graph: DiGraphMap<&[String], ()> = DiGraphMap::new();
    for (module, named) in modules {
        for path in named {
            // The nearest folder in which both are: who is in it imports whom?
            let shared = module.iter().zip(path).take_while(|(one, other)| one == other).count();
            let (Some(from), Some(to)) = (module.get(..=shared), path.get(..=shared)) else { continue };
            if modules.contains_key(to) || modules.keys().any(|module| module.starts_with(to)) {
                let to =
                    modules.keys().find_map(|module| module.get(..=shared).filter(|m| *m == to)).unwrap();
                graph.add_edge(from, to, ());
            }
        }
    }
    let circles = tarjan_scc(&graph).into_iter().filter(|circle| circle.len() > 1);
    let names = |circle: Vec<&[String]>| {
        let mut names: Vec<_> = circle.iter().map(|module| module.join("/")).collect();
        names.sort();
        names
    };
    circles.map(names).collect()
}

#[test]
fn no_modules_import_each_other_in_a_circle() {
    let root: PathBuf = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned();
    let mut found = Vec::new();
    for room in ["checker", "workloads", "nemesis", "results", "store", "harness"] {
        let modules = modules(&root.join(room).join("src"));
        assert!(modules.len() > 10 && modules.values().any(|named| !named.is_empty()), "{room} was not read");
        found.extend(circles(&modules).into_iter().map(|circle| format!("{room}: {}", circle.join(" ↔ "))));
    }
    assert!(found.is_empty(), "move what both need to a place of its own:\n{}", found.join("\n"));
}

/// What evidence is made of, and nothing that looks for it.
const PLAIN: [&str; 6] = ["anomaly", "collections", "evidence", "history", "specification", "verdict"];

/// The parts of those modules that only checks may use.
fn is_for_checks(path: &Module) -> bool {
    let is = |at: usize, name: &str| path.get(at).is_some_and(|part| part == name);
    is(1, "collector") || (is(0, "collections") && !is(1, "parallel"))
}

#[test]
fn what_judges_the_evidence_shares_no_code_with_what_finds_it() {
    let modules = modules(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../checker/src"));
    let (judges, others): (Vec<_>, Vec<_>) = modules.iter().partition(|(module, _)| module[0] == "evidence");
    assert!(judges.len() > 10 && others.len() > 10, "{} judge evidence", judges.len());
    for (module, named) in judges {
        let found = named.iter().find(|path| !PLAIN.contains(&path[0].as_str()) || is_for_checks(path));
        assert!(found.is_none(), "{module:?} imports {found:?}: a mistake there would be believed here");
    }
    // `evaluation` only passes findings from the checks to the verifiers.
    for (module, named) in others.into_iter().filter(|(module, _)| module[0] != "evaluation") {
        let found = named.iter().find(|path| path[0] == "evidence");
        assert!(found.is_none(), "{module:?} imports {found:?}, which is there to judge it");
    }
}

#[test]
fn a_circle_is_found_through_others_and_through_folders() {
    let module = |path: &str| path.split('/').map(str::to_owned).collect::<Module>();
    let text = "use super::{b::{C, D}, e};\n// use crate::f;\nfn g() { crate::h::i() }\n#[cfg(test)]\nmod tests { use super::j; }";
    let of = named(text, &module("x/a"));
    let expected: BTreeSet<_> = ["x/b/C", "x/b/D", "x/e", "h/i"].map(module).into();
    assert_eq!(of, expected);
    let modules = BTreeMap::from([
        (module("x/a"), of),
        (module("x/b"), [module("h/y/Z")].into()),
        (module("h/y"), [module("x/a")].into()),
        (module("x/e"), [module("x/b/C")].into()),
    ]);
    assert_eq!(circles(&modules), [["h", "x"]]);
}
