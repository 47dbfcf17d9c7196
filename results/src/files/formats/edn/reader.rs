//! The structure of EDN: collections, tags, comments and discarded forms, read from a stream.
//!
//! At most one chunk and the current form are in memory. A history is either a sequence of forms or one collection of them.
//! [`Reader::next`] treats both alike by removing the outer brackets, so a vector of a million maps is never held as one
//! form.

use std::io::{ErrorKind, Read};

use super::{DEPTH_MAX, FORMS_MAX, Form, Node, ParseError, Position};
use crate::history::{EVENT_BYTES_MAX, TOO_LONG};

const CHUNK_BYTES: usize = 64 << 10;

pub(in crate::files::formats) struct Reader<R> {
    input: R,
    chunk: Box<[u8]>,
    /// How much of the chunk is consumed, and how much is filled.
    taken: usize,
    filled: usize,
    at: Position,
    /// The line of the last byte that was not whitespace.
    last_text_line: u64,
    /// The outer bracket, while it is open.
    around: Option<Bracket>,
    /// Where the current top-level form began.
    form_began: Position,
    /// The bytes read since `form_began`. `None` between forms, where input is skipped and so has no size limit.
    form_bytes: Option<usize>,
    /// The number of forms in it so far.
    forms: usize,
    /// Bytes read since the last [`Self::take_bytes`].
    bytes: usize,
    around_closed: bool,
}

#[derive(Debug, Clone, Copy)]
struct Bracket {
    at: Position,
    open: u8,
}

impl<R: Read> Reader<R> {
    pub(in crate::files::formats) fn new(input: R) -> Self {
        Self::starting_at(input, Position::START, CHUNK_BYTES)
    }

    /// Creates a reader for a part of a file, such as one line, that begins at `at`. `chunk_bytes` is the size of its buffer.
    pub(in crate::files::formats) fn starting_at(input: R, at: Position, chunk_bytes: usize) -> Self {
        Self {
            input,
            chunk: vec![0; chunk_bytes.max(16)].into_boxed_slice(),
            taken: 0,
            filled: 0,
            at,
            last_text_line: at.line,
            around: None,
            form_began: at,
            form_bytes: None,
            forms: 0,
            bytes: 0,
            around_closed: false,
        }
    }

    /// The next top-level form, or the next form in the outer collection. `None` at the end.
    pub(in crate::files::formats) fn next(&mut self) -> Result<Option<Form>, ParseError> {
        loop {
            self.begin_form()?;
            let Some(byte) = self.peek()? else {
                return match self.around {
                    None => Ok(None),
                    Some(bracket) => Err(self.cut(bracket.at, "this collection is never closed")),
                };
            };
            match (byte, self.around) {
                (b']' | b')', Some(bracket)) if byte == closing(bracket.open) => {
                    self.bump()?;
                    self.around = None;
                    self.around_closed = true;
                }
                (b'[' | b'(', None) if !self.around_closed => {
                    self.around = Some(Bracket { at: self.at, open: byte });
                    self.bump()?;
                }
                _ if self.around_closed => {
                    return Err(ParseError::new(
                        self.at,
                        "unexpected data after the collection of operations",
                    ));
                }
                (b'#', None) => {
                    if let Some(form) = self.tagged_at_the_top()? {
                        return Ok(Some(form));
                    }
                }
                _ => return self.form(0).map(Some),
            }
        }
    }

    /// Skips to the next top-level form, and resets the counts of its bytes and forms.
    fn begin_form(&mut self) -> Result<(), ParseError> {
        self.form_bytes = None;
        self.skip_blank(0)?;
        self.form_began = self.at;
        (self.form_bytes, self.forms) = (Some(0), 0);
        Ok(())
    }

    /// The next form, without removing outer brackets. `None` at the end.
    pub(in crate::files::formats) fn next_within(&mut self) -> Result<Option<Form>, ParseError> {
        self.begin_form()?;
        if self.peek()?.is_some() { self.form(0).map(Some) } else { Ok(None) }
    }

