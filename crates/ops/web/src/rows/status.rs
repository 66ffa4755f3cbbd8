//! The health of anything, in a colour and a few words.

use kogge_why::State;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::text::shorten;

/// A colour and a shape. The variants are ordered from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    Good,
    /// Suspended, or not placed.
    Idle,
    Busy,
    Warn,
    Bad,
}

impl Tone {
    pub const ALL: [Self; 5] = [Self::Good, Self::Idle, Self::Busy, Self::Warn, Self::Bad];

    /// The class in the style sheet.
    pub fn class(self) -> &'static str {
        match self {
            Self::Good => "good",
            Self::Idle => "idle",
            Self::Busy => "busy",
            Self::Warn => "warn",
            Self::Bad => "bad",
        }
    }

    pub fn is_problem(self) -> bool {
        Self::Warn <= self
    }

    /// A sort key that puts problems first. Rollouts do not change the order.
    pub fn rank(self) -> u8 {
        match self {
            Self::Bad => 0,
            Self::Warn => 1,
            _ => 2,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    pub tone: Tone,
    pub text: String,
}

impl Status {
    pub fn new(tone: Tone, text: impl Into<String>) -> Self {
        Self { tone, text: text.into() }
    }
}

/// Reads an object through its type. An unreadable object gives the type's default, and a status
/// that its row must show.
pub fn read_or_default<T: DeserializeOwned + Default>(object: &Value) -> (T, Option<Status>) {
    match kogge_api::read(object) {
        Ok(typed) => (typed, None),
        Err(error) => {
            let text = format!("unreadable: {}", shorten(&error.cause, 120));
            (T::default(), Some(Status::new(Tone::Bad, text)))
        }
    }
}

impl From<State> for Tone {
    fn from(state: State) -> Self {
        match state {
            State::Healthy | State::Applied | State::Complete => Self::Good,
            State::RollingOut | State::Running | State::Pending | State::Deleting => Self::Busy,
            State::NotApplied | State::Unknown | State::Nowhere => Self::Warn,
            State::Unhealthy => Self::Bad,
            State::HubOnly => Self::Idle,
        }
    }
}

impl From<State> for Status {
    fn from(state: State) -> Self {
        Self::new(state.into(), if state == State::Nowhere { "not placed" } else { state.text() })
    }
}
