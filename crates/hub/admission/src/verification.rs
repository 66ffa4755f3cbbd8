//! Checks the `verification` of a rollout's stages against the hub's objects and the author's rights.

use kogge_apiserver::{AdmissionRequest, ApiServer, RequestInfo, status::Failure};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object};
use kogge_placement::{audit::Finding, stages::RolloutSpec, verification::run_kind};
use kogge_state::policies::Policies;

use super::{invalid, policy::cause};

/// The author must be allowed to read each definition, and to create the object that runs it.
pub(super) fn check_rights(
    request: &AdmissionRequest,
    spec: &RolloutSpec,
    server: &ApiServer,
) -> Result<(), Failure> {
    let own = object::namespace(&request.object);
    for verification in spec.stages.iter().map(|it| &it.verification) {
        for definition in verification.definitions(own) {
            let run = ObjectKey::new(
                &definition.group,
                run_kind(&definition),
                verification.namespace_in(own),
                "",
            );
            let needed = [right("get", &definition), right("create", &run)];
            if let Some(missing) = needed.iter().find(|it| !server.allows(&request.user, it)) {
                return Err(Failure::forbidden(format!(
                    "a stage runs {definition} on its clusters, but {} may not {} {:?} in API group {:?}",
                    request.user.name, missing.verb, missing.resource, missing.group
                )));
            }
        }
    }
    Ok(())
}

fn right(verb: &str, key: &ObjectKey) -> RequestInfo {
    RequestInfo {
        is_resource: true,
        verb: verb.to_owned(),
        group: key.group.clone(),
        resource: key.kind.to_lowercase() + "s",
        namespace: Some(key.namespace.clone()).filter(|it| !it.is_empty()),
        ..RequestInfo::default()
    }
}

/// Refuses a check that cannot run. A missing definition is only a warning, since it may come later in
/// the same file.
pub(super) fn review(
    request: &AdmissionRequest,
    spec: &RolloutSpec,
    policies: &Policies,
    cache: &Cache,
) -> Result<Vec<String>, Failure> {
    let own = object::namespace(&request.object);
    let mut warnings = Vec::new();
    for (at, stage) in spec.stages.iter().enumerate() {
        let refuse = |why: String| {
            invalid(
                request,
                vec![cause(Finding::new(format!("spec.stages[{at}].verification"), why))],
            )
        };
        for key in stage.verification.definitions(own) {
            if policies.is_reserved(own) {
                return Err(refuse(format!(
                    "namespace {own} is reserved, so its checks need a ClusterStagedRollout"
                )));
            }
            let Some(definition) = cache.value(&key) else {
                warnings.push(format!(
                    "the hub has no {key} yet, and stage {} stops without it",
                    stage.name
                ));
                continue;
            };
            stage.verification.draft(&definition).map_err(|why| refuse(format!("{key}: {why}")))?;
            if key.kind == "CronJob" && definition["spec"]["suspend"] != true {
                warnings.push(format!("{key} is not suspended, so it also runs by its schedule where a policy places it"));
            }
        }
    }
    Ok(warnings)
}
