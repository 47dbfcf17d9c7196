//! Draws a watch's timeline as one self-contained page without scripts. Times are UTC, as in the windows' reports.

use std::path::Path;

use growler_checker::collections::index_sort::IndexSort;
use jiff::Timestamp;
use minijinja::value::Serde;
use minijinja::{Value, context};

use super::events::{Event, Kind};
use super::windows::{Stretch, Window};
use super::{REFRESH, Timeline, milliseconds};
use crate::files::contents::ReportError;
use crate::text::escape::relative_url;
use crate::text::words::{count, counted, long_duration, share};
use crate::verdict::Verdict;
use crate::views::report::{STYLE, render_page};
use crate::views::summary::data::{Fact, Summary};
use crate::views::summary::diagnostic::DiagnosticView;

const DATE_AND_TIME: &str = "%Y-%m-%d %H:%M:%S";
const DAY: i64 = 86_400;

/// The distances between ticks below a day, in seconds. Longer ones are a power of two days.
const STEPS: [i64; 16] = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 21_600, 43_200];
const TICKS_MAX: i64 = 7;

struct Drawing<'a> {
    timeline: &'a Timeline,
    /// Where the windows' directories are.
    directory: &'a Path,
    now: Timestamp,
}

pub(super) fn render(timeline: &Timeline, directory: &Path, now: Timestamp) -> Result<String, ReportError> {
    let drawing = Drawing { timeline, directory, now };
    let omitted = Kind::ALL.into_iter().filter(|kind| timeline.events.omitted(*kind) > 0);
    let page = context! {
        style => Value::from_safe_string([STYLE, include_str!("watch.css")].concat()),
        compact => true,
        refresh => (!timeline.has_ended).then_some(REFRESH.as_secs()),
        updated => now.strftime(DATE_AND_TIME).to_string(),
        ticks => drawing.ticks(),
        periods => drawing.periods(),
        period => length(timeline.requests.period_ms),
        windows => timeline.windows.0.iter().map(|stretch| drawing.stretch(stretch)).collect::<Value>(),
        events => drawing.events(),
        omitted => omitted.map(|kind| counted(timeline.events.omitted(kind), kind.noun())).collect::<Value>(),
    };
    render_page(&[("watch.html", include_str!("watch.html"))], &drawing.summary(), page)
}

fn length(ms: u64) -> String {
    long_duration(ms.saturating_mul(1_000_000))
}

fn percent(part: u64, whole: u64) -> f64 {
    (part.min(whole) as f64 / whole.max(1) as f64 * 100_000.0).round() / 1_000.0
}

/// `3`, or `3 to 7`.
fn numbers(first: u64, last: u64) -> String {
    if first == last { first.to_string() } else { format!("{first} to {last}") }
}

