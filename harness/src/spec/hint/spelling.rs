//! Finds the names that a word is a misspelling or a part of.
//!
//! It counts edits. Jaro similarity, which clap uses, also relates `duration` to `region` and `junit` to `quiet`.

/// A shorter word resembles too many names.
const LETTERS_MIN: usize = 3;

/// A word of at least this length may be two edits from a name, and a shorter word only one.
const LETTERS_FOR_TWO_EDITS: usize = 8;

/// The word trimmed and in lower case, with hyphens for underscores.
pub(super) fn normalised(word: &str) -> String {
    word.trim().to_lowercase().replace('_', "-")
}

/// The names with the fewest edits from a normalised word, if any is within one or two edits. Otherwise those that it
/// abbreviates, which may be none.
pub(super) fn corrections<'n>(word: &str, names: &[&'n str]) -> Vec<&'n str> {
    let fewest = names.iter().filter_map(|name| edits(word, name)).min();
    let names = names.iter().copied();
    match fewest {
        Some(_) => names.filter(|name| edits(word, name) == fewest).collect(),
        None => names.filter(|name| abbreviates(word, name)).collect(),
    }
}

/// The `count` names whose hyphen-separated parts best match those of the word, best first.
pub(super) fn nearest<'n>(word: &str, names: &[&'n str], count: usize) -> Vec<&'n str> {
    const LETTERS_MAX: usize = 100;
    let word: String = normalised(word).chars().take(LETTERS_MAX).collect();

    let mut ranked: Vec<_> = names.iter().map(|&name| (likeness(&word, &normalised(name)), name)).collect();
    ranked.sort_by(|(one, _), (other, _)| other.total_cmp(one));
    ranked.into_iter().take(count).map(|(_, name)| name).collect()
}

/// Scores a name against a word. Each part of the word adds its similarity to the name's nearest part, cubed so that
/// weak matches count for little.
fn likeness(word: &str, name: &str) -> f64 {
    let best_match = |part: &str| {
        let similarities = name.split('-').map(|other| strsim::normalized_damerau_levenshtein(part, other));
        similarities.fold(0.0, f64::max).powi(3)
    };
    word.split(['-', ' ']).map(best_match).sum()
}

/// The number of insertions, deletions, replacements and swaps from the word to the name. `None` if that exceeds the limit: two
/// for a long word, zero if both are very short, and otherwise one.
fn edits(word: &str, name: &str) -> Option<usize> {
    let name = normalised(name);
    let letters = word.chars().count();
    let name_letters = name.chars().count();
    let most = match letters {
        LETTERS_FOR_TWO_EDITS.. => 2,
        _ if letters.max(name_letters) >= LETTERS_MIN => 1,
        _ => 0,
    };
    // Compare the lengths first, since a word from a file may be very long.
    if letters.abs_diff(name_letters) > most {
        return None;
    }
    Some(strsim::osa_distance(word, &name)).filter(|edits| *edits <= most)
}

/// Whether `word` has at least `LETTERS_MIN` characters, and is a prefix of `name` or a suffix that follows a hyphen.
fn abbreviates(word: &str, name: &str) -> bool {
    let name = normalised(name);
    let is_end = name.strip_suffix(word).is_some_and(|rest| rest.ends_with('-'));
    word.chars().count() >= LETTERS_MIN && (name.starts_with(word) || is_end)
}
