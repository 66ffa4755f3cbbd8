//! Renders an Application for the plan of a takeover, with all checks that need no cluster.

use kogge_api::flux::{Kustomization, SyncPart};
use kogge_argo::{
    adoption::Mark,
    project::Refusal,
    sync::{self, Role},
};
use kogge_flux_core::applications::Limits;
use kogge_model::ObjectKey;
use kogge_owners::ignore::preserving;
use kogge_sync::{
    cluster_fields::{Ownership, Scaler},
    ownership::KUSTOMIZATION_MANAGER,
    write,
};
use serde_json::Value;

use super::{
    KustomizationController, Obstacle,
    apply::{OWNER, Rules},
    item::normalized,
    spec::unsupported,
};

/// The render of an instance. It has no `Debug`, since it may have Secrets.
pub struct Tried {
    /// The [entry](Mark::entry) of the render's mark.
    pub mark: String,
    /// Each has a namespace, also if its kind has none.
    pub objects: Vec<Value>,
    /// The hooks that a sync runs.
    pub hooks: Vec<Value>,
    limits: Limits,
    rules: Rules,
}

/// The way in which the hub would first write an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FirstWrite {
    Adoption,
    Sync,
}

impl KustomizationController {
    /// The error is the reason why the hub would not run the Application.
    pub async fn try_application(&self, instance: &Kustomization) -> Result<Tried, String> {
        const NO_APPLICATION: &str = "the Kustomization runs no Application";
        if let Some(message) = unsupported(instance).refusal() {
            return Err(message.clone());
        }
        let limits = Limits::of(&self.hub, instance).map_err(message)?.ok_or(NO_APPLICATION)?;
        let rules = Rules::of(instance)?.ok_or(NO_APPLICATION)?;
        let definition = instance.spec.application().ok().flatten().ok_or(NO_APPLICATION)?;
        let revision = self.files(instance).map_err(|it| it.to_string())?.revisions();
        let all = self.preview(instance, &|_| None).await;
        let all = all.map_err(|(Obstacle::Waits(why) | Obstacle::Fails(why))| why)?;
        sync::steps(&Vec::from_iter(&all), &rules.policy.options)?;
        let mut objects = Vec::new();
        let mut hooks = Vec::new();
        for it in all {
            match Role::of(&it, &rules.policy.options) {
                Role::Object => objects.push(it),
                Role::Hook(parts) if parts.iter().any(|it| *it <= SyncPart::PostSync) => {
                    hooks.push(it);
                }
                Role::Hook(_) => {}
            }
        }
        let mark = Mark::of(&definition.spec, &revision, objects.iter()).entry();
        let objects = objects.iter().map(|it| normalized(it, true)).collect();
        Ok(Tried { mark, objects, hooks, limits, rules })
    }
}

fn message(refusal: Refusal) -> String {
    let (Refusal::Denied(why) | Refusal::Unsupported(why)) = refusal;
    why
}

impl Tried {
    pub fn is_automated(&self) -> bool {
        self.rules.policy.is_automated
    }

    /// Checks an object by the project. The key has a namespace only if its kind has one.
    pub fn check(&self, key: &ObjectKey) -> Result<(), String> {
        self.limits.check_key(key).map_err(message)
    }

    /// The object that the hub would send. `live` has the owners after the takeover.
    pub fn payload(
        &self,
        manifest: &Value,
        live: &Value,
        scaler: Scaler,
        write: FirstWrite,
    ) -> Value {
        let mut ignored = self.rules.ignore.of_object(manifest, Some(live)).pointers;
        if write == FirstWrite::Sync && self.rules.overwrites_ignored() {
            ignored.clear();
        }
        let mut payload = preserving(manifest, live, &ignored, &OWNER);
        let ownership = Ownership { ours: KUSTOMIZATION_MANAGER, initial: &[], scaler };
        write::prepare_for_one_request(&mut payload, Some(live), &ownership.into());
        payload
    }
}
