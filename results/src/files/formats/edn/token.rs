//! The tokens of EDN: numbers, strings, characters, keywords and symbols.

use std::io::Read;

use super::{Node, ParseError, Position, Reader};

impl<R: Read> Reader<R> {
    /// Reads a number, keyword, symbol, `nil`, `true` or `false`.
    pub(super) fn atom(&mut self) -> Result<Node, ParseError> {
        let at = self.position();
        // The fast path: nearly every token is ASCII and ends within the buffer.
        let ahead = self.rest();
        let length = ahead.iter().position(|&byte| ends_word(byte)).filter(|&length| length > 0);
        let word = length.and_then(|length| str::from_utf8(&ahead[..length]).ok());
        if let Some(word) = word.filter(|word| word.is_ascii()) {
            let (length, parsed) = (word.len(), parse(word));
            self.pass(length);
            return parsed.map_err(|reason| self.cut_or(at, reason));
        }
        let word = self.word(at, String::new())?;
        parse(&word).map_err(|reason| self.cut_or(at, reason))
    }

    /// Consumes the characters up to the next delimiter, and returns them appended to `before`. Fails, at position `at`, if the
    /// result is empty or not UTF-8.
    fn word(&mut self, at: Position, before: String) -> Result<String, ParseError> {
        let mut bytes = before.into_bytes();
        while let Some(byte) = self.peek()? {
            if ends_word(byte) {
                break;
            }
            bytes.push(byte);
            self.bump()?;
        }
        if bytes.is_empty() {
            let found = self.peek()?.map_or("the end".to_owned(), |byte| format!("{:?}", char::from(byte)));
            return Err(self.cut_or(at, format!("expected a form, not {found}")));
        }
        String::from_utf8(bytes).map_err(|_| self.cut_or(at, "invalid UTF-8"))
    }

    pub(super) fn text(&mut self) -> Result<String, ParseError> {
        let at = self.position();
        self.bump()?;
        let mut bytes = Vec::new();
        loop {
            let Some(byte) = self.peek()? else { return Err(self.cut(at, "this string is never closed")) };
            match byte {
                b'"' => {
                    self.bump()?;
                    return String::from_utf8(bytes)
                        .map_err(|_| ParseError::new(at, "this string is not UTF-8"));
                }
                b'\\' => {
                    let letter = self.escape()?;
                    bytes.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
                }
                _ => {
                    bytes.push(byte);
                    self.bump()?;
                }
            }
        }
    }

    /// Reads an escape sequence in a string.
    fn escape(&mut self) -> Result<char, ParseError> {
        let at = self.position();
        self.bump()?;
        let Some(byte) = self.peek()? else { return Err(self.cut(at, "this string is never closed")) };
        let letter = match byte {
            b't' => '\t',
            b'n' => '\n',
            b'r' => '\r',
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'"' | b'\\' => char::from(byte),
            b'u' => return self.unicode(at),
            b'0'..=b'7' => {
                let code = self.digits(8, 3)?;
                return char::from_u32(code).filter(|_| code < 0o400).ok_or_else(|| bad_escape(at));
            }
            _ => return Err(bad_escape(at)),
        };
        self.bump()?;
        Ok(letter)
    }

    /// Reads `\u` with four digits, or a surrogate pair. The backslash has been consumed.
    fn unicode(&mut self, at: Position) -> Result<char, ParseError> {
        let first = self.four_digits(at)?;
        if !(0xd800..0xdc00).contains(&first) {
            return char::from_u32(first).ok_or_else(|| bad_escape(at));
        }
        if self.peek()? == Some(b'\\') {
            self.bump()?;
            if self.peek()? == Some(b'u') {
                let second = self.four_digits(at)?;
                if (0xdc00..0xe000).contains(&second) {
                    let code = 0x1_0000 + ((first - 0xd800) << 10) + (second - 0xdc00);
                    return char::from_u32(code).ok_or_else(|| bad_escape(at));
                }
            }
        }
        Err(self.cut_or(at, "`\\u` gives an unpaired surrogate"))
    }

