//! The reasons to leave data in place.

use std::fmt;

use kogge_model::ObjectKey;

use super::{Cause, OtherOwner, Progress};

/// The reason why nobody may have meant the deletion of data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Doubt {
    NewOwner(ObjectKey),
    ChangedOwner(ObjectKey),
    OwnerBehind(ObjectKey),
    OwnerNeverRan(ObjectKey),
    /// The object has the labels of this other owner.
    Labelled(ObjectKey),
    /// A Secret stays with this data.
    NeededBy(ObjectKey),
    Move,
    Labels,
    NewRelease,
    Failure,
    /// Only a failed install or upgrade has rendered the object.
    FailedRevision,
    Unknown,
}

impl Doubt {
    /// The other owner whose state causes the doubt.
    pub(super) fn owner(&self) -> Option<&ObjectKey> {
        match self {
            Self::NewOwner(key)
            | Self::ChangedOwner(key)
            | Self::OwnerBehind(key)
            | Self::OwnerNeverRan(key)
            | Self::Labelled(key) => Some(key),
            _ => None,
        }
    }
}

/// `None` if a removal deletes the data of this namespace.
pub fn doubt(cause: Cause, others: &[OtherOwner], namespace: &str) -> Option<Doubt> {
    match cause {
        Cause::Approval => None,
        Cause::Person => others.iter().find_map(|it| about(it, namespace)),
        Cause::Move => Some(Doubt::Move),
        Cause::Labels => Some(Doubt::Labels),
        Cause::NewRelease | Cause::Reinstall => Some(Doubt::NewRelease),
        Cause::Remediation | Cause::AutomaticUndo => Some(Doubt::Failure),
        Cause::Unknown | Cause::HeldBeforeUpgrade => Some(Doubt::Unknown),
    }
}

fn about(other: &OtherOwner, namespace: &str) -> Option<Doubt> {
    let key = other.key.clone();
    let is_near = other.namespaces.contains(namespace) && !other.is_writer;
    match other.progress {
        Progress::New => Some(Doubt::NewOwner(key)),
        Progress::NeverRan => Some(Doubt::OwnerNeverRan(key)),
        Progress::Changed if is_near => Some(Doubt::ChangedOwner(key)),
        Progress::Behind if is_near || other.may_be_anywhere => Some(Doubt::OwnerBehind(key)),
        Progress::Unchanged | Progress::Changed | Progress::Behind => None,
    }
}

/// Completes "it is left because".
impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = |key: &ObjectKey| format!("{} {}/{}", key.kind, key.namespace, key.name);
        match self {
            Self::NewOwner(key) => write!(f, "the same change has brought {}", named(key)),
            Self::ChangedOwner(key) => write!(f, "the same change has also changed {}", named(key)),
            Self::OwnerBehind(key) => write!(f, "{} has not applied its last change", named(key)),
            Self::OwnerNeverRan(key) => write!(f, "{} has never run", named(key)),
            Self::Labelled(key) => write!(f, "it has the labels of {}", named(key)),
            Self::NeededBy(key) => write!(f, "the data of {} may need it", named(key)),
            Self::Move => f.write_str("its template is still on the hub"),
            Self::Labels => {
                f.write_str("the labels of its cluster or the parent of its instance have changed")
            }
            Self::NewRelease => f.write_str("its release has another name, chart or owner"),
            Self::Failure => f.write_str("it is older than the failed change"),
            Self::FailedRevision => f.write_str("a failed install or upgrade has added it"),
            Self::Unknown => {
                f.write_str("its removal began before an upgrade or a start of the hub")
            }
        }
    }
}
