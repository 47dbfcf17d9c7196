//! The reference of commands and options, from the definitions behind `--help`.

use clap::{Arg, Command};

use super::markdown::{code, prose, table};

/// Each command that takes many options of another, and that other. Its section names those, and does not repeat them.
const BUILT_ON: [(&str, &str); 6] = [
    ("growler audit", "growler test"),
    ("growler watch", "growler test"),
    ("growler shrink", "growler replay"),
    ("growler store add", "growler store remove"),
    ("growler store map", "growler store remove"),
    ("growler store split", "growler store remove"),
];

pub(super) fn commands() -> String {
    let mut root = growler::command();
    root.build();

    let commands = descendants(&root);
    let links: Vec<_> = commands.iter().copied().map(link).collect();
    let global = root.get_arguments().filter(|argument| argument.is_global_set() && !argument.is_hide_set());

    let mut blocks = vec![
        format!("The commands are {}.", links.join(", ")),
        "Every command takes these options:".to_owned(),
        option_table(global),
    ];
    for command in &commands {
        let base = BUILT_ON.iter().find(|(name, _)| command.get_bin_name() == Some(name));
        let base =
            base.and_then(|(_, name)| commands.iter().find(|other| other.get_bin_name() == Some(name)));
        blocks.extend(section(command, base.copied()));
    }

    blocks.join("\n\n")
}

/// The visible subcommands at every depth, each before its own.
fn descendants(command: &Command) -> Vec<&Command> {
    let children =
        command.get_subcommands().filter(|child| !child.is_hide_set() && child.get_name() != "help");
    children.flat_map(|child| std::iter::once(child).chain(descendants(child))).collect()
}

fn own_arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|argument| {
        !argument.is_hide_set() && !argument.is_global_set() && argument.get_id() != "help"
    })
}

fn link(command: &Command) -> String {
    let name = command.get_bin_name().unwrap();
    format!("[`{}`](#{})", name.trim_start_matches("growler "), name.replace(' ', "-"))
}

fn section(command: &Command, base: Option<&Command>) -> Vec<String> {
    let about = command.get_long_about().or(command.get_about()).unwrap();
    let mut blocks = vec![
        format!("## {}", command.get_bin_name().unwrap()),
        sentences(&about.to_string()),
        code(command.clone().render_usage().to_string().trim_start_matches("Usage: ")),
    ];

    let named = base.into_iter().flat_map(own_arguments).filter(|argument| !argument.is_positional());
    let inherited: Vec<_> = named.map(row).collect();
    let (shared, mut own): (Vec<_>, Vec<_>) =
        own_arguments(command).partition(|argument| inherited.contains(&row(argument)));
    if let Some(base) = base.filter(|_| !shared.is_empty()) {
        let names: Vec<_> =
            shared.iter().map(|argument| format!("`--{}`", argument.get_long().unwrap())).collect();
        blocks.push(format!("These options are as in {}: {}.", link(base), names.join(", ")));
    }

    // Options without a heading come first, or they would seem to belong to the one before them.
    own.sort_by_key(|argument| (argument.get_help_heading().is_some(), !argument.is_positional()));
    while let Some(heading) = own.first().copied().map(Arg::get_help_heading) {
        blocks.extend(heading.map(|heading| format!("### {heading}")));
        blocks.push(option_table(own.extract_if(.., |argument| argument.get_help_heading() == heading)));
    }

    blocks
}

fn option_table<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    table(["option", "meaning"], arguments.map(row))
}

fn row(argument: &Arg) -> [String; 2] {
    let help = argument.get_long_help().or(argument.get_help());
    let help = help.unwrap_or_else(|| panic!("{argument} has no help")).to_string();
    let (help, described_default) = split_default(&help);

    let mut meaning = sentences(&help);
    let values = argument.get_possible_values();
    let values: Vec<_> =
        values.iter().filter(|value| !value.is_hide_set()).map(|value| code(value.get_name())).collect();
    if !values.is_empty() {
        meaning.extend([" One of ", &values.join(", "), "."]);
    }

    let default = described_default.unwrap_or_else(|| fixed_default(argument));
    if !default.is_empty() {
        meaning.extend([" Default: ", &default, "."]);
    }
    [spellings(argument), meaning]
}

fn spellings(argument: &Arg) -> String {
    let mut spellings = vec![code(&argument.to_string())];
    spellings.extend(argument.get_short().map(|short| format!("`-{short}`")));
    spellings
        .extend(argument.get_visible_aliases().into_iter().flatten().map(|alias| format!("`--{alias}`")));
    spellings.join(", ")
}

/// Separates the help from its `[default: …]`, which describes a default that clap does not know.
fn split_default(help: &str) -> (String, Option<String>) {
    let Some((before, rest)) = help.split_once("[default: ") else { return (help.to_owned(), None) };
    let (default, after) = rest.rsplit_once(']').unwrap();

    (format!("{}{after}", before.trim_end()), Some(prose(default)))
}

fn fixed_default(argument: &Arg) -> String {
    if !argument.get_action().takes_values() || argument.is_hide_default_value_set() {
        return String::new();
    }

    let values: Vec<_> =
        argument.get_default_values().iter().map(|value| code(&value.to_string_lossy())).collect();
    values.join(", ")
}

/// Joins the paragraphs of a help text, whose first has no full stop.
fn sentences(help: &str) -> String {
    let paragraphs = help.split("\n\n").map(|paragraph| prose(paragraph.trim().trim_end_matches('.')) + ".");
    paragraphs.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_default_may_contain_brackets() {
    let (help, default) = split_default("A key [default: [k v] pairs]\n\nMore.");

    assert_eq!(sentences(&help), "A key. More.");
    assert_eq!(default.as_deref(), Some("[k v] pairs"));
}
