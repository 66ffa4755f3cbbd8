//! Finds clusters that got a release after its install, and so never ran its install hooks.
//!
//! An annotation of the HelmRelease lists the clusters that have run them. A release without it
//! starts with its present clusters, so an upgrade of kogge changes no verdict.

use std::collections::BTreeSet;

use kogge_api::{Condition, Message, policy::Placement};
use kogge_client::Error;
use kogge_model::{ObjectKey, command, object};
use kogge_placement::audit::fits_any;
use kogge_release::{Action, Stored, Target, hooks::runs_at};
use kogge_sync::inventory::Id;
use serde_json::{Value, json};

use super::{API_VERSION, KIND, ReleaseController, Subject};

/// The type of the condition. It exists only while it is false, and then `Ready` is false too.
pub(super) const HOOKS_RAN: &str = "HooksRan";
pub(super) const HOOKS_MISSED: &str = "InstallHooksMissed";

/// The annotation with the names of the clusters, separated by commas.
pub(super) const RAN_ON: &str = kogge_api::flux::HOOKS_RAN_ON;

type Names = BTreeSet<String>;

impl ReleaseController {
    /// Records the clusters after an action that has succeeded, if it has run the install hooks.
    pub(super) async fn record_hooks(
        &self,
        subject: &Subject,
        action: Action,
        stored: &Stored,
    ) -> Result<(), Error> {
        let mut ran = match action {
            Action::Install => Names::new(),
            Action::Upgrade if upgrade_runs_hooks(subject, stored) => {
                recorded(subject).unwrap_or_default()
            }
            _ => return Ok(()),
        };
        if has_hooks(subject, stored) {
            ran.extend(self.prepared_clusters(subject, stored).await);
            self.annotate(subject, &ran).await?;
        }
        Ok(())
    }

    /// Returns the condition about clusters that lack the hooks of a deployed release.
    pub(super) async fn missed_hooks(
        &self,
        subject: &Subject,
        stored: &Stored,
    ) -> Result<Option<Condition>, Error> {
        if !has_hooks(subject, stored) {
            return Ok(None);
        }
        let Some(mut ran) = recorded(subject) else {
            let present = self.prepared_clusters(subject, stored).await;
            // The objects of a release that was just taken over may not be placed yet.
            if !present.is_empty() {
                self.annotate(subject, &present).await?;
            }
            return Ok(None);
        };
        let fleet = self.hub.fleet.clusters();
        if !self.hub.recovery.is_active() {
            // A new cluster may get the name of one that has left.
            ran.retain(|name| fleet.iter().any(|it| it.name == *name));
            self.annotate(subject, &ran).await?;
        }
        let running = self.clusters_of(subject, stored).await;
        let placements = self.placements(subject, stored);
        // A hook that is placed on other clusters, or runs once in the fleet, is not missed.
        let is_missed = |cluster: &&kogge_placement::Cluster| {
            let needs = |placement: &Option<Placement>| {
                let fits = |placement| fits_any(placement, std::slice::from_ref(*cluster));
                placement
                    .as_ref()
                    .is_none_or(|placement| !placement.is_divided() && fits(placement))
            };
            running.contains(&cluster.name)
                && !ran.contains(&cluster.name)
                && placements.iter().any(needs)
        };
        let missed: Names = fleet.iter().filter(is_missed).map(|it| it.name.clone()).collect();
        let message = (!missed.is_empty()).then(|| explain(subject, stored, &ran, &missed));
        Ok(message.map(|it| Condition::new(HOOKS_RAN, false, HOOKS_MISSED, it)))
    }

    /// The clusters of the release's objects, and those on which a policy runs all hooks.
    async fn prepared_clusters(&self, subject: &Subject, stored: &Stored) -> Names {
        let mut names = self.clusters_of(subject, stored).await;
        let placements = self.placements(subject, stored);
        for cluster in self.hub.fleet.clusters().iter().filter(|it| it.ready) {
            let uses = |placement: &Placement| {
                let uses_all = placement.spread_constraints.is_empty()
                    && placement.cluster_affinities.is_empty();
                uses_all && fits_any(placement, std::slice::from_ref(cluster))
            };
            if placements.iter().all(|it| it.as_ref().is_some_and(uses)) {
                names.insert(cluster.name.clone());
            }
        }
        names
    }

