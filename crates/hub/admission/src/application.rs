//! Guards the switch that lets the hub run Applications of Argo CD, and the objects that it derives.

use kogge_api::{
    argo::{APPLICATION, PROJECT, RUN_ON_HUB},
    hub_annotations::DERIVED_FROM,
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_apiserver::{AdmissionRequest, Operation, RequestInfo, status::Failure};
use kogge_engine::{HUB_USER, cache::Cache};
use kogge_model::{ObjectKey, command, object};
use kogge_owners::{kinds, lineage};
use kogge_state::context::Context;
use serde_json::Value;

pub(super) fn review(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    let resource = &request.resource;
    let last = if request.operation == Operation::Delete { &request.old } else { &request.object };
    let key = ObjectKey::new(
        &resource.group,
        &resource.kind,
        object::namespace(last),
        object::name(last),
    );
    let refusal = if key == kinds::application_definition() {
        refuse_switch(request, &hub.cache)
    } else if request.user.name == HUB_USER {
        None
    } else if APPLICATION.matches(&key) {
        refuse_mirror(request, &key, &hub.cache)
    } else if KUSTOMIZATION.matches(&key) && request.operation != Operation::Delete {
        refuse_definition(request, hub)
    } else {
        None
    };
    refusal.map_or(Ok(()), |why| Err(Failure::forbidden(why)))
}

/// Either switch would take objects from their present owner, and Argo CD's finalizer then deletes workloads.
fn refuse_switch(request: &AdmissionRequest, cache: &Cache) -> Option<String> {
    let before = kinds::is_run_on_hub(&request.old);
    let after = request.operation != Operation::Delete && kinds::is_run_on_hub(&request.object);
    let owners =
        || [KUSTOMIZATION, HELM_RELEASE].into_iter().flat_map(|it| cache.all(it.group, it.name));
    if before && !after {
        let (key, _) = owners().find(|(_, it)| !it.unmanaged()["spec"]["application"].is_null())?;
        return Some(format!(
            "the annotation {RUN_ON_HUB} and its CRD must stay while {key} runs an Application"
        ));
    }
    if before || !after {
        return None;
    }
    let is_argos = |key: &ObjectKey| APPLICATION.matches(key) || PROJECT.matches(key);
    let stored = [APPLICATION, PROJECT].into_iter().flat_map(|it| cache.all(it.group, it.name));
    let placed = stored.map(|(key, _)| key).find(|it| cache.stored_binding(it).is_some());
    let placed = placed.map(|it| format!("a policy places {it}"));
    let applied = || {
        owners().find_map(|(owner, stored)| {
            let found = lineage::inventory(&stored.unmanaged()).find(is_argos)?;
            Some(format!("{owner} applies {found}"))
        })
    };
    let why = placed.or_else(applied)?;
    Some(format!(
        "metadata.annotations[{RUN_ON_HUB}]: the hub cannot run Applications while {why} as a plain object"
    ))
}

/// An Application from Git only shows its Kustomization.
fn refuse_mirror(request: &AdmissionRequest, key: &ObjectKey, cache: &Cache) -> Option<String> {
    let mark = object::annotation(&request.old, DERIVED_FROM)?;
    let is_live = |key: &ObjectKey| cache.get(key).is_some_and(|it| !it.is_deleting());
    let ObjectKey { namespace, name, .. } = key;
    if !is_live(&KUSTOMIZATION.key(namespace, name))
        || !is_live(&ObjectKey::new("", "Namespace", "", namespace))
    {
        return None;
    }
    let new = &request.object;
    if request.operation == Operation::Delete {
        let run = command!("kubectl delete kustomization {} -n {}", name, namespace);
        return Some(format!(
            "{key} comes from Git; remove it there, and if its writer does not prune, run: {run}"
        ));
    }
    let is_changed = ["spec", "operation"].iter().any(|it| new[it] != request.old[it])
        || object::annotation(new, DERIVED_FROM) != Some(mark);
    is_changed.then(|| {
        let run = command!("kogge approve kustomization/{} -n {}", name, namespace);
        format!("{key} comes from Git, so change it there; to start a sync, run: {run}")
    })
}

/// `spec.application` chooses a cluster and a project, so it needs the right to write an Application.
fn refuse_definition(request: &AdmissionRequest, hub: &Context) -> Option<String> {
    let fixed = |object: &Value| {
        let mut spec = object["spec"].clone();
        spec.as_object_mut().map(|it| it.remove("suspend"));
        spec
    };
    let [old, new] = [&*request.old, &request.object];
    if [old, new].iter().all(|it| it["spec"]["application"].is_null()) || fixed(old) == fixed(new) {
        return None;
    }
    if object::annotation(old, DERIVED_FROM).is_some() {
        let name = object::name(old);
        return Some(format!("this Kustomization runs the Application {name}, so change that"));
    }
    let create = RequestInfo {
        is_resource: true,
        verb: "create".to_owned(),
        group: APPLICATION.group.to_owned(),
        resource: APPLICATION.plural.to_owned(),
        namespace: request.namespace.clone(),
        ..RequestInfo::default()
    };
    (!hub.server.allows(&request.user, &create)).then(|| {
        format!(
            "spec.application: {} may not create {}",
            request.user.name,
            APPLICATION.qualified_plural()
        )
    })
}
