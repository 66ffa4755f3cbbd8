//! Adds the effects of charts and of instances to a plan. [`kogge_flux::preview`] renders them.

use std::collections::BTreeMap;

use kogge_api::kind::HELM_RELEASE;
use kogge_flux::{
    Git, Obstacle, Versions,
    preview::{self, Difference, Origin, Preview},
};
use kogge_model::{ObjectKey, object, secrets::without_values};
use kogge_owners::kinds;
use kogge_plan::{Action, Change, Hook, Plan, Remark, list};
use kogge_stages::fleet::flux_context;
use kogge_state::{context::Context, kinds::is_cluster, policies};
use kogge_sync::data;
use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::{PlanError, compare::fields, reader::Reader};
use crate::sandbox::Sandbox;

/// Renders both versions on the hub's runtime, since that of the copy cannot run programs. Then writes
/// the templates of changed releases to the copy.
pub(super) async fn render(
    reader: &Reader,
    runtime: &Handle,
    sandbox: &mut Sandbox,
    [live_git, git]: [Git; 2],
    versions: Versions,
) -> Result<Preview, PlanError> {
    let is_input = |key: &ObjectKey| {
        kinds::is_flux(&key.group)
            || key.group == kogge_api::argo::GROUP
            || key.group == policies::GROUP
            || is_cluster(key)
            || ["ConfigMap", "Secret"].contains(&key.kind.as_str())
    };
    if versions == Versions::Newest && !sandbox.originals.keys().any(is_input) {
        return Ok(Preview::default());
    }
    let hub = reader.copy.hub.clone();
    let copy = flux_context(&reader.copy);
    let hubs = [(flux_context(&reader.live), live_git), (copy.clone(), git)];
    let compared = runtime.spawn(preview::compare(hubs, versions));
    let mut preview = compared.await.map_err(std::io::Error::from)??;
    for release in std::mem::take(&mut preview.releases) {
        let written = |stored: &Value| hub.written.of(stored);
        if let Err(error) = sandbox.run(Box::pin(preview::apply(&copy, &release, written))).await {
            let key = ObjectKey::of(&release.0);
            let why = without_values(&ObjectKey::new("", "Secret", "", ""), error.chain());
            let origin = Origin { owner: key.clone(), root: key, cluster: String::new() };
            preview.obstacles.push((origin, Obstacle::Waits(format!("not fully planned: {why}"))));
        }
    }
    let is_deleted = |key: &&ObjectKey| {
        HELM_RELEASE.matches(key) && hub.cache.value(key).is_some_and(|it| object::is_deleting(&it))
    };
    let deleted: Vec<ObjectKey> = sandbox.originals.keys().filter(is_deleted).cloned().collect();
    for key in deleted {
        sandbox.run(end_release(&hub, &key)).await?;
    }
    Ok(preview)
}

/// Ends a deleted HelmRelease in the copy, which runs no controller of releases.
pub(super) async fn end_release(hub: &Context, key: &ObjectKey) -> Result<(), kogge_client::Error> {
    let patch = json!({"metadata": {"finalizers": null}});
    let resource = HELM_RELEASE.resource();
    hub.client.merge(&resource, &key.namespace, &key.name, None, &patch).await.map(drop)
}

/// Adds the changes of instances to those of their clusters.
pub(super) fn describe(reader: &Reader, preview: Preview, plan: &mut Plan) {
    let may_get = |it: &Origin| reader.may("get", &it.root) && reader.may("get", &it.owner);
    let sees_values =
        |it: &Origin| reader.sees_overrides(&it.root) && reader.sees_overrides(&it.owner);
    let mut by_cluster: BTreeMap<String, Vec<Change>> = BTreeMap::new();
    for difference in preview.differences {
        let origin = &difference.origin;
        // An override may have chosen the name of an object.
        if may_get(origin) && sees_values(origin) {
            by_cluster.entry(origin.cluster.clone()).or_default().push(change(difference));
        } else {
            plan.incomplete = true;
        }
    }
    if !by_cluster.is_empty() {
        for equal in std::mem::take(&mut plan.clusters) {
            for name in equal.names {
                by_cluster.entry(name).or_default().extend(equal.changes.iter().cloned());
            }
        }
        for (name, changes) in by_cluster {
            plan.add_cluster(&name, changes);
        }
    }
    let mut hooks: BTreeMap<ObjectKey, Vec<String>> = BTreeMap::new();
    for (origin, hook) in preview.hooks {
        if may_get(&origin) && sees_values(&origin) {
            hooks.entry(hook).or_default().push(origin.cluster);
        } else {
            plan.incomplete = true;
        }
    }
    plan.hooks.extend(hooks.into_iter().map(|(object, clusters)| Hook { object, clusters }));
    let mut remarks: BTreeMap<(bool, ObjectKey, String), Vec<String>> = BTreeMap::new();
    let data_left = preview.data_left.into_iter().map(|(origin, warning)| {
        (origin, Obstacle::Waits(warning.text(|other| reader.may("get", other))))
    });
    for (origin, obstacle) in preview.obstacles.into_iter().chain(data_left) {
        let (is_error, why) = match obstacle {
            Obstacle::Waits(why) => (false, why),
            Obstacle::Fails(why) => (true, why),
        };
        if may_get(&origin) && sees_values(&origin) {
            let clusters = remarks.entry((is_error, origin.owner, why)).or_default();
            clusters.extend(Some(origin.cluster).filter(|it| !it.is_empty()));
        } else {
            plan.incomplete = true;
        }
    }
    for ((is_error, key, why), clusters) in remarks {
        let message =
            if clusters.is_empty() { why } else { format!("on {}: {why}", list(&clusters)) };
        if is_error { &mut plan.errors } else { &mut plan.warnings }
            .push(Remark::new(&key, message));
    }
    if preview.is_cut_short {
        let message = "some charts and instances are not planned, since the time has ended";
        plan.warnings.push(Remark::new("hub", message));
    }
}

fn change(Difference { origin, mut key, versions }: Difference) -> Change {
    if kinds::is_served(&key.group, &key.kind) {
        // Clusters with equal changes share a section.
        key.name.truncate(key.name.trim_end_matches(&format!(".{}", origin.cluster)).len());
    }
    match versions {
        [Some(old), Some(new)] => {
            Change { fields: fields(&key, &old, &new), ..Change::new(Action::Change, key) }
        }
        [None, _] => Change::new(Action::Create, key),
        [Some(old), None] => Change { object: key, ..deletion(&old) },
    }
}

pub(super) fn deletion(manifest: &Value) -> Change {
    let data = data::is_data(&data::marked(manifest, || None));
    Change { data, ..Change::new(Action::Delete, ObjectKey::of(manifest)) }
}
