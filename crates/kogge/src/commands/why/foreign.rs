//! Reads an application of Argo CD or Flux from the clusters, or a workload that kogge has not deployed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use anyhow::bail;
use futures::{StreamExt as _, future::join_all, stream};
use kogge_api::{Kind, fleet::Cluster, kind::CLUSTER};
use kogge_client::{Client, through_hub};
use kogge_model::{ObjectKey, Resource, names, object, text::first_lines};
use kogge_sync::fault;
use kogge_why::foreign::{
    Application, CRON_JOB, Contents, Explanation, Families, Item, JOB, KINDS, Observed, POD, Place,
    WORKLOADS, explain, judge,
};
use tokio::time::timeout;

use super::instances::{Wanted, visible};
use crate::{clock, kinds};

const AT_ONCE: usize = 8;
const TIMEOUT: Duration = Duration::from_secs(15);
const MOST_NAMED: usize = 3;

/// The names of [`KINDS`] on a server that lacks them, besides the plural and the kind.
const SHORT_NAMES: [&str; 3] = ["app", "ks", "hr"];

pub(super) struct Fleet<'a> {
    client: &'a Client,
    places: Vec<Place>,
    /// Otherwise `client` is that of the only cluster.
    is_hub: bool,
}

/// Returns the kind if this module can explain its objects.
pub(super) fn kind_of(resource: Option<&Resource>, given: &str) -> Option<Kind> {
    if let Some(found) = resource {
        let mut all = KINDS.into_iter().chain(WORKLOADS).chain([POD]);
        return all.find(|it| it.group == found.group && it.name == found.kind);
    }
    let (name, group) = given.split_once('.').unwrap_or((given, ""));
    let is_named = |(kind, short): &(Kind, &str)| {
        ["", kind.group].contains(&group)
            && [kind.name, kind.plural, short].iter().any(|it| it.eq_ignore_ascii_case(name))
    };
    KINDS.into_iter().zip(SHORT_NAMES).find(is_named).map(|(kind, _)| kind)
}

impl<'a> Fleet<'a> {
    /// Has no clusters for a user who may not list them.
    pub async fn of_hub(client: &'a Client) -> anyhow::Result<Self> {
        let clusters = visible(client, &CLUSTER.resource(), "", "").await?;
        let places = kinds::readable::<Cluster>(&clusters).iter().map(Place::of).collect();
        Ok(Self { client, places, is_hub: true })
    }

    pub fn alone(client: &'a Client, place: Place) -> Self {
        Self { client, places: vec![place], is_hub: false }
    }

    /// Returns `None` if no cluster that is worth asking has the object.
    pub async fn explain(
        &self,
        kind: Kind,
        wanted: Wanted<'_>,
    ) -> anyhow::Result<Option<Explanation>> {
        if self.places.iter().all(|it| it.tools.is_empty() && !it.is_read_only) {
            return Ok(None);
        }
        let is_cluster = |name: &str| self.is_hub && self.places.iter().any(|it| it.name == name);
        let named = wanted.name.rsplit_once('.').filter(|(_, cluster)| is_cluster(cluster));
        let cluster = named.map(|(_, cluster)| cluster);
        let mut key = kind.key(wanted.namespace, named.map_or(wanted.name, |(name, _)| name));
        if kind == POD {
            let Some(workload) = self.workload_of(&key, cluster).await else { return Ok(None) };
            key = workload;
        }
        let observed = self.observe(&key, cluster).await;
        let now = clock::now();
        let unread = unread(&observed);
        let judged = judge(&observed, now);
        // Only the hub can explain the copy of a template, and its pods.
        let mut own = judged.workloads.iter().filter(|it| it.key == key && it.is_own);
        let is_managed =
            |name: &str| self.places.iter().any(|it| it.name == name && !it.is_read_only);
        if own.any(|it| is_managed(&it.report.name)) {
            return Ok(None);
        }
        if let Some(mut found) = explain(&judged, &key, cluster, now) {
            found.unread = unread;
            return Ok(Some(found));
        }
        for line in first_lines(unread, MOST_NAMED) {
            eprintln!("warning: could not read {line}");
        }
        let is_similar = |other: &&ObjectKey| kind.matches(other) && other.name == key.name;
        let all = judged.runs.iter().map(|it| &it.application.key);
        match all.filter(is_similar).find(|it| it.namespace != key.namespace) {
            Some(ObjectKey { namespace, .. }) => {
                bail!("{key} does not exist; a cluster has it in {namespace}: add -n {namespace}")
            }
            None => Ok(None),
        }
    }

