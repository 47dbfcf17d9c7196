//! Elle's names for isolation levels.

/// Each level, and the names that mean the same for histories without predicate reads.
const ALIASES: &[(&str, &[&str])] = &[
    ("read-uncommitted", &["PL-1"]),
    ("strong-session-read-uncommitted", &["strong-session-PL-1"]),
    ("strong-read-uncommitted", &["strong-PL-1"]),
    ("read-committed", &["PL-2"]),
    ("strong-session-read-committed", &["strong-session-PL-2"]),
    ("strong-read-committed", &["strong-PL-2"]),
    ("causal", &["causal-cerone"]),
    ("snapshot-isolation", &["PL-SI"]),
    (
        "serializable",
        &["PL-3", "conflict-serializable", "view-serializable", "1SR", "repeatable-read", "PL-2.99"],
    ),
    ("strong-session-serializable", &["session-serializable"]),
    ("strict-serializable", &["PL-SS", "strong-serializable", "strict-1SR"]),
];

/// Levels that growler does not decide, after the nearest weaker and stronger levels that it does.
const BETWEEN: &[(&str, &str, &[&str])] = &[
    ("read-committed", "read-atomic", &["monotonic-atomic-view"]),
    (
        "read-committed",
        "snapshot-isolation",
        &["cursor-stability", "PL-CS", "monotonic-view", "PL-2L", "monotonic-snapshot-read", "PL-MSR"],
    ),
    (
        "read-atomic",
        "snapshot-isolation",
        &[
            "consistent-view",
            "PL-2+",
            "forward-consistent-view",
            "PL-FCV",
            "update-atomic",
            "parallel-snapshot-isolation",
            "prefix",
        ],
    ),
    ("read-atomic", "serializable", &["update-serializable", "PL-3U"]),
];

/// Growler's name for a promise that may be written as in Elle. Other names are returned unchanged.
///
/// # Errors
///
/// For a level of Elle's that growler does not decide, a message that names the nearest ones.
pub fn canonical(name: &str) -> Result<String, String> {
    let name = name.strip_prefix(':').unwrap_or(name);
    let is_among = |names: &[&str]| names.iter().any(|alias| alias.eq_ignore_ascii_case(name));
    if let Some((weaker, stronger, _)) = BETWEEN.iter().find(|(.., names)| is_among(names)) {
        return Err(format!(
            "growler does not decide this level; it is violated if `{weaker}` fails, and holds if `{stronger}` passes"
        ));
    }
    Ok(ALIASES.iter().find(|(_, names)| is_among(names)).map_or(name, |(level, _)| level).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elles_names_resolve_to_levels() {
        for (name, level) in [
            (":strong-serializable", "strict-serializable"),
            ("pl-2", "read-committed"),
            ("eventual", "eventual"),
        ] {
            assert_eq!(canonical(name).as_deref(), Ok(level));
        }
        assert!(canonical("monotonic-atomic-view").unwrap_err().contains("`read-atomic` passes"));
        let mut levels = ALIASES.iter().map(|row| row.0).chain(BETWEEN.iter().flat_map(|row| [row.0, row.1]));
        assert!(levels.all(|level| crate::transactions::find(level).is_some()));
    }
}
