//! Chooses the suggestions for an unknown command, option, key or value. Every message that suggests a name uses this module.
//!
//! A term of another tool ([`vocabulary`]) comes first, and then a likely misspelling ([`spelling`]). It is better to
//! suggest nothing than something wrong. People paste suggestions without reading the help, so none ever lifts a
//! safeguard: only the error of that safeguard names its option.

mod files;
mod spelling;
mod vocabulary;

pub(crate) use files::{FileKind, with_advice_if_history, with_advice_on_history};
pub(crate) use vocabulary::Topic;

/// The options and keys that let growler reach other machines, run recorded commands, delete data, take more nodes down,
/// or pass where it would have refused or failed.
const SAFEGUARDS: [&str; 6] =
    ["allow-remote", "allow-commands", "yes", "baseline-update", "skip-impossible", "max-unavailable"];

/// The options with which `growler clean` deletes what a live run may still use. Elsewhere these names are harmless.
const SAFEGUARDS_OF_CLEAN: [&str; 2] = ["run", "watch"];

/// If more names than this match, none is suggested.
const SUGGESTIONS_MAX: usize = 5;

/// A longer catalogue is not listed in an error.
const LISTED_MAX: usize = 100;

/// Whether this option or key lifts a safeguard, as `allow-remote` and `yes` do, and so must never be suggested. Always false
/// for commands and values.
pub(crate) fn lifts_safeguard(topic: Topic<'_>, name: &str) -> bool {
    match topic {
        Topic::OptionOf("clean") => SAFEGUARDS.contains(&name) || SAFEGUARDS_OF_CLEAN.contains(&name),
        Topic::OptionOf(_) | Topic::Key => SAFEGUARDS.contains(&name),
        Topic::Command | Topic::Value => false,
    }
}

/// The `names` that the unknown `word` probably stands for, without those that lift a safeguard. Empty if more than
/// `SUGGESTIONS_MAX` match. `topic` is the kind of name that was expected.
pub(crate) fn suggestions<'n>(topic: Topic<'_>, word: &str, names: &[&'n str]) -> Vec<&'n str> {
    let word = spelling::normalised(word);
    let mut meant = vocabulary::translations(topic, &word, names);
    if meant.is_empty() {
        meant = spelling::corrections(&word, names);
    }
    // Filter only after matching, so that a misspelt safeguard yields no suggestion instead of the next best name.
    meant.retain(|name| !lifts_safeguard(topic, name));
    if meant.len() > SUGGESTIONS_MAX { Vec::new() } else { meant }
}

/// Formats the suggested names as "did you mean A or B?", with `prefix` before each. `None` if there are none.
pub(crate) fn question(prefix: &str, meant: &[&str]) -> Option<String> {
    let quoted: Vec<_> = meant.iter().map(|name| format!("`{prefix}{name}`")).collect();
    (!quoted.is_empty()).then(|| format!("did you mean {}?", quoted.join(" or ")))
}

/// Formats `names` as "available: A, B", without those that lift a safeguard.
pub(crate) fn available(topic: Topic<'_>, names: &[&str]) -> String {
    let harmless: Vec<_> = names.iter().copied().filter(|name| !lifts_safeguard(topic, name)).collect();
    format!("available: {}", harmless.join(", "))
}

/// A phrase that lists all `names`, or only those nearest to the unknown `word` if there are more than `LISTED_MAX`.
pub(crate) fn nearest_or_available(word: &str, names: &[&str]) -> String {
    if names.len() <= LISTED_MAX {
        return available(Topic::Value, names);
    }
    format!("the nearest are {}", spelling::nearest(word, names, SUGGESTIONS_MAX).join(", "))
}

/// A phrase that suggests the `names` that the unknown value `word` probably stands for, or else lists all of them.
pub(crate) fn proposal(word: &str, names: &[&str]) -> String {
    let meant = suggestions(Topic::Value, word, names);
    question("", &meant).unwrap_or_else(|| available(Topic::Value, names))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_catalogue_gives_only_its_nearest_names() {
        let mut names = vec!["stale-read"; LISTED_MAX];
        names.extend(["lost-write", "diverged"]);

        let advice = nearest_or_available("data-loss", &names);
        assert!(
            advice.starts_with("the nearest are lost-write, ")
                && advice.matches(',').count() < SUGGESTIONS_MAX,
            "{advice}"
        );
    }

    #[test]
    fn only_a_close_name_is_suggested() {
        let names = ["time", "timeout", "region", "runs", "max-staleness", "allow", "allow-remote"];
        for (word, meant) in [
            ("tiem", "time"),
            ("Time_Out", "timeout"),
            ("staleness", "max-staleness"),
            ("reg", "region"),
            ("duration", "time"),
            ("reason", ""),
            ("alow", "allow"),
            ("allow-", "allow"),
            ("allow-remot", ""),
            ("remote", ""),
            ("", ""),
        ] {
            assert_eq!(suggestions(Topic::OptionOf("test"), word, &names).join(" "), meant, "{word}");
        }
    }
}
