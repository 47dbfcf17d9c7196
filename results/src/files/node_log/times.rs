//! `node.times`: lines `NS BYTES`, which say that at this time of the run's clock the log had reached this length.

use std::io::{self, Read};

use crate::history::timestamp;

#[derive(Debug, Default)]
pub(crate) struct Times {
    /// Times and lengths. Neither decreases, and no length exceeds the log's.
    entries: Vec<(u64, u64)>,
    /// The number of malformed or inconsistent entries. The log lines that they covered get a later time.
    pub(crate) skipped: u64,
}

impl Times {
    pub(super) fn read(mut file: impl Read, log_size: u64) -> io::Result<Self> {
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
        let mut times = Self::default();
        for line in bytes.split(|byte| matches!(byte, b'\n' | b'\r')).map(<[u8]>::trim_ascii) {
            let (last_ns, last_length) = times.entries.last().copied().unwrap_or_default();
            let follows =
                |&(ns, length): &(u64, u64)| ns >= last_ns && (last_length..=log_size).contains(&length);
            match parse(line).filter(follows) {
                Some(entry) if entry.1 > last_length => times.entries.push(entry),
                Some(_) => {}
                None => times.skipped += u64::from(!line.is_empty()),
            }
        }
        Ok(times)
    }

    /// The log's length at a time.
    pub(crate) fn length_at(&self, ns: u64) -> u64 {
        let after = self.entries.partition_point(|entry| entry.0 <= ns);
        after.checked_sub(1).map_or(0, |last| self.entries[last].1)
    }

    /// When the byte at this offset was captured.
    pub(crate) fn time_of(&self, offset: u64) -> Option<u64> {
        self.entries.get(self.entries.partition_point(|entry| entry.1 <= offset)).map(|entry| entry.0)
    }
}

fn parse(line: &[u8]) -> Option<(u64, u64)> {
    let mut words = std::str::from_utf8(line).ok()?.split_ascii_whitespace();
    let (ns, length) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    (words.next().is_none() && timestamp::check(ns).is_ok()).then_some((ns, length))
}
