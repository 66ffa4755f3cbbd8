//! An object's claim to a name, and the copies of the object that share it.
//!
//! An instance joins with the same inputs as a member. It stays while only its branch or tag differs,
//! since a new tag reaches one cluster after the other. It also stays with a new path or URL while a
//! freeze, an outage or a stage keeps that change from another member, unless it has changed its
//! environment.

use jiff::Timestamp;
use kogge_api::dns::{DnsCluster, DnsName, DnsNameSpec, Listing, Need};
use kogge_model::ObjectKey;

use crate::{
    listing::{Health, Sight},
    records::application,
    settings::Terms,
};

#[derive(Clone, Debug, Default)]
pub struct Claim {
    /// The key of its DNSName.
    pub key: ObjectKey,
    pub object: ObjectKey,
    pub stored: Option<DnsName>,
    pub offers: Vec<Offer>,
    pub needs: Vec<Need>,
    /// Its namespace is being deleted, and waits for the end of the DNSName.
    pub is_doomed: bool,
}

/// A template or an instance that asks for the name.
#[derive(Clone, Debug, Default)]
pub struct Offer {
    /// The template, or the instance without its cluster.
    pub owner: ObjectKey,
    pub created: Timestamp,
    /// Stands for the source and the path. Empty for a template.
    pub origin: String,
    /// Stands for the branch or the tag.
    pub reference: String,
    /// Stands for the path that a variable or an override gives the cluster's topmost instance.
    pub environment: Option<String>,
    /// The instance's revision in a staged rollout.
    pub revision: Option<u32>,
    /// The cluster takes no changes now, so the instance may lag behind its parent.
    pub is_held: bool,
    /// `None` on a dead cluster.
    pub terms: Option<Terms>,
    /// The message of a TenantPolicy that does not allow the name.
    pub refusal: Option<String>,
    /// `None` for the template on the hub.
    pub sight: Option<Sight>,
}

impl Claim {
    /// The stored DNSName, if it has the name.
    pub(crate) fn held(&self) -> Option<&DnsName> {
        self.stored.as_ref().filter(|it| it.status.is_owner)
    }

    /// Whether an offer's cluster shared the name at the last decision. `None` for a new cluster.
    fn was_member(&self, offer: &Offer) -> Option<bool> {
        Some(self.row(offer)?.state != Listing::OtherInputs)
    }

    /// The offer whose inputs count. `None` if the claim has ended.
    pub(crate) fn lead(&self) -> Option<&Offer> {
        let is_foreign =
            |offer: &Offer| self.held().is_some_and(|it| it.spec.origin != offer.origin);
        let may_lead = |offer: &&Offer| self.was_member(offer).unwrap_or(!is_foreign(offer));
        let candidates = self.offers.iter().filter(may_lead);
        candidates.min_by_key(|it| (is_foreign(it), self.was_member(it).is_none(), it.created))
    }

    /// Whether an offer of this claim belongs to an [`application`].
    pub(crate) fn is_of(&self, offer: &Offer, owner: Option<&str>) -> bool {
        owner.is_some_and(|it| it == application(&self.key.namespace, &offer.origin))
    }

    /// A claim that takes a name over starts with the offers of the last owner, if it has any.
    pub(crate) fn narrowed_to(&self, owner: Option<&str>) -> Self {
        let mut claim = self.clone();
        if self.held().is_none() && self.offers.iter().any(|it| self.is_of(it, owner)) {
            claim.offers.retain(|it| self.is_of(it, owner));
        }
        claim
    }

    pub(crate) fn serves(&self) -> bool {
        let mut sights = self.offers.iter().filter_map(|it| it.sight.as_ref());
        sights.any(|it| matches!(it.health, Health::Serves { .. }))
    }

    fn is_member(&self, offer: &Offer, lead: &Offer) -> bool {
        let stays = |it: &Offer| it.origin == lead.origin && self.was_member(it) == Some(true);
        let mut members = self.offers.iter().filter(|it| stays(it)).chain([lead]);
        if offer.origin == lead.origin {
            return members.any(|it| it.reference == offer.reference);
        }
        let lags =
            |it: &Offer| it.owner == offer.owner && (it.is_held || it.revision < offer.revision);
        let joined_with = self.row(offer).and_then(|it| it.environment.as_ref());
        joined_with.is_some() && joined_with == offer.environment.as_ref() && members.any(lags)
    }

    fn row(&self, offer: &Offer) -> Option<&DnsCluster> {
        self.held()?.status.on(&offer.sight.as_ref()?.cluster)
    }

    /// Records a cluster's environment when it joins the name, and when the name gets a new origin.
    /// In between the record stays, since a root changes before the instances below it.
    pub(crate) fn record_environments(&self, lead: &Offer, rows: &mut [DnsCluster]) {
        let has_new_origin = self.held().is_some_and(|it| it.spec.origin != lead.origin);
        for row in rows.iter_mut().filter(|it| it.state != Listing::OtherInputs) {
            let is_own =
                |offer: &&Offer| offer.sight.as_ref().is_some_and(|it| it.cluster == row.name);
            let Some(offer) = self.offers.iter().find(is_own) else { continue };
            let joins = self.was_member(offer) != Some(true);
            if joins || has_new_origin || row.environment.is_none() {
                row.environment.clone_from(&offer.environment);
            }
        }
    }

    pub(crate) fn sights(&self, lead: &Offer) -> Vec<Sight> {
        let sight = |offer: &Offer| {
            let mut sight = offer.sight.clone()?;
            if !self.is_member(offer, lead) {
                sight.health = Health::OtherInputs;
            }
            Some(sight)
        };
        self.offers.iter().filter_map(sight).collect()
    }

    /// The stored terms stay while a member has them, so the order of reports decides nothing.
    pub(crate) fn spec(&self, name: &str, lead: &Offer) -> DnsNameSpec {
        let members = self.offers.iter().filter(|it| self.is_member(it, lead));
        let stored = self.stored.as_ref().map(terms_of);
        let offered = members.filter_map(|it| it.terms.as_ref());
        let offered: Vec<Terms> = offered.map(|it| it.settled(stored.as_ref())).collect();
        let kept = stored.as_ref().filter(|it| offered.is_empty() || offered.contains(it));
        let Terms { ttl, prefer, .. } = kept.or(offered.first()).cloned().unwrap_or_default();
        DnsNameSpec {
            name: name.to_owned(),
            object: self.object.clone(),
            owner: lead.owner.clone(),
            origin: lead.origin.clone(),
            ttl,
            prefer,
        }
    }
}

pub fn terms_of(stored: &DnsName) -> Terms {
    Terms { ttl: stored.spec.ttl, prefer: stored.spec.prefer.clone(), has_default_ttl: false }
}
