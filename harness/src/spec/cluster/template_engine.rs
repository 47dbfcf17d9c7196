//! Runs the template engine within limits on its steps and its output, on a stack that is large enough for each template.
//!
//! The engine limits nested brackets and blocks, but recurses without a limit over chains, such as `a + a + …`,
//! `not not …` and `elif`. So the depth is estimated first, and a deep template gets a thread of its own. Plain text
//! and strings may have any length.

use std::io::{self, Write};
use std::panic::resume_unwind;
use std::thread;

use anyhow::{Context, bail, ensure};
use minijinja::{Environment, ErrorKind, UndefinedBehavior, Value};

const DEPTH_MAX: usize = 20_000;
/// Every thread's stack has room for this depth of recursion.
const SHALLOW_DEPTH: usize = 100;
const STACK_BYTES_PER_LEVEL: usize = 20 << 10;
/// The most instructions of one rendering. A loop over the largest cluster takes some ten thousand.
const STEPS_MAX: u64 = 1_000_000;
const OUTPUT_MIB_MAX: usize = 1;

/// Renders a template. The outer error means that it exceeds a limit, and the inner one is the engine's.
pub(super) fn render(template: &str, context: Value) -> anyhow::Result<Result<String, minijinja::Error>> {
    let mut output = Output::default();
    let rendered = with_stack_for(template, || {
        environment().template_from_str(template)?.render_captured_to(context, &mut output).map(drop)
    })?;
    match rendered.as_ref().map_err(minijinja::Error::kind) {
        Err(ErrorKind::OutOfFuel) => bail!("a template takes more than {STEPS_MAX} steps: shorten its loops"),
        Err(ErrorKind::WriteFailure) => bail!("a template gives more than {OUTPUT_MIB_MAX} MiB of text"),
        _ => Ok(rendered.map(|()| String::from_utf8_lossy(&output.0).into_owned())),
    }
}

/// The text of a template, which fails to grow beyond the limit.
#[derive(Default)]
struct Output(Vec<u8>);

impl Write for Output {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        if self.0.len() + text.len() > OUTPUT_MIB_MAX << 20 {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.0.write(text)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Whether a template uses any of these variables. False if it is malformed or too large.
pub(super) fn uses_any(template: &str, variables: &[&str]) -> bool {
    let used = with_stack_for(template, || {
        environment().template_from_str(template).map(|template| template.undeclared_variables(false))
    });
    matches!(used, Ok(Ok(used)) if variables.iter().any(|name| used.contains(*name)))
}

fn environment() -> Environment<'static> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_fuel(Some(STEPS_MAX));
    environment
}

fn with_stack_for<T: Send>(template: &str, work: impl FnOnce() -> T + Send) -> anyhow::Result<T> {
    let depth = depth(template);
    if depth <= SHALLOW_DEPTH {
        return Ok(work());
    }
    ensure!(
        depth <= DEPTH_MAX,
        "a template has more than {DEPTH_MAX} `elif` branches, or names, values and operators in one tag"
    );

    thread::scope(|scope| {
        let builder = thread::Builder::new().stack_size(depth * STACK_BYTES_PER_LEVEL);
        let worker =
            builder.spawn_scoped(scope, work).context("cannot start a thread for a long template")?;
        Ok(worker.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

/// An upper bound of the engine's recursion depth: the number of `elif` branches plus the number of tokens in the longest tag.
fn depth(template: &str) -> usize {
    let mut elifs = 0;
    let mut longest = 0;
    let mut rest = template;
    while let Some((_, tag)) = rest.split_once('{') {
        let (tokens, following) = match tag.as_bytes().first() {
            Some(b'{') => scan_tag(&tag[1..], "}}"),
            Some(b'%') => scan_tag(&tag[1..], "%}"),
            Some(b'#') => (0, after(tag, "#}")),
            _ => (0, tag),
        };
        longest = tokens.max(longest);
        rest = following;

        let Some(statement) = tag.strip_prefix('%') else { continue };
        let statement = statement.trim_start_matches(['-', '+']).trim_start();
        if statement.starts_with("raw") {
            rest = after(rest, "endraw");
        }

        elifs += usize::from(statement.starts_with("elif"));
    }
    elifs + longest
}

fn after<'t>(text: &'t str, end: &str) -> &'t str {
    text.split_once(end).map_or("", |(_, rest)| rest)
}

/// Scans a tag whose opening delimiter precedes `rest`. Returns its number of names, literals and operators, and the remaining
/// text from the `closing` delimiter on, which is empty if the tag is not closed.
fn scan_tag<'t>(mut rest: &'t str, closing: &str) -> (usize, &'t str) {
    let mut open_braces = 0_usize;
    let mut tokens = 0;
    loop {
        rest = rest.trim_start();
        let Some(first) = rest.chars().next() else { return (tokens, rest) };
        if open_braces == 0 && rest.starts_with(closing) {
            return (tokens, rest);
        }

        tokens += 1;
        rest = &rest[first.len_utf8()..];
        match first {
            '{' => open_braces += 1,
            '}' => open_braces = open_braces.saturating_sub(1),
            '"' | '\'' => rest = after_string(rest, first),
            _ if is_in_word(first) => rest = rest.trim_start_matches(is_in_word),
            _ => (),
        }
    }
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
