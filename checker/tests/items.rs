//! The algorithm for items with unique values, held against an oracle that tries all orders.

mod agreement;
mod anomalies;
mod certificates;
mod names;
