//! Deviations: what DynamoDB's documentation allows, and emulators never do. They test applications.
//!
//! ```text
//! application → DeviationProxy → bundled store
//!                     ↘ a second store that lags, for stale reads
//! ```
//!
//! A [`Rule`] applies one [`Effect`] to requests of one [`Shape`]. The proxy either lists a run's calls, or applies given
//! rules, or deviates at random ([`Policy`]). A [`Survey`] of two lists shows what is random, and which rules to try.
//!
//! To follow an application's test, read `deviation/survey.rs`, `campaign/app/search.rs`, `campaign/app/runner.rs`,
//! `deviation/rule.rs`, `deviation/proxy.rs`.

mod catalogue;
mod context;
mod effect;
mod expression;
mod items;
mod journal;
mod literal_shapes;
mod names;
mod node;
mod pagination;
mod policy;
mod proxy;
mod recorder;
mod replica;
mod request;
pub mod responses;
mod retries;
mod rule;
mod shape;
mod survey;
mod tables;
mod values;

pub use catalogue::Kind;
pub use effect::Effect;
pub use journal::{Applied, Exchange, Journal};
pub use names::Names;
pub use policy::{Policy, Precedent};
pub use proxy::{DeviationProxy, ProxyOptions, RollOver};
pub use rule::{CallRecord, Filter, Hit, Matcher, Rule};
pub use shape::{Outline, Shape};
pub use survey::{Survey, Target, load};
pub use values::{Fields, Values};
