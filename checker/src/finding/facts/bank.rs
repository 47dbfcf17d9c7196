//! The facts of banks: totals, balances and the order of transfers.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. Its
//! *proof* is the operations that show the violation. A *snapshot* is a read of all accounts at once.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::Value;

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Cites, Op, facts};
use crate::finding::wording::{capitalised, clipped, shown};
use crate::history::Outcome;

facts! {
    enum BankFacts {
        MissingBalance { read: Op, account: String, observed: Value },
        /// The read lacks an account whose opening had been acknowledged. A later read shows the account.
        UnopenedAccount { open: Op, read: Op, account: String },
        NegativeBalance { read: Op, account: String, observed: i64 },
        UnknownAccount { read: Op, account: String, observed: Value },
        /// `source` is the snapshot that gave the expected total, if the initial balances are unknown.
        WrongTotal { read: Op, observed: Amount, expected: Amount, source: Option<Op> },
        /// The total is off by the amount of a concurrent transfer, and right again later.
        TornTransfer { read: Op, transfer: Op, observed: Amount, expected: Amount },
        /// All snapshots after the last transfer, from `first` to `last`, have the same wrong total.
        FinalTotal { first: Op, last: Op, observed: Amount, expected: Amount },
        /// The balances lack this transfer, or several that are not identified.
        LostTransfer { transfer: Option<Op>, reading: Reading },
        RepeatedTransfer { transfer: Op, reading: Reading },
        FailedTransferApplied { transfer: Op, reading: Reading },
        /// The balances are those from before the `missed` transfer.
        StaleBalances { missed: Option<Op>, reading: Reading },
        /// No order of the transfers leads to the balances. `earlier` is the last read before them.
        UnexplainedBalances { earlier: Option<Op>, reading: Reading },
        /// One account holds more than all together.
        BalanceOverTotal { read: Op, account: String, observed: i64, total: Amount, source: Option<Op> },
        /// No selection of the transfers leads to the balance.
        UnreachableBalance { read: Op, account: String, observed: i64, expected: Range },
    }

    /// A read, and its balances that the finding is about. If `balances` is empty, only their combination is wrong.
    struct Reading { read: Op, balances: Vec<Balance> }

    /// The balance that a read returned for one account. `expected` is given if the balance is outside the bounds that the
    /// transfers set.
    struct Balance { account: String, observed: i64, expected: Option<Range> }

    /// The balances that the transfers allow. Both ends are included.
    struct Range { least: Amount, most: Amount }
}

/// A balance, a counter's value, a change or a sum of these. In JSON it is a number, or a string of digits if it does not
/// fit an `i64`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Amount(pub i128);

impl Cites for Amount {}

impl Serialize for Amount {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match i64::try_from(self.0) {
            Ok(small) => serializer.serialize_i64(small),
            Err(_) => serializer.collect_str(&self.0),
        }
    }
}

impl<'de> Deserialize<'de> for Amount {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let amount = value.as_i64().map(i128::from).or_else(|| value.as_str()?.parse().ok());
        amount.map(Self).ok_or_else(|| de::Error::custom("expected an integer"))
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl From<(i128, i128)> for Range {
    fn from((least, most): (i128, i128)) -> Self {
        Self { least: Amount(least), most: Amount(most) }
    }
}

impl fmt::Display for Range {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { least, most } = self;
        if least == most { write!(f, "{least}") } else { write!(f, "{least} to {most}") }
    }
}

impl Reading {
    /// A clause about the read: `process 1 read 10 in account a and 10 in account b (…), where the transfers allow only 7 and
    /// 13`. The last part needs a range for every balance. Without balances, it is the general description of the read.
    fn clause(&self, text: &Narrator<'_, '_>) -> String {
        if self.balances.is_empty() {
            return text.clause(self.read);
        }
        let held =
            self.balances.iter().map(|one| format!("{} in account {}", one.observed, clipped(&one.account)));
        let clause = text.did(self.read, &format!("read {}", held.collect::<Vec<_>>().join(" and ")));
        let ranges = self.balances.iter().map(|one| one.expected.as_ref().map(Range::to_string));
        match ranges.collect::<Option<Vec<_>>>() {
            Some(ranges) => format!("{clause}, where the transfers allow only {}", ranges.join(" and ")),
            None => clause,
        }
    }

    /// A sentence about the read, preceded by one about `earlier` if that is given. `earlier` began before the read
    /// ended.
    fn after(&self, earlier: Option<Op>, text: &Narrator<'_, '_>) -> String {
        let Some(earlier) = earlier else { return format!("{}.", capitalised(&self.clause(text))) };
        let ended = text.find(earlier).map_or(Some(0), |operation| operation.ret);
        let is_later = ended.zip(text.find(self.read)).is_some_and(|(ended, read)| ended < read.call);
        let link = if is_later { "Later," } else { "Meanwhile," };
        format!("{}. {link} {}.", capitalised(&text.clause(earlier)), self.clause(text))
    }

