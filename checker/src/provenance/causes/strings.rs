//! Decides, for the check `provenance`, whether puts and appends can produce a string.
//!
//! A *put* replaces the string, and a *piece* is the text of one put or append. The *search* is that for a linearization.
//!
//! A string must be an optional put followed by appends, all invoked before the response. After put "x" and append "ab",
//! "xab" and "xabab" pass, but "abx" does not: counting repeats is left to the search. A previously explained prefix is
//! skipped. The time is the string's length times the number of distinct append lengths.

use rustc_hash::FxHashMap;

use crate::history::Moment;

/// Which writes may explain the string in a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum By {
    /// Those that were invoked before the response and did not definitely fail.
    Effect,
    /// As `Effect`, plus failed ones.
    Attempt,
    /// As `Effect`, plus those invoked later.
    Ever,
}

/// The strings written by one function, put or append.
#[derive(Debug, Default)]
struct Pieces<'h> {
    /// For each piece, the moment of the first invocation that did not fail and of the first that did; `Moment::END` if there
    /// is none.
    known: FxHashMap<&'h [u8], (Moment, Moment)>,
    lengths: Vec<usize>,
}

impl<'h> Pieces<'h> {
    fn add(&mut self, piece: &'h str, call: Moment, failed: bool) {
        let (happened, tried) = self.known.entry(piece.as_bytes()).or_insert((Moment::END, Moment::END));
        let first = if failed { tried } else { happened };
        *first = call.min(*first);
        if let Err(at) = self.lengths.binary_search(&piece.len()) {
            self.lengths.insert(at, piece.len());
        }
    }

    /// The moment of the first invocation that writes `piece` and did not fail. Under `By::Attempt`, if there is none before
    /// `end`, that of the first failed one. Panics if the piece is unknown.
    fn writer(&self, piece: &[u8], end: Moment, by: By) -> Moment {
        let (call, failed) = self.known[piece];
        if by == By::Attempt && call >= end { failed } else { call }
    }

    /// The lengths of the pieces that are prefixes of `text`, among the writes that `by` selects for a response at `end`.
    fn at<'t>(&'t self, text: &'t [u8], end: Moment, by: By) -> impl Iterator<Item = usize> + 't {
        let fitting = self.lengths.iter().copied().take_while(|&length| length <= text.len());
        fitting.filter(move |&length| {
            let Some(&(call, failed)) = self.known.get(&text[..length]) else { return false };
            match by {
                By::Effect => call < end,
                By::Attempt => call.min(failed) < end,
                By::Ever => call != Moment::END,
            }
        })
    }
}

/// The strings that were put and appended to one key.
#[derive(Debug, Default)]
pub(crate) struct Texts<'h> {
    puts: Pieces<'h>,
    appends: Pieces<'h>,
    /// The last explained string, and the moment of its response.
    last: Option<(&'h str, Moment)>,
}

impl<'h> Texts<'h> {
    pub(crate) fn add(&mut self, is_put: bool, piece: &'h str, call: Moment, failed: bool) {
        let pieces = if is_put { &mut self.puts } else { &mut self.appends };
        pieces.add(piece, call, failed);
    }

    /// Whether the puts and appends that were invoked before `end`, and did not fail, can produce `text`. If so, it is cached,
    /// so that a later string that extends it is checked only from there on.
    pub(crate) fn explain(&mut self, text: &'h str, end: Moment) -> bool {
        let known = self.last.filter(|&(last, came)| came <= end && text.starts_with(last));
        let goes_on = known.is_some_and(|(last, _)| self.leads(text, vec![last.len()], end, By::Effect));
        let explained = goes_on || self.can_be(text, end, By::Effect);
        if explained {
            self.last = Some((text, end));
        }
        explained
    }

    /// Whether an optional put followed by appends can produce `text`, using the writes that `by` selects for a response at
    /// `end`.
    fn can_be(&self, text: &str, end: Moment, by: By) -> bool {
        let puts = self.puts.at(text.as_bytes(), end, by);
        self.leads(text, std::iter::once(0).chain(puts).collect(), end, by)
    }

    /// Splits `text` into pieces of the writes that `by` selects for a response at `end`. Returns the moments at which these
    /// writes were invoked, in the order of the pieces, and whether there are other splits; `None` if there is no split. A
    /// piece with several writes is attributed to the first selected one.
    pub(crate) fn split(&self, text: &str, end: Moment, by: By) -> Option<(Vec<Moment>, bool)> {
        let text = text.as_bytes();
        // For each position: where its last piece begins, that piece's write, and whether there are several ways there.
        let mut ways: Vec<Option<(usize, Option<Moment>, bool)>> = vec![None; text.len() + 1];
        let reach = |way: &mut Option<(usize, Option<Moment>, bool)>, new| match way {
            Some((_, _, is_ambiguous)) => *is_ambiguous = true,
            None => *way = Some(new),
        };
        ways[0] = Some((0, None, false));
        for length in self.puts.at(text, end, by) {
            reach(&mut ways[length], (0, Some(self.puts.writer(&text[..length], end, by)), false));
        }
        for at in 0..text.len() {
            let Some((_, _, is_ambiguous)) = ways[at] else { continue };
            for length in self.appends.at(&text[at..], end, by).filter(|&length| length > 0) {
                let writer = self.appends.writer(&text[at..at + length], end, by);
                reach(&mut ways[at + length], (at, Some(writer), is_ambiguous));
            }
        }
        let (mut at, mut writers) = (text.len(), Vec::new());
        while at > 0 {
            let (from, writer, _) = ways[at]?;
            writers.extend(writer);
            at = from;
        }
        writers.reverse();
        Some((writers, ways[text.len()]?.2))
    }

    /// Whether the appends that `by` selects for a response at `end` can produce the rest of `text` from one of the byte
    /// offsets in `open`.
    fn leads(&self, text: &str, mut open: Vec<usize>, end: Moment, by: By) -> bool {
        let text = text.as_bytes();
        let mut reached = vec![false; text.len() + 1];
        while let Some(at) = open.pop() {
            if at == text.len() {
                return true;
            }
            if !std::mem::replace(&mut reached[at], true) {
                open.extend(self.appends.at(&text[at..], end, by).map(|length| at + length));
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_made_of_what_was_put_and_appended() {
        let mut texts = Texts::default();
        texts.add(false, "ab", 0.into(), false);
        texts.add(true, "x", 2.into(), false);
        texts.add(false, "abc", 4.into(), false);
        texts.add(false, "z", 5.into(), true);
        for (text, end, expected) in [
            ("", 1, true),
            ("ab", 1, true),
            ("x", 1, false),
            ("xab", 3, true),
            ("abx", 9, false),
            ("xabcab", 9, true),
            ("xabcabz", 9, false),
            ("xabcababc", 4, false),
        ] {
            assert_eq!(texts.explain(text, Moment::from(end)), expected, "{text} at {end}");
        }
        assert!(
            texts.can_be("xabcabz", 9.into(), By::Attempt) && !texts.can_be("xabcabz", 9.into(), By::Ever)
        );
        assert!(texts.can_be("xabc", 3.into(), By::Ever));
    }
}
