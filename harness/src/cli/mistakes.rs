//! Replaces clap's tips on a wrong command line with growler's own. [`crate::spec::hint`] chooses the names.

use std::ffi::OsString;
use std::path::Path;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};

use crate::campaign::suite::RESERVED;
use crate::spec::hint::{self, FileKind, Topic};
use crate::spec::{TestOptions, What};

/// Options that these commands lack for a reason: the commands, the options, and what to do instead.
const ADVICE: [(&[&str], &[&str], &str); 9] = [
    (
        &["test", "audit", "suite", "merge"],
        &["junit", "junit-xml", "junitxml"],
        "no option is needed: the results always include junit.xml, as in runs/latest/junit.xml",
    ),
    (
        &["test", "audit", "suite", "merge", "app"],
        &["html", "report", "page"],
        "no option is needed: the results always include a report, as in runs/latest/index.html",
    ),
    (
        &["audit"],
        &["allow", "expect", "ignore"],
        "an audit accepts known anomalies with `--baseline FILE`: see docs/guides/suites-and-ci.md#baselines",
    ),
    (&["suite"], &["seed"], "did you mean `--seeds`? `--seeds 7,` runs only the seed 7"),
    (
        &["test", "watch"],
        &["model"],
        "`--workload` chooses the data model, and `--promise` the consistency model",
    ),
    (&["test"], &["suite"], "run a suite with `growler suite FILE.toml`"),
    (&["test"], &["history"], "check a recorded history with `growler check HISTORY`"),
    (&["test"], &["test-count", "repeat"], "repeat a test with `growler replay runs/latest --repeat N`"),
    (&["test", "audit", "watch"], &["no-faults", "no-nemesis"], "did you mean `--faults none`?"),
];

/// The most commands that a tip names as having an option.
const OWNERS_MAX: usize = 3;

/// A wrong command line, and the command in which clap rejected it.
struct Mistake<'a> {
    root: &'a Command,
    command: &'a Command,
    /// The words without the program's name.
    words: &'a [String],
}

/// Replaces clap's tip in `error` with growler's, or removes it if growler has none. Only errors about an unknown or missing
/// argument, a subcommand or a value are changed. `words` are the arguments without the program's name.
pub(crate) fn with_tip(mut error: clap::Error, mut root: Command, words: &[OsString]) -> clap::Error {
    let words: Vec<String> = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let kind = error.kind();
    let wrong = match kind {
        ErrorKind::UnknownArgument | ErrorKind::MissingRequiredArgument => ContextKind::InvalidArg,
        ErrorKind::InvalidSubcommand => ContextKind::InvalidSubcommand,
        ErrorKind::InvalidValue => ContextKind::InvalidValue,
        _ => return error,
    };
    let wrong = texts(&error, wrong);
    let word = wrong.first().map_or("", String::as_str);

    root.build();
    let command = rejecting_command(&root, &words, word);
    let mistake = Mistake { root: &root, command, words: &words };
    let tip = match kind {
        ErrorKind::MissingRequiredArgument => mistake.missing_operand(&wrong),
        ErrorKind::InvalidValue => similar_value(word, &texts(&error, ContextKind::ValidValue)),
        ErrorKind::InvalidSubcommand => mistake.unknown_command(word),
        _ if word.starts_with('-') => mistake.unknown_option(word),
        _ => mistake.stray_word(word),
    };

    error.remove(ContextKind::SuggestedArg);
    error.remove(ContextKind::SuggestedSubcommand);
    error.remove(ContextKind::SuggestedValue);
    error.remove(ContextKind::Suggested);
    if let Some(tip) = tip {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(tip)]));
    }
    // Clap also writes the option that it would suggest into the usage line.
    if kind == ErrorKind::UnknownArgument {
        error.insert(ContextKind::Usage, ContextValue::StyledStr(command.clone().render_usage()));
    }
    error
}

fn texts(error: &clap::Error, kind: ContextKind) -> Vec<String> {
    match error.get(kind) {
        Some(ContextValue::String(text)) => vec![text.clone()],
        Some(ContextValue::Strings(texts)) => texts.clone(),
        _ => Vec::new(),
    }
}

