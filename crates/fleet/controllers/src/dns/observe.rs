//! Collects the claims to one name, from the hub's objects and the agents' reports.
//!
//! A report counts only for an object that the hub has delivered to that cluster: as a work with this
//! name, or in the inventory of an instance.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use jiff::Timestamp;
use kogge_api::{
    dns::{DnsName, ENDPOINT, KIND},
    fleet::Cluster,
    flux::{Instance, InstanceStage},
    kind::CLUSTER,
};
use kogge_dns::{
    Entrance,
    claim::{Claim, Offer, terms_of},
    contact::{self, Contact},
    decide::Observed,
    listing::{Departure, Health, Sight},
    records,
    settings::{Terms, names_of},
};
use kogge_model::{ObjectKey, json, well_known::CORDON_TAINT};
use kogge_owners::{inputs::Inputs, lineage};
use kogge_state::{
    context::Context,
    kinds::is_withdrawn,
    reports::{NameReport, Reports},
};
use kogge_sync::{
    canonical,
    gate::{self, Change},
    inventory::Id,
};
use serde_json::Value;

use super::needs::{self, Bindings};

/// The most instances that a DNSName records for one cluster.
const MAX_INSTANCES: usize = 20;

const SILENT: &str = "the cluster does not answer";
const OMITTED: &str = "its report lacks some names of the namespace, since they exceed a limit";
const UNREPORTED: &str = "its agent has not reported the name, and may need an upgrade";

pub(super) struct Reading<'a> {
    hub: &'a Context,
    reports: &'a Reports,
    name: &'a str,
    /// The objects whose change may change the decision.
    pub inputs: BTreeSet<ObjectKey>,
    /// The decision may change without an event.
    pub is_waiting: bool,
}

/// One cluster with its last report.
struct Site {
    cluster: Arc<Cluster>,
    contact: Contact,
    report: Option<NameReport>,
}

impl Site {
    fn name(&self) -> &str {
        &self.cluster.metadata.name
    }

    fn entrances(&self) -> impl Iterator<Item = &Entrance> {
        self.report.iter().flat_map(|it| &it.entrances)
    }

    fn entrance(&self, object: &ObjectKey) -> Option<&Entrance> {
        self.entrances().find(|it| it.object == *object)
    }

    /// Whether the report shows that the object has the name there, or that it has not.
    fn is_known(&self, object: &ObjectKey) -> bool {
        self.entrance(object).is_some()
            || self.report.as_ref().is_some_and(|it| it.is_complete_for(&object.namespace))
    }

    fn sight(&self, object: &ObjectKey) -> Sight {
        let health = match (self.contact, self.entrance(object)) {
            (Contact::Dead, _) => Health::Down("the cluster is dead".to_owned()),
            (Contact::Silent | Contact::Doubted, _) => Health::Unknown(SILENT),
            (_, Some(entrance)) => entrance.health(),
            _ if self.report.is_none() => Health::Unknown(UNREPORTED),
            _ if !self.is_known(object) => Health::Unknown(OMITTED),
            _ => Health::Down(format!("the cluster has no {} with this name yet", object.kind)),
        };
        let mut taints = self.cluster.spec.taints.iter();
        let departure = match taints.any(|it| it.key == CORDON_TAINT && it.effect == "NoExecute") {
            true if is_withdrawn(&self.cluster) => Departure::Now,
            true => Departure::Soon,
            false => Departure::None,
        };
        Sight { departure, ..Sight::new(self.name(), health) }
    }
}

impl<'a> Reading<'a> {
    pub fn new(hub: &'a Context, reports: &'a Reports, name: &'a str) -> Self {
        Self { hub, reports, name, inputs: BTreeSet::new(), is_waiting: false }
    }

    /// `mentions` are the templates, DNSNames and DNSEndpoints that have the name.
    pub fn observe(
        &mut self,
        mentions: &[ObjectKey],
        fleet: &[kogge_placement::Cluster],
    ) -> Observed {
        let cache = &self.hub.cache;
        let now = (self.hub.now)();
        let mut clusters = cache.shared_all::<Cluster>(CLUSTER);
        clusters.retain(|it| !it.spec.is_read_only());
        let accepted: BTreeMap<&str, _> =
            fleet.iter().filter_map(|it| Some((it.name.as_str(), it.accepted()?))).collect();
        let site = |cluster: &Arc<Cluster>| Site {
            cluster: cluster.clone(),
            contact: contact::of(cluster, &clusters, now),
            report: accepted
                .get(cluster.metadata.name.as_str())
                .and_then(|it| self.reports.entrances(*it, self.name)),
        };
        let sites: Vec<Site> = clusters.iter().map(site).collect();
        self.is_waiting = sites.iter().any(|it| it.contact == Contact::Doubted);
        let candidates = self.candidates(mentions, &sites).into_iter();
        let claims = candidates.map(|(key, object)| self.claim(key, object, &sites)).collect();
        let own = records::endpoint_key(self.name);
        let is_foreign = |key: &&ObjectKey| {
            let stored = cache.value(key).filter(|it| !records::is_own(it));
            stored.is_some_and(|it| **key == own || records::has_addresses_for(&it, self.name))
        };
        let endpoints = mentions.iter().filter(|it| ENDPOINT.matches(it));
        let endpoint = cache.value(&own);
        let still_served = endpoint.as_ref().map(|it| served(it, &sites)).unwrap_or_default();
        self.inputs.extend((!still_served.is_empty()).then(|| own.clone()));
        let registry = self.hub.server.registry();
        let definition = registry.find(ENDPOINT.group, ENDPOINT.version, ENDPOINT.plural);
        Observed {
            now,
            name: self.name.to_owned(),
            claims,
            clusters,
            has_definition: definition.is_some(),
            endpoint,
            is_refused: false,
            still_served,
            foreign: endpoints.chain([&own]).find(is_foreign).cloned(),
        }
    }

