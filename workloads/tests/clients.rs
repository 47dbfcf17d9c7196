//! The client and the workloads against a server that is made up.

mod aws_settings;
mod connections;
mod eventual_workloads;
mod global_tables;
mod mishaps;
mod objects;
mod outcomes;
mod probes;
mod restores;
mod shapes;
mod support;
mod waiting;
mod workloads;