    /// Consumes the `u` and the four hexadecimal digits of a `\u` escape, and returns their value.
    fn four_digits(&mut self, at: Position) -> Result<u32, ParseError> {
        self.bump()?;
        let began = self.position().column;
        let code = self.digits(16, 4)?;
        if self.position().column - began != 4 {
            return Err(self.cut_or(at, "four hexadecimal digits should follow `\\u`"));
        }
        Ok(code)
    }

    fn digits(&mut self, radix: u32, most: usize) -> Result<u32, ParseError> {
        let mut code = 0;
        for _ in 0..most {
            let Some(digit) = self.peek()?.and_then(|byte| char::from(byte).to_digit(radix)) else { break };
            code = code * radix + digit;
            self.bump()?;
        }
        Ok(code)
    }

    /// Reads a character literal: `\a`, `\newline`, `\u00e9`.
    pub(super) fn character(&mut self) -> Result<char, ParseError> {
        let at = self.position();
        self.bump()?;
        // The first character is always part of it: `\(` and `\"` are characters.
        let mut first = Vec::new();
        while let Some(byte) = self.peek()? {
            if !first.is_empty() && byte & 0xc0 != 0x80 {
                break;
            }
            first.push(byte);
            self.bump()?;
        }
        let Ok(first) = String::from_utf8(first) else {
            return Err(self.cut_or(at, "invalid UTF-8"));
        };
        if first.is_empty() || first.starts_with(|c: char| c.is_ascii_whitespace()) {
            return Err(self.cut_or(at, "a character should follow the backslash"));
        }
        let alone = !first.starts_with(|c: char| c.is_alphanumeric());
        let name = if alone { first } else { self.word(at, first)? };
        let mut letters = name.chars();
        if let (Some(letter), None) = (letters.next(), letters.next()) {
            return Ok(letter);
        }
        let code = |digits: &str, radix| {
            let digits = Some(digits).filter(|digits| digits.chars().all(|c| c.is_digit(radix)));
            digits.and_then(|digits| u32::from_str_radix(digits, radix).ok()).and_then(char::from_u32)
        };
        let named = match name.as_str() {
            "newline" => Some('\n'),
            "space" => Some(' '),
            "tab" => Some('\t'),
            "return" => Some('\r'),
            "backspace" => Some('\u{8}'),
            "formfeed" => Some('\u{c}'),
            _ => {
                let unicode = name.strip_prefix('u').and_then(|digits| code(digits, 16));
                unicode.or_else(|| name.strip_prefix('o').and_then(|digits| code(digits, 8)))
            }
        };
        named.ok_or_else(|| self.cut_or(at, format!("`\\{name}` is not a character")))
    }
}

/// Whether a byte ends a token: whitespace, a control character, a comma, a bracket, a double quote, a backslash, or one of
/// Clojure's other terminating macro characters, such as `;`.
fn ends_word(byte: u8) -> bool {
    byte <= b' '
        || matches!(byte, b',' | b'(' | b')' | b'[' | b']' | b'{' | b'}' | b'"' | b';' | b'\\')
        || matches!(byte, b'@' | b'^' | b'`' | b'~' | 0x7f)
}

fn bad_escape(at: Position) -> ParseError {
    ParseError::new(at, "invalid EDN escape; write `\\\\` for a backslash")
}

