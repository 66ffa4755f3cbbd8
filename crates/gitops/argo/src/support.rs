//! The fields of an Application that stop it before its sources are read.

use kogge_api::{argo::ApplicationSpec, flux::SourceRef};
use kogge_model::json::is_set;

use crate::{project::Refusal, sources};

/// `references` are the sources of the Kustomization.
pub fn check(spec: &ApplicationSpec, references: &[SourceRef]) -> Result<(), Refusal> {
    let refuse = |why: &str| Err(Refusal::Unsupported(why.to_owned()));
    let all = spec.all_sources();
    if spec.rest.get("sourceHydrator").is_some_and(is_set) {
        return refuse(
            "spec.sourceHydrator is not supported; use the hydrated branch as spec.source",
        );
    }
    if all.iter().any(|it| it.rest.get("tagPrefix").is_some_and(is_set)) {
        return refuse("tagPrefix of a source is not supported; name the tag in targetRevision");
    }
    if all.is_empty() {
        return refuse("the Application has neither spec.source nor spec.sources");
    }
    if !spec.destination.name.is_empty() && !spec.destination.server.is_empty() {
        return refuse("spec.destination has both a name and a server; remove one");
    }
    let is_derived = references.iter().any(|it| it.name.starts_with(sources::PREFIX));
    if is_derived && references != sources::references(spec) {
        return refuse(
            "an override policy or a variable has changed the project, a URL or a revision; \
             write an Application for each cluster instead",
        );
    }
    Ok(())
}
