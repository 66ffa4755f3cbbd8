//! Finds the API resources of rendered objects, and describes refusals.

use std::collections::BTreeSet;

use kogge_client::{Error, Fault};
use kogge_flux_core::destination::Place;
use kogge_flux_sources::source::{self, INSTEAD_OF_BUCKET};
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, Resource, object, secrets::without_values_of};
use kogge_owners::kinds;
use kogge_sync::order;
use serde_json::Value;

use super::{
    apply::{Applier, Refused},
    item::{Item, place},
};

impl Applier<'_> {
    /// Returns the objects with their resources, and those whose kind comes with the set.
    pub(super) async fn resolve<'a>(
        &self,
        rendered: &'a [RenderedObject],
    ) -> Result<(Vec<Item>, Vec<&'a RenderedObject>), Refused> {
        let brought: BTreeSet<(&str, &str)> = rendered
            .iter()
            .filter(|it| it.value["kind"] == "CustomResourceDefinition")
            .map(|definition| {
                (
                    object::text(&definition.value, "/spec/group"),
                    object::text(&definition.value, "/spec/names/kind"),
                )
            })
            .collect();
        let mut items = Vec::new();
        let mut late = Vec::new();
        for it in rendered {
            let key = ObjectKey::of(&it.value);
            match self.to.resource(object::text(&it.value, "/apiVersion"), &key.kind).await {
                Ok(resource) => items.push(Item::new(it, resource, &self.ignore)),
                Err(error) if matches!(error.fault, Fault::NoSuchKind { .. }) => {
                    if brought.contains(&(key.group.as_str(), key.kind.as_str())) {
                        late.push(it);
                    } else {
                        let other_version = self.to.resource_of(&key).await.ok().flatten();
                        return Err(Refused::Invalid(format!(
                            "{}: {} does not serve kind {} of {}; {}",
                            place(it),
                            if self.to.is_on_hub(&key) { &Place::Hub } else { &self.to.place },
                            key.kind,
                            object::text(&it.value, "/apiVersion"),
                            advice_for_missing(&key, other_version)
                        )));
                    }
                }
                Err(error) => return Err(refused(&place(it), &it.value, &error)),
            }
        }
        Ok((items, late))
    }

    /// Returns the objects whose kind came with the set, once the server serves it.
    pub(super) async fn served_now(
        &self,
        late: Vec<&RenderedObject>,
    ) -> Result<Vec<Item>, Refused> {
        let mut items = Vec::new();
        for it in late {
            let key = ObjectKey::of(&it.value);
            let found = self.to.resource_of(&key).await.map_err(|error| error.fault.to_string());
            let found = found.and_then(|it| {
                it.ok_or_else(|| format!("{} does not serve its kind yet", self.to.place))
            });
            let mut resource =
                found.map_err(|why| Refused::NotYet(format!("{}: {why}", place(it))))?;
            let version = object::text(&it.value, "/apiVersion");
            version
                .rsplit_once('/')
                .map_or(version, |(_, plain)| plain)
                .clone_into(&mut resource.version);
            items.push(Item::new(it, resource, &self.ignore));
        }
        items.sort_by(|a, b| order::compare(&a.value, &b.value));
        Ok(items)
    }
}

/// A definition does not help for the kinds of Flux, nor for some groups of Kubernetes.
fn advice_for_missing(key: &ObjectKey, other_version: Option<Resource>) -> String {
    let served = kinds::group_and_version(&key.kind).filter(|(group, _)| *group == key.group);
    if let Some((group, version)) = served {
        return format!(
            "change its apiVersion to {group}/{version}, or run flux migrate -f . in the repository"
        );
    }
    if let Some(other) = other_version {
        return format!(
            "change its apiVersion to {}, or enable the other version there",
            other.api_version()
        );
    }
    let advice = match (key.group.as_str(), key.kind.as_str()) {
        ("resource.k8s.io" | "flowcontrol.apiserver.k8s.io" | "storagemigration.k8s.io", _) => {
            "it is built into Kubernetes, so apply it with instances to clusters that have it"
        }
        (source::GROUP, "Bucket") => INSTEAD_OF_BUCKET,
        (kogge_sync::health::OPERATOR_GROUP, "ResourceSet" | "ResourceSetInputProvider") => {
            kogge_sync::health::INSTEAD_OF_RESOURCE_SET
        }
        _ => "apply its CustomResourceDefinition first",
    };
    advice.to_owned()
}

/// Converts an error of the API server. Its text may quote the object, so for an object with secrets
/// only the reason and the fields are kept.
pub(super) fn refused(place: &str, object: &Value, error: &Error) -> Refused {
    let message = format!("{place}: {}", without_values_of(object, error.fault.to_string()));
    match error.fault {
        Fault::Server(_)
        | Fault::Unreachable(_)
        | Fault::Aborted
        | Fault::Untrusted(_)
        | Fault::Conflict(_)
        | Fault::TooManyRequests(_) => Refused::NotYet(message),
        _ => Refused::Invalid(message),
    }
}
