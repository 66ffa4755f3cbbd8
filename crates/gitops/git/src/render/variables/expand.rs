//! Finds the expressions `${…}` in a text and replaces them by their values.
//!
//! The syntax is that of Flux's envsubst, which is close to bash. `$name` stays as it is, and `$$`
//! is a dollar sign. Only a default can mix text and expressions. Any other argument is one or the
//! other. The variables of a cluster stay, since the hub replaces them later.

use kogge_api::policy::ClusterVariable;

use super::Variables;
use super::operators::{Extent, Operator, Side};

/// The levels of nested expressions.
const MAX_DEPTH: usize = 32;
/// The characters of an expression that an error quotes.
const QUOTED: usize = 40;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// With the name of the variable.
    NotSet(String),
    /// With the start of the expression.
    Syntax(String),
    /// A substring cannot be taken. With the name of the variable.
    Range(String),
    TooLarge,
}

pub(super) struct Expanded {
    pub text: String,
    /// An expression has read a variable of a Secret.
    pub has_secrets: bool,
}

pub(super) struct Expander<'a> {
    variables: &'a Variables,
    /// The bytes that further expressions can read and write.
    budget: usize,
    has_secrets: bool,
}

impl<'a> Expander<'a> {
    pub fn new(variables: &'a Variables, budget: usize) -> Self {
        Self { variables, budget, has_secrets: false }
    }

    pub fn expand(&mut self, text: &str) -> Result<Expanded, Fault> {
        self.has_secrets = false;
        let mut input = Input(text);
        let mut out = String::with_capacity(text.len());
        while let Some(at) = input.0.find('$') {
            out.push_str(&input.0[..at]);
            input.0 = &input.0[at..];
            if input.0.starts_with("${") && ClusterVariable::at_start(input.0).is_none() {
                let expression = input.expression(0);
                let expression = expression.ok_or_else(|| Fault::Syntax(quote(input.0)))?;
                out.push_str(&self.evaluate(&expression)?);
            } else {
                let _ = input.eat("$$") || input.eat("$");
                out.push('$');
            }
        }
        Ok(Expanded { text: out + input.0, has_secrets: self.has_secrets })
    }

    fn evaluate(&mut self, expression: &Expression<'_>) -> Result<String, Fault> {
        let Expression { name, operator, arguments } = expression;
        let argument = |argument: &Argument<'_>| match argument {
            Argument::Text(text) => Ok(text.clone()),
            Argument::Expression(inner) => self.evaluate(inner),
        };
        let arguments = arguments.iter().map(argument).collect::<Result<Vec<_>, _>>()?;
        let variable = self.variables.values.get(*name);
        if variable.is_none() && self.variables.is_strict && *operator != Operator::Default {
            return Err(Fault::NotSet((*name).to_owned()));
        }
        self.has_secrets |= variable.is_some_and(|it| it.is_secret);
        let value = variable.map_or("", |it| &it.text);
        let cost = operator.cost(value, &arguments);
        self.budget = self.budget.checked_sub(cost).ok_or(Fault::TooLarge)?;
        operator.apply(value, &arguments).ok_or_else(|| Fault::Range((*name).to_owned()))
    }
}

/// The start of an expression, up to its first closing brace or the end of its line.
fn quote(text: &str) -> String {
    let first = text.split_inclusive(['}', '\n']).next().unwrap_or_default();
    first.trim_end().chars().take(QUOTED).collect()
}

struct Expression<'t> {
    name: &'t str,
    operator: Operator,
    arguments: Vec<Argument<'t>>,
}

enum Argument<'t> {
    Text(String),
    Expression(Expression<'t>),
}

/// The text that has not been read yet.
#[derive(Clone, Copy)]
struct Input<'t>(&'t str);

