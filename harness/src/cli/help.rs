//! The top-level help, which groups the commands by what a user wants to do. Clap itself has only one list.

use std::fmt::Write as _;

use clap::Command;

/// Each heading, with its commands.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Test a server or a cluster", &["test", "audit", "suite", "merge"]),
    ("Watch staging", &["watch", "mark"]),
    ("Test an application", &["app", "store"]),
    ("Check a history", &["check", "export"]),
    ("Work with results", &["runs", "report", "compare", "replay", "shrink", "repro"]),
    ("Set up and clean up", &["doctor", "clean", "agent", "completions", "man"]),
    ("Look things up", &["list", "help"]),
];

/// Returns `command` with a help template that lists its subcommands under the headings of `GROUPS`.
pub(super) fn grouped(command: Command) -> Command {
    let styles = command.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        // Formatting into a string cannot fail.
        let _ = writeln!(template, "\n{header}{heading}:{header:#}");
        for name in names {
            // Clap adds `help` later.
            let about = command.find_subcommand(name).and_then(Command::get_about);
            let about = about.map_or_else(|| "Print the help of a command".to_owned(), ToString::to_string);
            let _ = writeln!(template, "  {literal}{name:11}{literal:#}  {about}");
        }
    }
    let _ = write!(template, "\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    command.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn each_command_is_in_one_group_and_fits_one_line() {
        let mut command = grouped(crate::cli::Cli::command());
        let help = command.render_help().to_string();
        assert!(help.lines().all(|line| line.len() <= 100), "{help}");
        let visible = command.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<_> = visible.map(Command::get_name).collect();
        let mut listed: Vec<_> = GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        visible.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, visible);
    }
}