    /// The buffered bytes that are not consumed. If the input is one line, this is the rest of it.
    pub(in crate::files::formats) fn rest(&self) -> &[u8] {
        &self.chunk[self.taken..self.filled]
    }

    /// Whether the error is only that the file's last line is truncated.
    pub(in crate::files::formats) fn is_truncated_last_line(&self, error: &ParseError) -> bool {
        error.cut && (self.form_began.line >= self.last_text_line)
    }

    /// Reads a top-level form that starts with `#`. If it is the tag of the outer collection, skips it and returns `None`.
    fn tagged_at_the_top(&mut self) -> Result<Option<Form>, ParseError> {
        let at = self.at;
        let form_follows = matches!(self.peek_second()?, Some(b'{' | b':' | b'#'));
        if form_follows {
            return self.form(0).map(Some);
        }
        self.bump()?;
        let tag = self.tag(at)?;
        self.skip_blank(0)?;
        if let Some(b'[' | b'(') = self.peek()? {
            return Ok(None);
        }
        let form = self.form(1)?;
        Ok(Some(Form { at, node: Node::Tagged(tag, Box::new(form)) }))
    }

    /// Reads any form, at nesting level `depth`. Preceding whitespace has been skipped. Fails beyond the limits on depth and on
    /// the number of forms.
    fn form(&mut self, depth: usize) -> Result<Form, ParseError> {
        let at = self.at;
        if depth > DEPTH_MAX {
            return Err(ParseError::new(at, format!("forms are nested more than {DEPTH_MAX} deep")));
        }
        self.forms += 1;
        if self.forms > FORMS_MAX {
            return Err(ParseError::new(
                self.form_began,
                format!("this form contains more than {FORMS_MAX} forms, too many for an operation"),
            ));
        }
        let Some(byte) = self.peek()? else {
            return Err(self.cut(at, "expected a form, but the file ends"));
        };
        let node = match byte {
            b'[' => Node::Vector(self.items(depth)?),
            b'(' => Node::List(self.items(depth)?),
            b'{' => Node::Map(self.entries(depth)?),
            b'"' => Node::Text(self.text()?),
            b'\\' => Node::Char(self.character()?),
            b'#' => self.dispatch(depth)?,
            b']' | b')' | b'}' => {
                let found = char::from(byte);
                return Err(ParseError::new(at, format!("unmatched `{found}`")));
            }
            b'@' | b'^' | b'`' | b'~' | b'\'' => {
                let found = char::from(byte);
                return Err(ParseError::new(at, format!("`{found}` cannot start an EDN form")));
            }
            _ => self.atom()?,
        };
        Ok(Form { at, node })
    }

    /// Reads a form that starts with `#`: a set, a map of qualified keywords, a symbolic number, or a tag.
    fn dispatch(&mut self, depth: usize) -> Result<Node, ParseError> {
        let at = self.at;
        self.bump()?;
        match self.peek()? {
            Some(b'{') => Ok(Node::Set(self.items(depth)?)),
            Some(b':') => {
                let Node::Keyword(space) = self.atom()? else {
                    return Err(ParseError::new(at, "`#:` needs a namespace and a map"));
                };
                self.skip_blank(depth)?;
                if self.peek()? != Some(b'{') {
                    return Err(self.cut_or(at, "a map should follow `#:` and its namespace"));
                }
                Ok(Node::Map(qualified(&space, self.entries(depth)?)))
            }
            Some(b'#') => {
                self.bump()?;
                match self.atom()? {
                    Node::Symbol(name) if ["Inf", "-Inf", "NaN"].contains(&name.as_str()) => {
                        Ok(Node::Number(format!("##{name}")))
                    }
                    _ => Err(self.cut_or(at, "`##` needs Inf, -Inf or NaN")),
                }
            }
            _ => {
                let tag = self.tag(at)?;
                self.skip_blank(depth)?;
                Ok(Node::Tagged(tag, Box::new(self.form(depth + 1)?)))
            }
        }
    }

