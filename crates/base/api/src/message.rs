//! The message of a wait or a failure, with the fields that programs read instead of its words.

use std::{fmt, ops::Deref};

use jiff::Timestamp;
use kogge_model::ObjectKey;
use serde::{Deserialize, Serialize};

use crate::schema::HasSchema;

/// The facts of a message, for programs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Details {
    /// Message without its advice.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub cause: String,
    /// Command that ends the wait.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub command: String,
    /// Event that ends the wait, if the reason does not name it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub awaits: Option<Awaited>,
    /// Namespace that the wait is about.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// End of the wait, such as that of a freeze, or the time at which a silent cluster counts as dead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum Awaited {
    /// The hub has to fetch a source. That says nothing about the change that needs it.
    Artifact,
    /// Helm has to end.
    Helm,
    /// A user has to change the owner, or ask for a run.
    Request,
    /// The restore of a namespace's data has to end.
    Restore,
}

/// Most messages have no details, and a hub keeps many conditions in memory.
pub(crate) type Boxed = Option<Box<Details>>;

pub(crate) fn unboxed(details: Option<&Details>) -> &Details {
    static NONE: Details = Details {
        cause: String::new(),
        command: String::new(),
        awaits: None,
        namespace: String::new(),
        until: None,
    };
    details.unwrap_or(&NONE)
}

/// A text for people. Any text converts into one without details.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    pub text: String,
    pub(crate) details: Boxed,
}

impl Message {
    pub fn details(&self) -> &Details {
        unboxed(self.details.as_deref())
    }

    pub fn details_mut(&mut self) -> &mut Details {
        self.details.get_or_insert_default()
    }

    /// Appends advice that has no command. The text before the first advice is the cause.
    #[must_use]
    pub fn advice(mut self, advice: &str) -> Self {
        if self.details().cause.is_empty() {
            self.details.get_or_insert_default().cause.clone_from(&self.text);
        }
        self.text = format!("{}; {advice}", self.text);
        self
    }

    /// Appends `; to GOAL, run: COMMAND`. The last command is the one that ends the wait.
    #[must_use]
    pub fn to(self, goal: &str, command: impl fmt::Display) -> Self {
        self.advice(&format!("to {goal}, run: {command}")).with_command(command)
    }

    /// As [`Self::to`], for a command that needs rights outside any namespace. The readers of a
    /// stored message include teams, which have no such rights.
    #[must_use]
    pub fn admin_to(self, goal: &str, command: impl fmt::Display) -> Self {
        self.advice(&format!("to {goal}, an admin can run: {command}")).with_command(command)
    }

    /// Appends advice with a command that changes `subject`, for those who have rights on it.
    #[must_use]
    pub fn to_change(self, subject: &ObjectKey, goal: &str, command: impl fmt::Display) -> Self {
        if subject.namespace.is_empty() {
            self.admin_to(goal, command)
        } else {
            self.to(goal, command)
        }
    }

    /// Records the helping command of a text that names it in other words than [`Self::to`] does.
    #[must_use]
    pub fn with_command(mut self, command: impl fmt::Display) -> Self {
        self.details_mut().command = command.to_string();
        self
    }

    #[must_use]
    pub fn awaiting(mut self, awaited: Awaited) -> Self {
        self.details_mut().awaits = Some(awaited);
        self
    }

    /// Changes the words and keeps the other facts, for example to quote the message in another one.
    #[must_use]
    pub fn reworded(mut self, change: impl Fn(&str) -> String) -> Self {
        self.text = change(&self.text);
        if let Some(details) = self.details.as_mut().filter(|details| !details.cause.is_empty()) {
            details.cause = change(&details.cause);
        }
        self
    }

    /// Puts words before the message.
    #[must_use]
    pub fn after(self, start: &str) -> Self {
        self.reworded(|text| format!("{start}{text}"))
    }
}

impl From<String> for Message {
    fn from(text: String) -> Self {
        Self { text, details: None }
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<&String> for Message {
    fn from(text: &String) -> Self {
        text.clone().into()
    }
}

impl From<&Self> for Message {
    fn from(message: &Self) -> Self {
        message.clone()
    }
}

impl From<Message> for String {
    fn from(message: Message) -> Self {
        message.text
    }
}

impl Deref for Message {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_message_keeps_its_cause_and_its_last_command() {
        let held = Message::from("2 objects stay").to("list them", "a").to("delete them", "b");
        let quoted = held.after("eu: ");
        assert_eq!(quoted.text, "eu: 2 objects stay; to list them, run: a; to delete them, run: b");
        assert_eq!(quoted.details().cause, "eu: 2 objects stay");
        assert_eq!(quoted.details().command, "b");
    }
}
