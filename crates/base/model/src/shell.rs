//! Command lines that a user can paste into a shell.

use std::fmt;

/// A command line, or a part of one. Only literal text of the program is unquoted in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Command(String);

/// Builds a [`Command`] from a literal with `{}`, and quotes each argument. Unlike `format!`, it
/// captures no variables.
#[macro_export]
macro_rules! command {
    ($template:literal $(, $argument:expr)* $(,)?) => {
        $crate::shell::Command::from_macro(format!(
            concat!($template) $(, $crate::shell::Words::words(&$argument))*
        ))
    };
}

impl Command {
    /// Quotes each word.
    pub fn of<S: AsRef<str>>(words: impl IntoIterator<Item = S>) -> Self {
        Self(words.into_iter().map(|it| quote(it.as_ref())).collect::<Vec<_>>().join(" "))
    }

    #[doc(hidden)]
    pub fn from_macro(line: String) -> Self {
        Self(line)
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl From<Command> for String {
    fn from(command: Command) -> Self {
        command.0
    }
}

/// Concatenates the parts without a separator.
impl FromIterator<Self> for Command {
    fn from_iter<I: IntoIterator<Item = Self>>(parts: I) -> Self {
        Self(parts.into_iter().map(|it| it.0).collect())
    }
}

/// An argument of [`command!`](crate::command).
pub trait Words {
    fn words(&self) -> Command;
}

impl Words for Command {
    fn words(&self) -> Command {
        self.clone()
    }
}

impl Words for str {
    fn words(&self) -> Command {
        Command(quote(self))
    }
}

impl Words for String {
    fn words(&self) -> Command {
        Command(quote(self))
    }
}

impl<T: Words + ?Sized> Words for &T {
    fn words(&self) -> Command {
        T::words(self)
    }
}

/// Quotes a word for a shell.
fn quote(word: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "/._-+=:,@".contains(it);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_that_a_shell_interprets_are_quoted() {
        assert_eq!(
            Command::of(["a=b/c", "", "it's", "[::1]"]).to_string(),
            r"a=b/c '' 'it'\''s' '[::1]'"
        );
    }

    #[test]
    fn arguments_are_quoted_once() {
        let scope = command!("-n {}", "a; b");
        let line = command!("kubectl get {} {} | wc", "$(c)", scope);
        assert_eq!(line.to_string(), "kubectl get '$(c)' -n 'a; b' | wc");
    }
}