    /// The objects that may claim the name, by the keys of their DNSNames.
    fn candidates(&self, mentions: &[ObjectKey], sites: &[Site]) -> BTreeMap<ObjectKey, ObjectKey> {
        let mut all = BTreeMap::new();
        let mut add = |home: &str, object: &ObjectKey| {
            all.insert(records::claim_key(self.name, home, object), object.clone());
        };
        for key in mentions.iter().filter(|it| !ENDPOINT.matches(it)) {
            if !KIND.matches(key) {
                add(&key.namespace, key);
            } else if let Some(stored) = self.hub.cache.shared::<DnsName>(key) {
                add(&key.namespace, &stored.spec.object);
            }
        }
        for entrance in sites.iter().flat_map(Site::entrances) {
            for owner in entrance.owners.iter().chain([&entrance.object]) {
                add(&owner.namespace, &entrance.object);
            }
        }
        all
    }

    fn claim(&mut self, key: ObjectKey, object: ObjectKey, sites: &[Site]) -> Claim {
        let cache = &self.hub.cache;
        let home = ObjectKey::new("", "Namespace", "", &key.namespace);
        let is_doomed = cache.get(&home).is_some_and(|it| it.is_deleting());
        self.inputs.extend([home, object.clone()]);
        let template = cache.value(&object).filter(|_| key.namespace == object.namespace);
        let of_template = template.map(|it| Offer { terms: self.terms(&it), ..self.offer(&it) });
        let mut claim =
            Claim { stored: cache.read(&key), key, object, is_doomed, ..Claim::default() };
        claim.offers.extend(of_template.clone().filter(|it| it.terms.is_some()));
        let mut entrances = Vec::new();
        let mut is_complete = true;
        for site in sites {
            let of_work = of_template.as_ref().and_then(|it| self.of_work(it, site));
            let Some(offer) = of_work.or_else(|| self.of_instance(&claim, site)) else { continue };
            claim.offers.push(offer);
            entrances.extend(site.entrance(&claim.object));
            is_complete &= site.is_known(&claim.object) || site.contact == Contact::Dead;
        }
        let known = claim.stored.as_ref().filter(|_| !is_complete);
        claim.needs = needs::of(cache, &entrances, known.map_or(&[], |it| &it.status.needs));
        self.inputs.extend(claim.needs.iter().flat_map(|it| it.any_of.clone()));
        let bindings = Bindings::read(cache, &claim.needs);
        for sight in claim.offers.iter_mut().filter_map(|it| it.sight.as_mut()) {
            let of_templates = bindings.departure(self.hub, self.reports, &sight.cluster);
            self.is_waiting |= of_templates == Departure::Soon;
            sight.departure =
                sight.departure.max(of_templates).max(self.departure(&sight.instances));
        }
        claim
    }

    /// `None` if the manifest does not ask for the name.
    fn terms(&self, manifest: &Value) -> Option<Terms> {
        names_of(manifest).contains(self.name).then(|| Terms::of(manifest))
    }

    fn offer(&self, owner: &Value) -> Offer {
        Offer {
            owner: ObjectKey::of(owner),
            created: json::time(&owner["metadata"]["creationTimestamp"]).unwrap_or(Timestamp::MAX),
            refusal: self.hub.tenants.limits_of(owner).name_refusal(self.name),
            ..Offer::default()
        }
    }

    /// An override or an earlier revision may give a cluster a name that the template lacks.
    fn of_work(&mut self, template: &Offer, site: &Site) -> Option<Offer> {
        let work = self.hub.works.get(site.name(), &template.owner)?;
        let of_copy = || self.terms(&serde_json::from_slice(&work.manifest).ok()?);
        let terms = Some(template.terms.clone().or_else(of_copy)?);
        let instances = self.further_instances(site, &template.owner);
        let sight = Sight { instances, ..site.sight(&template.owner) };
        Some(Offer { terms, sight: Some(sight), ..template.clone() })
    }

