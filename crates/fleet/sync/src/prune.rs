//! The rules for deletions. An owned object may be deleted if a complete desired set lacks it.

use std::collections::BTreeSet;

/// The desired objects.
#[derive(Clone, Copy, Debug)]
pub struct Desired<'a, Id> {
    pub ids: &'a BTreeSet<Id>,
    /// `false` after a failed render or a partly read stream.
    pub complete: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Prune<Id> {
    /// These objects may be deleted.
    Delete(Vec<Id>),
    /// No object may be deleted before an approval or a complete set.
    Hold { why: Hold, waiting: Vec<Id> },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hold {
    /// The desired set may be incomplete.
    Incomplete,
    /// The desired set is empty.
    Empty,
    /// So many deletions at once need approval.
    TooMany,
}

/// Up to this many deletions at once never need approval.
pub const FEW: usize = 10;

/// Whether deletions need approval: more than [`FEW`], and more than half of the owned objects.
pub fn too_many(deletions: usize, owned: usize) -> bool {
    deletions > FEW && owned < deletions * 2
}

/// Decides which objects of the inventory may be deleted. `approved` lifts [`Hold::Empty`] and
/// [`Hold::TooMany`], but not [`Hold::Incomplete`].
pub fn prune<Id: Ord + Clone>(
    inventory: &BTreeSet<Id>,
    desired: &Desired<'_, Id>,
    approved: bool,
) -> Prune<Id> {
    let removed: Vec<Id> = inventory.difference(desired.ids).cloned().collect();
    let why = match () {
        () if removed.is_empty() => return Prune::Delete(removed),
        () if !desired.complete => Hold::Incomplete,
        () if approved => return Prune::Delete(removed),
        () if desired.ids.is_empty() => Hold::Empty,
        () if too_many(removed.len(), inventory.len()) => Hold::TooMany,
        () => return Prune::Delete(removed),
    };
    Prune::Hold { why, waiting: removed }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[track_caller]
    fn check(owned: u32, kept: u32, complete: bool, approved: bool, want: Result<usize, Hold>) {
        let inventory = (0..owned).collect();
        let ids = (0..kept).collect();
        let got = match prune(&inventory, &Desired { ids: &ids, complete }, approved) {
            Prune::Delete(ids) => Ok(ids.len()),
            Prune::Hold { why, waiting } => {
                assert_eq!(waiting.len(), (owned - kept) as usize);
                Err(why)
            }
        };
        assert_eq!(got, want);
    }

    #[test]
    fn many_unrequested_deletions_are_too_many() {
        check(5, 3, true, false, Ok(2));
        check(5, 5, false, false, Ok(0));
        check(5, 3, false, false, Err(Hold::Incomplete));
        check(5, 3, false, true, Err(Hold::Incomplete));
        check(5, 0, true, false, Err(Hold::Empty));
        check(5, 0, true, true, Ok(5));
        check(20, 10, true, false, Ok(10));
        check(21, 10, true, false, Err(Hold::TooMany));
        check(21, 10, true, true, Ok(11));
        check(30, 15, true, false, Ok(15));
    }

    proptest! {
        #[test]
        fn desired_and_foreign_objects_are_never_deleted(
            inventory in prop::collection::btree_set(0_u32..40, 0..40),
            ids in prop::collection::btree_set(0_u32..40, 0..40),
            complete: bool,
            approved: bool,
        ) {
            let Prune::Delete(removed) = prune(&inventory, &Desired { ids: &ids, complete }, approved)
            else { return Ok(()) };
            prop_assert!(complete || removed.is_empty());
            for id in &removed {
                prop_assert!(inventory.contains(id) && !ids.contains(id));
            }
        }
    }
}
