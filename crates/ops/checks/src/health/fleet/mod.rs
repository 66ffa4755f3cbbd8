//! Rules for the hub's own objects.

pub mod backups;
pub mod division;
pub mod git;
pub mod halted;
mod instances;
pub mod live;
pub mod names;
pub mod objects;
pub mod placement;

use jiff::{SignedDuration, Timestamp};
use kogge_api::{Condition, ConditionStatus, find_condition};
use kogge_model::{terminal::printable, text::cut};

use super::status;

/// A message may quote a user's text, so even its command has a limit.
const MAX_COMMAND_CHARS: usize = 2000;

/// Returns the condition of a type if its status equals `holds`.
fn having<'a>(all: &'a [Condition], kind: &str, holds: bool) -> Option<&'a Condition> {
    find_condition(all, kind).filter(|it| it.status == ConditionStatus::from(holds))
}

/// Shortens a message of the hub. A command at its end stays whole and gets no full stop, since
/// users paste it.
fn excerpt(message: &str) -> String {
    let Some((cause, command)) = message.split_once(" run: ") else {
        return status::excerpt(message);
    };
    let cause = status::excerpt(&format!("{cause} run:"));
    let cause = cause.strip_suffix(" run:.").unwrap_or(&cause);
    let command = printable(&cut(&command.replace('\n', " "), MAX_COMMAND_CHARS, " ..."));
    format!("{cause} run: {command}")
}

/// Returns the excerpt of a condition's message, or else of its reason.
fn explanation(condition: &Condition) -> String {
    excerpt(if condition.message.is_empty() { &condition.reason } else { &condition.message })
}

/// Whether a time lies at least `span` back. A missing time does not.
fn has_passed(since: Option<Timestamp>, span: SignedDuration, now: Timestamp) -> bool {
    since.is_some_and(|it| span <= now.duration_since(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_in_a_message_can_be_pasted() {
        let short = "it waits; to go on, run: kubectl annotate ks a confirmed=true";
        assert_eq!(excerpt(short), short);
        let command = format!("run: kubectl patch secret a -p '{}'", "x".repeat(400));
        let long = excerpt(&format!("{} {command}", "cause ".repeat(100)));
        assert!(long.contains(" ... ") && long.ends_with(&format!("cause {command}")), "{long}");
    }
}
