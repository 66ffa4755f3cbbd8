//! The tree of a template.
//!
//! Reading order: this file, `lexer` with `literal`, `parser` for the blocks, `pipeline` for the
//! content of one action.

mod lexer;
mod literal;
mod parser;
mod pipeline;

use std::collections::BTreeMap;

pub use parser::parse;

use crate::error::{Error, Result};
use crate::functions::Function;
use crate::value::Value;

/// The deepest nesting of blocks, and of parentheses.
const MAX_NESTING: usize = 40;

pub struct Template<'a> {
    pub body: Vec<Node<'a>>,
    /// The templates of `define` and `block`, by name.
    pub definitions: BTreeMap<String, Vec<Node<'a>>>,
}

pub enum Node<'a> {
    Text(&'a str),
    Action(Pipeline<'a>),
    If(Control<'a>),
    With(Control<'a>),
    Range { arm: Arm<'a>, otherwise: Vec<Node<'a>> },
    Call { name: String, argument: Option<Pipeline<'a>>, line: usize },
    Break,
    Continue,
}

/// An `if` or a `with`. Each `else if` or `else with` is a further arm.
pub struct Control<'a> {
    pub arms: Vec<Arm<'a>>,
    pub otherwise: Vec<Node<'a>>,
}

pub struct Arm<'a> {
    pub pipeline: Pipeline<'a>,
    pub body: Vec<Node<'a>>,
}

pub struct Pipeline<'a> {
    pub line: usize,
    /// The variables that get the result. Only `range` can have two.
    pub variables: Vec<&'a str>,
    /// The operator is `=` instead of `:=`.
    pub is_assignment: bool,
    pub commands: Vec<Command<'a>>,
}

pub struct Command<'a> {
    pub head: Operand<'a>,
    pub arguments: Vec<Operand<'a>>,
}

/// A term with its fields, such as `$app.path.basename`.
pub struct Operand<'a> {
    pub term: Term<'a>,
    pub fields: Vec<&'a str>,
}

pub enum Term<'a> {
    Dot,
    Nil,
    Literal(Value),
    Variable(&'a str),
    Function(&'static Function),
    Pipeline(Pipeline<'a>),
}

fn check_nesting(depth: usize) -> Result<()> {
    if depth > MAX_NESTING {
        return Err(Error::new(format!("template is nested more than {MAX_NESTING} levels deep")));
    }
    Ok(())
}
