//! The heat map of a suite: a row of panels for each *figure* (a value from each run's results), and in each panel a cell for
//! each pair of values of the two options on the axes.
//!
//! A cell's colour ranks its number among all numbers of that figure, so panels can be compared. The cell also shows the
//! number. Runs that share a cell (seeds, and options that are neither axis nor panel) are aggregated as the figure
//! specifies.
//!
//! A suite file defines it like this:
//!
//! ```toml
//! [map]                        # optional: rows drawn as a map, a panel for each combination of `panels`
//! x = "concurrency"
//! y = "keys"
//! panels = ["workload"]
//! figures = [                  # paths into a run's results, or tables
//!   "stats.fail",
//!   { path = "measured.dynamodb-region.valid", label = "valid?" },
//!   { path = "stats.info", of = "stats.ops", label = "indeterminate", unit = "share", over = "max" },
//! ]
//! ```
//!
//! A figure's `unit` is `number`, `share`, `ns` or `ms`, `over` is `mean`, `min` or `max`, and `better = "high"` reverses
//! its colours.

use growler_checker::collections::index_sort::IndexSort;
use serde::Serialize;

use crate::files::suite::{Aggregate, Better, Figure, Map, Over, Row, SuiteFile, Unit};
use crate::text::words::distinct;

/// The number of shades from the best value to the worst.
const SHADES: usize = 6;

/// The map of one figure.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Drawn {
    /// Its label.
    pub label: String,
    /// Its path in a run's results, and that of its divisor.
    pub path: String,
    /// A description of the aggregation and the shading.
    pub about: String,
    /// The best and the worst number, formatted. `None` unless the numbers differ.
    pub scale: Option<(String, String)>,
    /// Whether the cells are results of checks instead of numbers.
    pub answers: bool,
    /// Whether there are cells without a number.
    pub holes: bool,
    /// The names of the axes.
    pub axes: (String, String),
    /// The panels.
    pub panels: Vec<Panel>,
}

/// One grid of cells, for one combination of values of the options in `panels`.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Panel {
    /// The option values that select it.
    pub title: String,
    /// If several options select panels, the first one groups them into lines. This is the heading of a line, such as
    /// `n = 1`, on the panel that starts it.
    pub line: Option<String>,
    /// The title without the value in `line`.
    pub caption: String,
    /// The values along x.
    pub xs: Vec<String>,
    /// The values along y with their cells.
    pub rows: Vec<(String, Vec<Cell>)>,
}

/// One cell of a panel: a figure's value, aggregated over the runs with one pair of axis values.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Cell {
    /// The formatted number or result.
    pub text: String,
    /// Its CSS class: `shade-0` (best) to `shade-5`, `held`, `broken`, `unknown`, `plain` or `none`.
    pub style: String,
    /// The number, from 1, of the suite's row that the cell shows. `None` unless it shows exactly one.
    pub row: Option<usize>,
}

/// Lays out a map for each figure of the suite. Empty if the suite defines no map, or is only a shard.
#[must_use]
pub fn draw(suite: &SuiteFile) -> Vec<Drawn> {
    let Some(map) = suite.whole_map() else { return Vec::new() };
    map.figures.iter().map(|figure| drawn(suite, map, figure)).collect()
}

struct UnstyledCell {
    whole: Aggregate,
    row: Option<usize>,
}

/// A panel without colours.
struct Grid {
    panel: Vec<String>,
    xs: Vec<String>,
    rows: Vec<(String, Vec<UnstyledCell>)>,
}

fn drawn(suite: &SuiteFile, map: &Map, figure: &Figure) -> Drawn {
    let grids = grids(suite, map, figure);
    let spots = || grids.iter().flat_map(|grid| &grid.rows).flat_map(|(_, spots)| spots);
    let wholes = || spots().map(|spot| &spot.whole);
    let scale = Scale::of(figure, wholes());
    let answers = wholes().any(|whole| matches!(whole, Aggregate::Validities { .. }));
    let holes = wholes().any(|whole| *whole == Aggregate::Missing);
    Drawn {
        label: figure.label.clone(),
        path: figure.of.iter().fold(figure.path.clone(), |path, of| format!("{path} / {of}")),
        about: about(figure, answers, suite.seeds.len()),
        scale: scale.words(figure),
        answers,
        holes,
        axes: (short(&map.x).to_owned(), short(&map.y).to_owned()),
        panels: coloured(grids, map, figure, &scale),
    }
}