    /// Reads a tag's name, after its `#`. `at` is the position of the `#`, for errors.
    fn tag(&mut self, at: Position) -> Result<String, ParseError> {
        match self.peek()? {
            Some(byte) if byte.is_ascii_alphabetic() || byte >= 0x80 => {}
            _ => return Err(self.cut_or(at, "a tag's name should follow `#`")),
        }
        match self.atom()? {
            Node::Symbol(name) => Ok(name),
            node => Err(ParseError::new(at, format!("{} cannot be a tag", node.describe()))),
        }
    }

    /// Reads a collection's elements, from its opening bracket to its closing one.
    fn items(&mut self, depth: usize) -> Result<Vec<Form>, ParseError> {
        let bracket = self.open()?;
        let mut items = Vec::new();
        loop {
            self.skip_blank(depth)?;
            match self.peek()? {
                None => return Err(self.cut(bracket.at, "this collection is never closed")),
                Some(byte) if byte == closing(bracket.open) => {
                    self.bump()?;
                    return Ok(items);
                }
                Some(_) => items.push(self.form(depth + 1)?),
            }
        }
    }

    fn entries(&mut self, depth: usize) -> Result<Vec<(Form, Form)>, ParseError> {
        let at = self.at;
        let mut entries: Vec<(Form, Form)> = Vec::new();
        let mut items = self.items(depth)?.into_iter();
        while let Some(key) = items.next() {
            let Some(value) = items.next() else {
                return Err(ParseError::new(
                    key.at,
                    format!("{} has no value in this map", key.node.describe()),
                ));
            };
            // Only the first 64 keys are checked for duplicates, which bounds the cost. An operation has only a few, all
            // keywords.
            let is_keyword = matches!(key.node, Node::Keyword(_));
            if is_keyword && entries.len() < 64 && entries.iter().any(|(other, _)| other.node == key.node) {
                let name = key.node.describe();
                return Err(ParseError::new(
                    key.at,
                    format!("{name} appears twice in the map of line {}", at.line),
                ));
            }
            entries.push((key, value));
        }
        Ok(entries)
    }

    fn open(&mut self) -> Result<Bracket, ParseError> {
        let bracket = Bracket { at: self.at, open: self.peek()?.unwrap_or(b'[') };
        self.bump()?;
        Ok(bracket)
    }

    /// Skips white space, commas, comments, and forms that `#_` discards.
    pub(super) fn skip_blank(&mut self, depth: usize) -> Result<(), ParseError> {
        while let Some(byte) = self.peek()? {
            match byte {
                b',' => self.bump()?,
                _ if byte.is_ascii_whitespace() || byte == 0x0b => self.bump()?,
                b';' => {
                    while self.peek()?.is_some_and(|byte| byte != b'\n') {
                        self.bump()?;
                    }
                }
                b'#' if self.peek_second()? == Some(b'_') => {
                    self.bump()?;
                    self.bump()?;
                    if depth >= DEPTH_MAX {
                        return Err(ParseError::new(
                            self.at,
                            format!("forms are nested more than {DEPTH_MAX} deep"),
                        ));
                    }
                    if self.form_bytes.is_none() {
                        self.forms = 0;
                    }
                    self.skip_blank(depth + 1)?;
                    self.form(depth + 1)?;
                }
                _ => return Ok(()),
            }
        }
        Ok(())
    }

    /// The next byte, without consuming it.
    #[inline]
    pub(super) fn peek(&mut self) -> Result<Option<u8>, ParseError> {
        if self.taken == self.filled {
            self.taken = 0;
            self.filled = 0;
            self.fill()?;
        }
        Ok(self.chunk[..self.filled].get(self.taken).copied())
    }

