//! The dialect of Kubernetes, for the rules of definitions and for admission.
//!
//! Reading order: [`Program`] and [`Scope`], then `rewrite`, which prepares a syntax tree, `library`
//! with the functions, `opaque` with their types, and `typed`, which reads values by a schema.

mod library;
mod opaque;
mod rewrite;
#[cfg(test)]
mod tests;
mod typed;

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex},
};

use cel::{
    Context, ExecutionError,
    common::{
        types::{CelBool, CelNull, CelOptional, CelString},
        value::{CowVal, Val},
    },
};
use kogge_model::locks;
use serde_json::Value;

pub use self::opaque::{Authorizer, Question};
use crate::{Error, Parsed, budget, functions, instrument, values};

/// Kubernetes allows longer expressions, but each byte needs stack in the parser.
const MAX_LENGTH: usize = 4 * crate::MAX_LENGTH;

/// The longest result of a `messageExpression`, in bytes.
const MAX_MESSAGE: usize = 5 << 10;

/// The cost of all expressions for one object.
pub const TOTAL_COST: usize = 10 * budget::LIMIT;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The expression is wrong, or fails for these values.
    #[error("{0}")]
    Wrong(String),
    /// The expression exceeds a limit of this interpreter. Kubernetes may evaluate it.
    #[error("{0}")]
    Limit(String),
}

/// A parsed expression. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Program(Arc<Compiled>);

#[derive(Debug)]
struct Compiled {
    parsed: Parsed,
    /// Each path starts with the name of a variable.
    paths: BTreeSet<Vec<String>>,
}

impl Program {
    fn compile(source: &str) -> Result<Self, Fault> {
        if source.len() > MAX_LENGTH {
            return Err(Fault::Limit(format!("it is longer than {MAX_LENGTH} bytes")));
        }
        let parsed = crate::with_large_stack(4 * crate::PARSER_STACK, || {
            let mut tree = crate::syntax_tree(&library::environment(), source)?;
            let mut paths = BTreeSet::new();
            rewrite::rewrite(&mut tree, &mut paths)?;
            Ok(Compiled { parsed: Parsed::of(tree)?, paths })
        });
        let program = Self(Arc::new(parsed.map_err(|error| {
            match (error == instrument::too_deep(), error) {
                (false, Error::Invalid(why)) if !why.contains("ecursion limit") => {
                    Fault::Wrong(why)
                }
                (_, Error::Invalid(why) | Error::Failed(why)) => Fault::Limit(why),
            }
        })?));
        match program
            .0
            .parsed
            .calls
            .iter()
            .find(|(name, is_method)| !functions::exists(library::environment(), name, *is_method))
        {
            Some((name, _)) => Err(undeclared(name)),
            None => Ok(program),
        }
    }

    /// Refuses any variable but these.
    pub fn check_variables(&self, variables: &[&str]) -> Result<(), Fault> {
        let is_known =
            |name: &&String| variables.contains(&name.as_str()) || functions::is_built_in(name);
        self.0.parsed.names.iter().find(|it| !is_known(it)).map_or(Ok(()), |it| Err(undeclared(it)))
    }

    pub fn uses(&self, variable: &str) -> bool {
        self.0.parsed.names.contains(variable)
    }

    /// The fields that the expression selects from a variable: `a`, `b` for `variable.a.b`.
    pub fn paths_in<'a>(&'a self, variable: &'a str) -> impl Iterator<Item = &'a [String]> {
        self.0.paths.iter().filter(move |it| it[0] == variable).map(|it| &it[1..])
    }
}

fn undeclared(name: &str) -> Fault {
    Fault::Wrong(format!("undeclared reference to '{name}'"))
}

/// The expressions of one object. Each is compiled at its first use.
#[derive(Debug, Default)]
pub struct Programs(Mutex<BTreeMap<String, Result<Program, Fault>>>);

impl Programs {
    pub fn get(&self, source: &str) -> Result<Program, Fault> {
        if let Some(known) = locks::lock(&self.0).get(source) {
            return known.clone();
        }
        let compiled = Program::compile(source);
        locks::lock(&self.0).insert(source.to_owned(), compiled.clone());
        compiled
    }
}

/// Variables, for any number of evaluations.
pub struct Scope<'v> {
    context: Context<'v, 'v>,
    /// The entries of `variables` without a value.
    failed: BTreeMap<String, Fault>,
    /// The cost so far, to compare with [`TOTAL_COST`].
    pub cost: usize,
}

