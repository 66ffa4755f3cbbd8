//! Compares works with the objects that clusters really have. The hub has no record of the objects
//! that it has lost, or whose deletion an agent holds.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt as _, stream};
use kogge_agent::{
    IMPORTED_SLICE_LABEL,
    link::{Marks, Mode, Work},
};
use kogge_api::fleet::{Cluster, SyncMode};
use kogge_apiserver::User;
use kogge_client::Client;
use kogge_model::{
    ObjectKey, object,
    well_known::{MANAGED_LABEL, PRESERVE_ON_DELETION},
};
use kogge_plan::{Action, Change, Field, Plan, Remark};
use kogge_state::{
    context::Shared, kinds::cluster_key, reports::notices::removal, works::written::Written,
};
use kogge_sync::{
    cluster_fields::{Ownership, Scaler},
    data::is_data,
    node_ports,
    ownership::{FIELD_MANAGER, is_applied, own_entry},
    services::is_imported,
    write::{self, Terms},
};
use serde_json::Value;
use tokio::{runtime::Handle, time::timeout};

use super::{compare::fields, reader::Reader};

const CONCURRENCY: usize = 16;
const TIMEOUT: Duration = Duration::from_secs(20);
const SEARCH_TIME: Duration = Duration::from_secs(3);

struct Found {
    /// The objects that the agent has applied.
    objects: Objects,
    /// The desired objects that somebody else has made. The agent reports a conflict for them.
    foreign: BTreeSet<ObjectKey>,
}

type Objects = BTreeMap<ObjectKey, Value>;

/// Adds the difference between each cluster and its works to the plan. `runtime` is that of the hub,
/// which has the connections. Returns the clusters that it could read, each with its objects.
pub(super) async fn describe(
    reader: &Reader,
    runtime: &Handle,
    works: Vec<(String, Vec<Arc<Work>>)>,
    plan: &mut Plan,
) -> BTreeMap<String, BTreeSet<ObjectKey>> {
    let mut compared = BTreeMap::new();
    let reads = works.into_iter().map(|(name, works)| {
        let task = runtime.spawn(read(
            reader.live.hub.clone(),
            reader.user.clone(),
            name.clone(),
            works.clone(),
        ));
        async move { (name, works, task.await.unwrap_or_else(|it| Err(it.to_string()))) }
    });
    let mut reads = stream::iter(reads).buffered(CONCURRENCY);
    while let Some((name, works, found)) = reads.next().await {
        match found {
            Ok(Found { objects, foreign }) => {
                compared.insert(name.clone(), objects.keys().cloned().collect());
                let mut works = works;
                works.retain(|it| !foreign.contains(&it.key));
                let conflict =
                    format!("it exists on {name} with another owner, and stays as it is");
                let visible = foreign.iter().filter(|it| reader.sees_placement(it));
                plan.warnings.extend(visible.map(|it| Remark::new(it, &conflict)));
                compare(reader, &name, &works, objects, plan);
            }
            Err(why) => {
                let message = format!("its objects are not listed: {why}");
                plan.errors.push(Remark::new(&cluster_key(&name), message));
            }
        }
    }
    compared
}

/// Returns a plan with the objects that a cluster has and its works lack.
pub(super) async fn removals(
    reader: &Reader,
    runtime: &Handle,
    cluster: &str,
    works: Vec<Arc<Work>>,
) -> Plan {
    let mut plan = Plan::default();
    describe(reader, runtime, vec![(cluster.to_owned(), works)], &mut plan).await;
    for it in &mut plan.clusters {
        it.changes.retain(|it| matches!(it.action, Action::Delete | Action::Release));
    }
    plan.clusters.retain(|it| !it.changes.is_empty());
    plan
}

