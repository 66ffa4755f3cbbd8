//! Runs the blocks of a template, and collects the output. `pipeline` computes the values.

mod pipeline;

use crate::error::{Error, Result};
use crate::heap::{Heap, append};
use crate::missing_key::MissingKey;
use crate::print;
use crate::syntax::{Arm, Control, Node, Pipeline, Template};
use crate::value::Value;

/// The most blocks, parentheses and calls of templates that can be open at once.
const MAX_DEPTH: usize = 100;

pub fn run(template: &Template, dot: Value, missing: MissingKey, heap: &Heap) -> Result<String> {
    let mut interpreter = Interpreter {
        template,
        missing,
        heap,
        variables: Vec::new(),
        depth: 0,
        out: String::new(),
    };
    interpreter.template(&template.body, dot)?;
    Ok(interpreter.out)
}

struct Interpreter<'a> {
    template: &'a Template<'a>,
    missing: MissingKey,
    heap: &'a Heap,
    /// The variables in scope, the innermost last.
    variables: Vec<Variable<'a>>,
    depth: usize,
    out: String,
}

struct Variable<'a> {
    name: &'a str,
    value: Value,
}

/// The way in which a node has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Flow {
    Next,
    Break,
    Continue,
}

/// The keys and the items of a loop.
type Rounds = Box<dyn Iterator<Item = (Value, Value)>>;

impl<'a> Interpreter<'a> {
    /// Runs a template, which cannot read the variables of its caller.
    fn template(&mut self, body: &'a [Node], dot: Value) -> Result<()> {
        let dot = pipeline::unwrapped(dot);
        let own = vec![Variable { name: "$", value: dot.clone() }];
        let outer = std::mem::replace(&mut self.variables, own);
        self.nodes(body, &dot)?;
        self.variables = outer;
        Ok(())
    }

    fn descend(&mut self) -> Result<()> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(Error::new(format!("calls are nested more than {MAX_DEPTH} levels deep")));
        }
        self.heap.spend_steps(1)
    }

    fn nodes(&mut self, nodes: &'a [Node], dot: &Value) -> Result<Flow> {
        self.descend()?;
        let outer_variables = self.variables.len();
        let mut flow = Flow::Next;
        for node in nodes {
            self.heap.spend_steps(1)?;
            flow = self.node(node, dot)?;
            if flow != Flow::Next {
                break;
            }
        }
        self.variables.truncate(outer_variables);
        self.depth -= 1;
        Ok(flow)
    }

    fn node(&mut self, node: &'a Node, dot: &Value) -> Result<Flow> {
        match node {
            Node::Text(text) => append(&mut self.out, text)?,
            Node::Action(pipeline) => {
                self.action(pipeline, dot).map_err(|it| it.at(pipeline.line))?;
            }
            Node::Call { name, argument, line } => {
                self.call_template(name, argument.as_ref(), dot).map_err(|it| it.at(*line))?;
            }
            Node::If(control) => return self.control(control, dot, false),
            Node::With(control) => return self.control(control, dot, true),
            Node::Range { arm, otherwise } => {
                return self.range(arm, otherwise, dot).map_err(|it| it.at(arm.pipeline.line));
            }
            Node::Break => return Ok(Flow::Break),
            Node::Continue => return Ok(Flow::Continue),
        }
        Ok(Flow::Next)
    }

    fn action(&mut self, pipeline: &'a Pipeline, dot: &Value) -> Result<()> {
        let value = self.pipeline(pipeline, dot)?;
        if !pipeline.variables.is_empty() {
            return Ok(());
        }
        if value.is_nil() {
            return append(&mut self.out, "<no value>");
        }
        append(&mut self.out, &print::plain(&value, self.heap)?)
    }

    fn call_template(
        &mut self,
        name: &str,
        argument: Option<&'a Pipeline>,
        dot: &Value,
    ) -> Result<()> {
        self.heap.spend_bytes(name.len())?;
        let body = self.template.definitions.get(name);
        let body = body.ok_or_else(|| Error::new(format!("template {name:?} is not defined")))?;
        let argument = argument.map(|it| self.pipeline(it, dot)).transpose()?;
        self.template(body, argument.unwrap_or(Value::Missing))
    }

    fn control(&mut self, control: &'a Control, dot: &Value, sets_dot: bool) -> Result<Flow> {
        let outer_variables = self.variables.len();
        let mut body = &control.otherwise;
        let mut inner_dot = dot.clone();
        for arm in &control.arms {
            let value = self.pipeline(&arm.pipeline, dot)?;
            if value.is_true() {
                body = &arm.body;
                if sets_dot {
                    inner_dot = value;
                }
                break;
            }
        }
        let flow = self.nodes(body, &inner_dot)?;
        self.variables.truncate(outer_variables);
        Ok(flow)
    }

    fn range(&mut self, arm: &'a Arm, otherwise: &'a [Node], dot: &Value) -> Result<Flow> {
        let outer_variables = self.variables.len();
        let names = &arm.pipeline.variables;
        let collection = self.pipeline(&arm.pipeline, dot)?;
        let mut is_empty = true;
        for (key, item) in self.rounds(collection, names.len())? {
            is_empty = false;
            if let [name, _] = names[..] {
                *self.variable(name)? = key;
            }
            if let Some(name) = names.last() {
                *self.variable(name)? = item.clone();
            }
            if self.nodes(&arm.body, &item)? == Flow::Break {
                break;
            }
        }
        let flow = if is_empty { self.nodes(otherwise, dot)? } else { Flow::Next };
        self.variables.truncate(outer_variables);
        // In Go, a `break` in the `else` part ends only this loop, not the loop around it.
        Ok(if flow == Flow::Break { Flow::Next } else { flow })
    }

    fn rounds(&self, collection: Value, variables: usize) -> Result<Rounds> {
        Ok(match collection {
            Value::Missing | Value::Nil => Box::new(std::iter::empty()),
            Value::Int(count) if variables < 2 => {
                Box::new((0..count).map(|it| (Value::Missing, Value::Int(it))))
            }
            Value::Int64(count) if variables < 2 => {
                Box::new((0..count).map(|it| (Value::Missing, Value::Int64(it))))
            }
            Value::List(list) => {
                let indexes = 0..list.items().len();
                Box::new(indexes.map(move |it| (it.into(), list.items()[it].clone())))
            }
            Value::Map(map) => {
                let entries = self.heap.entries(&map)?.into_iter();
                Box::new(entries.map(|(key, item)| (Value::Text(key), item)))
            }
            other => return Err(Error::new(format!("cannot range over {}", other.type_name()))),
        })
    }
}