    /// The byte after the next one, without consuming either.
    fn peek_second(&mut self) -> Result<Option<u8>, ParseError> {
        if self.taken + 1 >= self.filled {
            self.chunk.copy_within(self.taken..self.filled, 0);
            self.filled -= self.taken;
            self.taken = 0;
            self.fill()?;
        }
        Ok(self.chunk[..self.filled].get(self.taken + 1).copied())
    }

    /// Reads more bytes into the chunk, which has room for at least one. Fails if the current form exceeds `EVENT_BYTES_MAX`.
    fn fill(&mut self) -> Result<(), ParseError> {
        loop {
            match self.input.read(&mut self.chunk[self.filled..]) {
                Ok(bytes) => {
                    self.filled += bytes;
                    self.bytes += bytes;
                    let of_form = self.form_bytes.as_mut().map_or(0, |of_form| {
                        *of_form += bytes;
                        *of_form
                    });
                    let is_event = of_form <= EVENT_BYTES_MAX;
                    return if is_event { Ok(()) } else { Err(ParseError::new(self.form_began, TOO_LONG)) };
                }
                Err(e) if e.kind() == ErrorKind::Interrupted => {}
                Err(e) => return Err(ParseError::new(self.at, format!("read error: {e}"))),
            }
        }
    }

    /// Consumes the next byte.
    #[inline]
    pub(super) fn bump(&mut self) -> Result<(), ParseError> {
        let Some(byte) = self.peek()? else { return Ok(()) };
        self.taken += 1;
        if byte == b'\n' {
            self.at = Position { line: self.at.line + 1, column: 1 };
        } else {
            // UTF-8 continuation bytes do not advance the column.
            self.at.column += u64::from(byte & 0xc0 != 0x80);
            if !byte.is_ascii_whitespace() {
                self.last_text_line = self.at.line;
            }
        }
        Ok(())
    }

    /// Skips buffered separators and returns the bytes after them. Empty once the outer collection is closed.
    pub(in crate::files::formats) fn ahead(&mut self) -> &[u8] {
        while matches!(self.rest().first(), Some(b' ' | b'\n' | b'\r' | b',')) && self.bump().is_ok() {}
        if self.around_closed { &[] } else { self.rest() }
    }

    /// Consumes this many buffered ASCII bytes. They are on one line, and the last is not whitespace.
    pub(in crate::files::formats) fn pass(&mut self, letters: usize) {
        self.taken += letters;
        self.at.column += letters as u64;
        self.last_text_line = self.at.line;
    }

    /// The number of bytes read from the input into the buffer since the last call.
    pub(in crate::files::formats) fn take_bytes(&mut self) -> usize {
        std::mem::take(&mut self.bytes)
    }

    pub(in crate::files::formats) fn position(&self) -> Position {
        self.at
    }

    /// An error for an unexpected end of the input.
    pub(super) fn cut(&self, at: Position, reason: &str) -> ParseError {
        ParseError { at, reason: reason.to_owned(), cut: true }
    }

    /// An error that counts as a truncation if the input ends here.
    pub(super) fn cut_or(&mut self, at: Position, reason: impl Into<String>) -> ParseError {
        let cut = matches!(self.peek(), Ok(None));
        ParseError { at, reason: reason.into(), cut }
    }
}

fn closing(open: u8) -> u8 {
    match open {
        b'(' => b')',
        b'{' => b'}',
        _ => b']',
    }
}

/// The entries of `#:space{…}`: keywords without a namespace get this one, and `:_/name` gets none.
fn qualified(space: &str, mut entries: Vec<(Form, Form)>) -> Vec<(Form, Form)> {
    for (key, _) in &mut entries {
        if let Node::Keyword(name) = &mut key.node {
            if let Some(bare) = name.strip_prefix("_/") {
                *name = bare.to_owned();
            } else if !name.contains('/') {
                *name = format!("{space}/{name}");
            }
        }
    }
    entries
}
