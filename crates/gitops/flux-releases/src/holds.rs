//! Holds an action that needs an approval: the changed labels of a cluster would delete a nested owner, or
//! a definition leaves the chart while the cluster has objects of its kind.
//!
//! The deletions of an upgrade are known only after its render. The result is kept, so that Helm
//! does not run again while the upgrade waits.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::{Arc, Mutex},
};

use kogge_api::{flux::InventoryEntry, kind::HELM_RELEASE, reason};
use kogge_client::Error;
use kogge_flux_core::{
    destination::{Admitted, Place},
    programs, stages,
};
use kogge_flux_removal as removal;
use kogge_flux_sources::on_cluster;
use kogge_model::{ObjectKey, locks, well_known::APPROVE_DELETIONS};
use kogge_owners::owner::is_owner;
use kogge_release::{Action, Carried, Finished, Obstacle, Stored, Wanted, helm::Guard};
use kogge_sync::{
    gate::{Deletion, Request, approval},
    marks::is_protected,
    removal::{Candidate, Content, Fate, decide},
};
use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::{
    Subject, children, keeper, rivals,
    staged_hooks::{self, HookRun},
    windows,
};

/// The findings of the renders since the start of the hub, by HelmRelease.
#[derive(Clone, Default)]
pub(super) struct Renders(Arc<Mutex<BTreeMap<ObjectKey, Found>>>);

#[derive(Default)]
struct Found {
    /// The inputs of an upgrade that was held, and the objects that it would delete.
    held: Option<(Wanted, Vec<ObjectKey>)>,
    /// The inputs of a render that would install Flux, and the object that does it.
    installer: Option<(Wanted, ObjectKey)>,
    hooks: Option<HeldHooks>,
    /// Helm has not waited for an object, since only the gate kept it off some clusters.
    is_left_to_gate: bool,
    /// At the last look, a hook of the run was waiting for a closed cluster.
    hook_waits: bool,
    /// A namespace of the last render whose data was being restored.
    paused: Option<String>,
    /// The last run was queued, and the gate has closed before its start.
    is_stopped: bool,
    /// The objects that the last render has dropped, without the namespace of the release.
    deleted: Vec<ObjectKey>,
    /// The last render has a new workload.
    adds_workloads: bool,
    /// The objects that the last run has left in place for now.
    left: Vec<InventoryEntry>,
    /// The digests of the objects of Flux's kinds.
    digests: BTreeSet<String>,
}

/// A render whose hooks would overtake a stage.
#[derive(Clone)]
struct HeldHooks {
    wanted: Wanted,
    /// The spec can turn hooks off.
    generation: i64,
    run: HookRun,
}

impl Renders {
    /// The guard runs on a thread that may block.
    pub fn guard(
        &self,
        subject: &Subject,
        admitted: Admitted,
        Finished { action, wanted, .. }: &Finished,
        before: Option<&Stored>,
    ) -> Guard {
        let this = self.clone();
        let subject = subject.clone();
        let wanted = wanted.clone();
        let action = *action;
        let may_install_flux = may_install_flux(&subject, before);
        let before = before.map(removable).unwrap_or_default();
        let runtime = Handle::current();
        Arc::new(move |rendered, hooks| {
            let Subject { key, it: release, to, .. } = &subject;
            to.tenant_refusal(rendered.iter().chain(hooks)).map_or(Ok(()), Err)?;
            kogge_dns::settings::refusal(&rendered).map_or(Ok(()), Err)?;
            let installer = rendered.iter().find(|it| programs::starts_flux(it));
            if let Some(installer) = installer.filter(|_| !may_install_flux) {
                locks::lock(&this.0).entry(key.clone()).or_default().installer =
                    Some((wanted.clone(), ObjectKey::of(installer)));
                this.stop(key);
                return Err(programs::why_held("the chart"));
            }
            if let Some(namespace) = to.paused_namespace(rendered.iter().chain(hooks)) {
                let message = format!("namespace {namespace} is paused");
                locks::lock(&this.0).entry(key.clone()).or_default().paused = Some(namespace);
                this.stop(key);
                return Err(message);
            }
            let run = HookRun::of(release, action, &rendered, hooks);
            if let Some(obstacle) = staged_hooks::hold(&subject, &run) {
                let generation = release.metadata.generation;
                let held = HeldHooks { wanted: wanted.clone(), generation, run };
                locks::lock(&this.0).entry(key.clone()).or_default().hooks = Some(held);
                this.stop(key);
                return Err(obstacle.message.text);
            }
            let kept: BTreeSet<_> = keys(&rendered, release.target_namespace()).collect();
            let deleted: Vec<_> = before.difference(&kept).cloned().collect();
            if let Some(obstacle) = runtime.block_on(hold_upgrade(&subject, deleted.clone())) {
                locks::lock(&this.0).entry(key.clone()).or_default().held =
                    Some((wanted.clone(), deleted));
                return Err(obstacle.message.text);
            }
            this.record_render(key, deleted, removal::adds_workloads(kept.difference(&before)));
            let is_child = |it: &Value| to.is_child(&ObjectKey::of(it));
            let (flux, mut objects): (_, Vec<_>) = rendered.into_iter().partition(is_child);
            let carried = Carried::new(flux, release.target_namespace());
            if let Some(secret) = carried.secret(release) {
                runtime.block_on(children::prepare(&subject, &carried))?;
                locks::lock(&this.0)
                    .entry(key.clone())
                    .or_default()
                    .digests
                    .insert(carried.digest());
                objects.push(secret);
            }
            runtime.block_on(rivals::guard(&subject, &admitted, objects.clone()))?;
            // Helm waits for the objects, which need their sources. The next reconcile reports a failure.
            let namespace = release.target_namespace();
            runtime.block_on(on_cluster::provide(
                to,
                &subject.object,
                objects.iter().collect(),
                namespace,
                false,
            ));
            Ok(objects)
        })
    }

