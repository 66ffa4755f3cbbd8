//! Builds the tree of blocks from the text and the actions of a template.

use std::collections::BTreeMap;

use super::lexer::{self, Action, Kind, Piece};
use super::{Arm, Control, Node, Template, check_nesting, pipeline};
use crate::error::{Error, Result};
use crate::heap::check_length;
use crate::value::Value;

/// The name that Argo CD gives to the template itself.
const ROOT_NAME: &str = "base";

pub fn parse(template: &str) -> Result<Template<'_>> {
    check_length(template.len())?;
    let mut parser = Parser {
        pieces: lexer::split(template)?.into_iter(),
        definitions: BTreeMap::new(),
        scope: vec!["$"],
        is_in_range: false,
        depth: 0,
    };
    match parser.nodes()? {
        (body, None) => Ok(Template { body, definitions: parser.definitions }),
        (_, Some(closing)) => Err(closing.unexpected()),
    }
}

struct Parser<'a> {
    pieces: std::vec::IntoIter<Piece<'a>>,
    definitions: BTreeMap<String, Vec<Node<'a>>>,
    /// The names of the variables that the next action can use.
    scope: Vec<&'a str>,
    is_in_range: bool,
    /// The number of open blocks.
    depth: usize,
}

impl<'a> Parser<'a> {
    /// Parses nodes up to the next `end` or `else`, and returns that action too.
    fn nodes(&mut self) -> Result<(Vec<Node<'a>>, Option<Action<'a>>)> {
        let mut nodes = Vec::new();
        while let Some(piece) = self.pieces.next() {
            match piece {
                Piece::Text(text) => nodes.push(Node::Text(text)),
                Piece::Action(action) if matches!(action.peek(), Some("end" | "else")) => {
                    return Ok((nodes, Some(action)));
                }
                Piece::Action(action) => {
                    let line = action.line;
                    nodes.extend(self.action(action).map_err(|it| it.at(line))?);
                }
            }
        }
        Ok((nodes, None))
    }

    /// Parses the content of a block, which an `end` or an `else` must close.
    fn body(&mut self) -> Result<(Vec<Node<'a>>, Action<'a>)> {
        self.depth += 1;
        check_nesting(self.depth)?;
        let (nodes, closing) = self.nodes()?;
        self.depth -= 1;
        Ok((nodes, closing.ok_or_else(|| Error::new("block has no {{end}}"))?))
    }

    /// Returns `None` for `define`, which adds no node.
    fn action(&mut self, mut action: Action<'a>) -> Result<Option<Node<'a>>> {
        let node = if action.accept("if") {
            Node::If(self.control(action, "if")?)
        } else if action.accept("with") {
            Node::With(self.control(action, "with")?)
        } else if action.accept("range") {
            self.range(action)?
        } else if action.accept("template") {
            self.call(action, false)?
        } else if action.accept("block") {
            self.call(action, true)?
        } else if action.accept("define") {
            let name = template_name(&mut action)?;
            action.expect_end()?;
            if self.depth > 0 {
                return Err(Error::new("{{define}} is inside another block"));
            }
            return self.define(name).map(|()| None);
        } else if action.accept("break") {
            self.jump(&action, Node::Break)?
        } else if action.accept("continue") {
            self.jump(&action, Node::Continue)?
        } else {
            Node::Action(pipeline::parse(action, &mut self.scope, false)?)
        };
        Ok(Some(node))
    }

    fn control(&mut self, mut action: Action<'a>, keyword: &str) -> Result<Control<'a>> {
        let outer_variables = self.scope.len();
        let mut arms = Vec::new();
        let otherwise = loop {
            let pipeline = pipeline::parse(action, &mut self.scope, false)?;
            let (body, mut closing) = self.body()?;
            arms.push(Arm { pipeline, body });
            if !closing.tokens.iter().map(|it| it.text).take(2).eq(["else", keyword]) {
                break self.otherwise(closing)?;
            }
            closing.tokens.drain(..2);
            action = closing;
        };
        self.scope.truncate(outer_variables);
        Ok(Control { arms, otherwise })
    }

    fn range(&mut self, action: Action<'a>) -> Result<Node<'a>> {
        let outer_variables = self.scope.len();
        let pipeline = pipeline::parse(action, &mut self.scope, true)?;
        let was_in_range = std::mem::replace(&mut self.is_in_range, true);
        let (body, closing) = self.body()?;
        self.is_in_range = was_in_range;
        let otherwise = self.otherwise(closing)?;
        self.scope.truncate(outer_variables);
        Ok(Node::Range { arm: Arm { pipeline, body }, otherwise })
    }

    /// Parses the `else` part of a block, if `closing` starts one, and the block's `end`.
    fn otherwise(&mut self, mut closing: Action<'a>) -> Result<Vec<Node<'a>>> {
        if !closing.accept("else") {
            return expect_end_action(closing).map(|()| Vec::new());
        }
        closing.expect_end()?;
        let (nodes, closing) = self.body()?;
        expect_end_action(closing).map(|()| nodes)
    }

    fn jump(&self, action: &Action, node: Node<'a>) -> Result<Node<'a>> {
        action.expect_end()?;
        if !self.is_in_range {
            return Err(Error::new("{{break}} or {{continue}} is outside {{range}}"));
        }
        Ok(node)
    }

    /// Parses `template`, or `block`, which also defines the template that it calls.
    fn call(&mut self, mut action: Action<'a>, is_block: bool) -> Result<Node<'a>> {
        let line = action.line;
        let name = template_name(&mut action)?;
        let argument = if action.tokens.is_empty() && !is_block {
            None
        } else {
            Some(pipeline::parse(action, &mut self.scope, false)?)
        };
        if is_block {
            self.define(name.clone())?;
        }
        Ok(Node::Call { name, argument, line })
    }

    fn define(&mut self, name: String) -> Result<()> {
        let outer_scope = std::mem::replace(&mut self.scope, vec!["$"]);
        let was_in_range = std::mem::take(&mut self.is_in_range);
        let (body, closing) = self.body()?;
        expect_end_action(closing)?;
        self.scope = outer_scope;
        self.is_in_range = was_in_range;
        if name == ROOT_NAME || self.definitions.contains_key(&name) {
            return Err(Error::new(format!("template {name:?} is already defined")));
        }
        self.definitions.insert(name, body);
        Ok(())
    }
}

fn expect_end_action(mut closing: Action) -> Result<()> {
    if closing.accept("end") { closing.expect_end() } else { Err(closing.unexpected()) }
}

fn template_name(action: &mut Action) -> Result<String> {
    match action.tokens.pop_front().map(|it| it.kind) {
        Some(Kind::Literal(Value::Text(name))) => Ok(name.to_string()),
        _ => Err(Error::new("the name of a template must be in quotes")),
    }
}