    /// Sentences about a `transfer`, if given, and the read that lacks it. Unless the transfer was acknowledged, missing it is
    /// wrong only because an earlier read showed it, so the latest such read in the anomaly's context is described too.
    fn lacking(&self, transfer: Option<Op>, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let sentence = self.after(transfer, text);
        if transfer.and_then(|op| text.outcome(op)) == Some(Outcome::Ok) {
            return sentence;
        }
        let began = text.find(self.read).map(|read| read.call);
        let context = anomaly.context.iter().filter_map(|&index| text.find(Op::Index(index)));
        let earlier = context.filter(|op| op.f() == "read" && op.ret < began).max_by_key(|read| read.call);
        let Some(earlier) = earlier else { return sentence };
        let held = |one: &Balance| {
            let balance = earlier.result()?.get(&one.account)?;
            Some(format!("{} in account {}", shown(Some(balance)), clipped(&one.account)))
        };
        let held: Vec<String> = self.balances.iter().filter_map(held).collect();
        let clause = match held.as_slice() {
            [] => text.clause(earlier.into()),
            held => text.did(earlier.into(), &format!("read {}", held.join(" and "))),
        };
        format!("{sentence} That read began after {clause}.")
    }
}

const LOST: &str =
    "Later reads do not put this right, as if acknowledged transfers were lost, wholly or in part.";
const NOT_RESTORED: &str = "The balances lack that transfer, and no later read restores it.";
const CONSERVED: &str = "Transfers never change the total.";

/// A sentence that says from which snapshot on the total was wrong, and a space. Empty unless the proof begins before
/// `first`, the first snapshot after the last transfer.
fn onset(text: &Narrator<'_, '_>, anomaly: &Anomaly, first: Op) -> String {
    let earlier = anomaly.ops.first().map(|&index| Op::Index(index)).filter(|&op| op < first);
    earlier.map(|read| format!("The total was wrong from {} on. ", text.noun(read))).unwrap_or_default()
}

fn missed_opening(text: &Narrator<'_, '_>, open: Op, read: Op, account: &str) -> String {
    format!(
        "{}. Later, {}, but that read had to include the opening.",
        text.clause(open),
        text.did(read, &format!("found no account {}", clipped(account)))
    )
}

impl BankFacts {
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let read_in = |read: &Op, value: &dyn fmt::Display, account: &str| {
            text.did(*read, &format!("read {value} in account {}", clipped(account)))
        };
        let read_total = |read: &Op, total: &Amount| text.did(*read, &format!("read a total of {total}"));
        let known_total = |source: &Option<Op>, total: &Amount| match source {
            Some(source @ Op::Index(_)) => read_total(source, total),
            _ => format!("the accounts began with a total of {total}"),
        };
        let sentence = match self {
            Self::MissingBalance { read, account, observed } => format!(
                "{}. That account exists, so it must have an integer balance.",
                read_in(read, &shown(Some(observed)), account)
            ),
            Self::UnopenedAccount { open, read, account } => missed_opening(text, *open, *read, account),
            Self::NegativeBalance { read, account, observed } => format!(
                "{}. Every transfer requires sufficient funds, so no balance can be negative.",
                read_in(read, observed, account)
            ),
            Self::UnknownAccount { read, account, observed } => {
                format!("{}, but no such account exists.", read_in(read, &shown(Some(observed)), account))
            }
            Self::WrongTotal { read, observed, expected, source } => format!(
                "{}, but {} in one transaction. {CONSERVED}",
                known_total(source, expected),
                read_total(read, observed)
            ),
            Self::TornTransfer { read, transfer, observed, expected } => format!(
                "{} instead of {expected}, and a later read had the right total, so this one saw only part of a transfer. \
                 The difference fits this concurrent one, if it was {}, but others may be the cause: {}.",
                capitalised(&read_total(read, observed)),
                if observed < expected { "debited but not credited" } else { "credited but not debited" },
                text.clause(*transfer)
            ),
            Self::FinalTotal { first, last, observed, expected } => format!(
                "{}After the last transfer, {} instead of {expected}, and every snapshot agreed until {}. Transfers never \
                 change the total, so {} was {}.",
                onset(text, anomaly, *first),
                read_total(first, observed),
                read_total(last, observed),
                observed.0.abs_diff(expected.0),
                if observed < expected { "lost" } else { "created" }
            ),
            Self::LostTransfer { transfer: None, reading } => format!("{} {LOST}", reading.after(None, text)),
            Self::LostTransfer { transfer, reading } => {
                format!("{} {NOT_RESTORED}", reading.lacking(*transfer, text, anomaly))
            }
            Self::RepeatedTransfer { transfer, reading } => {
                format!("{} The balances include that transfer twice.", reading.after(Some(*transfer), text))
            }
            Self::FailedTransferApplied { transfer, reading } => format!(
                "{} The balances include that transfer, although a failed transfer must have no effect.",
                reading.after(Some(*transfer), text)
            ),
            Self::StaleBalances { missed, reading } => format!(
                "{} The balances are {}, but a strongly consistent read must include every transfer that was acknowledged or \
                 read before it began.",
                reading.lacking(*missed, text, anomaly),
                if missed.is_some() { "from before that transfer" } else { "those of an earlier state" }
            ),
            Self::UnexplainedBalances { earlier, reading } => format!(
                "{} No order of the transfers explains this read together with the earlier ones.",
                reading.after(earlier.filter(|earlier| *earlier != Op::Initial), text)
            ),
            Self::BalanceOverTotal { read, account, observed, total, source } => format!(
                "{}, but {}. No account can hold more than all together.",
                known_total(source, total),
                read_in(read, observed, account)
            ),
            Self::UnreachableBalance { read, account, observed, expected } => format!(
                "{}. The transfers that had begun by then and did not fail allow only {expected}, in steps of their amounts.",
                read_in(read, observed, account)
            ),
        };
        capitalised(&sentence)
    }
}