    pub fn has_kind(&self, kind: Kind) -> bool {
        self.places.iter().flat_map(|it| &it.tools).any(|it| it.kind == kind.name)
    }

    fn client_of(&self, cluster: &str) -> Client {
        if self.is_hub { through_hub(self.client, cluster, |_| ()) } else { self.client.clone() }
    }

    /// Returns the controller of a pod. The Job of a CronJob counts as a workload of its own.
    async fn workload_of(&self, pod: &ObjectKey, cluster: Option<&str>) -> Option<ObjectKey> {
        let client = self.client_of(cluster.or((!self.is_hub).then_some(""))?);
        let found = client.get(&POD.resource(), &pod.namespace, &pod.name).await.ok()?;
        let (kind, name) = fault::workload(&found)?;
        Some(ObjectKey::new(object::workload_group(kind)?, kind, &pod.namespace, name))
    }

    /// Reads all applications, since any cluster may deploy to another one. Workloads and pods are
    /// read only in the namespaces that matter.
    async fn observe(&self, key: &ObjectKey, cluster: Option<&str>) -> Observed {
        let is_application = KINDS.iter().any(|it| it.matches(key));
        let mut observed = Observed { fleet: self.places.clone(), ..Observed::default() };
        observed.stored = self.applications(key, !is_application).await;
        let has_children = |it: &Application| it.key == *key && !it.children.is_empty();
        if observed.applications().any(|(it, ..)| has_children(it)) {
            observed.stored = self.applications(key, true).await;
        }
        let family = family(&observed, key, cluster);
        let is_read = |kind: &&Kind| {
            is_application || kind.matches(key) || **kind == JOB && CRON_JOB.matches(key)
        };
        let mut needed = Vec::new();
        for place in &self.places {
            let mut namespaces = namespaces(&family, place);
            let is_destination = observed.applications().any(|(.., on)| on == Some(&place.name));
            let is_wanted = cluster.is_none_or(|it| it == place.name);
            if !is_application && is_wanted && (place.is_read_only || is_destination) {
                namespaces.extend(Some(&*key.namespace).filter(|it| names::dns_label(it).is_ok()));
            }
            let kinds = WORKLOADS.iter().filter(is_read);
            let kinds: Vec<_> = kinds.chain([&POD]).map(Kind::resource).collect();
            let lists = namespaces.iter().flat_map(|namespace| {
                kinds.iter().map(move |it| (it.clone(), (*namespace).to_owned()))
            });
            needed.extend((!namespaces.is_empty()).then(|| (place, lists.collect())));
        }
        observed.running = self.read_all(needed, &key.namespace).await;
        observed
    }

    /// Reads the applications of all kinds, or only those of the key's kind.
    async fn applications(
        &self,
        key: &ObjectKey,
        all_kinds: bool,
    ) -> BTreeMap<String, Arc<Contents>> {
        let tools = self.places.iter().filter_map(|place| {
            let kinds = place.tools.iter().filter(|it| all_kinds || it.kind == key.kind);
            let lists: Vec<_> = kinds.map(|it| (it.clone(), String::new())).collect();
            (!lists.is_empty()).then_some((place, lists))
        });
        self.read_all(tools.collect(), &key.namespace).await
    }

