//! The template engine, and the limits that keep it from overflowing the stack.
//!
//! The engine limits nested brackets and blocks. It recurses without a limit over chains, such as `a + a + …`,
//! `not not …` and `elif`. Plain text and strings may have any length.

use anyhow::{bail, ensure};
use minijinja::{Environment, UndefinedBehavior};

/// The most names, literals and operators in one tag.
const TOKENS_MAX: usize = 250;
const ELIFS_MAX: usize = 100;

pub(super) fn environment() -> Environment<'static> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment
}

pub(super) fn check_size(template: &str) -> anyhow::Result<()> {
    let mut elifs = 0;
    let mut rest = template;
    while let Some((_, tag)) = rest.split_once('{') {
        rest = match tag.as_bytes().first() {
            Some(b'{') => after_tag(&tag[1..], "}}")?,
            Some(b'%') => after_tag(&tag[1..], "%}")?,
            Some(b'#') => after(tag, "#}"),
            _ => tag,
        };

        let Some(statement) = tag.strip_prefix('%') else { continue };
        let statement = statement.trim_start_matches(['-', '+']).trim_start();
        if statement.starts_with("raw") {
            rest = after(rest, "endraw");
        }

        elifs += usize::from(statement.starts_with("elif"));
        ensure!(elifs <= ELIFS_MAX, "a template has more than {ELIFS_MAX} `elif` branches");
    }
    Ok(())
}

fn after<'t>(text: &'t str, end: &str) -> &'t str {
    text.split_once(end).map_or("", |(_, rest)| rest)
}

/// Skips to the end of a tag, unless it is too long.
fn after_tag<'t>(mut rest: &'t str, closing: &str) -> anyhow::Result<&'t str> {
    let mut open_braces = 0_usize;
    for _ in 0..=TOKENS_MAX {
        rest = rest.trim_start();
        let Some(first) = rest.chars().next() else { return Ok(rest) };
        if open_braces == 0 && rest.starts_with(closing) {
            return Ok(rest);
        }

        rest = &rest[first.len_utf8()..];
        match first {
            '{' => open_braces += 1,
            '}' => open_braces = open_braces.saturating_sub(1),
            '"' | '\'' => rest = after_string(rest, first),
            _ if is_in_word(first) => rest = rest.trim_start_matches(is_in_word),
            _ => (),
        }
    }
    bail!("a template has more than {TOKENS_MAX} names, values and operators in one tag")
}

fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

fn after_string(text: &str, quote: char) -> &str {
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        if letter == quote {
            break;
        }
        if letter == '\\' {
            letters.next();
        }
    }
    letters.as_str()
}
