//! Holds the structure inside the crates: no two modules of a folder import each other, directly or through others.
//!
//! What the compiler does not ask for, a reader does: who follows an import must not come back to where he began. The
//! imports are read from the text, `super::…` and `crate::…` alike; tests may import what they like.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use petgraph::algo::tarjan_scc;
use petgraph::graphmap::DiGraphMap;

/// A module, by the names on the way to it from the crate's root.
type Module = Vec<String>;

const CRATES: [&str; 6] = ["checker", "workloads", "nemesis", "results", "store", "harness"];

/// The text of each module of a crate that has a file, except for its root and its tests.
fn sources(name: &str) -> BTreeMap<Module, String> {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name).join("src");
    let mut found = BTreeMap::new();
    let mut folders = vec![source.clone()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|end| end == "rs") {
                let module = module_of(path.strip_prefix(&source).unwrap());
                if !module.iter().any(|name| name == "tests") && !matches!(module[0].as_str(), "lib" | "main")
                {
                    found.insert(module, std::fs::read_to_string(&path).unwrap());
                }
            }
        }
    }
    found
}

/// The modules of a crate, and the paths that each of them names.
fn modules(name: &str) -> BTreeMap<Module, BTreeSet<Module>> {
    sources(name).iter().map(|(module, text)| (module.clone(), named(text, module))).collect()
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
    components(&graph)
}

/// The sets of modules that reach each other.
fn components(graph: &DiGraphMap<&[String], ()>) -> Vec<Vec<String>> {
    let circles = tarjan_scc(graph).into_iter().filter(|circle| circle.len() > 1);
    let names = |circle: Vec<&[String]>| {
        let mut names: Vec<_> = circle.iter().map(|module| module.join("/")).collect();
        names.sort();
        names
    };
    circles.map(names).collect()
}

#[test]
fn no_modules_import_each_other_in_a_circle() {
    let mut found = Vec::new();
    for room in CRATES {
        let modules = modules(room);
        assert!(modules.len() > 10 && modules.values().any(|named| !named.is_empty()), "{room} was not read");
        found.extend(circles(&modules).into_iter().map(|circle| format!("{room}: {}", circle.join(" ↔ "))));
    }
    assert!(found.is_empty(), "move what both need to a place of its own:\n{}", found.join("\n"));
}

/// The paths that a file uses, and those that it only passes on.
struct Imports {
    used: BTreeSet<Module>,
    exported: BTreeSet<Module>,
}

impl Imports {
    fn of(text: &str, module: &Module) -> Self {
        let mut code = String::new();
        let mut exported = BTreeSet::new();
        let text = text.replace("\npub(crate) use ", "\npub use ").replace("\npub(super) use ", "\npub use ");
        let mut rest = text.as_str();
        while let Some((before, after)) = rest.split_once("\npub use ") {
            let (tree, after) = after.split_once(';').unwrap();
            code.push_str(before);
            match tree.strip_prefix("crate::") {
                Some(tree) => follow(tree, Module::new(), &mut exported),
                None => follow(tree, module.clone(), &mut exported),
            }
            rest = after;
        }
        code.push_str(rest);

        Self { used: named(&code, module), exported }
    }
}

/// The last file on a path.
fn file_of<'a>(files: &'a BTreeMap<Module, Imports>, path: &[String]) -> Option<&'a Module> {
    (1..=path.len()).rev().find_map(|length| files.get_key_value(&path[..length])).map(|(file, _)| file)
}

/// The file that defines what a path names, behind any re-exports.
fn defining_file<'a>(files: &'a BTreeMap<Module, Imports>, path: &[String]) -> Option<&'a Module> {
    let file = file_of(files, path)?;
    let Some((name, rest)) = path[file.len()..].split_first() else { return Some(file) };

    match files[file].exported.iter().find(|origin| origin.last() == Some(name)) {
        // A path that leads to no other file is in another crate.
        Some(origin) if file_of(files, origin) != Some(file) => {
            defining_file(files, &[origin, rest].concat())
        }
        _ => Some(file),
    }
}

/// A file's own text, and that of each of its inline modules other than tests.
fn split_inline(module: &Module, text: &str) -> BTreeMap<Module, String> {
    let mut parts = BTreeMap::<Module, String>::new();
    let mut current = module.clone();
    for line in text.lines() {
        if let Some(name) = inline_module(line) {
            current.push(name.to_owned());
        }
        parts.entry(current.clone()).or_default().extend(["\n", line]);
        if line == "}" {
            current.truncate(module.len());
        }
    }
    parts.retain(|part, _| !part.iter().any(|name| name == "tests"));
    parts
}

/// The name of the module that a line opens at the top level of a file.
fn inline_module(line: &str) -> Option<&str> {
    let (visibility, name) = line.strip_suffix(" {")?.split_once("mod ")?;
    ["", "pub ", "pub(crate) ", "pub(super) "].contains(&visibility).then_some(name)
}

/// The cycles among single files. [`circles`] misses those through what a folder's own file
/// re-exports. That file may share its own items with the folder: its `self::` imports do not count.
fn file_cycles(sources: &BTreeMap<Module, String>) -> Vec<Vec<String>> {
    let mut files = BTreeMap::new();
    for (module, text) in sources.iter().flat_map(|(module, text)| split_inline(module, text)) {
        let imports = Imports::of(&text, &module);
        files.insert(module, imports);
    }

    let mut graph: DiGraphMap<&[String], ()> = DiGraphMap::new();
    for (file, imports) in &files {
        for imported in imports.used.iter().filter_map(|path| defining_file(&files, path)) {
            graph.add_edge(file, imported, ());
        }
    }
    components(&graph)
}

#[test]
fn no_files_import_each_other_in_a_cycle() {
    let mut found = Vec::new();
    for name in CRATES {
        found
            .extend(file_cycles(&sources(name)).iter().map(|cycle| format!("{name}: {}", cycle.join(" ↔ "))));
    }
    assert!(found.is_empty(), "move what both need to a file of its own:\n{}", found.join("\n"));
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
    let modules = modules("checker");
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

fn cycles_among(files: &[(&str, &str)]) -> Vec<Vec<String>> {
    file_cycles(&files.iter().map(|(path, text)| (module_of(Path::new(path)), (*text).to_owned())).collect())
}

#[test]
fn a_cycle_is_found_unless_a_name_is_only_passed_on() {
    let forms = ("forms/table", "use crate::table::Table;");
    assert_eq!(
        cycles_among(&[forms, ("table", "use crate::forms::table::Form;")]),
        [["forms/table", "table"]]
    );
    assert!(cycles_among(&[forms, ("table", "pub use crate::forms::table::Form;")]).is_empty());
}

#[test]
fn a_cycle_is_found_through_the_exports_of_a_folder() {
    let files = [
        ("fault", "pub(crate) use self::effects::Effects;\nmod kinds {\n    pub use super::kill::KIND;\n}"),
        ("fault/kill", "use super::Effects;"),
        ("fault/effects", "use super::kinds;"),
    ];
    assert_eq!(cycles_among(&files), [["fault/effects", "fault/kill", "fault/kinds"]]);
}

#[test]
fn histories_depend_on_no_model() {
    let modules = modules("checker");
    for (module, named) in modules.iter().filter(|(module, _)| module[0] == "history") {
        let found = named.iter().find(|path| !matches!(path[0].as_str(), "history" | "collections"));
        assert!(found.is_none(), "{module:?} imports {found:?}");
    }
}
