//! Keeps objects of Flux's kinds from changing their meaning by accident. See [`flux`].

use kogge_apiserver::{AdmissionRequest, status::Failure};
use kogge_client::{ObjectKey, object};
use kogge_placement::PolicySpec;

use super::{HUB_USER, invalid, invalid_value};
use crate::state::{
    bindings,
    cache::Cache,
    flux::{self, ON_CLUSTERS},
};

/// Checks the annotation of a definition. An update without the annotation keeps it.
pub(super) fn review_definition(
    request: &mut AdmissionRequest,
    cache: &Cache,
) -> Result<(), Failure> {
    let (resource, name) = (&request.resource, object::name(&request.object));
    let key = ObjectKey::new(&resource.group, &resource.kind, "", name);
    let Some((group, kind)) = flux::defined_by(&key) else { return Ok(()) };
    let before = flux::is_on_clusters(&request.old);
    if before && object::annotation(&request.object, ON_CLUSTERS).is_none() {
        flux::leave_to_clusters(&mut request.object);
    }
    let objects = cache.keys(|id| id.0 == group && id.1 == kind);
    let is_placed = |it: &&ObjectKey| cache.get(&bindings::key_for(it)).is_some();
    let value = object::annotation(&request.object, ON_CLUSTERS).unwrap_or("false");
    let fault = match value {
        "true" if !before && request.user.name != HUB_USER => {
            objects.first().map(|it| format!("the hub runs {it}; delete each {kind} first"))
        }
        "false" if before => objects.iter().find(is_placed).map(|it| {
            format!("{it} is placed on clusters, and the hub would run it too; delete it first")
        }),
        "true" | "false" => None,
        _ => Some("must be true or false".to_owned()),
    };
    let cause =
        |why: String| invalid_value(format!("metadata.annotations[{ON_CLUSTERS}]"), value, &why);
    fault.map_or(Ok(()), |why| Err(invalid(request, vec![cause(why)])))
}

/// Warns about selectors of kinds that the hub runs itself.
pub(super) fn advise_policy(spec: &PolicySpec, cache: &Cache) -> Vec<String> {
    let selectors = spec.resource_selectors.iter().enumerate();
    let warnings = selectors.filter_map(|(index, it)| {
        let (group, kind) = (it.api_version.split_once('/')?.0, &it.kind);
        let definition = flux::definition_of(group, kind)?;
        let key = ObjectKey::new(group, kind, "any", "any");
        (bindings::may_be_template(&key) && !cache.may_be_template(&key)).then(|| {
            format!(
                "spec.resourceSelectors[{index}]: the hub runs each {kind} itself; to place them on \
                 clusters with Flux, apply the CustomResourceDefinition {definition} with the \
                 annotation {ON_CLUSTERS}=true"
            )
        })
    });
    warnings.collect()
}
