//! Parsing and validation of the request parameters that several operations share.

pub(crate) mod constraint;
pub(crate) mod definition;
pub(crate) mod item_write;
pub(crate) mod legacy;
pub(crate) mod on_demand;
pub(crate) mod parameters;
pub(crate) mod serialization;
pub(crate) mod start_key;
mod type_name;
pub(crate) mod unsupported;