fn grids(suite: &SuiteFile, map: &Map, figure: &Figure) -> Vec<Grid> {
    let located: Vec<(usize, Coordinates)> = suite
        .rows
        .iter()
        .enumerate()
        .filter_map(|(at, row)| Some((at, Coordinates::of(row, map)?)))
        .collect();
    let grid = |panel: Vec<String>| {
        let here: Vec<_> = located.iter().filter(|(_, point)| point.panel == panel).collect();
        let xs = axis(here.iter().map(|(_, point)| &point.x));
        let ys = axis(here.iter().map(|(_, point)| &point.y));
        let spot = |x: &String, y: &String| {
            let found: Vec<usize> =
                here.iter().filter(|(_, point)| point.x == *x && point.y == *y).map(|(at, _)| *at).collect();
            spot(suite, figure, &found)
        };
        let rows = ys.iter().map(|y| (y.clone(), xs.iter().map(|x| spot(x, y)).collect())).collect();
        Grid { panel, xs, rows }
    };
    distinct(located.iter().map(|(_, point)| &point.panel)).into_iter().map(grid).collect()
}

fn coloured(grids: Vec<Grid>, map: &Map, figure: &Figure, scale: &Scale) -> Vec<Panel> {
    // The first panel option groups the panels into lines, but only if there are several options. Otherwise all panels
    // are on one line without a heading.
    let lines = usize::from(map.panels.len() > 1);
    let mut last = None;
    let panel = |grid: Grid| {
        let line = title(&map.panels[..lines], &grid.panel);
        let begins = lines > 0 && last.replace(line.clone()).as_ref() != Some(&line);
        Panel {
            title: title(&map.panels, &grid.panel),
            caption: title(&map.panels[lines..], &grid.panel[lines..]),
            line: begins.then_some(line),
            xs: grid.xs,
            rows: grid.rows.into_iter().map(|row| cells(row, figure, scale)).collect(),
        }
    };
    grids.into_iter().map(panel).collect()
}

fn cells((y, spots): (String, Vec<UnstyledCell>), figure: &Figure, scale: &Scale) -> (String, Vec<Cell>) {
    let cell = |spot: UnstyledCell| Cell {
        text: figure.words(&spot.whole),
        style: scale.style(&spot.whole),
        row: spot.row.map(|at| at + 1),
    };
    (y, spots.into_iter().map(cell).collect())
}

/// The panel and the axis values of a suite's row, which is one test with its options. A row that lacks a value for an
/// axis is not drawn.
struct Coordinates {
    panel: Vec<String>,
    x: String,
    y: String,
}

impl Coordinates {
    fn of(row: &Row, map: &Map) -> Option<Self> {
        let panel = map.panels.iter().map(|name| row.option(name).unwrap_or_else(|| "default".to_owned()));
        Some(Self { panel: panel.collect(), x: row.option(&map.x)?, y: row.option(&map.y)? })
    }
}

/// The distinct values of an axis, sorted if they are all numbers.
fn axis<'a>(values: impl Iterator<Item = &'a String>) -> Vec<String> {
    let mut values = distinct(values);
    let number = |value: &String| value.parse::<f64>().ok();
    if values.iter().all(|value| number(value).is_some()) {
        values.index_sort_by(|a, b| number(a).unwrap_or_default().total_cmp(&number(b).unwrap_or_default()));
    }
    values
}

fn spot(suite: &SuiteFile, figure: &Figure, rows: &[usize]) -> UnstyledCell {
    let runs = rows.iter().flat_map(|at| &suite.rows[*at].runs);
    let whole = figure.aggregate(runs.filter_map(|run| run.figures.get(&figure.label)));
    let row = match rows {
        [one] => Some(*one),
        _ => None,
    };
    UnstyledCell { whole, row }
}

/// An option's name without `set.`.
fn short(option: &str) -> &str {
    option.strip_prefix("set.").unwrap_or(option)
}

fn title(options: &[String], values: &[String]) -> String {
    let named = options.iter().zip(values).map(|(option, value)| format!("{} = {value}", short(option)));
    named.collect::<Vec<_>>().join(" · ")
}

