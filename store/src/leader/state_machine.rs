//! The replicated state machine: how a group applies its log, and the state that results.

pub(crate) mod catalogue;
pub(crate) mod changelog;
pub(crate) mod definition;
pub(crate) mod imports;
pub(crate) mod index_entries;
pub(crate) mod items;
pub(crate) mod load;
pub(crate) mod machine;
pub(crate) mod participant;
pub(crate) mod query;
pub(crate) mod seal;
pub(crate) mod seeding;
pub(crate) mod state;
