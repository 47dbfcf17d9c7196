//! Statements as tokens.

use std::borrow::Cow;

use super::error::StatementError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token<'a> {
    /// A keyword, or a name without quotes.
    Word(&'a str),
    /// `"a name"`.
    Name(Cow<'a, str>),
    /// `'a string'`.
    Text(Cow<'a, str>),
    /// A number, without a sign.
    Digits(&'a str),
    /// An operator, punctuation, or `?`.
    Symbol(&'static str),
    End,
}

/// Operators and punctuation, each before those that it begins with.
const SYMBOLS: [&str; 23] = [
    "<<", ">>", "<=", ">=", "<>", "!=", "<", ">", "=", "+", "-", "*", ",", ".", ":", ";", "?", "(", ")", "[",
    "]", "{", "}",
];

/// Splits a statement; the last token is always [`Token::End`].
pub(super) fn tokens(source: &str) -> Result<Vec<Token<'_>>, StatementError> {
    let mut tokens = Vec::new();
    let mut rest = skip_blanks(source)?;
    while let Some(first) = rest.chars().next() {
        let (token, length) = match first {
            '"' | '\'' => quoted(rest, first)?,
            'a'..='z' | 'A'..='Z' | '_' => {
                let length = length_of(rest, |byte| byte.is_ascii_alphanumeric() || byte == b'_');
                (Token::Word(&rest[..length]), length)
            }
            _ if rest.strip_prefix('.').unwrap_or(rest).starts_with(|next: char| next.is_ascii_digit()) => {
                let length = number_length(rest);
                (Token::Digits(&rest[..length]), length)
            }
            _ => match SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
                Some(symbol) => (Token::Symbol(symbol), symbol.len()),
                None => return Err(StatementError::Syntax(format!("Unexpected character: {first}"))),
            },
        };
        tokens.push(token);
        rest = skip_blanks(&rest[length..])?;
    }
    tokens.push(Token::End);
    Ok(tokens)
}

/// What follows the white space and the comments that a text begins with.
fn skip_blanks(mut text: &str) -> Result<&str, StatementError> {
    loop {
        text = text.trim_start();

        if text.starts_with("--") {
            text = text.split_once('\n').map_or("", |(_, rest)| rest);
        } else if let Some(comment) = text.strip_prefix("/*") {
            (_, text) = comment
                .split_once("*/")
                .ok_or_else(|| StatementError::Syntax("Missing the closing */".to_owned()))?;
        } else {
            return Ok(text);
        }
    }
}

fn length_of(text: &str, belongs: impl Fn(u8) -> bool) -> usize {
    text.bytes().take_while(|byte| belongs(*byte)).count()
}

/// The length of the number that a text begins with: `12`, `1.5`, `.5`, `1e-3`.
fn number_length(text: &str) -> usize {
    let digits = |from: usize| length_of(&text[from..], |byte| byte.is_ascii_digit());
    let mut length = digits(0);
    if text[length..].starts_with('.') && digits(length + 1) > 0 {
        length += 1 + digits(length + 1);
    }
    if text[length..].starts_with(['e', 'E']) {
        let sign = usize::from(text[length + 1..].starts_with(['+', '-']));
        if digits(length + 1 + sign) > 0 {
            length += 1 + sign + digits(length + 1 + sign);
        }
    }
    length
}

/// A quoted name or string, in which a quote is escaped by doubling it.
fn quoted(text: &str, quote: char) -> Result<(Token<'_>, usize), StatementError> {
    let (mut end, mut doubled) = (1, false);
    loop {
        let Some(at) = text[end..].find(quote) else {
            return Err(StatementError::Syntax(format!("Missing the closing {quote}")));
        };
        end += at + 1;
        if !text[end..].starts_with(quote) {
            break;
        }
        doubled = true;
        end += 1;
    }
    let inner = &text[1..end - 1];
    let inner = match doubled {
        true => Cow::Owned(inner.replace(&format!("{quote}{quote}"), &quote.to_string())),
        false => Cow::Borrowed(inner),
    };
    Ok((if quote == '"' { Token::Name(inner) } else { Token::Text(inner) }, end))
}

/// The table that a valid statement is about. An invalid one may give any name, or none.
pub(crate) fn table_of(source: &str) -> Option<String> {
    // These are reserved, so no name before the table's can look like them.
    let precedes_table = |token: &Token<'_>| matches!(token, Token::Word(word) if ["FROM", "INTO", "UPDATE"].iter().any(|one| word.eq_ignore_ascii_case(one)));
    match tokens(source).ok()?.into_iter().skip_while(|token| !precedes_table(token)).nth(1)? {
        Token::Name(name) => Some(name.into_owned()),
        Token::Word(word) => Some(word.to_owned()),
        _ => None,
    }
}
