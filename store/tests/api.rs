//! The store's DynamoDB side: values, expressions, and the protocol over real HTTP against the
//! backend in memory.

mod arns;
mod batches;
mod bodies;
mod bounds;
mod composite_keys;
mod conditions;
mod extension;
mod faults;
mod indexes;
mod invalid_keys;
mod joined;
mod keys;
mod legacy;
mod limits;
mod pages;
mod refusals;
mod requests;
mod samples;
mod serialization;
mod server;
mod signature;
mod statements;
mod streams;
mod tables;
mod tokens;
mod updates;
mod values;
