//! The forms that results have in files. They are converted once on loading and once on writing, so that all other code sees
//! one type for each thing. What a file lacks is inferred here.
//!
//! Deserializing `Results` needs only that file, so it is cheap enough for a list of runs. [`recheck`] then adds what needs the
//! history.

mod check;
pub mod end;
pub(super) mod recheck;
mod results;
