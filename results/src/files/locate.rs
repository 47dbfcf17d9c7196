//! Finds the line of an event in its history file, for error messages.
//!
//! Events do not store their line numbers, because that would cost memory for every history. The file is read again instead.

use std::io::BufRead;
use std::path::Path;

use crate::files::formats;
use crate::files::formats::Format;
use crate::history::{Order, Source};

/// Returns `file:line` for the event with this index, when the history at `path` is read with this format and order. Returns
/// `None` if the file cannot be read twice, or if its events cannot be matched with its lines.
#[must_use]
pub fn event(path: &Path, format: Option<Format>, order: Option<Order>, index: u64) -> Option<String> {
    // Opening a pipe again would block.
    path.metadata().ok().filter(|file| file.is_file() || file.is_dir())?;
    let (format, history) = formats::read(path, format).ok()?;
    let events = history.events;
    // Sorting by time renumbers the events, so the index is then a rank by time.
    let position = if order == Some(Order::Time) {
        let mut positions: Vec<usize> = (0..events.len()).collect();
        positions.sort_by_key(|&position| events[position].time);
        *positions.get(usize::try_from(index).ok()?)?
    } else {
        events.iter().position(|event| event.index == index)?
    };
    // List the line on which each event begins.
    let Source { file, text, .. } = Source::open(path).ok()?;
    let is_log = matches!(format, Format::JepsenTxt | Format::PorcupineEtcd);
    let (mut maps, mut lines) = (MapCounter::default(), Vec::new());
    for (line, number) in text.split(b'\n').map_while(Result::ok).zip(1_u64..) {
        let begun = if is_log { usize::from(has_type(&line)) } else { maps.begun_in(&line) };
        lines.extend(std::iter::repeat_n(number, begun));
    }
    // The reader drops a truncated last event. After any other difference in count, the line might be wrong.
    let is_truncated = maps.depth > 0;
    (lines.len() == events.len() + usize::from(is_truncated))
        .then(|| format!("{}:{}", file.display(), lines[position]))
}

fn has_type(line: &[u8]) -> bool {
    let types: [&[u8]; 4] = [b":invoke", b":ok", b":fail", b":info"];
    line.split(u8::is_ascii_whitespace).any(|word| types.contains(&word))
}

/// Counts the top-level maps in JSON or EDN text, line by line. Each is one event.
#[derive(Default)]
struct MapCounter {
    depth: usize,
    in_string: bool,
}

impl MapCounter {
    /// Returns how many top-level maps begin in the next line.
    fn begun_in(&mut self, line: &[u8]) -> usize {
        let (mut begun, mut bytes) = (0, line.iter());
        while let Some(byte) = bytes.next() {
            match byte {
                b'\\' => _ = bytes.next(),
                b'"' => self.in_string = !self.in_string,
                _ if self.in_string => {}
                b';' => break,
                b'{' => {
                    begun += usize::from(self.depth == 0);
                    self.depth += 1;
                }
                b'}' => self.depth = self.depth.saturating_sub(1),
                _ => {}
            }
        }
        begun
    }
}