impl Drawing<'_> {
    fn summary(&self) -> Summary {
        let Timeline { target, tested, started, verdict, windows, requests, .. } = self.timeline;
        let (requests, windows) = (requests.total(), windows.total().text());
        let since = format!("{} UTC, for {}", started.strftime(DATE_AND_TIME), length(self.length_ms()));
        let served = format!("{} of {}", share(requests.served, requests.all), count(requests.all));
        let scope = vec![
            Fact::new("target", target),
            Fact::new("tested", tested),
            Fact::new("since", since),
            Fact::new("windows", if windows.is_empty() { "none checked".to_owned() } else { windows }),
            Fact::new("requests served", served),
        ];
        Summary { verdict: *verdict, name: target.clone(), lead: self.lead(), scope, ..Summary::default() }
    }

    /// The worst news first: findings, then outages, then other problems.
    fn lead(&self) -> String {
        let events = &self.timeline.events;
        let time = |event: &Event| format!("{} UTC", event.from.strftime(DATE_AND_TIME));
        let mut sentences = Vec::new();
        if let Some(first) = events.of(Kind::Finding).first() {
            sentences.push(format!("The first finding, at {}, was {}.", time(first), first.text));
        }
        if let Some(open) = events.of(Kind::Outage).iter().find(|outage| outage.to.is_none()) {
            let verb = if self.timeline.has_ended { "lasted to the end" } else { "continues" };
            sentences.push(format!("An outage that began at {} {verb}.", time(open)));
        } else if events.count(Kind::Outage) > 0 {
            let outages = counted(events.count(Kind::Outage), "outage");
            sentences.push(format!("{outages} lasted {}.", length(events.length_ms(Kind::Outage, self.now))));
        }
        if let Some(last) = events.of(Kind::Problem).last().filter(|_| sentences.is_empty()) {
            sentences.push(format!("The latest problem, at {}, was: {}.", time(last), last.text));
        }
        if sentences.is_empty() {
            let so_far = if self.timeline.has_ended { "" } else { " so far" };
            sentences.push(format!("No finding and no outage{so_far}."));
        }
        sentences.join(" ")
    }

    fn length_ms(&self) -> u64 {
        milliseconds(self.timeline.started, self.now)
    }

    /// The position of a time, in per cent from the left.
    fn at(&self, time: Timestamp) -> f64 {
        percent(milliseconds(self.timeline.started, time), self.length_ms())
    }

    fn width(&self, from: Timestamp, to: Option<Timestamp>) -> f64 {
        percent(milliseconds(from, to.unwrap_or(self.now)), self.length_ms())
    }

    fn ticks(&self) -> Value {
        let (from, to) = (self.timeline.started.as_second(), self.now.as_second());
        let mut steps = STEPS.into_iter().chain((0..24).map(|power| DAY << power));
        let step = steps.find(|step| (to - from) / step < TICKS_MAX).unwrap_or(i64::MAX);
        let format = match step {
            ..60 => "%H:%M:%S",
            60..21_600 => "%H:%M",
            21_600..DAY => "%m-%d %H:%M",
            _ => "%Y-%m-%d",
        };
        let times = (from / step + 1..=to / step).filter_map(|n| Timestamp::from_second(n * step).ok());
        times
            .map(|time| context! { at => self.at(time), label => time.strftime(format).to_string() })
            .collect()
    }

    fn periods(&self) -> Value {
        let (requests, whole) = (&self.timeline.requests, self.length_ms());
        let used = (0_u64..).zip(&requests.periods).filter(|(_, counts)| counts.all > 0);
        used.map(|(index, counts)| {
            let from = index * requests.period_ms;
            context! {
                at => percent(from, whole),
                width => percent(requests.period_ms.min(whole.saturating_sub(from)), whole),
                failed => percent(counts.all - counts.served, counts.all),
                has_failures => counts.served < counts.all,
                title => format!("{} of {} served", count(counts.served), count(counts.all)),
            }
        })
        .collect()
    }

    /// The link to a window's report. None before it is written, and once the window is removed.
    fn link(&self, window: &Window) -> Option<String> {
        let report = Path::new(window.folder.as_ref()?).join("index.html");
        self.directory.join(&report).is_file().then(|| relative_url(&report))
    }

    fn stretch(&self, stretch: &Stretch) -> Value {
        let Stretch { numbers: (first, last), from, to, verdict, example, tally } = stretch;
        let state = match (verdict, to) {
            (Some(verdict), _) if first == last => verdict.to_string(),
            (Some(_), _) => tally.text(),
            (None, None) => "running".to_owned(),
            (None, Some(_)) => "being checked".to_owned(),
        };
        context! {
            numbers => numbers(*first, *last),
            at => self.at(*from),
            width => self.width(*from, *to),
            began => from.strftime(DATE_AND_TIME).to_string(),
            length => length(milliseconds(*from, to.unwrap_or(self.now))),
            tone => verdict.map_or("pending", Verdict::name),
            sign => verdict.map_or("", Verdict::sign),
            state,
            example => example.number,
            link => self.link(example),
        }
    }

    /// In order of time.
    fn events(&self) -> Value {
        let mut events = Vec::from_iter(Kind::ALL.into_iter().flat_map(|kind| self.timeline.events.of(kind)));
        events.index_sort_by_key(|event| event.from);
        let row = |(index, event): (usize, &&Event)| {
            // A label has the room up to the next event in its track.
            let next = events[index + 1..].iter().find(|next| next.kind == event.kind);
            self.event(index + 1, event, self.width(event.from, next.map(|next| next.from)))
        };
        events.iter().enumerate().map(row).collect()
    }

    fn event(&self, number: usize, event: &Event, room: f64) -> Value {
        let lasted = length(event.length_ms(self.now));
        let extent = match event.to {
            Some(to) if to == event.from => None,
            Some(to) if to.as_second() / DAY == event.from.as_second() / DAY => {
                Some(format!("to {}, {lasted}", to.strftime("%H:%M:%S")))
            }
            Some(to) => Some(format!("to {}, {lasted}", to.strftime(DATE_AND_TIME))),
            None if self.timeline.has_ended => Some(format!("to the end, {lasted}")),
            None => Some(format!("{lasted} so far")),
        };
        let last_window = if event.to.is_some() { event.last_window } else { self.timeline.current.number };
        context! {
            number,
            kind => event.kind.noun(),
            label => match event.kind {
                Kind::Finding | Kind::Problem => &event.name,
                Kind::Outage => &lasted,
                Kind::Mark => &event.text,
            },
            text => &event.text,
            at => self.at(event.from),
            width => self.width(event.from, event.to),
            room,
            began => event.from.strftime(DATE_AND_TIME).to_string(),
            extent,
            windows => numbers(event.window.number, last_window),
            link => self.link(&event.window),
            finding => Serde(event.finding.as_ref().map(DiagnosticView::from)),
            notes => Serde(&event.notes),
        }
    }
}
