//! Keeps secrets out of what growler shows and stores (`docs/guides/debugging.md#secrets`).
//!
//! A secret is recognized where it is supplied, by the name before it ([`supplied`]). From then on its value is [`known`], and
//! is found in other text, in any [`spelling`].
//!
//! Secrets are sought in the environment, in commands and endpoints, and in a cluster file's parameters, `env`, `run` and
//! `start`.
//!
//! | secret | where it is redacted |
//! |---|---|
//! | under six characters, such as `test` | where it was supplied; for a cluster file's parameter, as a word in that file's commands and their errors |
//! | a lower-case word or a number of up to 12 characters, such as `postgres` | in logs, output, commands and URLs. A name that equals it by chance stays: that of a file such as `postgres.py`, of a URL's scheme, or of something in growler. Under eight characters, it also stays in growler's own sentences and findings |
//! | any other | everywhere, also if escaped for JSON, a URL, HTML or a shell |
//!
//! `growler report` does not know the run's secrets. If a run of a cluster file had any, even in its environment, or was
//! recorded by version 0.1.0, or if `test.json` is unreadable, the rebuilt page links to the nodes' logs and does not
//! quote them.

pub(crate) mod known;
mod spelling;
pub(crate) mod supplied;
