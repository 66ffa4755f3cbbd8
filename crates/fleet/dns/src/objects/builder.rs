//! Builds one entrance at a time, and counts its bytes before it copies them.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{
    ObjectKey,
    budget::{json_bytes, record_cut},
    object,
};
use serde_json::Value;

use super::{Known, addresses, owners, rules};
use crate::{
    entrance::{Backend, ENTRANCES, Entrance},
    settings::Terms,
};

/// The bytes that the routes of one namespace add to the names of other namespaces' Gateways: about 400
/// routes with their Services. All such guests together get half of the cluster's budget, so that they
/// cannot use up the share of a Gateway's namespace.
const GUEST_BYTES: usize = 192 << 10;
const ALL_GUESTS_BYTES: usize = ENTRANCES.bytes / 2;

pub(super) struct Builder<'a> {
    objects: &'a BTreeMap<ObjectKey, Known>,
    /// The Services with a ready endpoint.
    ready: BTreeSet<&'a ObjectKey>,
    /// The bytes of each guest in all entrances.
    guests: BTreeMap<String, usize>,
    /// Each guest is sure of an equal part of one half of [`ALL_GUESTS_BYTES`].
    guest_part: usize,
    /// The bytes that guests have taken from the other half.
    beyond_parts: usize,
    /// The bytes of the present entrance's own namespace in it.
    own_bytes: usize,
    /// The namespaces of the names, routes and backends that were left out.
    pub cut: BTreeSet<String>,
}

impl<'a> Builder<'a> {
    pub fn new(objects: &'a BTreeMap<ObjectKey, Known>) -> Self {
        let routes = objects.iter().filter(|(_, it)| it.route.is_some());
        let guests: BTreeSet<_> = routes.map(|(key, _)| &key.namespace).collect();
        Self {
            objects,
            ready: objects.values().filter_map(|it| it.serves.as_ref()).collect(),
            guests: BTreeMap::new(),
            guest_part: ALL_GUESTS_BYTES / 2 / guests.len().max(1),
            beyond_parts: 0,
            own_bytes: 0,
            cut: BTreeSet::new(),
        }
    }

    /// `None` if the entrance alone exceeds the budget of the cluster.
    pub fn entrance(&mut self, live: &Value, name: String) -> Option<Entrance> {
        let key = ObjectKey::of(live);
        self.own_bytes = 0;
        let mut entrance = Entrance {
            name,
            terms: Terms::of(live),
            owners: owners(live),
            addresses: addresses(live),
            is_unprogrammed: key.kind == "Gateway" && !object::is_true(live, "Programmed"),
            object: key,
            ..Entrance::default()
        };
        let (routes, services) = self.behind(live, &entrance);
        self.add_backends(&mut entrance, services);
        for route in routes {
            if self.spend(&entrance, &route.namespace, route) {
                entrance.routes.push(route.clone());
            }
        }
        let services = entrance.backends.iter().map(|it| &it.service);
        let behind = entrance.routes.iter().chain(services).filter_map(|it| self.objects.get(it));
        let further_owners: BTreeSet<_> = behind.flat_map(|it| it.owners.clone()).collect();
        entrance.further_owners = further_owners.into_iter().collect();
        (self.own_bytes <= ENTRANCES.bytes).then_some(entrance)
    }

    /// Returns whether a route or a Service fits into the bytes of the namespace that has named it.
    fn spend(&mut self, entrance: &Entrance, namespace: &str, key: &ObjectKey) -> bool {
        let known = self.objects.get(key);
        let bytes = json_bytes(key) + known.map_or(0, |it| it.bytes);
        let fits = if namespace == entrance.object.namespace {
            self.own_bytes += bytes;
            self.own_bytes <= ENTRANCES.bytes
        } else {
            let spent = self.guests.entry(namespace.to_owned()).or_default();
            let beyond = bytes.saturating_sub(self.guest_part.saturating_sub(*spent));
            let fits =
                *spent + bytes <= GUEST_BYTES && self.beyond_parts + beyond <= ALL_GUESTS_BYTES / 2;
            if fits {
                *spent += bytes;
                self.beyond_parts += beyond;
            }
            fits
        };
        if !fits {
            record_cut(&mut self.cut, namespace);
        }
        fits
    }

    /// Returns the routes that take the name's requests, and the Services that get them. Each Service
    /// has the namespace whose object has named it, since a route may name one in any namespace.
    fn behind(
        &self,
        live: &Value,
        Entrance { name, object, .. }: &Entrance,
    ) -> (Vec<&'a ObjectKey>, BTreeMap<ObjectKey, String>) {
        let own = |service| (service, object.namespace.clone());
        match object.kind.as_str() {
            "Service" => (Vec::new(), [own(object.clone())].into()),
            "Ingress" => (Vec::new(), rules::of_ingress(live, name).into_iter().map(own).collect()),
            _ => {
                let all =
                    self.objects.iter().filter_map(|(key, it)| Some((key, it.route.as_ref()?)));
                let mut routes = Vec::new();
                let mut services = BTreeMap::new();
                for (key, route) in all.filter(|(_, route)| route.takes(live, name)) {
                    routes.push(key);
                    for service in &route.services {
                        if service.namespace == key.namespace || !services.contains_key(service) {
                            services.insert(service.clone(), key.namespace.clone());
                        }
                    }
                }
                (routes, services)
            }
        }
    }

    /// Ready backends come first, and the first one always stays. So a cut never makes a serving name
    /// look down.
    fn add_backends(&mut self, entrance: &mut Entrance, services: BTreeMap<ObjectKey, String>) {
        let mut services = Vec::from_iter(services);
        services.sort_by_key(|(service, _)| !self.ready.contains(service));
        for (service, namespace) in services {
            let fits = self.spend(entrance, &namespace, &service);
            if fits || entrance.backends.is_empty() {
                let known = self.objects.get(&service).filter(|_| fits);
                let selector = known.map(|it| it.selector.clone()).unwrap_or_default();
                let is_ready = self.ready.contains(&service);
                entrance.backends.push(Backend { service, selector, is_ready });
            }
        }
        entrance.backends.sort_by(|a, b| a.service.cmp(&b.service));
    }
}
