//! Joins the page's ES modules into one inline script, so that building growler needs no Node.js.
//!
//! The modules share one scope. So an `import` takes one line and renames nothing, `export` only prefixes a
//! declaration, and no two modules declare the same name.

/// The source code of the page's modules. Each comes after those that it imports.
const MODULES: [&str; 19] = [
    include_str!("page/history.js"),
    include_str!("page/explorer/dom.js"),
    include_str!("page/explorer/format.js"),
    include_str!("page/explorer/range.js"),
    include_str!("page/explorer/address.js"),
    include_str!("page/explorer/navigation.js"),
    include_str!("page/explorer/findings.js"),
    include_str!("page/explorer/tracks.js"),
    include_str!("page/explorer/charts.js"),
    include_str!("page/explorer/proof.js"),
    include_str!("page/explorer/layout.js"),
    include_str!("page/explorer/lanes.js"),
    include_str!("page/explorer/matches.js"),
    include_str!("page/explorer/detail.js"),
    include_str!("page/explorer/filters.js"),
    include_str!("page/explorer/gestures.js"),
    include_str!("page/explorer/explorer.js"),
    include_str!("page/explorer/controls.js"),
    include_str!("page/explorer/main.js"),
];

pub(super) fn bundle() -> String {
    let lines = MODULES.iter().flat_map(|module| module.lines()).filter(|line| !line.starts_with("import "));
    let lines: Vec<_> = lines.map(|line| line.strip_prefix("export ").unwrap_or(line)).collect();
    // In a strict block, a function that is declared twice is an error and does not replace the first.
    format!("\"use strict\";\n{{\n{}\n}}", lines.join("\n"))
}
