//! Splits a template into text and actions. Applies the trim markers and drops the comments.

use std::collections::VecDeque;

use super::literal;
use crate::error::{Error, Result};
use crate::value::Value;

const SPACES: [char; 4] = [' ', '\t', '\r', '\n'];

pub enum Piece<'a> {
    Text(&'a str),
    Action(Action<'a>),
}

/// The content of `{{ }}`.
pub struct Action<'a> {
    pub line: usize,
    pub tokens: VecDeque<Token<'a>>,
}

pub struct Token<'a> {
    pub kind: Kind,
    /// The source of the token. A field has its dot, and a variable its `$`.
    pub text: &'a str,
    /// `.a .b` has two operands, and `.a.b` has one.
    pub follows_space: bool,
}

pub enum Kind {
    /// A keyword, or the name of a function.
    Word,
    Field,
    Variable,
    Literal(Value),
    /// One of `.`, `|`, `(`, `)`, `,`, `=` and `:=`.
    Symbol,
}

impl<'a> Action<'a> {
    pub fn peek(&self) -> Option<&'a str> {
        self.tokens.front().map(|it| it.text)
    }

    /// Removes the next token if it has this text.
    pub fn accept(&mut self, text: &str) -> bool {
        self.tokens.pop_front_if(|it| it.text == text).is_some()
    }

    pub fn unexpected(&self) -> Error {
        let found = self.peek().map_or("end of the action".to_owned(), |it| format!("{it:?}"));
        Error::new(format!("unexpected {found}")).at(self.line)
    }

    pub fn expect_end(&self) -> Result<()> {
        if self.tokens.is_empty() { Ok(()) } else { Err(self.unexpected()) }
    }
}

pub fn split(template: &str) -> Result<Vec<Piece<'_>>> {
    let mut pieces = Vec::new();
    let mut rest = template;
    let mut line = 1;
    while let Some((text, inside)) = rest.split_once("{{") {
        line += text.matches('\n').count();
        let trimmed = inside.strip_prefix('-').and_then(|it| it.strip_prefix(SPACES));
        let text = if trimmed.is_some() { text.trim_end_matches(SPACES) } else { text };
        if !text.is_empty() {
            pieces.push(Piece::Text(text));
        }
        let content = trimmed.unwrap_or(inside);
        if let Some(comment) = content.strip_prefix("/*") {
            rest = skip_comment(comment).map_err(|it| it.at(line))?;
        } else {
            let mut tokens = VecDeque::new();
            rest = read_tokens(content, &mut tokens).map_err(|it| it.at(line))?;
            pieces.push(Piece::Action(Action { line, tokens }));
        }
        line += inside[..inside.len() - rest.len()].matches('\n').count();
    }
    pieces.push(Piece::Text(rest));
    Ok(pieces)
}

/// Returns the text after `}}` or ` -}}`, if `text` starts with one of them.
fn after_closing(text: &str) -> Option<&str> {
    match text.strip_prefix(SPACES) {
        Some(marker) => marker.strip_prefix("-}}").map(|it| it.trim_start_matches(SPACES)),
        None => text.strip_prefix("}}"),
    }
}

fn skip_comment(comment: &str) -> Result<&str> {
    let (_, rest) = comment.split_once("*/").ok_or_else(|| Error::new("unclosed comment"))?;
    after_closing(rest).ok_or_else(|| Error::new("comment ends before the closing braces"))
}

/// Reads the tokens of one action, and returns the text after the action.
fn read_tokens<'a>(mut rest: &'a str, tokens: &mut VecDeque<Token<'a>>) -> Result<&'a str> {
    let mut follows_space = false;
    loop {
        if let Some(after) = after_closing(rest) {
            return Ok(after);
        }
        if let Some(after) = rest.strip_prefix(SPACES) {
            rest = after;
            follows_space = true;
            continue;
        }
        let (kind, length) = read_token(rest)?;
        let (text, after) = rest.split_at(length);
        tokens.push_back(Token { kind, text, follows_space });
        rest = after;
        follows_space = false;
    }
}

/// Returns the first token's kind, and its length in bytes.
fn read_token(text: &str) -> Result<(Kind, usize)> {
    let literal = |(value, length)| (Kind::Literal(value), length);
    match text.as_bytes() {
        [] => Err(Error::new("unclosed action")),
        [b':', b'=', ..] => Ok((Kind::Symbol, 2)),
        [b'|' | b'(' | b')' | b',' | b'=', ..] => Ok((Kind::Symbol, 1)),
        [b'"' | b'\'' | b'`', ..] => literal::quoted(text).map(literal),
        [b'0'..=b'9' | b'+' | b'-', ..] | [b'.', b'0'..=b'9', ..] => {
            literal::number(text).map(literal)
        }
        [b'$', ..] => Ok((Kind::Variable, 1 + name_length(&text[1..])?)),
        [b'.', ..] => match name_length(&text[1..])? {
            0 => Ok((Kind::Symbol, 1)),
            length => Ok((Kind::Field, 1 + length)),
        },
        _ => match &text[..name_length(text)?] {
            "" => Err(bad_character(text)),
            word @ ("true" | "false") => Ok(literal((Value::Bool(word == "true"), word.len()))),
            word => Ok((Kind::Word, word.len())),
        },
    }
}

fn name_length(text: &str) -> Result<usize> {
    let rest = text.trim_start_matches(|it: char| it == '_' || it.is_alphanumeric());
    let is_ended = rest.is_empty()
        || rest.starts_with(SPACES)
        || rest.starts_with(['.', ',', '|', ':', '(', ')'])
        || rest.starts_with("}}");
    if is_ended { Ok(text.len() - rest.len()) } else { Err(bad_character(rest)) }
}

fn bad_character(text: &str) -> Error {
    Error::new(format!("unexpected character {:?}", text.chars().next().unwrap_or_default()))
}
