//! What the harness asks a generator that provokes races.

/// The races of one generator.
pub trait RaceSource {
    /// Whether the next two operations race with each other, so that two workers should take them at the same moment.
    fn is_next(&self) -> bool;

    /// The kinds of race of which none has taken place.
    fn missing(&self) -> Vec<String>;
}
