//! The items of global tables, as regions store and exchange them.

pub(crate) mod register;
pub(crate) mod update;
pub(crate) mod versions;
