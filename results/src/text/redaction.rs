//! Keeps secrets out of what growler shows and stores (`docs/reference/reports.md#secrets`).
//!
//! A secret is recognized where it is supplied, by the name before it ([`supplied`]). From then on its value is [`known`], and
//! is found in other text, in any [`spelling`].

pub(crate) mod known;
mod spelling;
pub(crate) mod supplied;
