//! The decision for a plan, which is made some time before its change.
//!
//! The other owners go on meanwhile. One that has never run, or is behind, may be done by then, and its
//! doubt would have hidden a deletion from the plan. So a plan relies only on the doubts that the planned
//! change itself causes, and mentions the others.

use std::collections::BTreeSet;

use kogge_model::ObjectKey;

use super::{Candidate, Doubt, Fate, Removal, decide};

/// The fate of an object in a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planned {
    pub fate: Fate,
    /// The reason why a deleted object would stay if the change were made now.
    pub unless: Option<Doubt>,
}

/// `affected` has the other owners that the planned change adds, or whose objects it changes. A plan shows
/// the final state, so nothing waits in it.
pub fn plan(
    removal: &Removal,
    affected: &BTreeSet<ObjectKey>,
    objects: &[Candidate],
) -> Vec<Planned> {
    let mut removal = removal.clone();
    for other in &mut removal.others {
        other.wait = super::Wait::No;
    }
    let present = decide(&removal, objects);
    removal.others.retain(|other| affected.contains(&other.key));
    let planned = |(fate, present): (Fate, Fate)| match (&fate, present) {
        (Fate::Deleted, Fate::Left(doubt)) => Planned { fate, unless: Some(doubt) },
        _ => Planned { fate, unless: None },
    };
    decide(&removal, objects).into_iter().zip(present).map(planned).collect()
}

impl Planned {
    /// A plan shows the state after all approvals.
    pub fn deletes(&self) -> bool {
        matches!(self.fate, Fate::Deleted | Fate::NeedsApproval(_))
    }

    /// The warning about data that stays without an owner, or may do so.
    pub fn warning(&self, key: &ObjectKey) -> Option<Warning> {
        if let Fate::Left(doubt) = &self.fate {
            return Some(Warning {
                other: doubt.owner().cloned(),
                text: format!("{key} stays without an owner, because {doubt}"),
                nameless: format!(
                    "{key} stays without an owner, because another owner may want it"
                ),
            });
        }
        let other = self.unless.as_ref()?.owner()?;
        let text = |who: &str| {
            format!(
                "{key} may stay instead: {who} has not finished its run, and the plan cannot know the result"
            )
        };
        Some(Warning {
            other: Some(other.clone()),
            text: text(&format!("{} {}/{}", other.kind, other.namespace, other.name)),
            nameless: text("another owner"),
        })
    }
}

/// A warning that may be about another owner, which not every reader of a plan may know of.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Warning {
    other: Option<ObjectKey>,
    text: String,
    nameless: String,
}

impl Warning {
    pub fn text(self, may_see: impl FnOnce(&ObjectKey) -> bool) -> String {
        if self.other.as_ref().is_none_or(may_see) { self.text } else { self.nameless }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_names_only_an_owner_that_its_reader_may_see() {
        let claim = ObjectKey::new("", "PersistentVolumeClaim", "ledger", "data");
        let doubt = Doubt::OwnerNeverRan(ObjectKey::new("", "HelmRelease", "payroll", "app"));
        let left = Planned { fate: Fate::Left(doubt.clone()), unless: None };
        for planned in [left, Planned { fate: Fate::Deleted, unless: Some(doubt) }] {
            for may_see in [true, false] {
                let text = planned.warning(&claim).unwrap().text(|_| may_see);
                assert_eq!(text.contains("payroll"), may_see, "{text}");
            }
        }
    }
}