/// The subcommand in which parsing failed: the last one that the words name before the `wrong` word.
fn rejecting_command<'c>(root: &'c Command, words: &[String], wrong: &str) -> &'c Command {
    let before = words.iter().take_while(|word| !is_option(word, wrong));
    let mut command = root;
    for word in before.filter(|word| !word.starts_with('-') && *word != "help") {
        match command.find_subcommand(word) {
            Some(inner) => command = inner,
            None => break,
        }
    }
    command
}

/// Whether `word` is the one that clap's error names as the option `reported`. Clap reports `--time=5s`
/// as `--time`, and `-time` as `-t`.
fn is_option(word: &str, reported: &str) -> bool {
    if reported.starts_with("--") {
        word.split('=').next() == Some(reported)
    } else {
        reported.starts_with('-') && word.starts_with(reported)
    }
}

fn advice(command: &str, option: &str) -> Option<&'static str> {
    let entry =
        ADVICE.iter().find(|(commands, options, _)| commands.contains(&command) && options.contains(&option));
    entry.map(|(.., advice)| *advice)
}

fn similar_value(word: &str, values: &[String]) -> Option<String> {
    let values: Vec<_> = values.iter().map(String::as_str).collect();
    hint::question("", &hint::suggestions(Topic::Value, word, &values))
}

/// The long names of the options that a command's help shows.
fn options_of(command: &Command) -> Vec<&str> {
    command.get_arguments().filter(|option| !option.is_hide_set()).filter_map(Arg::get_long).collect()
}

fn subcommands_of(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|inner| !inner.is_hide_set())
}

/// Whether a command's help shows this long option, and it may be suggested: one that lifts a safeguard may not.
fn offers(command: &Command, option: &str) -> bool {
    options_of(command).contains(&option)
        && !hint::lifts_safeguard(Topic::OptionOf(command.get_name()), option)
}

/// Whether a word looks like `http://host` or `host:8000`.
fn is_address(word: &str) -> bool {
    word.contains("://") || word.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok())
}