/// An agent that dials the hub lends it no rights for this, so the hub reads there as the caller.
async fn read(
    hub: Shared,
    user: User,
    name: String,
    works: Vec<Arc<Work>>,
) -> Result<Found, String> {
    let api = hub.apis.get(&name).ok_or("it has left the fleet")?;
    api.connected().await.map_err(|it| it.message)?;
    let cluster: Option<Cluster> = hub.cache.read(&cluster_key(&name));
    let is_in_set = cluster
        .as_ref()
        .is_some_and(|it| it.metadata.labels.contains_key(kogge_api::services::CLUSTER_SET));
    let client = match cluster.map(|it| it.spec) {
        // No user has rights there before the approval, whose plan needs the right to patch the Cluster.
        Some(spec) if spec.is_read_only() => hub.apis.client(&name, None),
        Some(spec) if spec.sync_mode == SyncMode::Push => {
            api.client().await.map_err(|it| it.message)?
        }
        _ => api.client_for(user),
    };
    match timeout(TIMEOUT, applied_objects(&client)).await {
        Ok(Err(error)) if error.is_forbidden() => {
            Err(format!("{}; you need the right to list them on that cluster", error.fault))
        }
        Ok(Err(error)) => Err(error.fault.to_string()),
        Ok(Ok(mut objects)) => {
            // The imports of a cluster set follow the exports, and no template.
            objects.retain(|_, it| !is_in_set || !is_imported(it));
            let missing =
                works.iter().filter(|it| it.mode == Mode::Abort && !objects.contains_key(&it.key));
            let foreign = existing(&client, missing.map(|it| it.key.clone()).collect()).await;
            Ok(Found { objects, foreign })
        }
        Err(_) => Err(format!("it did not answer within {} s", TIMEOUT.as_secs())),
    }
}

/// The objects among `keys` that the cluster has. An empty cluster lacks thousands, so the search has a time limit.
async fn existing(client: &Client, keys: Vec<ObjectKey>) -> BTreeSet<ObjectKey> {
    let mut found = BTreeSet::new();
    let search = async {
        for key in keys {
            if let Ok(resource) = client.resource_of_kind(&key.group, &key.kind).await
                && client.get_metadata(&resource, &key.namespace, &key.name).await.is_ok()
            {
                found.insert(key);
            }
        }
    };
    // The plan shows the objects after the limit as new ones.
    let _ = timeout(SEARCH_TIME, search).await;
    found
}

async fn applied_objects(client: &Client) -> Result<Objects, kogge_client::Error> {
    let (label, value) = IMPORTED_SLICE_LABEL;
    let selector = format!("{MANAGED_LABEL}=true,{label}!={value}");
    let mut objects = Objects::new();
    let kinds = kogge_agent::inventory_kinds(client).await?;
    for resource in client.discover().await? {
        if kinds.contains(&(resource.api_version(), resource.kind.clone())) {
            let listed = client.list(&resource, "", &selector).await?.into_iter();
            objects.extend(listed.filter(is_applied).map(|it| (ObjectKey::of(&it), it)));
        }
    }
    Ok(objects)
}

fn compare(
    reader: &Reader,
    cluster: &str,
    works: &[Arc<Work>],
    mut live: Objects,
    plan: &mut Plan,
) {
    let mut changes: Vec<Change> = works
        .iter()
        .filter_map(|it| change(&reader.copy.hub.written, it, live.remove(&it.key).as_ref()))
        .collect();
    live.retain(|_, it| !object::is_deleting(it));
    let is_preserved = |it: &Value| object::annotation(it, PRESERVE_ON_DELETION) == Some("true");
    let is_left = |it: &Value| is_data(it) && !is_preserved(it);
    let left = live.iter().filter(|(_, object)| is_left(object));
    let kept: BTreeSet<&String> = left.map(|(key, _)| &key.namespace).collect();
    for (key, object) in &live {
        let mut warn = |message: String| {
            plan.warnings.extend(reader.sees_placement(key).then(|| Remark::new(key, message)));
        };
        if is_left(object) {
            warn(format!("left on {cluster}, since it may hold data; {}", removal(cluster, key)));
        } else if is_preserved(object) {
            changes.push(Change::new(Action::Release, key.clone()));
        } else if !(key.is_namespace() && kept.contains(&key.name)) {
            if key.is_definition() {
                warn(format!("it stays on {cluster} while objects of its kind exist there"));
            }
            changes.push(Change::new(Action::Delete, key.clone()));
        }
    }
    for it in changes.iter_mut().filter(|it| !reader.sees_overrides(&it.object)) {
        it.fields.iter_mut().for_each(Field::hide);
    }
    let all = changes.len();
    changes.retain(|it| reader.sees_placement(&it.object));
    plan.incomplete |= changes.len() < all;
    changes.sort_by(|a, b| a.object.cmp(&b.object));
    plan.add_cluster(cluster, changes);
}

