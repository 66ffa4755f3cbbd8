//! Ends Argo CD's work: for all Applications by stopping its controllers, and for some by an annotation.

use kogge_api::argo::APPLICATION_SET;
use kogge_argo::convert::SKIP_RECONCILE;
use kogge_client::{
    Client,
    command_error::{Context as _, Result},
};
use kogge_model::{ObjectKey, object, well_known::LAST_APPLIED};
use serde_json::{Value, json};

use super::{installation::Installation, roots::is_locked_by_takeover};
use crate::adopt::requests::{all, merge, scale_down};

const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";

pub enum Lockout {
    /// `skipped` has the Applications that an earlier takeover has annotated. Argo CD must run them again
    /// if it returns.
    Controllers {
        controllers: Vec<Value>,
        skipped: Vec<Value>,
    },
    Applications(Vec<Value>),
}

impl Lockout {
    pub fn of_all(found: &Installation) -> Self {
        let skipped = found.objects.values().filter(|it| is_locked_by_takeover(it));
        Self::Controllers {
            controllers: found.controllers.clone(),
            skipped: skipped.cloned().collect(),
        }
    }

    /// The lockout of the Applications and sets in `taken`. The error names the object that would undo it.
    pub fn of_some(found: &Installation, taken: &[&ObjectKey]) -> Result<Self, String> {
        let mut applications = Vec::new();
        for key in taken {
            if APPLICATION_SET.matches(key) {
                return Err(format!(
                    "Argo CD cannot skip {key}, so both would generate its Applications; take over \
                     all Applications instead"
                ));
            }
            let Some(application) = found.objects.get(key) else { continue };
            let writer = found.writer(key).filter(|it| !taken.contains(&&ObjectKey::of(it)));
            if let Some(why) = writer.and_then(|it| undoes(it, application)) {
                return Err(format!("Argo CD would remove {SKIP_RECONCILE} from {key}: {why}"));
            }
            applications.push(application.clone());
        }
        Ok(Self::Applications(applications))
    }

    pub fn describe(&self) -> Vec<String> {
        match self {
            Self::Controllers { controllers, .. } => {
                controllers.iter().map(describe_stop).collect()
            }
            Self::Applications(all) => {
                let line = |it| format!("{} gets {SKIP_RECONCILE}", ObjectKey::of(it));
                all.iter().map(line).collect()
            }
        }
    }

    pub fn risks(&self) -> Vec<String> {
        let Self::Controllers { controllers: all, .. } = self else { return Vec::new() };
        if all.is_empty() {
            return vec!["found no controller of Argo CD; stop it yourself".to_owned()];
        }
        let owned =
            all.iter().filter(|it| !object::items(it, "/metadata/ownerReferences").is_empty());
        let risk =
            |it| format!("an operator may start {} again; stop that first", ObjectKey::of(it));
        owned.map(risk).collect()
    }

    pub async fn apply(&self, cluster: &Client) -> Result<()> {
        let locked = async {
            match self {
                Self::Controllers { controllers, skipped } => {
                    for it in controllers {
                        scale_down(cluster, it).await?;
                    }
                    // A controller that the command has not found may still run.
                    let skipped = skipped.iter().filter(|_| !controllers.is_empty());
                    let patch = json!({"metadata": {"annotations": {SKIP_RECONCILE: null}}});
                    all(skipped.map(|it| merge(cluster, it, patch.clone()))).await?;
                }
                Self::Applications(applications) => {
                    let patch = json!({"metadata": {"annotations": {SKIP_RECONCILE: "true"}}});
                    all(applications.iter().map(|it| merge(cluster, it, patch.clone()))).await?;
                }
            }
            Result::<()>::Ok(())
        };
        locked.await.context("could not stop Argo CD")
    }
}

fn describe_stop(controller: &Value) -> String {
    let key = ObjectKey::of(controller);
    let replicas = object::number(controller, "/spec/replicas").unwrap_or(1);
    if replicas == 0 {
        return format!("{key} is stopped");
    }
    format!("{key} is scaled from {replicas} to 0")
}

/// The reason why the set or the parent of an Application would remove a new annotation. An ordinary sync
/// of a parent removes only the fields that it has applied.
fn undoes(writer: &Value, application: &Value) -> Option<String> {
    let key = ObjectKey::of(writer);
    if APPLICATION_SET.matches(&key) {
        let preserved = object::items(writer, "/spec/preservedFields/annotations");
        let advice = format!("add it to spec.preservedFields.annotations of {key}");
        return preserved.iter().all(|it| it != SKIP_RECONCILE).then_some(advice);
    }
    let annotation = |name| object::annotation(application, name).unwrap_or_default();
    let options = object::items(writer, "/spec/syncPolicy/syncOptions").iter();
    let mut options = options.filter_map(Value::as_str).chain(annotation(SYNC_OPTIONS).split(','));
    if options.any(|it| it.trim() == "Replace=true") {
        return Some(format!("{key} syncs it with Replace=true"));
    }
    let is_set =
        annotation(LAST_APPLIED).contains(SKIP_RECONCILE) && annotation(SKIP_RECONCILE) != "true";
    is_set.then(|| format!("the source of {key} gives it another value"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_or_parent_that_would_remove_the_annotation_is_named() {
        let writer = |kind: &str, spec: Value| {
            json!({"apiVersion": "argoproj.io/v1alpha1", "kind": kind,
                "metadata": {"name": "all"}, "spec": spec})
        };
        let child = |annotations: Value| json!({"metadata": {"annotations": annotations}});
        let plain = child(json!({}));
        let parent = writer("Application", json!({}));
        let preserved = json!({"preservedFields": {"annotations": [SKIP_RECONCILE]}});
        let replaces = json!({"syncPolicy": {"syncOptions": ["Replace=true"]}});
        let from_git = json!({SKIP_RECONCILE: "false", LAST_APPLIED: SKIP_RECONCILE});
        for (writer, application, is_undone) in [
            (writer("ApplicationSet", json!({})), plain.clone(), true),
            (writer("ApplicationSet", preserved), plain.clone(), false),
            (writer("Application", replaces), plain.clone(), true),
            (parent.clone(), child(json!({SYNC_OPTIONS: "Prune=false, Replace=true"})), true),
            (parent.clone(), child(from_git), true),
            (parent, plain, false),
        ] {
            assert_eq!(
                undoes(&writer, &application).is_some(),
                is_undone,
                "{writer} {application}"
            );
        }
    }
}
