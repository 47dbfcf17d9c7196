//! Decodes the version metadata of an operation's events.

use super::{ANYTHING, Action, Dot, Entry, KeyId, Moment, NOTHING, SessionId, Stamp, VersionIndex};
use crate::collections::span::Span;
use crate::history::{CausalContext, Event, Operation, Outcome, Version};

impl<'h> VersionIndex<'h> {
    /// Builds an operation's entry, except for the fields that depend on the whole history.
    pub(super) fn entry(&mut self, operation: &Operation<'h>, key: KeyId, session: SessionId) -> Entry<'h> {
        let (outcome, act) = (operation.outcome(), Action::of(operation));

        let mut entry = Entry {
            key,
            session,
            before: 0,
            call: Moment::of(operation.call),
            end: Moment::or_end(operation.ret.filter(|_| outcome != Outcome::Info)),
            act,
            outcome,
            kind: self.kinds.of(operation, act),
            clock: None,
            sent: None,
            dots: None,
            life: None,
            stamp: None,
            number: None,
            has: ANYTHING,
            needs: NOTHING,
        };
        let found_out = || operation.completion.and_then(|event| event.extra().sent.as_ref());
        let sent = operation.invocation.extra().context.as_ref().or_else(found_out);
        entry.sent = sent.and_then(|context| self.read_clock(key, context));
        if let Some(extra) = operation.completion.filter(|_| outcome == Outcome::Ok).map(Event::extra) {
            entry.clock = extra.context.as_ref().and_then(|context| self.read_clock(key, context));
            entry.dots = extra.version.as_ref().and_then(|version| self.read_dots(key, version));
            entry.stamp = extra.timestamp.as_ref().and_then(Stamp::read);
            entry.number = extra.version.as_ref().and_then(Version::as_i64);
        }
        entry
    }

    /// Parses `{"n1/3": 5, …}`. None for any other shape.
    fn read_clock(&mut self, key: KeyId, context: &'h CausalContext) -> Option<Span> {
        let start = self.dots.len();
        for &(ref name, counter) in context.clock()? {
            if counter > 0 {
                let actor = self.actors.named(key, name);
                self.dots.push(Dot { actor, counter });
            }
        }
        self.dots[start..].sort_unstable();
        Some(Span::since(start, &self.dots))
    }

    /// Parses `n1/3:5|n2/1:2` or the empty string. None for any other shape.
    fn read_dots(&mut self, key: KeyId, version: &'h Version) -> Option<Span> {
        let text = version.as_str()?;
        let start = self.dots.len();
        for dot in text.split('|').filter(|_| !text.is_empty()) {
            let read = dot.rsplit_once(':').and_then(|(name, counter)| Some((name, counter.parse().ok()?)));
            let Some((name, counter)) = read else {
                self.dots.truncate(start);
                return None;
            };
            let actor = self.actors.number(key, name, None);
            self.dots.push(Dot { actor, counter });
        }
        self.dots[start..].sort_unstable();
        Some(Span::since(start, &self.dots))
    }
}
