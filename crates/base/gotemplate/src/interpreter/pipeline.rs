//! Computes the value of a pipeline: fields, variables and calls of functions.

use super::{Interpreter, Variable};
use crate::error::{Error, Result};
use crate::functions::Function;
use crate::missing_key::MissingKey;
use crate::syntax::{Command, Operand, Pipeline, Term};
use crate::value::Value;

/// Go turns a nil into no value after each command. So `(.a).b` has no value if `a` is null, while
/// `.a.b` is an error.
pub(super) fn unwrapped(value: Value) -> Value {
    if value.is_nil() { Value::Missing } else { value }
}

impl<'a> Interpreter<'a> {
    pub(super) fn pipeline(&mut self, pipeline: &'a Pipeline, dot: &Value) -> Result<Value> {
        self.commands(pipeline, dot).map_err(|it| it.at(pipeline.line))
    }

    fn commands(&mut self, pipeline: &'a Pipeline, dot: &Value) -> Result<Value> {
        self.descend()?;
        let mut piped = None;
        for command in &pipeline.commands {
            piped = Some(unwrapped(self.command(command, dot, piped)?));
        }
        let value = piped.unwrap_or(Value::Missing);
        for name in &pipeline.variables {
            if pipeline.is_assignment {
                *self.variable(name)? = value.clone();
            } else {
                self.variables.push(Variable { name, value: value.clone() });
            }
        }
        self.depth -= 1;
        Ok(value)
    }

    pub(super) fn variable(&mut self, name: &str) -> Result<&mut Value> {
        self.heap.spend_bytes(self.variables.len().saturating_mul(name.len()))?;
        let found = self.variables.iter_mut().rev().find(|it| it.name == name);
        let found = found.ok_or_else(|| Error::new(format!("undefined variable {name}")))?;
        Ok(&mut found.value)
    }

    /// `piped` is the result of the previous command, and becomes the last argument.
    fn command(
        &mut self,
        command: &'a Command,
        dot: &Value,
        piped: Option<Value>,
    ) -> Result<Value> {
        match command.head.term {
            Term::Function(function) => self.call(function, &command.arguments, dot, piped),
            Term::Nil => Err(Error::new("nil is not a command")),
            _ if piped.is_some() || !command.arguments.is_empty() => {
                Err(Error::new("only a function can have arguments"))
            }
            _ => self.operand(&command.head, dot),
        }
    }

    fn operand(&mut self, operand: &'a Operand, dot: &Value) -> Result<Value> {
        self.heap.spend_steps(1 + operand.fields.len())?;
        let start = match &operand.term {
            Term::Dot => dot.clone(),
            Term::Nil => Value::Missing,
            Term::Literal(value) => value.clone(),
            Term::Variable(name) => self.variable(name)?.clone(),
            Term::Function(function) => self.call(function, &[], dot, None)?,
            Term::Pipeline(pipeline) => self.pipeline(pipeline, dot)?,
        };
        operand.fields.iter().try_fold(start, |value, name| self.field(&value, name))
    }

    fn field(&self, value: &Value, name: &str) -> Result<Value> {
        self.heap.spend_bytes(name.len())?;
        let absent = match value {
            Value::Missing => Value::Missing,
            Value::Map(map) => match map.get(name) {
                Some(found) => return Ok(found),
                None if self.missing == MissingKey::Zero => map.zero(),
                None => Value::Missing,
            },
            other => {
                let owner = other.type_name();
                return Err(Error::new(format!("cannot read the field {name:?} of {owner}")));
            }
        };
        if self.missing == MissingKey::Error {
            return Err(Error::new(format!("map has no entry for key {name:?}")));
        }
        Ok(absent)
    }

    fn call(
        &mut self,
        function: &Function,
        operands: &'a [Operand],
        dot: &Value,
        piped: Option<Value>,
    ) -> Result<Value> {
        function.check_count(operands.len() + usize::from(piped.is_some()))?;
        let mut arguments = Vec::new();
        for operand in operands {
            let value = self.operand(operand, dot)?;
            if function.is_decided_by(&value) {
                return Ok(value);
            }
            arguments.push(value);
        }
        arguments.extend(piped);
        function.call(&arguments, self.heap)
    }
}
