//! Parses the pipeline of one action, and checks that its functions and variables exist.

use super::lexer::{Action, Kind};
use super::{Command, Operand, Pipeline, Term, check_nesting};
use crate::error::{Error, Result};
use crate::functions;

/// The most variables in scope. The limit keeps the search for a variable short.
const MAX_VARIABLES: usize = 500;

/// Parses the remaining tokens of an action, and adds the declared variables to `scope`.
pub fn parse<'a>(
    mut action: Action<'a>,
    scope: &mut Vec<&'a str>,
    is_range: bool,
) -> Result<Pipeline<'a>> {
    let line = action.line;
    let mut parser = Parser { action: &mut action, scope, depth: 0 };
    let pipeline = parser.pipeline(is_range).map_err(|it| it.at(line))?;
    action.expect_end()?;
    Ok(pipeline)
}

struct Parser<'a, 'p> {
    action: &'p mut Action<'a>,
    scope: &'p mut Vec<&'a str>,
    /// The number of open parentheses.
    depth: usize,
}

impl<'a> Parser<'a, '_> {
    fn pipeline(&mut self, is_range: bool) -> Result<Pipeline<'a>> {
        let variables = self.targets(is_range);
        let is_assignment = !variables.is_empty() && !self.action.accept(":=");
        if is_assignment && !self.action.accept("=") {
            return Err(self.action.unexpected());
        }
        for variable in &variables {
            self.declare(variable, is_assignment)?;
        }
        let mut commands = vec![self.command()?];
        while self.action.accept("|") && !self.is_at_end() {
            let command = self.command()?;
            let is_constant = matches!(command.head.term, Term::Dot | Term::Nil | Term::Literal(_));
            if is_constant && command.head.fields.is_empty() {
                return Err(Error::new("a function must follow \"|\""));
            }
            commands.push(command);
        }
        Ok(Pipeline { line: self.action.line, variables, is_assignment, commands })
    }

    /// Removes the variables before `:=` or `=`.
    fn targets(&mut self, is_range: bool) -> Vec<&'a str> {
        let start: Vec<&str> = self.action.tokens.iter().take(3).map(|it| it.text).collect();
        let (variables, tokens) = match start[..] {
            [name, ":=" | "=", ..] => (vec![name], 1),
            [key, ",", item] if is_range => (vec![key, item], 3),
            _ => return Vec::new(),
        };
        if !variables.iter().all(|it| it.starts_with('$')) {
            return Vec::new();
        }
        self.action.tokens.drain(..tokens);
        variables
    }

    /// Go reports an assignment to an unknown variable only if the assignment runs.
    fn declare(&mut self, variable: &'a str, is_assignment: bool) -> Result<()> {
        if !is_assignment || !self.scope.contains(&variable) {
            self.scope.push(variable);
        }
        if self.scope.len() > MAX_VARIABLES {
            return Err(Error::new(format!("template has more than {MAX_VARIABLES} variables")));
        }
        Ok(())
    }

    fn is_at_end(&self) -> bool {
        matches!(self.action.peek(), None | Some(")"))
    }

    fn command(&mut self) -> Result<Command<'a>> {
        let head = self.operand()?;
        let mut arguments = Vec::new();
        while !self.is_at_end() && self.action.peek() != Some("|") {
            if self.action.tokens.front().is_some_and(|it| !it.follows_space) {
                return Err(self.action.unexpected());
            }
            arguments.push(self.operand()?);
        }
        Ok(Command { head, arguments })
    }

    fn operand(&mut self) -> Result<Operand<'a>> {
        let mut fields = Vec::from_iter(self.field(true));
        let term = if fields.is_empty() { self.term()? } else { Term::Dot };
        if !fields.is_empty() || matches!(term, Term::Variable(_) | Term::Pipeline(_)) {
            fields.extend(std::iter::from_fn(|| self.field(false)));
        }
        Ok(Operand { term, fields })
    }

    fn field(&mut self, is_first: bool) -> Option<&'a str> {
        let tokens = &mut self.action.tokens;
        let token = tokens
            .pop_front_if(|it| matches!(it.kind, Kind::Field) && (is_first || !it.follows_space))?;
        token.text.strip_prefix('.')
    }

    fn term(&mut self) -> Result<Term<'a>> {
        if self.action.accept("(") {
            return self.parentheses();
        }
        let token = self.action.tokens.front().ok_or_else(|| self.action.unexpected())?;
        let term = match (&token.kind, token.text) {
            (Kind::Literal(value), _) => Term::Literal(value.clone()),
            (Kind::Symbol, ".") => Term::Dot,
            (Kind::Word, "nil") => Term::Nil,
            (Kind::Word, name) => Term::Function(functions::find(name)?),
            (Kind::Variable, name) if self.scope.contains(&name) => Term::Variable(name),
            (Kind::Variable, name) => return Err(Error::new(format!("undefined variable {name}"))),
            _ => return Err(self.action.unexpected()),
        };
        self.action.tokens.pop_front();
        Ok(term)
    }

    fn parentheses(&mut self) -> Result<Term<'a>> {
        self.depth += 1;
        check_nesting(self.depth)?;
        let pipeline = self.pipeline(false)?;
        self.depth -= 1;
        if !self.action.accept(")") {
            return Err(Error::new("unclosed parenthesis"));
        }
        Ok(Term::Pipeline(pipeline))
    }
}