    /// The last instance counts while there is no report, and while another one takes the object over.
    fn of_instance(&mut self, claim: &Claim, site: &Site) -> Option<Offer> {
        let cache = &self.hub.cache;
        let entrance = site.entrance(&claim.object);
        if entrance.is_none() && site.is_known(&claim.object) {
            return None;
        }
        let stored = claim.stored.as_ref().filter(|it| !it.spec.origin.is_empty());
        let known = stored.and_then(|it| it.status.on(site.name())).map(|it| it.instances.clone());
        let entry = format!("\"id\":\"{}\"", Id::of_key(&claim.object));
        let mut labelled = self.instances(site, entrance.map_or(&[], |it| &it.owners));
        labelled.retain(|key| {
            key.namespace == claim.key.namespace
                && cache.get(key).is_some_and(|it| it.mentions(&entry))
        });
        let instances = match labelled.first() {
            Some(own) => {
                let further = self.further_instances(site, &claim.object).into_iter();
                std::iter::once(own.clone()).chain(further.filter(|it| it != own)).collect()
            }
            None => known?,
        };
        let instance = cache.unmanaged(instances.first()?)?;
        let name = Instance::of(&instance)?.name.to_owned();
        let Inputs { origin, reference } = Inputs::of(cache, &instance);
        let terms = entrance.map(|it| it.terms.clone()).or(stored.map(terms_of));
        Some(Offer {
            owner: ObjectKey { name, ..ObjectKey::of(&instance) },
            origin: short_hash(&origin),
            reference,
            environment: self.environment(&ObjectKey::of(&instance)),
            revision: InstanceStage::of(&instance).map(|it| it.revision),
            is_held: site.contact != Contact::Answers || self.is_closed(site),
            terms: terms.filter(|_| site.contact != Contact::Dead || stored.is_none()),
            sight: Some(Sight { instances, ..site.sight(&claim.object) }),
            ..self.offer(&instance)
        })
    }

    fn environment(&self, instance: &ObjectKey) -> Option<String> {
        let root = lineage::made_by_policy(&self.hub.cache, instance)?;
        let parent = self.hub.cache.unmanaged(&lineage::parent_of(&root)?)?;
        let own = root["spec"]["path"].as_str().filter(|it| parent["spec"]["path"] != *it);
        Some(short_hash(own.unwrap_or_default()))
    }

    fn is_closed(&self, site: &Site) -> bool {
        gate::decide(&self.hub.standing(site.name()).about_all(), Change::Version).is_err()
    }

    fn further_instances(&mut self, site: &Site, object: &ObjectKey) -> Vec<ObjectKey> {
        self.instances(site, site.entrance(object).map_or(&[], |it| &it.further_owners))
    }

    /// The instances for the owners that labels on the cluster name.
    fn instances(&mut self, site: &Site, owners: &[ObjectKey]) -> Vec<ObjectKey> {
        let keys = owners.iter().take(MAX_INSTANCES).map(|it| lineage::key_on(site.name(), it));
        let all: Vec<_> = keys.filter(|it| self.hub.has_instance(site.name(), it)).collect();
        self.inputs.extend(all.iter().cloned());
        all
    }

    fn departure(&mut self, instances: &[ObjectKey]) -> Departure {
        let cache = &self.hub.cache;
        let roots: Vec<_> =
            instances.iter().filter_map(|it| lineage::made_by_policy(cache, it)).collect();
        self.inputs.extend(roots.iter().map(ObjectKey::of));
        let leaves = roots.iter().any(|it| lineage::is_given_up(cache, it));
        if leaves { Departure::Now } else { Departure::None }
    }
}

/// A listed cluster that has not reported may have any of the addresses.
fn served(endpoint: &Value, sites: &[Site]) -> BTreeSet<String> {
    let is_listed =
        |it: &&Site| it.contact != Contact::Dead && records::has_cluster(endpoint, it.name());
    let listed: Vec<&Site> = sites.iter().filter(is_listed).collect();
    let is_known = listed.iter().all(|site| {
        let namespace = records::namespace_of_entrance(endpoint);
        site.report.as_ref().is_some_and(|it| it.is_complete_for(namespace))
            || site.entrances().any(|it| records::leads_to(endpoint, &it.object))
    });
    let entrances = listed.iter().flat_map(|it| it.entrances());
    let own = entrances.filter(|it| records::leads_to(endpoint, &it.object));
    let reported: BTreeSet<&str> = own.flat_map(|it| &it.addresses).map(String::as_str).collect();
    records::targets(endpoint)
        .filter(|it| !is_known || reported.contains(it))
        .map(str::to_owned)
        .collect()
}

fn short_hash(text: &str) -> String {
    canonical::hash(text.as_bytes())[..8].to_owned()
}