fn change(written: &Written, work: &Work, live: Option<&Value>) -> Option<Change> {
    if work.handling.suspended || work.hash.is_empty() || work.mode == Mode::Ensure {
        return None;
    }
    let key = &work.key;
    let Some(live) = live else { return Some(Change::new(Action::Create, key.clone())) };
    let wanted = as_applied(written, work, live)?;
    let fields = differences(work, &applied(live, &wanted, own_entry(live)?.fields), &wanted);
    (!fields.is_empty()).then(|| Change { fields, ..Change::new(Action::Change, key.clone()) })
}

/// Leaves out kogge's own marks, and the fields that only a new object gets.
fn differences(work: &Work, live: &Value, wanted: &Value) -> Vec<Field> {
    let mut fields = fields(&work.key, live, wanted);
    fields.retain(|field| {
        let initial = field.path.strip_prefix("spec.");
        let is_initial = work.handling.initial.iter().any(|it| Some(it.as_str()) == initial);
        let is_mark = Marks::LABELS
            .iter()
            .chain(&Marks::ANNOTATIONS)
            .any(|it| field.path.ends_with(&format!("[{it}]")));
        !is_initial && !is_mark && !field.path.contains("kogge.dev/")
    });
    fields
}

/// The fields of a work that differ in an object of another tool.
pub(super) fn takeover(written: &Written, work: &Work, live: &Value) -> Vec<Field> {
    let Some(wanted) = as_applied(written, work, live) else { return Vec::new() };
    differences(work, &applied(live, &wanted, &Value::Null), &wanted)
}

/// The manifest with the changes that the agent makes before an apply, in the form in which a cluster
/// stores it. An override may have written `1000m` where the cluster has `1`.
fn as_applied(written: &Written, work: &Work, live: &Value) -> Option<Value> {
    let mut wanted: Value = serde_json::from_slice(&work.manifest).ok()?;
    let ownership =
        Ownership { ours: FIELD_MANAGER, initial: &[], scaler: Scaler::of(live, false) };
    let terms = Terms { ownership, ignored: &work.handling.ignored, is_repair: true };
    write::prepare_for_one_request(&mut wanted, Some(live), &terms);
    node_ports::add(&mut wanted, &work.handling.node_ports, live);
    let stored = written.with_defaults(&wanted).ok();
    Some(stored.map(|it| applied(&it, &wanted, &Value::Null)).unwrap_or(wanted))
}

/// Returns the part of a live value that kogge has applied or would apply. `owned` is its `FieldsV1`.
fn applied(live: &Value, wanted: &Value, owned: &Value) -> Value {
    let owns_fields =
        owned.as_object().is_some_and(|all| all.keys().any(|it| it.starts_with("f:")));
    match live {
        Value::Object(fields) if wanted.is_object() || owns_fields => {
            let field = |(name, value): (&String, &Value)| {
                let wanted = &wanted[name];
                let owned = &owned[format!("f:{name}")];
                let is_kept = !wanted.is_null() || !owned.is_null();
                is_kept.then(|| (name.clone(), applied(value, wanted, owned)))
            };
            Value::Object(fields.iter().filter_map(field).collect())
        }
        Value::Array(items) if wanted.is_array() => {
            let items = items.iter().filter_map(|it| Some((it, owned_item(it, owned)?)));
            items.enumerate().map(|(at, (it, owned))| applied(it, &wanted[at], owned)).collect()
        }
        _ => live.clone(),
    }
}

/// The `FieldsV1` of an item. `None` if the list has keys, and others have added the item.
fn owned_item<'a>(item: &Value, list: &'a Value) -> Option<&'a Value> {
    let keyed = list.as_object().into_iter().flatten();
    let keyed = keyed.filter_map(|(key, it)| Some((key.strip_prefix("k:")?, it)));
    let mut keyed = keyed.peekable();
    if keyed.peek().is_none() {
        return Some(list);
    }
    let is_key = |key: &str| {
        let key: BTreeMap<String, Value> = serde_json::from_str(key).unwrap_or_default();
        key.iter().all(|(name, value)| item[name] == *value)
    };
    keyed.find(|(key, _)| is_key(key)).map(|(_, fields)| fields)
}