    pub(super) async fn clusters_of(&self, subject: &Subject, stored: &Stored) -> Names {
        let mut names = Names::new();
        for entry in self.inventory(subject, stored).await.entries {
            let Some(id) = Id::parse(&entry.id) else { continue };
            let key = id.key();
            let binding = self.hub.cache.binding(&key).unwrap_or_default();
            names.extend(binding.spec.clusters.into_iter().map(|it| it.name));
        }
        names
    }

    /// The placement of each install hook. `None` for one that no policy selects.
    fn placements(&self, subject: &Subject, stored: &Stored) -> Vec<Option<Placement>> {
        let placement = |hook| self.hub.fleet.placement(&in_namespace(hook, &stored.namespace));
        install_hooks(subject, stored).map(placement).collect()
    }

    async fn annotate(&self, subject: &Subject, clusters: &Names) -> Result<(), Error> {
        if recorded(subject).as_ref() == Some(clusters) {
            return Ok(());
        }
        let key = &subject.key;
        let resource = self.hub.resource(API_VERSION, KIND).await?;
        let patch = json!({"metadata": {"annotations": {RAN_ON: joined(clusters, ",")}}});
        let written =
            self.hub.client.merge(&resource, &key.namespace, &key.name, None, &patch).await?;
        self.hub.revisions.reached(&written).await;
        Ok(())
    }
}

fn recorded(subject: &Subject) -> Option<Names> {
    let names = object::annotation(&subject.object, RAN_ON)?.split(',').map(str::trim);
    Some(names.filter(|it| !it.is_empty()).map(str::to_owned).collect())
}

fn has_hooks(subject: &Subject, stored: &Stored) -> bool {
    install_hooks(subject, stored).next().is_some()
}

fn install_hooks<'a>(subject: &'a Subject, stored: &'a Stored) -> impl Iterator<Item = &'a Value> {
    stored.hooks.iter().filter(|it| runs_at(it, Action::Install, &subject.it.spec))
}

/// A chart may leave out the namespace of its release.
pub(super) fn in_namespace(object: &Value, namespace: &str) -> Value {
    let mut object = object.clone();
    if object::namespace(&object).is_empty() {
        object["metadata"]["namespace"] = namespace.into();
    }
    object
}

fn upgrade_runs_hooks(subject: &Subject, stored: &Stored) -> bool {
    install_hooks(subject, stored).all(|it| runs_at(it, Action::Upgrade, &subject.it.spec))
}

fn explain(subject: &Subject, stored: &Stored, ran: &Names, missed: &Names) -> Message {
    let ObjectKey { namespace, name, .. } = &subject.key;
    let annotate = command!("kubectl annotate helmrelease {} -n {} --overwrite", name, namespace);
    let hooks: Names = install_hooks(subject, stored).map(|it| object::name(it).into()).collect();
    let fact = format!(
        "the release reached {} after its install, so these hooks have not run there: {}",
        joined(missed, ", "),
        joined(&hooks, ", ")
    );
    let confirm = command!("{} {}={}", annotate, RAN_ON, joined(&(ran | missed), ","));
    let text = if upgrade_runs_hooks(subject, stored) {
        format!(
            "{fact}. An upgrade runs them on all clusters: now=$(date +%s); {annotate} \
             reconcile.fluxcd.io/requestedAt=$now reconcile.fluxcd.io/forceAt=$now. If they are \
             not needed there, run: {confirm}"
        )
    } else {
        let storage = Target::present(&subject.it).storage;
        let show = command!("helm get hooks {} -n {}", stored.name, storage);
        format!("{fact}. Apply them there if they are needed (see: {show}). Then run: {confirm}")
    };
    Message::from(text).with_command(confirm)
}

fn joined(names: &Names, separator: &str) -> String {
    names.iter().map(String::as_str).collect::<Vec<_>>().join(separator)
}