impl<'t> Input<'t> {
    /// Reads an expression with its `${` and `}`. Reads nothing if it is not valid.
    fn expression(&mut self, depth: usize) -> Option<Expression<'t>> {
        let mut input = Self(self.0.strip_prefix("${").filter(|_| depth < MAX_DEPTH)?);
        let is_length = input.eat("#");
        let name = input.run(|it| it.is_alphanumeric() || it == '_')?;
        let operator = if is_length { Operator::Length } else { input.operator() };
        let arguments = input.arguments(operator, depth + 1)?;
        self.0 = input.0.strip_prefix('}')?;
        Some(Expression { name, operator, arguments })
    }

    fn operator(&mut self) -> Operator {
        // A longer operator comes before its prefix.
        let operators = [
            (":-", Operator::Default),
            (":=", Operator::Default),
            (":?", Operator::Default),
            (":+", Operator::Default),
            ("=", Operator::Default),
            (":", Operator::Substring),
            ("^^", Operator::Upper(Extent::All)),
            (",,", Operator::Lower(Extent::All)),
            ("^,", Operator::Value),
            (",^", Operator::Value),
            ("^", Operator::Upper(Extent::First)),
            (",", Operator::Lower(Extent::First)),
            ("##", Operator::TrimLongest(Side::Start)),
            ("#", Operator::TrimShortest(Side::Start)),
            ("%%", Operator::TrimLongest(Side::End)),
            ("%", Operator::TrimShortest(Side::End)),
            ("//", Operator::Replace(Extent::All)),
            ("/#", Operator::ReplaceAt(Side::Start)),
            ("/%", Operator::ReplaceAt(Side::End)),
            ("/", Operator::Replace(Extent::First)),
        ];
        operators
            .into_iter()
            .find(|(text, _)| self.eat(text))
            .map_or(Operator::Value, |(_, operator)| operator)
    }

    fn arguments(&mut self, operator: Operator, depth: usize) -> Option<Vec<Argument<'t>>> {
        let mut arguments = Vec::new();
        match operator {
            Operator::Value | Operator::Length | Operator::Upper(_) | Operator::Lower(_) => {}
            Operator::Default => {
                while !self.0.starts_with('}') {
                    arguments.push(self.argument("}", false, depth)?);
                }
            }
            Operator::Substring => {
                arguments.push(self.argument(":}", false, depth)?);
                if self.run(|it| it == ':').is_some() {
                    arguments.push(self.argument("}", false, depth)?);
                }
            }
            Operator::TrimShortest(_) | Operator::TrimLongest(_) => {
                arguments.push(self.argument("}", false, depth)?);
            }
            Operator::Replace(_) | Operator::ReplaceAt(_) => {
                arguments.push(self.argument("/", true, depth)?);
                self.run(|it| it == '/')?;
                if !self.0.starts_with('}') {
                    arguments.push(self.argument("}", true, depth)?);
                }
            }
        }
        Some(arguments)
    }

    /// Reads an expression, or a text up to the next expression or one of the characters `ends`.
    fn argument(&mut self, ends: &str, has_escapes: bool, depth: usize) -> Option<Argument<'t>> {
        if self.0.starts_with("${") {
            return self.expression(depth).map(Argument::Expression);
        }
        let mut text = String::new();
        while !self.0.starts_with("${") && !self.0.starts_with(|it| ends.contains(it)) {
            if has_escapes && ["$$", "\\/", "\\\\"].iter().any(|it| self.0.starts_with(it)) {
                self.0 = &self.0[1..];
            }
            let mut characters = self.0.chars();
            text.push(characters.next()?);
            self.0 = characters.as_str();
        }
        (!text.is_empty()).then_some(Argument::Text(text))
    }

    /// Reads one or more characters.
    fn run(&mut self, accepts: impl Fn(char) -> bool) -> Option<&'t str> {
        let (run, rest) = self.0.split_at(self.0.find(|it| !accepts(it)).unwrap_or(self.0.len()));
        self.0 = rest;
        Some(run).filter(|it| !it.is_empty())
    }

    fn eat(&mut self, prefix: &str) -> bool {
        self.0.strip_prefix(prefix).map(|rest| self.0 = rest).is_some()
    }
}
