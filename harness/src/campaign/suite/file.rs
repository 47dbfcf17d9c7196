//! Parses a suite file. An unknown key is an error, which is reported with its line.

use std::fmt;

use anyhow::{Context, bail};
use growler_checker::collections::index_sort::IndexSort;
use growler_results::files::suite::Map;
use growler_results::verdict::Verdict;
use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use toml::Spanned;

use crate::spec::TestOptions;
use crate::spec::hint::FileKind;
use crate::spec::toml_file::{self, Document, keys_of, line_of};

/// The most seeds of a suite. More are probably a typo.
const SEEDS_MAX: u64 = 10_000;

/// The options that the suite sets itself, and what to do instead.
pub(crate) const RESERVED: [(&str, &str); 3] = [
    ("seed", "set seeds at the top of the suite file: seeds = [1, 2, 3]"),
    ("out", "runs are stored in the suite's directory: pass --out to `growler suite`"),
    ("json", "runs in a suite always print JSON"),
];

/// The file as it is written.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct File {
    /// The suite's name, and that of its directory.
    pub(super) name: Spanned<String>,
    #[serde(default = "one")]
    pub(super) parallel: usize,
    #[serde(default)]
    pub(super) seeds: Seeds,
    /// Options of every test.
    #[serde(default)]
    pub(super) defaults: Options,
    #[serde(default)]
    pub(super) test: Vec<Test>,
    /// How the rows are drawn as a map.
    pub(super) map: Option<Map>,
}

/// `[[test]]`: one row, or a row for each combination of its matrix.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Test {
    pub(super) name: Spanned<String>,
    /// Whether its verdicts count towards the suite's.
    #[serde(default = "yes")]
    pub(super) judge: bool,
    /// The verdict that counts as a pass.
    pub(super) expect_verdict: Option<Verdict>,
    /// Further consistency models that its histories are checked against, for the table only.
    #[serde(default)]
    pub(super) measure: Vec<String>,
    /// Whether `measure` also checks eventually consistent reads (`growler check --all-reads`).
    #[serde(default)]
    pub(super) all_reads: bool,
    /// Options of `growler test`.
    #[serde(default)]
    pub(super) options: Options,
    /// Options with several values each.
    #[serde(default)]
    pub(super) matrix: Options,
}

/// Options by their long names, in the order of the file.
#[derive(Debug, Clone, Default)]
pub(super) struct Options(pub(super) Vec<(Spanned<String>, Value)>);

/// The seeds of a suite, each once.
#[derive(Debug, Clone)]
pub(crate) struct Seeds(pub(crate) Vec<u64>);

fn one() -> usize {
    1
}

fn yes() -> bool {
    true
}

impl Document for File {
    const KIND: FileKind = FileKind::Suite;

    fn relocation(key: &str, keys: &[&str]) -> Option<String> {
        if let Some((_, instead)) = RESERVED.iter().find(|(reserved, _)| *reserved == key) {
            return Some((*instead).to_owned());
        }
        let is_option = TestOptions::definition(key).is_some();
        if is_option && keys == keys_of::<Test>() {
            Some(format!("it is an option of `growler test`: write `options.{key} = ...`"))
        } else if is_option && keys == keys_of::<Self>() {
            Some("it is an option of `growler test`: move it under [defaults]".to_owned())
        } else {
            relocation_outside_options(key)
        }
    }
}

/// Where a key belongs that is the suite's own, and no option of a test.
pub(super) fn relocation_outside_options(key: &str) -> Option<String> {
    if key == "options" {
        return Some(
            "it belongs directly under [[test]], and options for all tests go under [defaults]".to_owned(),
        );
    }
    let in_test = keys_of::<Test>().contains(&key).then(|| "it belongs directly under [[test]]".to_owned());
    in_test.or_else(|| toml_file::relocation_to_top::<File>(key))
}

impl File {
    pub(super) fn parse(name: &str, text: &str) -> anyhow::Result<Self> {
        let file: Self = toml_file::read(name, text)?;
        file.check(name, text)?;
        Ok(file)
    }

    /// Checks the rules that the types do not enforce.
    fn check(&self, name: &str, text: &str) -> anyhow::Result<()> {
        growler_results::files::run::check_name(self.name.get_ref()).with_context(|| {
            format!("{name}:{}: name = {:?}", line_of(text, &self.name), self.name.get_ref())
        })?;
        if self.parallel == 0 {
            bail!("{name}: parallel = 0: at least one run at a time is needed");
        }
        if self.test.is_empty() {
            bail!("{name}: no [[test]] section: a suite needs at least one test");
        }
        for test in &self.test {
            let at = format!("{name}:{}: test `{}`", line_of(text, &test.name), test.name.get_ref());
            match test.expect_verdict {
                Some(Verdict::Interrupted | Verdict::Usage | Verdict::Internal) => {
                    bail!("{at}: expect-verdict can be pass, violation, unknown, vacuous or environment")
                }
                Some(_) if !test.judge => {
                    bail!("{at}: judge = false cannot be combined with expect-verdict")
                }
                _ => (),
            }
        }
        self.map.as_ref().map_or(Ok(()), |map| check_map(map, name))
    }
}

