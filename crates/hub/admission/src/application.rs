//! Guards the switch that lets the hub run Applications of Argo CD, and the objects that it derives.

use kogge_api::{
    argo::{APPLICATION, APPLICATION_SET, PROJECT, RUN_ON_HUB, runs_either, runs_set},
    hub_annotations::DERIVED_FROM,
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_apiserver::{AdmissionRequest, Operation, RequestInfo, status::Failure};
use kogge_argo::set::convert::{kustomization_name, set_name};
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
    } else if key == kinds::set_definition() && request.operation == Operation::Delete {
        refuse_end_of_sets(&hub.cache)
    } else if request.user.name == HUB_USER {
        None
    } else if APPLICATION.matches(&key) || APPLICATION_SET.matches(&key) {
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
        let (key, _) = owners().find(|(_, it)| runs_either(&it.unmanaged()))?;
        return Some(format!(
            "the annotation {RUN_ON_HUB} and its CRD must stay while {key} runs an Application"
        ));
    }
    if before || !after {
        return None;
    }
    let stored = [APPLICATION, APPLICATION_SET, PROJECT]
        .into_iter()
        .flat_map(|it| cache.all(it.group, it.name));
    let placed = stored.map(|(key, _)| key).find(|it| cache.stored_binding(it).is_some());
    let placed = placed.map(|it| format!("a policy places {it}"));
    let applied = || {
        owners().find_map(|(owner, stored)| {
            let found = lineage::inventory(&stored.unmanaged()).find(kinds::is_argos)?;
            Some(format!("{owner} applies {found}"))
        })
    };
    let why = placed.or_else(applied)?;
    Some(format!(
        "metadata.annotations[{RUN_ON_HUB}]: the hub cannot run Applications while {why} as a plain object"
    ))
}

/// The deletion of the CRD would delete all sets, and so their Applications.
fn refuse_end_of_sets(cache: &Cache) -> Option<String> {
    let mut all = cache.all(KUSTOMIZATION.group, KUSTOMIZATION.name).into_iter();
    let (key, _) = all.find(|(_, it)| runs_set(&it.unmanaged()))?;
    Some(format!("the CRD must stay while {key} runs an ApplicationSet"))
}

/// An Application or a set from Git only shows its Kustomization.
fn refuse_mirror(request: &AdmissionRequest, key: &ObjectKey, cache: &Cache) -> Option<String> {
    let mark = object::annotation(&request.old, DERIVED_FROM)?;
    let is_live = |key: &ObjectKey| cache.get(key).is_some_and(|it| !it.is_deleting());
    let namespace = &key.namespace;
    let is_set = APPLICATION_SET.matches(key);
    let name = &if is_set { kustomization_name(&key.name) } else { key.name.clone() };
    if !is_live(&KUSTOMIZATION.key(namespace, name))
        || !is_live(&ObjectKey::new("", "Namespace", "", namespace))
    {
        return None;
    }
    let new = &request.object;
    if request.operation == Operation::Delete {
        let run = command!("kubectl delete kustomization {} -n {}", name, namespace);
        return Some(format!(
            "{key} comes from Git or from an ApplicationSet; remove it there, and if its writer does not \
             prune, delete it with its objects: {run}"
        ));
    }
    let is_changed = ["spec", "operation"].iter().any(|it| new[it] != request.old[it])
        || object::annotation(new, DERIVED_FROM) != Some(mark);
    is_changed.then(|| {
        let run = command!("kogge approve kustomization/{} -n {}", name, namespace);
        let sync = if is_set { String::new() } else { format!("; to start a sync, run: {run}") };
        format!("{key} comes from Git or from an ApplicationSet, so change it there{sync}")
    })
}

/// `spec.application` chooses a cluster and a project, so it needs the right to write an Application. The same
/// holds for a set.
fn refuse_definition(request: &AdmissionRequest, hub: &Context) -> Option<String> {
    let fixed = |object: &Value| {
        let mut spec = object["spec"].clone();
        spec.as_object_mut().map(|it| it.remove("suspend"));
        spec
    };
    let [old, new] = [&*request.old, &request.object];
    if !runs_either(old) && !runs_either(new) || fixed(old) == fixed(new) {
        return None;
    }
    let (kind, field) = if runs_set(old) || runs_set(new) {
        (APPLICATION_SET, "applicationSet")
    } else {
        (APPLICATION, "application")
    };
    if object::annotation(old, DERIVED_FROM).is_some() {
        let name = object::name(old);
        let name = set_name(name).filter(|_| runs_set(old)).unwrap_or(name);
        return Some(format!("this Kustomization runs the {} {name}, so change that", kind.name));
    }
    let create = RequestInfo {
        is_resource: true,
        verb: "create".to_owned(),
        group: kind.group.to_owned(),
        resource: kind.plural.to_owned(),
        namespace: request.namespace.clone(),
        ..RequestInfo::default()
    };
    (!hub.server.allows(&request.user, &create)).then(|| {
        format!("spec.{field}: {} may not create {}", request.user.name, kind.qualified_plural())
    })
}