impl Mistake<'_> {
    fn is_in_root(&self) -> bool {
        std::ptr::eq(self.root, self.command)
    }

    fn unknown_command(&self, word: &str) -> Option<String> {
        let names: Vec<_> = subcommands_of(self.command).map(Command::get_name).collect();
        let prefix = format!("{} ", self.command.get_bin_name().unwrap_or("growler"));
        let similar = hint::question(&prefix, &hint::suggestions(Topic::Command, word, &names));
        if !self.is_in_root() {
            return similar;
        }
        match word {
            "version" => Some("did you mean `growler --version`?".to_owned()),
            _ if <What as clap::ValueEnum>::from_str(word, false).is_ok() => {
                Some(format!("did you mean `growler list {word}`?"))
            }
            _ if is_address(word) => Some("test a server with `growler test --endpoint URL`".to_owned()),
            _ => similar.or_else(|| Some(FileKind::of_file(Path::new(word))?.advice(word))),
        }
    }

    fn unknown_option(&self, reported: &str) -> Option<String> {
        let typed = self.words.iter().find(|word| is_option(word, reported)).map_or(reported, String::as_str);
        let name = typed.split('=').next().unwrap_or_default().trim_start_matches('-');
        let command = self.command.get_name();
        if let Some(advice) = advice(command, name) {
            return Some(advice.to_owned());
        }

        let own = hint::suggestions(Topic::OptionOf(command), name, &options_of(self.command));
        let is_test_option = TestOptions::definition(name).is_some();
        let passed_on = self.passed_on_option(name);
        let similar = hint::question("--", &own);
        let best = if is_test_option { passed_on.or(similar) } else { similar.or(passed_on) };
        best.or_else(|| self.option_of_others(name)).or_else(|| self.operand_with_hyphen())
    }

    /// If `word` resembles exactly one option of `growler test` that this command lacks, a tip on where that option goes, as in
    /// `suite` or `replay`, which start tests.
    fn passed_on_option(&self, word: &str) -> Option<String> {
        let names: Vec<_> = TestOptions::definitions().map(|(name, _)| name).collect();
        let [name] = hint::suggestions(Topic::OptionOf("test"), word, &names)[..] else { return None };
        match self.command.get_name() {
            _ if offers(self.command, name) => None,
            command if let Some(advice) = advice(command, name) => Some(advice.to_owned()),
            "suite" if let Some((_, instead)) = RESERVED.iter().find(|(reserved, _)| *reserved == name) => {
                Some((*instead).to_owned())
            }
            "suite" => Some(format!(
                "options of `growler test` go in the suite file: write `{name} = ...` under [defaults]"
            )),
            command @ ("replay" | "shrink") => Some(format!(
                "options of `growler test` follow `--`: `growler {command} RUN -- --{name} ...`"
            )),
            _ => None,
        }
    }

    /// A tip that names other commands which have this option.
    fn option_of_others(&self, name: &str) -> Option<String> {
        let owners = subcommands_of(self.root).filter(|command| offers(command, name)).take(OWNERS_MAX);
        let owners: Vec<_> = owners.map(|command| format!("`growler {}`", command.get_name())).collect();
        let first = owners.first()?;
        Some(if self.is_in_root() {
            format!("`--{name}` must follow a command, such as {first}")
        } else {
            format!("`--{name}` is an option of other commands, such as {}", owners.join(" or "))
        })
    }

    /// A tip on passing an operand that begins with a hyphen, for the commands whose operands may.
    fn operand_with_hyphen(&self) -> Option<String> {
        match self.command.get_name() {
            "app" => self.stray_word(""),
            "mark" => Some("a text that begins with a hyphen must follow `--`".to_owned()),
            _ => None,
        }
    }

    /// A tip for an operand that the command does not take.
    fn stray_word(&self, word: &str) -> Option<String> {
        if self.command.get_name() == "app" {
            return Some("the command to test follows `--`, as in `growler app -- npm test`".to_owned());
        }
        if is_address(word) && offers(self.command, "endpoint") {
            return Some("a server's address needs an option: `--endpoint URL`".to_owned());
        }
        let path = Path::new(word);
        if let Some(kind) = FileKind::of_file(path) {
            return Some(kind.advice(word));
        }
        if self.command.get_name() == "test" && path.is_file() {
            return Some("check a recorded history with `growler check HISTORY`".to_owned());
        }
        if let Some(list) = self.list_before(word) {
            return Some(format!("separate the values of `--{list}` with commas, not spaces"));
        }
        let option = What::containing(word).map(What::option).find(|option| offers(self.command, option))?;
        Some(format!("did you mean `--{option} {word}`?"))
    }

    /// The list option that `word` probably belongs to, if it was separated by a space: `faults` in `--faults kill pause`.
    fn list_before(&self, word: &str) -> Option<&str> {
        let three = self.words.windows(3).find(|three| three[2] == word && !three[1].starts_with('-'))?;
        let name = three[0].strip_prefix("--").filter(|_| may_share_a_list(&three[1], word))?;
        let mut lists = self.command.get_arguments().filter(|option| option.get_value_delimiter().is_some());
        lists.any(|option| option.get_long() == Some(name)).then_some(name)
    }

    /// Explains the first operand among the `missing` arguments, which are written as in the usage line.
    fn missing_operand(&self, missing: &[String]) -> Option<String> {
        let operand =
            self.command.get_positionals().find(|operand| missing.contains(&operand.to_string()))?;
        let values = operand.get_possible_values();
        if !values.is_empty() {
            let names: Vec<_> = values.iter().map(clap::builder::PossibleValue::get_name).collect();
            return Some(format!("{operand} is one of {}", names.join(", ")));
        }
        match operand.get_value_names()?.first()?.as_str() {
            "RUN" | "HISTORY" => {
                Some("the newest run is runs/latest, and `growler runs` lists the others".to_owned())
            }
            "COMMAND" => self.stray_word(""),
            _ => Some(format!("{operand}: {}", operand.get_help()?)),
        }
    }
}

/// Whether `word` could be another element of the comma-separated `list`. False if `word` is a known name, such as a fault's or
/// a workload's, and the list's last value is not a name of the same kind.
fn may_share_a_list(list: &str, word: &str) -> bool {
    let last = list.rsplit(',').next().unwrap_or_default();
    let catalogues: Vec<What> = What::containing(word).collect();
    catalogues.is_empty() || What::containing(last).any(|catalogue| catalogues.contains(&catalogue))
}