    fn record_render(&self, key: &ObjectKey, deleted: Vec<ObjectKey>, adds_workloads: bool) {
        let mut all = locks::lock(&self.0);
        let found = all.entry(key.clone()).or_default();
        found.deleted = deleted;
        found.adds_workloads = adds_workloads;
    }

    pub fn adds_workloads(&self, key: &ObjectKey) -> bool {
        locks::lock(&self.0).get(key).is_some_and(|it| it.adds_workloads)
    }

    /// The wait for a namespace that only the last render has shown.
    pub fn pause(&self, subject: &Subject) -> Option<Obstacle> {
        let namespace = locks::lock(&self.0).get(&subject.key)?.paused.clone()?;
        subject.to.admit(Request::repair_in(&namespace)).err().map(windows::obstacle)
    }

    /// The hold of an install or an upgrade that would start a second Flux.
    pub fn second_flux(
        &self,
        subject: &Subject,
        wanted: &Wanted,
        stored: Option<&Stored>,
    ) -> Option<Obstacle> {
        let chart = &wanted.chart.name;
        let installer = if programs::chart_starts_flux(chart, &wanted.values) {
            format!("chart {chart}")
        } else {
            let found = locks::lock(&self.0).get(&subject.key)?.installer.clone();
            let (_, key) = found.filter(|(earlier, _)| earlier == wanted)?;
            key.to_string()
        };
        let obstacle = Obstacle::new(reason::SECOND_FLUX, programs::why_held(&installer));
        (!may_install_flux(subject, stored)).then_some(obstacle)
    }

    /// The hold of an install or an upgrade whose hooks would overtake a stage.
    pub fn early_hooks(&self, subject: &Subject, wanted: &Wanted) -> Option<Obstacle> {
        let found = locks::lock(&self.0).get(&subject.key)?.hooks.clone();
        let generation = subject.it.metadata.generation;
        let held = found.filter(|it| it.wanted == *wanted && it.generation == generation)?;
        staged_hooks::hold(subject, &held.run)
    }

    /// The reason why an action on the revision `stored` has to wait.
    pub async fn hold(
        &self,
        subject: &Subject,
        action: Action,
        wanted: &Wanted,
        stored: &Stored,
    ) -> Option<Obstacle> {
        match action {
            Action::Uninstall | Action::UninstallFailed => {
                let for_hooks = staged_hooks::hold_uninstall(subject, stored);
                for_hooks.or_else(|| hold(subject, &Vec::from_iter(removable(stored)), None))
            }
            Action::Upgrade => {
                let held = locks::lock(&self.0).get(&subject.key)?.held.clone();
                let (_, deleted) = held.filter(|(earlier, _)| earlier == wanted)?;
                hold_upgrade(subject, deleted).await
            }
            _ => None,
        }
    }

    /// Whether Helm has rendered the release since the start of the hub.
    pub fn has_run(&self, key: &ObjectKey) -> bool {
        locks::lock(&self.0).contains_key(key)
    }

    /// Whether the last run has ended because it is held.
    pub fn has_held(&self, key: &ObjectKey) -> bool {
        locks::lock(&self.0).get(key).is_some_and(|it| it.held.is_some() || it.is_stopped)
    }

    pub fn leave_to_gate(&self, key: &ObjectKey) {
        locks::lock(&self.0).entry(key.clone()).or_default().is_left_to_gate = true;
    }

    pub fn is_left_to_gate(&self, key: &ObjectKey) -> bool {
        locks::lock(&self.0).get(key).is_some_and(|it| it.is_left_to_gate)
    }

    pub fn set_hook_waits(&self, key: &ObjectKey, waits: bool) {
        locks::lock(&self.0).entry(key.clone()).or_default().hook_waits = waits;
    }

    pub fn hook_waits(&self, key: &ObjectKey) -> bool {
        locks::lock(&self.0).get(key).is_some_and(|it| it.hook_waits)
    }

    /// Call this at the start of each run.
    pub fn begin(&self, key: &ObjectKey) {
        locks::lock(&self.0).entry(key.clone()).and_modify(|found| {
            *found = Found { digests: mem::take(&mut found.digests), ..Found::default() };
        });
    }

