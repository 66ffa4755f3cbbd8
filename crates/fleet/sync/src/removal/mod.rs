//! The one decision about objects that an owner no longer has: prunes, uninstalls, deletions of owners,
//! moves of templates, and the plans of all these. docs/guide/deletions.md has the rule in five sentences.
//!
//! The decision never guesses whether an owner was renamed. It looks at what else the same request has
//! changed, and leaves data if that is anything which could want it.
//!
//! Reading order: this file, `candidate` (the facts about one object), `doubt`, `users` (the Secrets that
//! data needs), `planned`.

mod candidate;
mod doubt;
mod planned;
#[cfg(test)]
mod tests;
mod users;

use std::{collections::BTreeSet, time::Duration};

use kogge_model::ObjectKey;

use self::users::Data;
pub use self::{
    candidate::{Candidate, Content},
    doubt::{Doubt, doubt},
    planned::{Planned, Warning, plan},
};

/// The longest wait for the other owners of a request. An owner that was created up to this long
/// before the request counts as one of them, so that a rename can take two commands.
pub const LONGEST_WAIT: Duration = Duration::from_mins(10);

/// The reason why objects go.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Cause {
    /// A person has removed them, by a commit or by a request to the hub.
    #[default]
    Person,
    /// A person has also ended the wait for other owners.
    Approval,
    /// The template is still on the hub, and no longer placed on this cluster.
    Move,
    /// The cluster's labels may have changed the render.
    Labels,
    /// The owner has taken the release over from another one.
    NewRelease,
    /// The release is uninstalled, so that it can be installed with another name or chart.
    Reinstall,
    /// A failed install or upgrade is undone.
    Remediation,
    /// A rollout has undone itself, and no person has agreed yet.
    AutomaticUndo,
    /// The removal began before this hub, or this version of kogge, could record its request.
    Unknown,
    /// An earlier version of kogge has held the removal for an approval.
    HeldBeforeUpgrade,
}

/// The facts that all objects of one removal share.
#[derive(Clone, Debug, Default)]
pub struct Removal {
    pub cause: Cause,
    /// The other owners that write to the same cluster, without those that are leaving too.
    pub others: Vec<OtherOwner>,
    /// The removal has waited for [`LONGEST_WAIT`].
    pub has_waited: bool,
    /// The owner itself is deleted. Nothing goes then before all of it can.
    pub deletes_owner: bool,
    /// The same change adds a workload, which may need the port or the volume of an old one.
    pub adds_workloads: bool,
}

#[derive(Clone, Debug)]
pub struct OtherOwner {
    pub key: ObjectKey,
    pub progress: Progress,
    pub wait: Wait,
    /// The namespaces of its objects. An empty name stands for objects without a namespace.
    pub namespaces: BTreeSet<String>,
    /// Its next objects may be in any namespace: it writes further owners, or has yet to apply a commit
    /// that nobody could render.
    pub may_be_anywhere: bool,
    /// It has written the removed owner, directly or through others.
    pub is_writer: bool,
}

impl OtherOwner {
    /// Records the namespaces of the objects that the owner renders with the commit of the request.
    pub fn renders_in(&mut self, namespaces: &BTreeSet<String>) {
        if self.wait == Wait::Bounded {
            self.wait = Wait::OnlyData;
        }
        match self.progress {
            Progress::Behind => {
                self.may_be_anywhere = false;
                self.namespaces.extend(namespaces.iter().cloned());
            }
            // Its inventory still lists the objects that it is about to prune.
            Progress::Changed => self.namespaces.retain(|name| namespaces.contains(name)),
            Progress::Unchanged | Progress::New | Progress::NeverRan => {}
        }
    }
}

/// The state of another owner, compared with the time of the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    Unchanged,
    /// Its objects have changed since.
    Changed,
    /// Its first run has ended since.
    New,
    /// It has a commit or a spec that it has not applied.
    Behind,
    NeverRan,
}

/// The time for which a removal waits until another owner has run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// The owner has run, is suspended, or was broken before the request.
    No,
    /// Only data waits: the owner's next objects are known, or its source has yet to fetch the commit.
    OnlyData,
    Bounded,
    /// It replaces a deleted owner, but its stage or a taint keeps it off the cluster. The clock does not
    /// run meanwhile, or the cluster would be left with neither of the two.
    UntilAdmitted,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    /// A mark of Flux, Helm or Argo CD protects the object.
    Protected,
    /// Another owner renders the object, or waits for it.
    PassesOn,
    /// The object stays until this owner has run.
    Waits(ObjectKey),
    /// The object stays without an owner, since it is data or data needs it.
    Left(Doubt),
    /// The object stays for now, and with its owner.
    Kept(Keeper),
    NeedsApproval(Doubt),
    Deleted,
}

/// The reason for [`Fate::Kept`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Keeper {
    /// The Namespace or the definition would take this object along.
    Content(ObjectKey),
    NextInstall,
    AutomaticUndo,
}

