//! Expressions in the Common Expression Language over JSON, with the functions that Flux offers:
//! optional types, and the extensions for strings, sets and base64.
//!
//! Tenants write these expressions. So their length, depth and cost have limits, and a panic of
//! the library is an error. Types are checked during the evaluation only.
//!
//! Reading order: [`Expression`], then `budget` and `instrument` for the cost, `functions` and
//! `values`. [`Checks`] has the three expressions of a health check, and [`kubernetes`] the
//! dialect of the Kubernetes API.

mod budget;
mod checks;
mod functions;
mod instrument;
pub mod kubernetes;
mod values;

use std::{
    collections::BTreeSet,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
    thread,
};

use cel::{Context, ExecutionError, IdedExpr};
use serde_json::Value;

pub use self::checks::{Checks, Outcome};

/// The longest expression in bytes.
const MAX_LENGTH: usize = 4_096;
/// The parser recurses for each operator of a chain, before the depth can be checked.
const PARSER_STACK: usize = 64 << 20;
const MAX_MESSAGE_CHARS: usize = 200;

/// An error has one line. It quotes no value of a variable, except for the name of a missing key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The expression itself has to change.
    #[error("invalid CEL expression: {0}")]
    Invalid(String),
    /// The expression may succeed with other values.
    #[error("could not evaluate the CEL expression: {0}")]
    Failed(String),
}

/// A parsed expression. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Expression(Arc<Parsed>);

#[derive(Debug)]
struct Parsed {
    tree: IdedExpr,
    /// The names that no macro binds: variables, types such as `int`, and namespaces of functions.
    names: BTreeSet<String>,
    calls: BTreeSet<instrument::Call>,
}

impl Expression {
    pub fn compile(source: &str) -> Result<Self, Error> {
        if source.len() > MAX_LENGTH {
            return Err(Error::Invalid(format!("it is longer than {MAX_LENGTH} bytes")));
        }
        let parse = || Parsed::of(syntax_tree(&functions::environment(), source)?);
        with_large_stack(PARSER_STACK, parse).map(|it| Self(Arc::new(it)))
    }

    /// Like [`Expression::compile`], but refuses an expression that uses another variable.
    pub fn compile_with(source: &str, variables: &[&str]) -> Result<Self, Error> {
        let it = Self::compile(source)?;
        it.check_variables(variables)?;
        Ok(it)
    }

    fn check_variables(&self, variables: &[&str]) -> Result<(), Error> {
        let is_known = |name: &str| variables.contains(&name) || functions::is_built_in(name);
        let Some(name) = self.0.names.iter().find(|name| !is_known(name)) else { return Ok(()) };
        let known = variables.join(", ");
        Err(Error::Invalid(format!("{name} is not one of the variables {known}")))
    }

    fn check_functions(&self) -> Result<(), Error> {
        let unknown = self.0.calls.iter().find(|(name, is_method)| {
            !functions::exists(functions::environment(), name, *is_method)
        });
        unknown.map_or(Ok(()), |(name, _)| Err(Error::Invalid(format!("{name} is not a function"))))
    }

    /// Evaluates a boolean expression with named variables.
    pub fn holds(&self, variables: &[(&str, &Value)]) -> Result<bool, Error> {
        match self.evaluate(variables)? {
            cel::Value::Bool(holds) => Ok(holds),
            _ => Err(Error::Failed("the result is not a boolean".to_owned())),
        }
    }

    /// Evaluates a boolean expression. The top-level fields of `object` are the variables.
    pub fn holds_for(&self, object: &Value) -> Result<bool, Error> {
        let fields = object.as_object().into_iter().flatten();
        self.holds(&fields.map(|(name, value)| (name.as_str(), value)).collect::<Vec<_>>())
    }

    /// Evaluates an expression that results in a string.
    pub fn text(&self, variables: &[(&str, &Value)]) -> Result<String, Error> {
        match self.evaluate(variables)? {
            cel::Value::String(text) => Ok(Arc::unwrap_or_clone(text)),
            _ => Err(Error::Failed("the result is not a string".to_owned())),
        }
    }

    fn evaluate(&self, variables: &[(&str, &Value)]) -> Result<cel::Value, Error> {
        let mut context = Context::with_env(functions::environment());
        for (name, value) in variables.iter().filter(|(name, _)| self.0.names.contains(*name)) {
            context.add_variable_as_val(*name, values::from_json(value));
        }
        budget::reset();
        match catch_unwind(AssertUnwindSafe(|| context.resolve(&self.0.tree))) {
            Ok(result) => result.map_err(|it| Error::Failed(one_line(&describe(&it)))),
            Err(cause) if cause.is::<budget::Exhausted>() => {
                Err(Error::Failed("it exceeds the cost limit".to_owned()))
            }
            Err(_) => Err(Error::Failed("the interpreter failed".to_owned())),
        }
    }
}

impl Parsed {
    fn of(mut tree: IdedExpr) -> Result<Self, Error> {
        let (names, calls) = instrument::instrument(&mut tree)?;
        Ok(Self { tree, names, calls })
    }
}

fn with_large_stack<T: Send>(
    bytes: usize,
    parse: impl FnOnce() -> Result<T, Error> + Send,
) -> Result<T, Error> {
    thread::scope(|scope| {
        let parser = thread::Builder::new().stack_size(bytes).spawn_scoped(scope, parse);
        let parser = parser.map_err(|it| Error::Failed(it.to_string()))?;
        parser.join().unwrap_or_else(|_| Err(Error::Invalid("the parser failed".to_owned())))
    })
}

fn syntax_tree(environment: &cel::Env, source: &str) -> Result<IdedExpr, Error> {
    environment.parser().error_recovery_limit(1).parse(source).map_err(|errors| {
        let first = errors.errors.first();
        let first = first.map(|error| {
            let (line, column) = error.pos;
            format!("line {line}, column {column}: {}", error.msg)
        });
        Error::Invalid(one_line(&first.unwrap_or_default()))
    })
}

/// Most messages of the library quote values, which may come from a Secret.
fn describe(error: &ExecutionError) -> String {
    use ExecutionError as E;
    match error {
        E::NoSuchKey(key) => format!("no such key: {key}"),
        E::UndeclaredReference(name) => format!("no such variable or function: {name}"),
        E::NoSuchOverload(error) => error.to_string(),
        E::UnexpectedType { got, want } => format!("expected {want}, found {got}"),
        E::FunctionError { function, .. } => format!("an argument of {function} is invalid"),
        E::IndexOutOfBounds(_) => "an index is out of bounds".to_owned(),
        E::DivisionByZero(_) | E::RemainderByZero(_) => "division by zero".to_owned(),
        E::Overflow(..) => "a number overflows".to_owned(),
        _ => "an operator does not support the types of its operands".to_owned(),
    }
}

fn one_line(message: &str) -> String {
    let printable = message.chars().map(|it| if it.is_control() { ' ' } else { it });
    printable.take(MAX_MESSAGE_CHARS).collect()
}

#[cfg(test)]
mod tests;
