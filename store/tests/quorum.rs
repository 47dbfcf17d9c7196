//! The parts of the quorum style, each by itself; whole clusters are in `clusters`.

mod replica;
mod ring;
mod versions;