/// Returns the fate of each object.
pub fn decide(removal: &Removal, objects: &[Candidate]) -> Vec<Fate> {
    let own: Vec<Fate> = objects.iter().map(|it| fate(removal, it)).collect();
    let decided = || objects.iter().zip(&own);
    let has_secrets = objects.iter().any(Candidate::is_secret);
    let data: Vec<(Data<'_>, Fate)> = decided()
        .filter(|_| has_secrets)
        .filter_map(|(object, fate)| {
            let of_secrets = fate_of_secrets(removal, object, fate)?;
            Some((Data::of(object, objects)?, of_secrets))
        })
        .collect();
    let with_others = |(object, fate): (&Candidate, &Fate)| {
        let followed = match fate {
            Fate::Deleted | Fate::Waits(_) if object.is_secret() => {
                data.iter().find(|(data, _)| data.needs(object)).map(|(_, fate)| fate.clone())
            }
            Fate::Deleted if object.is_container() => decided()
                .filter(|(content, _)| object.contains(content))
                .find_map(|(content, fate)| fate_of_container(content, fate)),
            _ => None,
        };
        followed.unwrap_or_else(|| fate.clone())
    };
    decided().map(with_others).collect()
}

/// The fate that data passes on to the Secrets that it needs.
fn fate_of_secrets(removal: &Removal, data: &Candidate, fate: &Fate) -> Option<Fate> {
    let needed = || Some(Fate::Left(Doubt::NeededBy(data.key.clone())));
    match fate {
        // Waiting data may yet be left, and a deleted password does not come back.
        Fate::Left(_) | Fate::Waits(_) => Some(fate.clone()),
        // The hub has stopped after it left the data, and before it left the Secret.
        Fate::Protected if data.was_left => needed(),
        // The claims of this StatefulSet stay, and a new password would not fit their data.
        Fate::Deleted if removal.cause == Cause::Reinstall => needed(),
        _ => None,
    }
}

/// The fate that an object passes on to its Namespace or its definition.
fn fate_of_container(content: &Candidate, fate: &Fate) -> Option<Fate> {
    let kept = || Some(Fate::Kept(Keeper::Content(content.key.clone())));
    match fate {
        Fate::Waits(_) => Some(fate.clone()),
        Fate::Protected | Fate::Left(_) => kept(),
        Fate::PassesOn if content.content == Content::Data => kept(),
        _ => None,
    }
}

/// The fate of an object by itself.
fn fate(removal: &Removal, object: &Candidate) -> Fate {
    if object.is_protected || object.was_left {
        return Fate::Protected;
    }
    if object.is_wanted {
        return Fate::PassesOn;
    }
    let is_data = object.content == Content::Data;
    match removal.cause {
        Cause::Approval => return Fate::Deleted,
        Cause::AutomaticUndo => return Fate::Kept(Keeper::AutomaticUndo),
        Cause::HeldBeforeUpgrade => return Fate::NeedsApproval(Doubt::Unknown),
        // A nested owner would take its own data along.
        Cause::Labels if object.content == Content::Owner => {
            return Fate::NeedsApproval(Doubt::Labels);
        }
        Cause::Reinstall if object.is_container() => return Fate::Kept(Keeper::NextInstall),
        // The next StatefulSet may need another selector, and finds the claims of the old one.
        Cause::Reinstall if object.leaves_its_claims => return Fate::Deleted,
        // An older object may have come from another owner, by the very upgrade that has failed.
        Cause::Remediation if !object.is_older_than_failure => return Fate::Deleted,
        _ => {}
    }
    if let Some(other) = awaited(removal, object) {
        return Fate::Waits(other.key.clone());
    }
    let labelled = || object.labelled_owner.clone().map(Doubt::Labelled);
    match doubt(removal.cause, &removal.others, &object.key.namespace).or_else(labelled) {
        Some(doubt) if is_data => Fate::Left(doubt),
        _ => Fate::Deleted,
    }
}

/// The owner that may still take an object over.
fn awaited<'a>(removal: &'a Removal, object: &Candidate) -> Option<&'a OtherOwner> {
    let is_data = object.content == Content::Data;
    // A nested owner waits by itself, and the next one takes its objects only while it is deleted.
    let goes_at_once = object.content == Content::Owner || object.key.is_namespace();
    let may_wait = (removal.deletes_owner || !goes_at_once)
        && (is_data || !removal.adds_workloads)
        && !matches!(removal.cause, Cause::Reinstall | Cause::Remediation);
    let is_old_deletion = removal.cause == Cause::Unknown && removal.deletes_owner;
    let waits_for = |other: &&OtherOwner| match other.wait {
        // An earlier version waited without a limit for such an owner, and an upgrade deletes nothing.
        _ if is_old_deletion && other.progress == Progress::NeverRan => true,
        Wait::No => false,
        Wait::OnlyData => is_data && !removal.has_waited,
        Wait::Bounded => !removal.has_waited,
        Wait::UntilAdmitted => true,
    };
    removal.others.iter().find(waits_for).filter(|_| may_wait)
}
