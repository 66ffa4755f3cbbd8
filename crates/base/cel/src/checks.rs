//! The health of a custom resource, by the expressions of one entry in `healthCheckExprs`.

use serde_json::Value;

use crate::{Error, Expression};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Current,
    InProgress,
    Failed,
}

/// The expressions with their field names, in the order of evaluation.
#[derive(Clone, Debug)]
pub struct Checks(Vec<(&'static str, Expression, Outcome)>);

impl Checks {
    /// An empty `in_progress` or `failed` counts as absent.
    pub fn compile(
        current: &str,
        in_progress: Option<&str>,
        failed: Option<&str>,
    ) -> Result<Self, Error> {
        let sources = [
            ("inProgress", in_progress.filter(|it| !it.is_empty()), Outcome::InProgress),
            ("failed", failed.filter(|it| !it.is_empty()), Outcome::Failed),
            ("current", Some(current), Outcome::Current),
        ];
        let compiled = sources.into_iter().filter_map(|(field, source, outcome)| {
            let expression = Expression::compile(source?).map_err(|it| in_field(field, it));
            Some(expression.map(|it| (field, it, outcome)))
        });
        compiled.collect::<Result<_, _>>().map(Self)
    }

    /// Refuses an unknown function, and any variable but these.
    pub fn check_names(&self, variables: &[&str]) -> Result<(), Error> {
        self.0.iter().try_for_each(|(field, expression, _)| {
            let checked =
                expression.check_variables(variables).and_then(|()| expression.check_functions());
            checked.map_err(|error| in_field(field, error))
        })
    }

    /// The first expression that holds decides. An object is in progress if none does, or if its
    /// `status.observedGeneration` is a number other than its generation.
    pub fn assess(&self, object: &Value) -> Result<Outcome, Error> {
        let generations =
            [&object["status"]["observedGeneration"], &object["metadata"]["generation"]];
        if matches!(generations.map(Value::as_i64), [Some(observed), Some(own)] if observed != own)
        {
            return Ok(Outcome::InProgress);
        }
        for (field, expression, outcome) in &self.0 {
            if expression.holds_for(object).map_err(|it| in_field(field, it))? {
                return Ok(*outcome);
            }
        }
        Ok(Outcome::InProgress)
    }
}

fn in_field(field: &str, error: Error) -> Error {
    match error {
        Error::Invalid(why) => Error::Invalid(format!("{field}: {why}")),
        Error::Failed(why) => Error::Failed(format!("{field}: {why}")),
    }
}