    pub fn stop(&self, key: &ObjectKey) {
        locks::lock(&self.0).entry(key.clone()).or_default().is_stopped = true;
    }

    pub fn deletes(&self, key: &ObjectKey, object: &ObjectKey) -> bool {
        let is_same = |deleted: &ObjectKey| {
            (&deleted.kind, &deleted.name) == (&object.kind, &object.name)
                && ["", object.namespace.as_str()].contains(&deleted.namespace.as_str())
        };
        locks::lock(&self.0).get(key).is_some_and(|it| it.deleted.iter().any(is_same))
    }

    pub fn leave(&self, key: &ObjectKey, entry: InventoryEntry) {
        locks::lock(&self.0).entry(key.clone()).or_default().left.push(entry);
    }

    pub fn left(&self, key: &ObjectKey) -> Vec<InventoryEntry> {
        locks::lock(&self.0).get(key).map(|it| it.left.clone()).unwrap_or_default()
    }

    /// Whether the hub has rendered these objects. Their revision is stored on the cluster, which
    /// must not be able to write to the hub.
    pub fn has_rendered(&self, subject: &Subject, carried: &Carried) -> bool {
        let digest = carried.digest();
        digest == subject.it.status.observed_flux_objects_digest
            || digest.is_empty()
            || locks::lock(&self.0).get(&subject.key).is_some_and(|it| it.digests.contains(&digest))
    }

    pub fn remove(&self, key: &ObjectKey) {
        locks::lock(&self.0).remove(key);
    }
}

/// A release that has installed Flux already keeps getting its upgrades.
fn may_install_flux(subject: &Subject, stored: Option<&Stored>) -> bool {
    let has_flux = |stored: &Stored| {
        programs::chart_starts_flux(&stored.chart_name, &stored.values)
            || stored.objects().iter().any(programs::starts_flux)
    };
    programs::is_allowed(&subject.it.metadata)
        || matches!(subject.to.place, Place::KubeConfig { .. })
        || stored.filter(|it| it.status != "uninstalled").is_some_and(has_flux)
}

/// Removes an approval, which the present run uses or does not need.
pub(super) async fn remove_approval(subject: &Subject) -> Result<(), Error> {
    let Subject { key, to, .. } = subject;
    if subject.is_approved() {
        let gone = json!({"metadata": {"annotations": {APPROVE_DELETIONS: null}}});
        let resource = HELM_RELEASE.resource();
        to.hub.client.merge(&resource, &key.namespace, &key.name, None, &gone).await?;
    }
    Ok(())
}

async fn hold_upgrade(subject: &Subject, deleted: Vec<ObjectKey>) -> Option<Obstacle> {
    let content = rivals::defined_content(subject, &deleted).await;
    let content = content.map(|it| format!("the chart no longer has a CRD: {it}"));
    // The keeper leaves the other objects in place, but it does not see those on the hub.
    let child = deleted.iter().find(|it| subject.to.is_child(it));
    let kept = child.zip(stages::reason_to_keep(&subject.it.metadata));
    let content =
        content.or(kept.map(|(key, why)| format!("the chart no longer has {key}, but {why}")));
    hold(subject, &deleted, content)
}

fn hold(subject: &Subject, keys: &[ObjectKey], content: Option<String>) -> Option<Obstacle> {
    let Subject { key: me, to, .. } = subject;
    let candidate = |key: &ObjectKey| {
        let mut candidate = Candidate::of_key(key);
        if to.is_child(key) && is_owner(key) {
            candidate.content = Content::Owner;
        }
        candidate
    };
    let candidates: Vec<Candidate> = keys.iter().map(candidate).collect();
    // Most upgrades delete nothing, and need no look at the other owners.
    let fates =
        if keys.is_empty() { Vec::new() } else { decide(&keeper::observe(subject), &candidates) };
    let unasked = keys.iter().zip(fates).find_map(|(key, fate)| match fate {
        Fate::NeedsApproval(doubt) => {
            Some(format!("{doubt}, and the next step would delete {key}"))
        }
        _ => None,
    });
    let deletion = Deletion {
        unasked,
        content,
        excess: None,
        is_approved: subject.is_approved(),
        note: None,
        commands: vec![("go on", approval(me))],
    };
    to.hold(deletion).map(windows::obstacle)
}

fn removable(stored: &Stored) -> BTreeSet<ObjectKey> {
    let mut objects = [stored.objects(), Carried::of(stored).objects].concat();
    objects.retain(|it| !is_protected(it));
    keys(&objects, &stored.namespace).collect()
}

/// A chart may write the namespace of its release or leave it out. These keys leave it out.
fn keys<'a>(objects: &'a [Value], namespace: &'a str) -> impl Iterator<Item = ObjectKey> + 'a {
    objects.iter().map(ObjectKey::of).map(move |key| {
        if key.namespace == namespace { ObjectKey { namespace: String::new(), ..key } } else { key }
    })
}