    async fn read_all(
        &self,
        wanted: Vec<(&Place, Vec<List>)>,
        own_namespace: &str,
    ) -> BTreeMap<String, Arc<Contents>> {
        let read = async |(place, lists): (&Place, Vec<List>)| {
            let mut contents = Contents::default();
            let client = self.client_of(&place.name);
            let answers = lists.iter().map(|it| items(&client, place, it, own_namespace));
            for ((resource, _), answer) in lists.iter().zip(join_all(answers).await) {
                match answer {
                    Ok(all) => all.into_iter().for_each(|it| _ = contents.upsert(it)),
                    Err(why) => contents.fail(&resource.kind, &why),
                }
            }
            (place.name.clone(), Arc::new(contents))
        };
        let reads: Vec<_> = wanted.into_iter().map(read).collect();
        stream::iter(reads).buffer_unordered(AT_ONCE).collect().await
    }
}

/// A kind, and a namespace or an empty name for all.
type List = (Resource, String);

/// A user who may not list in all namespaces gets the objects of the namespace that they have named.
async fn items(
    client: &Client,
    place: &Place,
    list: &List,
    own_namespace: &str,
) -> Result<Vec<Item>, String> {
    if !place.is_ready {
        return Err("the cluster is not ready".to_owned());
    }
    let (resource, namespace) = list;
    let is_application = KINDS.iter().any(|it| it.name == resource.kind);
    let read = async {
        match client.list(resource, namespace, "").await {
            Err(error) if error.is_forbidden() && is_application => {
                client.list(resource, own_namespace, "").await
            }
            listed => listed,
        }
    };
    let late = |_| format!("no answer within {} s", TIMEOUT.as_secs());
    let all = timeout(TIMEOUT, read).await.map_err(late)?.map_err(|it| it.fault.to_string())?;
    Ok(all.iter().map(Item::of).collect())
}

/// The applications with this key and their descendants, each with the cluster on which it runs.
fn family<'a>(
    observed: &'a Observed,
    key: &ObjectKey,
    cluster: Option<&str>,
) -> Vec<(&'a Application, &'a str)> {
    let is_wanted = |name: &str| cluster.is_none_or(|it| it == name);
    let all: Vec<_> = observed.applications().collect();
    let families = Families::of(observed);
    let mut positions = BTreeSet::new();
    for (position, (application, stored_on, runs_on)) in all.iter().enumerate() {
        if application.key == *key && (is_wanted(stored_on) || runs_on.is_some_and(is_wanted)) {
            positions.insert(position);
            positions.extend(families.descendants(position));
        }
    }
    let members = positions.into_iter().map(|it| all[it]);
    members.filter_map(|(application, _, runs_on)| Some((&**application, runs_on?))).collect()
}

/// The namespaces of a cluster with the workloads of a family. An empty name stands for all.
fn namespaces<'a>(family: &[(&'a Application, &str)], place: &Place) -> BTreeSet<&'a str> {
    let mut all = BTreeSet::new();
    for (application, _) in family.iter().filter(|(_, runs_on)| *runs_on == place.name) {
        if !application.has_inventory {
            return [""].into();
        }
        all.extend(application.workloads.keys().map(|it| it.namespace.as_str()));
    }
    // The namespaces of a status become parts of paths.
    all.retain(|it| names::dns_label(it).is_ok());
    all
}

fn unread(observed: &Observed) -> Vec<String> {
    let mut all = BTreeMap::<_, Vec<String>>::new();
    for (cluster, contents) in observed.stored.iter().chain(&observed.running) {
        for (kind, why) in &contents.unread {
            all.entry((cluster, why)).or_default().push(format!("{kind}s"));
        }
    }
    let line = |((cluster, why), kinds): ((&String, &String), Vec<String>)| {
        format!("the {} of {cluster}: {why}", kinds.join(", "))
    };
    all.into_iter().map(line).collect()
}
