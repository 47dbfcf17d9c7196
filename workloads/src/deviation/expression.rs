//! An expression without its placeholders, and with its clauses in one order.
//!
//! Libraries number their placeholders, sometimes across calls, and build clauses from maps that have no order.

use std::collections::BTreeSet;

use serde_json::Value;

use super::names::Names;

const VERBS: [&str; 4] = ["SET", "REMOVE", "ADD", "DELETE"];
const OPERATORS: [&str; 5] = ["AND", "OR", "NOT", "BETWEEN", "IN"];

/// Deeper parentheses keep their order.
const DEPTH_MAX: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Token {
    Name(String),
    Function(String),
    /// A value, or an index into a list.
    Operand,
    /// A keyword or punctuation.
    Symbol(String),
}

impl Token {
    fn symbol(&self) -> &str {
        if let Self::Symbol(symbol) = self { symbol } else { "" }
    }
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || "_#:".contains(character)
}

/// Each token with its text. `names` are the request's `ExpressionAttributeNames`.
pub(super) fn tokenize<'e>(expression: &'e str, names: &Value) -> Vec<(Token, &'e str)> {
    let mut tokens = Vec::new();
    let mut rest = expression.trim_start();
    while let Some(first) = rest.chars().next() {
        let end = match first {
            '<' | '>' => rest.find(|c| !"<>=".contains(c)),
            _ if is_in_word(first) => rest.find(|c| !is_in_word(c)),
            _ => Some(first.len_utf8()),
        };
        let (text, after) = rest.split_at(end.unwrap_or(rest.len()));
        rest = after.trim_start();

        let is_keyword = VERBS.iter().chain(&OPERATORS).any(|keyword| keyword.eq_ignore_ascii_case(text));
        let token = match first {
            ':' | '0'..='9' => Token::Operand,
            _ if is_keyword || !is_in_word(first) => Token::Symbol(text.to_uppercase()),
            _ if rest.starts_with('(') => Token::Function(text.to_owned()),
            _ => Token::Name(names[text].as_str().unwrap_or(text).to_owned()),
        };
        tokens.push((token, text));
    }
    tokens
}

/// The text of an expression of any type. Without `names`, all names are fixed.
pub(super) fn normalize(tokens: &[Token], names: Option<&Names>) -> String {
    let mut clauses = BTreeSet::new();
    for clause in tokens.chunk_by(|_, next| !VERBS.contains(&next.symbol())) {
        let verb = clause[0].symbol();
        clauses.insert(if VERBS.contains(&verb) {
            format!("{verb} {}", sorted(&clause[1..], names, 0))
        } else {
            sorted(clause, names, 0)
        });
    }
    Vec::from_iter(clauses).join(" ")
}

fn sorted(tokens: &[Token], names: Option<&Names>, depth: usize) -> String {
    for separator in [", ", " OR ", " AND "] {
        let operands = operands(tokens, separator.trim());
        if operands.len() < 2 || depth == DEPTH_MAX {
            continue;
        }

        let texts: BTreeSet<_> = operands.iter().map(|operand| sorted(operand, names, depth + 1)).collect();
        let text = Vec::from_iter(texts).join(separator);
        return if depth > 0 { format!("({text})") } else { text };
    }
    render(unwrapped(tokens), names)
}

/// What this separator joins, however that is nested: `(a AND b) AND c` has three operands.
fn operands<'t>(tokens: &'t [Token], separator: &str) -> Vec<&'t [Token]> {
    let mut operands = Vec::new();
    let mut pending = vec![tokens];
    while let Some(next) = pending.pop() {
        let parts = split(unwrapped(next), separator);
        if parts.len() == 1 { &mut operands } else { &mut pending }.extend(parts);
    }
    operands
}

fn split<'t>(tokens: &'t [Token], separator: &str) -> Vec<&'t [Token]> {
    let mut depth = 0;
    let mut is_in_range = false;
    let parts = tokens.split(|token| {
        depth += nesting(token);
        match token.symbol() {
            "BETWEEN" => is_in_range = true,
            "AND" if is_in_range => is_in_range = false,
            symbol => return depth == 0 && symbol == separator,
        }
        false
    });
    parts.collect()
}

fn nesting(token: &Token) -> i32 {
    i32::from(token.symbol() == "(") - i32::from(token.symbol() == ")")
}

/// Without the parentheses around all of it.
fn unwrapped(mut tokens: &[Token]) -> &[Token] {
    loop {
        let mut depth = 0;
        let closed = tokens.iter().position(|token| {
            depth += nesting(token);
            depth <= 0
        });
        match closed {
            Some(end) if end > 0 && end + 1 == tokens.len() => tokens = &tokens[1..end],
            _ => return tokens,
        }
    }
}

fn render(tokens: &[Token], names: Option<&Names>) -> String {
    let mut text = String::new();
    let mut is_attached = true;
    for token in tokens {
        // The length of a list after IN is data.
        if *token == Token::Operand && text.ends_with("IN (?,") {
            text.pop();
            continue;
        }

        if !is_attached && !matches!(token.symbol(), ")" | "," | "." | "[" | "]") {
            text.push(' ');
        }
        text.push_str(match token {
            Token::Name(name) => names.map_or(name, |names| names.attribute(name)),
            Token::Function(word) | Token::Symbol(word) => word,
            Token::Operand => "?",
        });
        is_attached = matches!(token, Token::Function(_)) || matches!(token.symbol(), "(" | "." | "[");
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn random_names_and_the_order_of_clauses_do_not_count() {
        let names = Names { attributes: ["a", "b", "c"].map(str::to_owned).into(), ..Names::default() };
        let cases = [
            ("set b=:x, #0 = if_not_exists(#0,:y) ADD c :z", "ADD c ? SET a = if_not_exists(a, ?), b = ?"),
            ("REMOVE b[12], a.#1, a.other", "REMOVE a.*, b[?]"),
            ("((c <> :x AND b BETWEEN :y AND :z) and a >= :w)", "a >= ? AND b BETWEEN ? AND ? AND c <> ?"),
            ("(c = :x OR b = :y) AND (a IN (:p, :q, :r))", "(b = ? OR c = ?) AND a IN (?)"),
            (") é ((", ") é(("),
        ];
        for (expression, expected) in cases {
            let tokens = tokenize(expression, &json!({"#0": "a", "#1": "7f3e"}));
            let tokens: Vec<_> = tokens.into_iter().map(|(token, _)| token).collect();
            assert_eq!(normalize(&tokens, Some(&names)), expected);
        }
    }
}
