//! Plants known causes in valid histories, and checks what they are called.
//!
//! Each module has two seeded tests for its models. The first plants one cause, in the middle and at the end of a run: it must
//! be among the causes listed, and the name unless a milder one fits. The second plants every pair of causes on different
//! keys and allows the first: the history must not pass unless both have the same name.

mod banks;
mod copies;
mod eventual;
mod limits;
mod objects;
mod registers;
mod sentences;
mod short_stories;
mod stories;
mod support;
mod transactions;
mod unsent;
