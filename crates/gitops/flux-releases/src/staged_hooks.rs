//! Holds an action of a release for the fleet whose hooks would overtake a staged rollout.
//!
//! Helm runs a hook on all its clusters at once, and waits for it before it changes any object. So no stage
//! could test the hook first.

use kogge_api::{Condition, Message, condition::HOOKS_STAGED, flux::HelmRelease, reason};
use kogge_flux_core::context::{Context, LaterStage};
use kogge_flux_instances::switch;
use kogge_model::{ObjectKey, command, well_known::UNSTAGED_HOOKS};
use kogge_placement::audit::fits_any;
use kogge_release::{Action, Obstacle, Stored, Target, hooks::runs_at};
use serde_json::Value;

use super::{Subject, hooks::in_namespace, key_of};

/// The part of a render that decides on the hold.
#[derive(Clone, Default)]
pub struct HookRun {
    /// The Jobs and Pods that the action runs.
    hooks: Vec<Value>,
    /// The kinds and the metadata of the other objects. Empty without hooks.
    objects: Vec<Value>,
}

impl HookRun {
    pub fn new<'a>(
        release: &HelmRelease,
        due: impl Iterator<Item = &'a Value>,
        objects: impl Iterator<Item = &'a Value>,
    ) -> Self {
        let Target { name, namespace, .. } = Target::wanted(release);
        let hooks: Vec<Value> = due.map(|it| in_namespace(it, &namespace)).collect();
        let head = |object: &Value| {
            let mut head = Value::from_iter(
                ["apiVersion", "kind", "metadata"].map(|field| (field, object[field].clone())),
            );
            kogge_release::mark(&mut head, &name, &namespace);
            in_namespace(&head, &namespace)
        };
        let objects = objects.filter(|_| !hooks.is_empty()).map(head).collect();
        Self { hooks, objects }
    }

    pub(super) fn of(
        release: &HelmRelease,
        action: Action,
        objects: &[Value],
        hooks: &[Value],
    ) -> Self {
        let due = hooks.iter().filter(|it| runs_at(it, action, &release.spec));
        Self::new(release, due, objects.iter())
    }

    fn of_stored(release: &HelmRelease, action: Action, stored: &Stored) -> Self {
        if stored.hooks.is_empty() {
            return Self::default();
        }
        Self::of(release, action, &stored.objects(), &stored.hooks)
    }

    /// Each hook, with the name of each cluster that its policy allows.
    pub fn places(&self, hub: &Context) -> Vec<(ObjectKey, String)> {
        let mut places = Vec::new();
        for hook in &self.hooks {
            let Some(placement) = hub.fleet.placement(hook) else { continue };
            for cluster in hub.fleet.clusters().iter() {
                if fits_any(&placement, std::slice::from_ref(cluster)) {
                    places.push((ObjectKey::of(hook), cluster.name.clone()));
                }
            }
        }
        places
    }

    /// The message of the hold, if a hook would run on a cluster before that cluster's stage.
    pub fn hold(&self, hub: &Context, release: &HelmRelease) -> Option<Message> {
        if self.hooks.is_empty() || release.has_unstaged_hooks() || hub.recovery.is_active() {
            return None;
        }
        let later = hub.fleet.later_stages(&self.objects);
        let cause = self.places(hub).into_iter().find_map(|(hook, cluster)| {
            let LaterStage { stage, rollout, .. } = later.iter().find(|it| it.cluster == cluster)?;
            Some(format!(
                "the release waits, since Helm would run its hook {} on {cluster} before stage {stage} of {} {}",
                hook.name, rollout.kind, rollout.name
            ))
        })?;
        let accept = command!(
            "kubectl annotate helmrelease {} -n {} {}=true",
            release.metadata.name,
            release.metadata.namespace,
            UNSTAGED_HOOKS
        );
        let key = key_of(&release.metadata.namespace, &release.metadata.name);
        let instances = if release.status.history.is_empty() {
            "let a policy name this HelmRelease, which gives it an instance for each cluster"
                .to_owned()
        } else {
            format!("switch it to instances with `{}`", switch::command(&key))
        };
        let message = Message::from(cause)
            .advice(&format!("to run hooks stage by stage, {instances}"))
            .to("run them on all clusters at once", accept);
        Some(message)
    }
}

pub(super) fn hold(subject: &Subject, run: &HookRun) -> Option<Obstacle> {
    let Subject { it, to, .. } = subject;
    let message = run.hold(&to.hub, it).filter(|_| !to.is_remote())?;
    Some(Obstacle::new(reason::HOOKS_NOT_STAGED, message))
}

/// The deletion of a namespace acts at once, and must not wait for its releases.
pub(super) fn hold_uninstall(subject: &Subject, stored: &Stored) -> Option<Obstacle> {
    let is_going = |name: &String| {
        let namespace = subject.to.hub.cache.get(&ObjectKey::new("", "Namespace", "", name));
        namespace.is_some_and(|it| it.is_deleting())
    };
    if subject.to.is_remote()
        || [&subject.key.namespace, &stored.namespace].into_iter().any(is_going)
    {
        return None;
    }
    hold(subject, &HookRun::of_stored(&subject.it, Action::Uninstall, stored))
}

/// The condition of a settled release whose next upgrade will wait, if the chart keeps its hooks.
pub(super) fn warning(subject: &Subject, stored: &Stored) -> Option<Condition> {
    let held = hold(subject, &HookRun::of_stored(&subject.it, Action::Upgrade, stored))?;
    let message = held.message.after("at its next upgrade ");
    Some(Condition::new(HOOKS_STAGED, false, held.reason, message))
}