fn check_map(map: &Map, name: &str) -> anyhow::Result<()> {
    if map.figures.is_empty() {
        bail!("{name}: [map] has no figures: name at least one, for instance \"checks.linearizable.valid\"");
    }
    for (at, figure) in map.figures.iter().enumerate() {
        if map.figures[..at].iter().any(|earlier| earlier.label == figure.label) {
            bail!("{name}: [map] has two figures called `{}`: give one of them a label", figure.label);
        }
    }
    Ok(())
}

impl Seeds {
    fn first(n: u64) -> Result<Self, String> {
        match n {
            0 => Err("0 seeds: at least one is needed".to_owned()),
            n if n > SEEDS_MAX => Err(format!("{n} seeds: a suite allows at most {SEEDS_MAX}")),
            n => Ok(Self((1..=n).collect())),
        }
    }

    fn these(seeds: Vec<u64>) -> Result<Self, String> {
        if seeds.is_empty() {
            return Err("no seeds: at least one is needed".to_owned());
        }
        for (at, seed) in seeds.iter().enumerate() {
            if seeds[..at].contains(seed) {
                return Err(format!("the seed {seed} appears twice"));
            }
        }
        Ok(Self(seeds))
    }
}

impl Default for Seeds {
    fn default() -> Self {
        Self(vec![1])
    }
}

/// `--seeds`: `5` (1 to 5), `3,7` (these), `3,` (this one), `21-40` (a range, both ends included), `1-3,7`.
impl std::str::FromStr for Seeds {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |text: &str| {
            let how = "expected a count (5), a list (3,7) or a range (21-40)";
            text.trim().parse::<u64>().map_err(|_| format!("`{text}` is not a seed: {how}"))
        };
        if text.split(',').skip(1).any(|group| group.len() == 3 && group.starts_with('0')) {
            let list = text.split(',').map(|seed| Ok(number(seed)?.to_string()));
            let (count, list) = (text.replace(',', ""), list.collect::<Result<Vec<_>, String>>()?.join(","));
            return Err(format!("the comma is ambiguous: write {count} for a count, or {list} for a list"));
        }
        if !text.contains([',', '-']) {
            return Self::first(number(text)?);
        }
        let mut seeds = Vec::new();
        for part in text.trim_end_matches(',').split(',') {
            let (from, to) = part.split_once('-').unwrap_or((part, part));
            let (from, to) = (number(from)?, number(to)?);
            if to < from || (to > from && (to - from).saturating_add(seeds.len() as u64) >= SEEDS_MAX) {
                return Err(format!("{text}: write the smaller seed first, and at most {SEEDS_MAX} of them"));
            }
            seeds.extend(from..=to);
        }
        Self::these(seeds)
    }
}

impl<'de> Deserialize<'de> for Seeds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Wanted;
        impl<'de> Visitor<'de> for Wanted {
            type Value = Seeds;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a number of seeds, or a list of seeds")
            }
            fn visit_i64<E: de::Error>(self, n: i64) -> Result<Seeds, E> {
                let n =
                    u64::try_from(n).map_err(|_| E::custom(format!("{n} is not a valid number of seeds")))?;
                Seeds::first(n).map_err(E::custom)
            }
            fn visit_u64<E: de::Error>(self, n: u64) -> Result<Seeds, E> {
                Seeds::first(n).map_err(E::custom)
            }
            fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Seeds, A::Error> {
                Seeds::these(Vec::deserialize(de::value::SeqAccessDeserializer::new(list))?)
                    .map_err(de::Error::custom)
            }
        }
        deserializer.deserialize_any(Wanted)
    }
}

impl<'de> Deserialize<'de> for Options {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Wanted;
        impl<'de> Visitor<'de> for Wanted {
            type Value = Options;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a table of options")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Options, A::Error> {
                let mut entries = Vec::new();
                while let Some(entry) = map.next_entry::<Spanned<String>, Value>()? {
                    entries.push(entry);
                }
                // The parser gives them in the order of their names.
                entries.index_sort_by_key(|(name, _)| name.span().start);
                Ok(Options(entries))
            }
        }
        deserializer.deserialize_map(Wanted)
    }
}