fn about(figure: &Figure, answers: bool, seeds: usize) -> String {
    if answers {
        return match seeds {
            0 | 1 => "One run per cell.".to_owned(),
            n => format!("{n} runs per cell: “no” if at least one was invalid."),
        };
    }
    let over = match figure.over {
        Over::Mean => "the mean",
        Over::Min => "the smallest",
        Over::Max => "the largest",
    };
    let runs = match seeds {
        0 | 1 => "One run per cell".to_owned(),
        n => format!("Each cell is {over} of {n} runs"),
    };
    let scale = if figure.unit.is_a_time() { ", on a logarithmic scale" } else { "" };
    format!("{runs}. The stronger the colour, the worse{scale}.")
}

/// The range of a figure's numbers.
struct Scale {
    unit: Unit,
    better: Better,
    ends: Option<(f64, f64)>,
}

impl Scale {
    fn of<'a>(figure: &Figure, wholes: impl Iterator<Item = &'a Aggregate>) -> Self {
        let numbers: Vec<f64> = wholes
            .filter_map(|whole| match whole {
                Aggregate::Number(number) if number.is_finite() => Some(*number),
                _ => None,
            })
            .collect();
        let least = numbers.iter().copied().reduce(f64::min);
        let most = numbers.iter().copied().reduce(f64::max);
        Self { unit: figure.unit, better: figure.better, ends: least.zip(most) }
    }

    fn words(&self, figure: &Figure) -> Option<(String, String)> {
        let (least, most) = self.ends.filter(|(least, most)| least < most)?;
        let [least, most] = [least, most].map(|number| figure.number(number));
        Some(match self.better {
            Better::Low => (least, most),
            Better::High => (most, least),
        })
    }

    fn style(&self, whole: &Aggregate) -> String {
        match whole {
            Aggregate::Missing => "none".to_owned(),
            Aggregate::Text(_) => "plain".to_owned(),
            Aggregate::Validities { broken: 1.., .. } => "broken".to_owned(),
            Aggregate::Validities { unknown: 1.., .. } => "unknown".to_owned(),
            Aggregate::Validities { .. } => "held".to_owned(),
            Aggregate::Number(number) => format!("shade-{}", self.shade(*number)),
        }
    }

    /// The shade of `number`, from 0 for the best to `SHADES - 1` for the worst. The scale is logarithmic for times and
    /// otherwise linear. 0 if all numbers are equal, or `number` is not finite.
    fn shade(&self, number: f64) -> usize {
        let Some((least, most)) = self.ends.filter(|(least, most)| least < most && number.is_finite()) else {
            return 0;
        };
        let bend = |n: f64| if self.unit.is_a_time() { n.max(0.0).ln_1p() } else { n };
        let share = (bend(number) - bend(least)) / (bend(most) - bend(least));
        let badness = match self.better {
            Better::Low => share,
            Better::High => 1.0 - share,
        };
        ((badness * SHADES as f64) as usize).min(SHADES - 1)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::files::suite::Run;

    fn row(options: serde_json::Value, values: &[serde_json::Value]) -> Row {
        let run = |value: &serde_json::Value| Run {
            figures: [("the figure".to_owned(), value.clone())].into(),
            ..Run::default()
        };
        Row {
            name: options.to_string(),
            test: "t".to_owned(),
            options: serde_json::from_value(options).unwrap(),
            judge: false,
            expect_verdict: None,
            measure: Vec::new(),
            all_reads: false,
            verdict: None,
            runs: values.iter().map(run).collect(),
        }
    }

    fn suite(rows: Vec<Row>, figure: Figure) -> SuiteFile {
        let map = Map {
            x: "set.r".to_owned(),
            y: "set.w".to_owned(),
            panels: vec!["set.quorum".to_owned()],
            figures: vec![Figure { path: "f".to_owned(), label: "the figure".to_owned(), ..figure }],
        };
        SuiteFile { rows, map: Some(map), seeds: vec![1, 2], ..SuiteFile::default() }
    }

    fn set(r: u64, w: u64, quorum: &str) -> serde_json::Value {
        json!({"set": {"r": r, "w": w, "quorum": quorum}})
    }

    #[test]
    fn every_row_has_its_cell_and_panels_share_one_scale() {
        let rows = vec![
            row(set(10, 1, "strict"), &[json!(0.0), json!(0.0)]),
            row(set(2, 1, "strict"), &[json!(0.5), json!(0.3)]),
            row(set(2, 2, "strict"), &[json!(null)]),
            row(set(2, 1, "sloppy"), &[json!(0.8), json!(0.8)]),
            row(json!({"time": "5s"}), &[json!(9.0)]),
        ];
        let drawn = draw(&suite(rows, Figure { unit: Unit::Share, ..Figure::default() }));
        let [figure] = drawn.as_slice() else { panic!("{drawn:?}") };
        assert_eq!(figure.scale, Some(("0 %".to_owned(), "80 %".to_owned())));
        assert!(figure.holes);
        assert_eq!(figure.axes, ("r".to_owned(), "w".to_owned()));
        let titles: Vec<_> = figure.panels.iter().map(|panel| panel.title.as_str()).collect();
        assert_eq!(titles, ["quorum = strict", "quorum = sloppy"], "in the order of the rows");
        assert!(figure.panels.iter().all(|panel| panel.line.is_none() && panel.caption == panel.title));
        let strict = &figure.panels[0];
        assert_eq!(strict.xs, ["2", "10"], "numbers by size");
        let (y, cells) = &strict.rows[0];
        assert_eq!((y.as_str(), cells[0].text.as_str(), cells[1].text.as_str()), ("1", "40 %", "0 %"));
        assert_eq!((cells[0].style.as_str(), cells[1].style.as_str()), ("shade-3", "shade-0"));
        assert_eq!(cells[0].row, Some(2));
        let (_, cells) = &strict.rows[1];
        assert_eq!((cells[0].style.as_str(), cells[1].text.as_str()), ("none", "–"), "a hole stays a hole");
        assert_eq!(figure.panels[1].rows[0].1[0].style, "shade-5");
    }

    #[test]
    fn of_several_options_that_tell_panels_apart_the_first_has_a_line_for_each_value() {
        let rows = [(1, "strict"), (1, "sloppy"), (2, "strict"), (2, "sloppy")];
        let rows = rows
            .map(|(n, quorum)| row(json!({"set": {"n": n, "r": 1, "w": 1, "quorum": quorum}}), &[json!(1)]));
        let mut suite = suite(rows.into(), Figure::default());
        suite.map.iter_mut().for_each(|map| map.panels.insert(0, "set.n".to_owned()));
        let drawn = draw(&suite);
        let lines: Vec<_> =
            drawn[0].panels.iter().map(|panel| (panel.line.as_deref(), &*panel.caption)).collect();
        assert_eq!(
            lines,
            [
                (Some("n = 1"), "quorum = strict"),
                (None, "quorum = sloppy"),
                (Some("n = 2"), "quorum = strict"),
                (None, "quorum = sloppy"),
            ]
        );
        assert_eq!(drawn[0].panels[3].title, "n = 2 · quorum = sloppy");
    }

    #[test]
    fn high_can_be_good_and_answers_have_no_scale() {
        let rows = || {
            vec![
                row(set(1, 1, "strict"), &[json!(1), json!(1)]),
                row(set(2, 1, "strict"), &[json!(3), json!(3)]),
            ]
        };
        let style = |figure, at: usize| {
            let drawn = draw(&suite(rows(), figure));
            (drawn[0].panels[0].rows[0].1[at].style.clone(), drawn[0].scale.clone())
        };
        let high = Figure { better: Better::High, ..Figure::default() };
        assert_eq!(style(high, 0), ("shade-5".to_owned(), Some(("3".to_owned(), "1".to_owned()))));
        assert_eq!(style(Figure::default(), 0).0, "shade-0");
        let answers = vec![
            row(set(1, 1, "strict"), &[json!(true), json!(false)]),
            row(set(2, 1, "strict"), &[json!(true), json!(true)]),
        ];
        let drawn = draw(&suite(answers, Figure::default()));
        let cells = &drawn[0].panels[0].rows[0].1;
        assert_eq!((cells[0].style.as_str(), cells[0].text.as_str()), ("broken", "no (1 of 2)"));
        assert_eq!((cells[1].style.as_str(), drawn[0].scale.clone()), ("held", None));
        assert!(drawn[0].answers);
    }

    #[test]
    fn one_number_everywhere_has_no_scale() {
        let drawn = draw(&suite(vec![row(set(1, 1, "strict"), &[json!(7)])], Figure::default()));
        assert_eq!(
            (drawn[0].scale.clone(), drawn[0].panels[0].rows[0].1[0].style.as_str()),
            (None, "shade-0")
        );
    }
}
