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

/// The bytes that another namespace adds to one name of a Gateway: about fifty routes with their
/// Services. Without this limit its routes could use up the share of the Gateway's namespace.
const GUEST_BYTES: usize = 24 << 10;

pub(super) struct Builder<'a> {
    objects: &'a BTreeMap<ObjectKey, Known>,
    /// The Services with a ready endpoint.
    ready: BTreeSet<&'a ObjectKey>,
    /// The namespaces of the names, routes and backends that were left out.
    pub cut: BTreeSet<String>,
}

/// The bytes that each namespace has added to one entrance.
struct Spent<'a> {
    own: &'a str,
    by_namespace: BTreeMap<String, usize>,
}

impl Spent<'_> {
    /// Returns whether the namespace is still within its limit.
    fn add(&mut self, namespace: &str, bytes: usize) -> bool {
        *self.by_namespace.entry(namespace.to_owned()).or_default() += bytes;
        self.is_within(namespace)
    }

    fn is_within(&self, namespace: &str) -> bool {
        let limit = if namespace == self.own { ENTRANCES.bytes } else { GUEST_BYTES };
        self.by_namespace.get(namespace).is_none_or(|it| *it <= limit)
    }
}

impl<'a> Builder<'a> {
    pub fn new(objects: &'a BTreeMap<ObjectKey, Known>) -> Self {
        let ready = objects.values().filter_map(|it| it.serves.as_ref()).collect();
        Self { objects, ready, cut: BTreeSet::new() }
    }

    /// `None` if the entrance alone exceeds the budget of the cluster.
    pub fn entrance(&mut self, live: &Value, name: String) -> Option<Entrance> {
        let key = ObjectKey::of(live);
        let mut spent = Spent { own: object::namespace(live), by_namespace: BTreeMap::new() };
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
        self.add_backends(&mut entrance, services, &mut spent);
        let fitting = routes.into_iter().filter(|it| spent.add(&it.namespace, self.bytes(it)));
        entrance.routes = fitting.cloned().collect();

        let services = entrance.backends.iter().map(|it| &it.service);
        let behind = entrance.routes.iter().chain(services).filter_map(|it| self.objects.get(it));
        let further_owners: BTreeSet<_> = behind.flat_map(|it| it.owners.clone()).collect();
        entrance.further_owners = further_owners.into_iter().collect();
        for namespace in spent.by_namespace.keys().filter(|it| !spent.is_within(it)) {
            record_cut(&mut self.cut, namespace);
        }
        spent.is_within(spent.own).then_some(entrance)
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

    /// Ready backends come first, so that a cut never makes a serving name look down.
    fn add_backends(
        &self,
        entrance: &mut Entrance,
        services: BTreeMap<ObjectKey, String>,
        spent: &mut Spent<'_>,
    ) {
        let mut services = Vec::from_iter(services);
        services.sort_by_key(|(service, _)| !self.ready.contains(service));
        for (service, namespace) in services {
            if spent.is_within(&namespace) && spent.add(&namespace, self.bytes(&service)) {
                let selector = self.objects.get(&service).map(|it| it.selector.clone());
                let is_ready = self.ready.contains(&service);
                let selector = selector.unwrap_or_default();
                entrance.backends.push(Backend { service, selector, is_ready });
            }
        }
        entrance.backends.sort_by(|a, b| a.service.cmp(&b.service));
    }

    /// The bytes that a route or a Service adds to an entrance, roughly.
    fn bytes(&self, key: &ObjectKey) -> usize {
        let known = self.objects.get(key);
        json_bytes(key) + known.map_or(0, |it| json_bytes(&(&it.selector, &it.owners)))
    }
}