impl Default for Scope<'_> {
    fn default() -> Self {
        Self {
            context: Context::with_env(library::environment()),
            failed: BTreeMap::new(),
            cost: 0,
        }
    }
}

impl<'v> Scope<'v> {
    pub fn bind(&mut self, name: &str, value: &'v Value) {
        self.context.add_variable_as_val(name, values::from_json(value));
    }

    /// Binds a value with the types of its OpenAPI schema. `sorts` sorts the lists that have no order.
    pub fn bind_typed(&mut self, name: &str, value: &'v Value, schema: &Value, sorts: bool) {
        self.context.add_variable_as_val(name, typed::from_json(value, schema, sorts));
    }

    /// Like [`Self::bind_typed`], as an optional value.
    pub fn bind_optional(
        &mut self,
        name: &str,
        value: Option<&'v Value>,
        schema: &Value,
        sorts: bool,
    ) {
        let value = value.map_or_else(CelOptional::none, |it| {
            CelOptional::of(typed::from_json(it, schema, sorts))
        });
        self.context.add_variable_as_val(name, Box::new(value));
    }

    /// Binds `authorizer`, and `authorizer.requestResource` with the fields of `request`.
    pub fn bind_authorizer(&mut self, authorizer: &Authorizer, request: Question) {
        for (name, question) in
            [("authorizer", Question::new()), ("authorizer.requestResource", request)]
        {
            let value = opaque::Opaque::Question(authorizer.clone(), question);
            self.context.add_variable_as_val(name, Box::new(value));
        }
    }

    /// Computes `variables.NAME`. A failure concerns only the expressions that use it.
    pub fn define(&mut self, name: &str, program: Result<Program, Fault>) {
        match program.and_then(|it| self.evaluate(&it)) {
            Ok(value) => self.context.add_variable_as_val(format!("variables.{name}"), value),
            Err(fault) => _ = self.failed.insert(name.to_owned(), fault),
        }
    }

    pub fn holds(&mut self, program: &Program) -> Result<bool, Fault> {
        let result = self.evaluate(program)?.downcast_ref::<CelBool>().map(|it| *it.inner());
        result.ok_or_else(|| Fault::Wrong("the result is not a boolean".to_owned()))
    }

    /// Evaluates an expression whose result is a string, or null.
    pub fn text(&mut self, program: &Program) -> Result<Option<String>, Fault> {
        let value = self.evaluate(program)?;
        match value.downcast_ref::<CelString>() {
            Some(text) => Ok(Some(text.inner().trim().to_owned())),
            None if value.equals(&CelNull) => Ok(None),
            None => Err(Fault::Wrong("the result is not a string".to_owned())),
        }
    }

    /// Evaluates a `messageExpression`. `None` unless the result is one short line.
    pub fn message(&mut self, programs: &Programs, source: &str) -> Option<String> {
        let text =
            self.text(&programs.get(Some(source).filter(|it| !it.is_empty())?).ok()?).ok()??;
        (!text.is_empty() && text.len() <= MAX_MESSAGE && !text.contains('\n')).then_some(text)
    }

    fn evaluate(&mut self, program: &Program) -> Result<Box<dyn Val + 'v>, Fault> {
        let too_costly = || Fault::Limit("it exceeds the cost limit".to_owned());
        if self.cost > TOTAL_COST {
            return Err(too_costly());
        }
        budget::reset();
        let resolve = || {
            cel::Value::resolve_val(&program.0.parsed.tree, &self.context).map(CowVal::into_owned)
        };
        let result = catch_unwind(AssertUnwindSafe(resolve));
        self.cost = self.cost.saturating_add(budget::reset());
        match result {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(error)) => Err(self.explain(&error, program)),
            Err(cause) if cause.is::<budget::Exhausted>() => Err(too_costly()),
            Err(_) => Err(Fault::Limit("the interpreter failed".to_owned())),
        }
    }

    fn explain(&self, error: &ExecutionError, program: &Program) -> Fault {
        let mut used = program.paths_in("variables").filter_map(<[String]>::first);
        match used.find_map(|it| self.failed.get_key_value(it)) {
            Some((name, fault)) if matches!(error, ExecutionError::UndeclaredReference(_)) => {
                Fault::Wrong(format!("composited variable {name:?} fails to evaluate: {fault}"))
            }
            _ => Fault::Wrong(crate::one_line(&crate::describe(error))),
        }
    }
}
