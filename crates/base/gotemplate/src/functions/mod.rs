//! The functions of a template: Go's builtins, a part of Sprig 3.3, and those of Argo CD.
//!
//! Each file has a table of its functions. `call` reads the arguments by Go's rules for types.

mod builtins;
mod call;
mod case;
mod dicts;
mod encodings;
mod lists;
mod logic;
mod names;
mod numbers;
mod pattern_syntax;
mod patterns;
mod printf;
mod strings;
mod versions;
mod yaml;

pub use names::normalize;

use crate::error::{Error, Result};
use crate::heap::{Heap, check_length};
use crate::value::Value;
use call::Call;

const TABLES: [&[Function]; 12] = [
    builtins::FUNCTIONS,
    case::FUNCTIONS,
    dicts::FUNCTIONS,
    encodings::FUNCTIONS,
    lists::FUNCTIONS,
    logic::FUNCTIONS,
    names::FUNCTIONS,
    numbers::FUNCTIONS,
    patterns::FUNCTIONS,
    strings::FUNCTIONS,
    versions::FUNCTIONS,
    yaml::FUNCTIONS,
];

/// Sprig's functions that read the clock or the local time zone, or that need a time.
const TIME: &str = "ago date dateInZone dateModify date_in_zone date_modify durationRound htmlDate \
                    htmlDateInZone mustDateModify mustToDate must_date_modify now toDate unixEpoch";

/// Sprig's functions with a random result.
const RANDOM: &str = "bcrypt encryptAES genCA genCAWithKey genPrivateKey genSelfSignedCert \
                      genSelfSignedCertWithKey genSignedCert genSignedCertWithKey htpasswd \
                      randAlpha randAlphaNum randAscii randBytes randInt randNumeric shuffle uuidv4";

type Body = fn(&Call) -> Result<Value>;

pub struct Function {
    /// The name, followed by its aliases. Sprig's `mustFirst` is an alias of `first`, for example,
    /// because both stop the template on an error.
    names: &'static [&'static str],
    parameters: usize,
    is_variadic: bool,
    body: Body,
}

const fn fixed(names: &'static [&'static str], parameters: usize, body: Body) -> Function {
    Function { names, parameters, is_variadic: false, body }
}

/// A function with at least this many arguments.
const fn variadic(names: &'static [&'static str], parameters: usize, body: Body) -> Function {
    Function { names, parameters, is_variadic: true, body }
}

pub fn find(name: &str) -> Result<&'static Function> {
    if let Some(function) = TABLES.into_iter().flatten().find(|it| it.names.contains(&name)) {
        return Ok(function);
    }
    let is_in = |names: &str| names.split(' ').any(|it| it == name);
    let problem = if is_in(TIME) {
        "is not allowed, because a time would change the result at each run"
    } else if is_in(RANDOM) {
        "is not allowed, because a random value would change the result at each run"
    } else {
        "is unknown to kogge"
    };
    Err(Error::new(format!("function {name:?} {problem}")))
}

impl Function {
    fn name(&self) -> &'static str {
        self.names[0]
    }

    pub fn check_count(&self, arguments: usize) -> Result<()> {
        if arguments == self.parameters || (self.is_variadic && arguments > self.parameters) {
            return Ok(());
        }
        let bound = if self.is_variadic { "at least " } else { "" };
        let needed = kogge_model::text::count(self.parameters, "argument");
        Err(Error::new(format!("needs {bound}{needed}, got {arguments}")).in_function(self.name()))
    }

    /// Whether this argument is the result of `and` or `or`, which then skip their other arguments.
    pub fn is_decided_by(&self, argument: &Value) -> bool {
        match self.name() {
            "and" => !argument.is_true(),
            "or" => argument.is_true(),
            _ => false,
        }
    }

    /// The number of arguments must have passed [`Self::check_count`].
    pub fn call(&self, arguments: &[Value], heap: &Heap) -> Result<Value> {
        let length = |value: &Value| if let Value::Text(text) = value { text.len() } else { 0 };
        heap.spend_steps(1)?;
        heap.spend_bytes(arguments.iter().map(length).fold(0, usize::saturating_add))?;
        let result = (self.body)(&Call { arguments, heap });
        let result = result.map_err(|it| it.in_function(self.name()))?;
        check_length(length(&result))?;
        heap.spend_bytes(length(&result))?;
        Ok(result)
    }
}
