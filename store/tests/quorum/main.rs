//! The parts of the quorum style, each by itself; whole clusters are in `clusters`.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod replica;
mod ring;
mod versions;
