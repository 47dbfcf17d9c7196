//! The ways in which clients spell the same request (`checker/RULES.md#spellings`).

use serde::{Deserialize, Serialize};

/// A spelling that does not change a request's meaning. In a syntax to which a style does not apply, it acts as
/// `Plain`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Style {
    #[default]
    Plain,
    /// Names without placeholders where that is legal, and in PartiQL, values as literals.
    Inline,
    /// Keywords in lower case, and no optional spaces.
    Compact,
    /// Parentheses around every operand of AND, OR and NOT.
    Parenthesized,
    /// The expression builder of the SDK for Go.
    Go,
    /// The condition builder of boto3.
    Boto3,
    /// The enhanced client of the SDK for Java.
    Java,
    /// Indented lines, with keywords in mixed case. PartiQL has literals, and functions in upper case.
    Multiline,
    /// Placeholders that look like keywords. Equal values share one.
    Keywords,
    /// PartiQL with comments, and with the functions that stand for `IS MISSING`.
    Commented,
    /// Parameters are sent even if they have their default values.
    Explicit,
    /// Legacy parameters without their defaults, and PartiQL with one SET for adjacent assignments and no ASC.
    Terse,
    /// `TableName` is the table's ARN. Only the server knows that, so the client replaces the name in the body.
    Arn,
    /// It asks for the consumed capacity of each index, and for the sizes of item collections.
    Metered,
}
