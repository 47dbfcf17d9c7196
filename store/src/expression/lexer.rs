//! Splits expressions into tokens. An invalid character becomes a token too, so that the parser's message can name it.

/// A piece of an expression and where it stands, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Token<'a> {
    pub(super) kind: TokenKind,
    pub(super) text: &'a str,
    pub(super) start: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// A keyword, function name or attribute name.
    Word,
    /// `#name`.
    Name,
    /// `:value`.
    Value,
    /// A number without superfluous zeros.
    Digits,
    /// An operator or punctuation.
    Symbol,
    Unknown,
    End,
}

impl Token<'_> {
    /// Whether it is this keyword, in whatever case.
    pub(super) fn is_word(&self, keyword: &str) -> bool {
        self.kind == TokenKind::Word && self.text.eq_ignore_ascii_case(keyword)
    }

    /// Whether it is this operator or punctuation.
    pub(super) fn is_symbol(&self, symbol: &str) -> bool {
        self.kind == TokenKind::Symbol && self.text == symbol
    }

    /// The byte after it.
    pub(super) fn end(&self) -> usize {
        self.start + self.text.len()
    }
}

/// Splits an expression; the last token is always [`TokenKind::End`].
pub(super) fn tokens(source: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::with_capacity(source.len() / 3 + 2);
    let mut start = 0;
    while let Some(first) = source[start..].chars().next() {
        if matches!(first, ' ' | '\t' | '\r' | '\n') {
            start += 1;
            continue;
        }
        let rest = &source[start..];
        let (kind, length) = match first {
            // a name that begins with an underscore needs a placeholder
            'a'..='z' | 'A'..='Z' => (TokenKind::Word, word_length(rest)),
            '0' => (TokenKind::Digits, 1),
            '1'..='9' => (TokenKind::Digits, rest.bytes().take_while(u8::is_ascii_digit).count()),
            '#' | ':' => match word_length(&rest[1..]) {
                0 => (TokenKind::Unknown, 1),
                length => (if first == '#' { TokenKind::Name } else { TokenKind::Value }, 1 + length),
            },
            '<' if rest.starts_with("<>") || rest.starts_with("<=") => (TokenKind::Symbol, 2),
            '>' if rest.starts_with(">=") => (TokenKind::Symbol, 2),
            '<' | '>' | '=' | '+' | '-' | ',' | '.' | '(' | ')' | '[' | ']' => (TokenKind::Symbol, 1),
            other => (TokenKind::Unknown, other.len_utf8()),
        };
        tokens.push(Token { kind, text: &rest[..length], start });
        start += length;
    }
    tokens.push(Token { kind: TokenKind::End, text: "", start: source.len() });
    tokens
}

fn word_length(text: &str) -> usize {
    text.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'_').count()
}