fn parse(word: &str) -> Result<Node, String> {
    match word {
        "nil" => return Ok(Node::Nil),
        "true" => return Ok(Node::Bool(true)),
        "false" => return Ok(Node::Bool(false)),
        _ => {}
    }
    let is_plain =
        word.bytes().all(|byte| byte.is_ascii_digit()) && (word.len() == 1 || !word.starts_with('0'));
    if is_plain && let Ok(number) = word.parse() {
        return Ok(Node::Int(number));
    }
    if let Some(name) = word.strip_prefix(':') {
        let sound = !name.is_empty() && !name.starts_with([':', '/']) && !name.ends_with([':', '/']);
        return if sound {
            Ok(Node::Keyword(name.to_owned()))
        } else {
            Err(format!("`{word}` is not a keyword"))
        };
    }
    let digits = word.strip_prefix(['+', '-']).unwrap_or(word);
    if digits.starts_with(|c: char| c.is_ascii_digit()) {
        return number(word, digits).ok_or_else(|| format!("`{word}` is not a number"));
    }
    if word.starts_with('\'') || word.starts_with('%') && word.len() > 1 {
        return Err(format!("`{word}` is not an EDN form"));
    }
    Ok(Node::Symbol(word.to_owned()))
}

/// Parses a number. `word` is the whole token, and `digits` is the token without its sign. `None` if it is not a valid number.
fn number(word: &str, digits: &str) -> Option<Node> {
    let negative = word.starts_with('-');
    if let Some((above, below)) = digits.split_once('/') {
        return ratio(negative, above, below);
    }
    if let Some(hex) = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        return integer(negative, hex.strip_suffix('N').unwrap_or(hex), 16);
    }
    if let Some((radix, digits)) = digits.split_once(['r', 'R']) {
        let radix = radix.parse().ok().filter(|radix| (2..=36).contains(radix))?;
        return integer(negative, digits, radix);
    }
    let whole = digits.strip_suffix('N').unwrap_or(digits);
    if whole.bytes().all(|byte| byte.is_ascii_digit()) {
        let octal = whole.len() > 1 && whole.starts_with('0');
        return integer(negative, whole, if octal { 8 } else { 10 });
    }
    let fraction = digits.strip_suffix('M').unwrap_or(digits);
    if !fraction.bytes().all(|byte| byte.is_ascii_digit() || b".eE+-".contains(&byte)) {
        return None;
    }
    let value: f64 = fraction.parse().ok()?;
    if digits.ends_with('M') || !value.is_finite() {
        return Some(Node::Number(word.strip_prefix('+').unwrap_or(word).to_owned()));
    }
    Some(Node::Float(if negative { -value } else { value }))
}

fn integer(negative: bool, digits: &str, radix: u32) -> Option<Node> {
    if digits.is_empty() || !digits.chars().all(|c| c.is_digit(radix)) {
        return None;
    }
    let sign = if negative { "-" } else { "" };
    if let Ok(n) = i64::from_str_radix(&format!("{sign}{digits}"), radix) {
        return Some(Node::Int(n));
    }
    let text = match i128::from_str_radix(digits, radix) {
        Ok(n) => n.to_string(),
        Err(_) if radix == 10 => digits.to_owned(),
        Err(_) => format!("{radix}r{}", digits.to_ascii_lowercase()),
    };
    Some(Node::Number(format!("{sign}{text}")))
}

/// Parses the ratio `above/below`, and reduces it as Clojure does, to an integer if possible. Terms beyond 64 bits are kept
/// as written. `None` if a term is not all digits, or on division by zero.
fn ratio(negative: bool, above: &str, below: &str) -> Option<Node> {
    if ![above, below].iter().all(|n| !n.is_empty() && n.bytes().all(|byte| byte.is_ascii_digit())) {
        return None;
    }
    let sign = if negative { "-" } else { "" };
    let (Ok(above), Ok(below)) = (above.parse::<i64>(), below.parse::<i64>()) else {
        return Some(Node::Number(format!("{sign}{above}/{below}")));
    };
    if below == 0 {
        return None;
    }
    let (mut a, mut b) = (above, below);
    while b != 0 {
        (a, b) = (b, a % b);
    }
    match (above / a, below / a) {
        (n, 1) => Some(Node::Int(if negative { -n } else { n })),
        (n, d) => Some(Node::Number(format!("{sign}{n}/{d}"))),
    }
}
