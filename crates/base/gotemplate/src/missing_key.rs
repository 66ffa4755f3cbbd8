//! The option `missingkey`, which is the only option of Go's templates.

use crate::error::Error;

/// The result of `.name` if the map has no such key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MissingKey {
    /// No value, which prints as `<no value>`. Its fields have no value either.
    #[default]
    Default,
    /// Nil, which also prints as `<no value>`, or `""` in a map of strings.
    Zero,
    /// An error that names the key.
    Error,
}

impl MissingKey {
    /// Reads the `goTemplateOptions` of an ApplicationSet. The last option wins, and an unknown
    /// one is an error.
    pub fn of_options(options: &[String]) -> Result<Self, Error> {
        options.iter().try_fold(Self::Default, |_, option| match option.as_str() {
            "missingkey=default" | "missingkey=invalid" => Ok(Self::Default),
            "missingkey=zero" => Ok(Self::Zero),
            "missingkey=error" => Ok(Self::Error),
            _ => Err(Error::new(format!("unknown template option {option:?}"))),
        })
    }
}
