//! The line of an event in its file, for error messages.
//!
//! Events do not keep their lines, since that would cost every history memory. The file is read again instead.

use std::io::BufRead;
use std::path::Path;

use crate::formats::{self, Format};
use crate::history::{Order, Source};

/// `file:line` of the event with this index in the history at `path`, as read with this format and order. None if the file
/// cannot be read twice, or its events do not map to its lines one to one.
#[must_use]
pub fn event(path: &Path, format: Option<Format>, order: Option<Order>, index: u64) -> Option<String> {
    // Opening a pipe again would block.
    path.metadata().ok().filter(|file| file.is_file() || file.is_dir())?;
    let (format, history) = formats::read(path, format).ok()?;
    let events = history.events;
    let position = if order == Some(Order::Time) {
        let mut positions: Vec<usize> = (0..events.len()).collect();
        positions.sort_by_key(|&position| events[position].time);
        *positions.get(usize::try_from(index).ok()?)?
    } else {
        events.iter().position(|event| event.index == index)?
    };
    let Source { file, text, .. } = Source::open(path).ok()?;
    let is_log = matches!(format, Format::JepsenTxt | Format::PorcupineEtcd);
    let (mut maps, mut lines) = (MapCounter::default(), Vec::new());
    for (line, number) in text.split(b'\n').map_while(Result::ok).zip(1_u64..) {
        let begun = if is_log { usize::from(has_type(&line)) } else { maps.begun_in(&line) };
        lines.extend(std::iter::repeat_n(number, begun));
    }
    let is_truncated = maps.depth > 0;
    (lines.len() == events.len() + usize::from(is_truncated))
        .then(|| format!("{}:{}", file.display(), lines[position]))
}

fn has_type(line: &[u8]) -> bool {
    let types: [&[u8]; 4] = [b":invoke", b":ok", b":fail", b":info"];
    line.split(u8::is_ascii_whitespace).any(|word| types.contains(&word))
}

/// Finds the outermost maps of JSON or EDN.
#[derive(Default)]
struct MapCounter {
    depth: usize,
    in_string: bool,
}

impl MapCounter {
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
