//! What there is of a key in the end, and whose work it is.
//!
//! [`responses`] has the answers by which checks judge that, [`contents`] what they show, [`replaced`] what was rightly replaced,
//! [`superseded`] what lost by its timestamp, and [`survivors`] what is left, with all that may excuse a missing write.

pub(crate) mod contents;
pub(crate) mod replaced;
pub(crate) mod responses;
pub(crate) mod superseded;
pub(crate) mod survivors;
