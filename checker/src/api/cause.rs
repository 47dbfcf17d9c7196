//! Groups mismatches by cause. The generator uses this to shrink each cause once, and the check to report it once.
//!
//! A cause is the kind and the features of a shrunk request. It covers every mismatch of that kind whose request has those
//! features: `{UpdateItem, REMOVE, list index}` covers any update that removes a list element, whatever else it does.

use super::feature::Features;
use super::mismatch::{Kind, Mismatch};

/// How often a cause without any feature beside its operation must be found before it covers others.
const BARE_CAUSE_REPEATS: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Signature {
    pub kind: Kind,
    pub features: Features,
}

impl Signature {
    #[must_use]
    pub fn of(mismatch: &Mismatch) -> Self {
        let features = match mismatch.kind {
            // The reason is the cause.
            Kind::InvalidRequestAccepted(_) | Kind::WrongErrorType(Some(_)) | Kind::MissingTable => {
                Features::NONE
            }
            _ => mismatch.features,
        };
        Self { kind: mismatch.kind, features }
    }
}

#[derive(Debug, Default)]
pub struct Causes {
    patterns: Vec<Pattern>,
    count: usize,
}

#[derive(Debug)]
struct Pattern {
    signature: Signature,
    cause: usize,
    found: u32,
}

impl Pattern {
    /// A wrong result of a bare PutItem has a cause that features cannot describe, such as two keys that collide. It must
    /// not hide every other defect of PutItem.
    fn is_general(&self) -> bool {
        let Signature { kind, features } = self.signature;
        !kind.is_violation() || !features.is_bare() || self.found >= BARE_CAUSE_REPEATS
    }
}

impl Causes {
    /// The number of the first cause that covers a mismatch.
    #[must_use]
    pub fn find(&self, signature: Signature) -> Option<usize> {
        let covers = |pattern: &&Pattern| {
            pattern.signature == signature
                || (pattern.signature.kind == signature.kind
                    && signature.features.includes(pattern.signature.features)
                    && pattern.is_general())
        };
        self.patterns.iter().find(covers).map(|pattern| pattern.cause)
    }

    /// Records what a mismatch shrank to. Returns the number of its cause, which is the next one if it is new.
    pub fn add(&mut self, original: Signature, shrunk: Signature) -> usize {
        let is_same =
            |pattern: &&Pattern| pattern.signature == shrunk || !pattern.signature.features.is_bare();
        let covers = |pattern: &&Pattern| {
            pattern.signature.kind == shrunk.kind && shrunk.features.includes(pattern.signature.features)
        };
        let known =
            self.patterns.iter().filter(covers).find(|one| !shrunk.kind.is_violation() || is_same(one));
        let cause = known.map_or(self.count, |pattern| pattern.cause);
        self.count = self.count.max(cause + 1);
        // Shrinking may have changed the operation. The original one has the defect too.
        let details = shrunk.features.without_operations();
        let alias =
            Signature { kind: original.kind, features: details.union(original.features.operations()) };
        let has_alias = alias != shrunk && original.features.includes(details);
        for signature in std::iter::once(shrunk).chain(has_alias.then_some(alias)) {
            match self.patterns.iter_mut().find(|pattern| pattern.signature == signature) {
                Some(pattern) => pattern.found += 1,
                None => self.patterns.push(Pattern { signature, cause, found: 1 }),
            }
        }
        cause
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    /// Whether a request with these features, which is invalid for this reason, would show a known cause again.
    #[must_use]
    pub fn expects(&self, features: Features, invalid: Option<super::validation::Invalid>) -> bool {
        self.patterns.iter().any(|pattern| match pattern.signature.kind {
            Kind::InvalidRequestAccepted(reason) | Kind::WrongErrorType(Some(reason)) => {
                invalid == Some(reason)
            }
            Kind::MissingTable => false,
            _ => pattern.is_general() && features.includes(pattern.signature.features),
        })
    }
}
