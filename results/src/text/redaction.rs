//! Keeps secrets out of what growler shows and stores (`docs/guides/debugging.md#secrets`).
//!
//! A secret is recognized where it is [`supplied`], by the [name](names) before it. From then on its value is [`known`] to the
//! whole process, and is found in other text, in any [`spelling`]. A [`stream`] is redacted piece by piece.
//!
//! A secret such as `1` or `postgres` also occurs by chance, so an [`occurrence`] counts or not by whose text it is in:
//!
//! | secret | output: logs, errors | a stored command or URL | growler's own text |
//! |---|---|---|---|
//! | distinctive, such as `Xk9#p` or `hunter2` | everywhere | everywhere | everywhere |
//! | a lower-case word or a number of 6 to 12 characters | as a word | as a word, but not in a file's name | from 8 characters, as a word of a sentence |
//! | shorter, such as `abc12`, `test` or `1` | as a word, but not in `127.0.0.1` or `test.py` | likewise, but not in `npm test` | never |
//!
//! So output must pass through [`known::masked_output`] where it enters a message or a file. What growler decides by, such as
//! `alarms` and log probes, is never redacted. A history loses only the secrets that a server has [`leaked`].

pub mod known;
pub(crate) mod leaked;
pub mod names;
pub(super) mod occurrence;
mod rarity;
mod spelling;
pub mod stream;
pub mod supplied;
