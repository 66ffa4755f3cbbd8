//! Reports the Services, Ingresses and Gateways that have names in DNS, with their backends.
//!
//! On a cluster without names the agent lists those kinds once, and keeps no watch for them. It starts
//! again when the watches of kogge's own objects show the annotation.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::{
    StreamExt as _,
    stream::{BoxStream, SelectAll},
};
use kogge_client::watch::{Scope, WatchEvent};
use kogge_dns::{
    Entrance, Objects,
    settings::{may_have_names, names_of},
};
use kogge_model::{ObjectKey, Resource, budget::Within};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, timeout_at},
};

use crate::{Config, Namespaces, link::Report, watches::LASTING_DENIALS};

/// The time in which further changes lead to the same report.
const GATHER: Duration = Duration::from_millis(200);

#[derive(Default)]
pub(crate) struct Entrances {
    /// The kinds that entrances depend on, as the cluster serves them.
    served: watch::Sender<Vec<Resource>>,
    noticed: Notify,
}

impl Entrances {
    pub fn set_served(&self, all: &[Resource]) {
        let mut kinds = BTreeSet::new();
        let read = all.iter().filter(|it| Objects::reads(&it.group, &it.kind));
        let mut read: Vec<Resource> = read.filter(|it| kinds.insert(&it.kind)).cloned().collect();
        read.sort_by(|a, b| a.kind.cmp(&b.kind));
        self.served.send_if_modified(|known| std::mem::replace(known, read) != *known);
    }

    /// Looks for names in an event about the objects of works or instances.
    pub fn notice(&self, event: &WatchEvent) {
        let objects = match event {
            WatchEvent::Reset { items, .. } => items.as_slice(),
            WatchEvent::Applied(live) => std::slice::from_ref(live),
            _ => &[],
        };
        if objects.iter().any(|it| !names_of(it).is_empty()) {
            self.noticed.notify_one();
        }
    }

    /// Never returns.
    pub async fn follow(&self, config: &Config, namespaces: &Namespaces) {
        let mut served = self.served.subscribe();
        let mut reported = None;
        loop {
            let kinds = served.borrow_and_update().clone();
            let round = async {
                Watched::new(config, namespaces).report(kinds, &mut reported).await;
                self.noticed.notified().await;
            };
            tokio::select! {
                () = round => {}
                _ = served.changed() => {}
            }
        }
    }
}

struct Watched<'a> {
    config: &'a Config,
    namespaces: &'a Namespaces,
    /// Each event has its kind.
    events: SelectAll<BoxStream<'static, (String, WatchEvent)>>,
    /// The kinds without a first list.
    awaited: BTreeSet<String>,
    denials: BTreeMap<String, u32>,
    objects: Objects,
}

impl<'a> Watched<'a> {
    fn new(config: &'a Config, namespaces: &'a Namespaces) -> Self {
        let events = SelectAll::new();
        Self {
            config,
            namespaces,
            events,
            awaited: BTreeSet::new(),
            denials: BTreeMap::new(),
            objects: Objects::default(),
        }
    }

    /// Reports each change while any object has a name. A report waits for all lists, since the hub
    /// would withdraw a cluster that seems to have no endpoints.
    async fn report(mut self, kinds: Vec<Resource>, reported: &mut Option<Within<Entrance>>) {
        let (named, mut behind): (Vec<_>, Vec<_>) =
            kinds.into_iter().partition(|it| may_have_names(&it.group, &it.kind));
        self.watch(named);
        while self.gather().await {
            let has_names = self.objects.has_names();
            if has_names {
                self.watch(std::mem::take(&mut behind));
            }
            if !self.awaited.is_empty() {
                continue;
            }
            let entrances = self.objects.entrances();
            if reported.as_ref() != Some(&entrances) {
                self.config.link.report(Report::Entrances(reported.insert(entrances).clone()));
            }
            if !has_names {
                return;
            }
        }
    }

    fn watch(&mut self, kinds: Vec<Resource>) {
        for resource in kinds {
            let kind = resource.kind.clone();
            self.awaited.insert(kind.clone());
            let client = self.config.client.clone();
            let events = self.namespaces.watch(client, resource, &Scope::default());
            self.events.push(events.map(move |it| (kind.clone(), it)).boxed());
        }
    }

    /// Records the next events. Returns `false` if nothing is watched.
    async fn gather(&mut self) -> bool {
        let Some((kind, first)) = self.events.next().await else { return false };
        self.record(&kind, first);
        let end = Instant::now() + GATHER;
        while let Ok(Some((kind, event))) = timeout_at(end, self.events.next()).await {
            self.record(&kind, event);
        }
        true
    }

    fn record(&mut self, kind: &str, event: WatchEvent) {
        match event {
            WatchEvent::Reset { items, .. } => {
                self.awaited.remove(kind);
                self.objects.clear(kind);
                for live in items {
                    self.objects.upsert(live);
                }
            }
            WatchEvent::Applied(live) => self.objects.upsert(live),
            WatchEvent::Deleted(live) => self.objects.remove(&ObjectKey::of(&live)),
            // A narrow role may lack a kind that no application uses.
            WatchEvent::Broken(error) if error.is_forbidden() || error.is_not_found() => {
                let denials = self.denials.entry(kind.to_owned()).or_default();
                *denials = denials.saturating_add(1);
                if *denials >= LASTING_DENIALS {
                    self.awaited.remove(kind);
                }
            }
            WatchEvent::Broken(_) => {}
        }
    }
}
