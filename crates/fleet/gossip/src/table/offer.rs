//! Verifies a received record, and stores it if it is valid and new.

use std::sync::Arc;

use super::{MAX_INCARNATION, MAX_JUMP, Member, State, Table};
use crate::id::{Micros, Name};
use crate::info::{MemberInfo, identity};
use crate::keys::{Claim, Keys};
use crate::links::Links;
use crate::record::{Fence, Record, RecordKind, RecordRef};
use crate::services::Services;

/// Why a record was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Refusal {
    /// The record's body is malformed.
    Malformed,
    /// The signature is not the owner's, or not the hub's if it is a fence.
    Forged,
    /// The hub removed its owner, or voided its incarnation.
    Removed,
    /// The record's incarnation is too far ahead of the known one.
    Jump,
    /// The table has no info of its owner yet.
    NoInfo,
    /// The table is full.
    Full,
}

/// The outcome of an offer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Offer {
    Stored(Stored),
    /// The table already has it.
    Known,
    /// The table has a newer one.
    Older,
    Refused(Refusal),
}

/// A new record, and the state before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Stored {
    /// The index of its owner.
    pub at: usize,
    pub new: Arc<Record>,
    /// The record that the new one replaced.
    pub old: Option<Arc<Record>>,
    /// The previous state of its owner.
    pub was: State,
    /// The previous votes of its owner.
    pub links_before: Links,
}

impl Table {
    pub fn offer(&mut self, offered: &RecordRef<'_>, keys: &dyn Keys, now: Micros) -> Offer {
        let key = self.hash_of(offered.name);
        let found = self.find(key);
        if let Some(at) = found {
            let member = &self.members[at];
            if member.name.as_str() != offered.name {
                return Offer::Refused(Refusal::Full);
            }
            if member.is_fenced(offered.kind, offered.stamp) && !self.ignores_fences {
                return Offer::Refused(Refusal::Removed);
            }
            if let Some(known) = member.record(offered.kind) {
                let order = (offered.stamp, offered.digest()).cmp(&(known.stamp, known.digest));
                match order {
                    std::cmp::Ordering::Less => return Offer::Older,
                    std::cmp::Ordering::Equal => return Offer::Known,
                    std::cmp::Ordering::Greater => {}
                }
            }
        }
        if let Err(why) = self.check(offered, found, keys) {
            return Offer::Refused(why);
        }
        let Some(at) = found.or_else(|| self.add(&Name::new(offered.name)?, key)) else {
            return Offer::Refused(Refusal::Full);
        };
        let new = Record::keep(offered);
        let was = self.members[at].state;
        let links_before = self.members[at].links();
        let old = self.put(at, offered.kind, Some(new.clone()));
        self.members[at].changed_at = now;
        Offer::Stored(Stored { at, new, old, was, links_before })
    }

    /// The expensive checks, which run last.
    fn check(
        &self,
        offered: &RecordRef<'_>,
        found: Option<usize>,
        keys: &dyn Keys,
    ) -> Result<(), Refusal> {
        let known = found.map(|at| &self.members[at]);
        if offered.kind == RecordKind::Fence {
            Fence::read(offered.stamp, offered.body).map_err(|_| Refusal::Malformed)?;
            let signed = keys.hub_signed(offered.signed(), offered.signature());
            return if signed { Ok(()) } else { Err(Refusal::Forged) };
        }
        let reached = known.map_or(0, Member::incarnation);
        let limit = if reached == 0 { MAX_INCARNATION } else { reached.saturating_add(MAX_JUMP) };
        if offered.stamp.incarnation == 0 || offered.stamp.incarnation > limit.min(MAX_INCARNATION)
        {
            return Err(Refusal::Jump);
        }
        let info = known.and_then(|it| it.record(RecordKind::Info)).map(|it| it.body());
        let vouching = match offered.kind {
            RecordKind::Info => offered.body,
            _ => info.ok_or(Refusal::NoInfo)?,
        };
        let readable = match offered.kind {
            RecordKind::Info => {
                MemberInfo::read(offered.body).is_ok() && Name::new(offered.name).is_some()
            }
            RecordKind::Links => Links::read(offered.body).is_ok(),
            RecordKind::Services => Services::read(offered.body).is_ok(),
            RecordKind::Fence => true,
        };
        let (uid, credential) = identity(vouching).map_err(|_| Refusal::Malformed)?;
        if !readable {
            return Err(Refusal::Malformed);
        }
        if !self.ignores_fences && known.is_some_and(|it| !it.admits(vouching)) {
            return Err(Refusal::Removed);
        }
        let name = offered.name;
        let signed = offered.signed();
        let signature = offered.signature();
        let claim = Claim { name, uid: &uid, credential, signed, signature };
        if keys.member_signed(&claim) { Ok(()) } else { Err(Refusal::Forged) }
    }
}
