//! Refuses writes to the hub, and warns users who write or read.
//!
//! `policy` checks propagation policies, and `template` the objects that they place. `agents`
//! checks requests with a bootstrap token or an agent's certificate, `secrets` the Secrets that a
//! Cluster names, and `namespace` and `tenant` the limits of a namespace. `pod` checks Pods, and
//! `overrides` override policies. `backups` checks Velero's kinds. `consent`, `enforcer` and `pod_security`
//! apply the rules of the administrator.

pub mod agents;
mod application;
mod autoscaler;
mod cluster;
pub mod consent;
mod conversion;
mod division;
mod dns;
mod enforcer;
mod flux;
mod handover;
mod health_rules;
mod hub_annotations;
mod import;
mod instance;
mod interpreter;
mod job;
mod learnt;
mod namespace;
mod node_ports;
pub mod on_call;
mod overrides;
mod pod;
mod pod_security;
pub mod policy;
mod quota;
mod read_only;
mod release;
mod rollout;
mod scaling;
mod secrets;
mod switch;
mod taint_policy;
mod template;
mod tenant;
mod verification;

use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock, Weak},
};

use kogge_api::{
    interpreter::KIND as INTERPRETER,
    kind::{ARTIFACT_GENERATOR, AUTOSCALER, CLUSTER},
};
use kogge_apiserver::{
    Admission, AdmissionRequest, ApiServer, Enforcer, Operation, RequestInfo, User,
    status::{Cause, Failure},
};
use kogge_backup_controllers::admission as backups;
use kogge_engine::{
    HUB_USER,
    cache::{Cache, GroupKind},
};
use kogge_flux::{KUSTOMIZATION_GROUP, SOURCE_GROUP, Unsupported};
use kogge_members::signing;
use kogge_model::{ObjectKey, well_known};
use kogge_owners::kinds;
use kogge_state::{
    context::{Context, Shared},
    policies::{self, Policies},
    rollouts::is_rollout,
};
use serde_json::Value;

use self::{agents::Pace, enforcer::HubEnforcer};

/// The hub, once it has started. The reference is weak, since the hub holds the API server, which
/// holds these hooks.
#[derive(Clone, Default)]
pub struct Started {
    own: Arc<OnceLock<Weak<Context>>>,
    /// For a copy, the hub that reaches the clusters.
    origin: Weak<Context>,
}

impl Started {
    pub fn copy_of(origin: &Shared) -> Self {
        Self { own: Arc::default(), origin: Arc::downgrade(origin) }
    }

    fn live(&self) -> Option<Shared> {
        self.origin.upgrade().or_else(|| self.get())
    }

    pub fn set(&self, hub: &Shared) {
        // The hub is set once, at the start.
        let _ = self.own.set(Arc::downgrade(hub));
    }

    fn get(&self) -> Option<Shared> {
        self.own.get()?.upgrade()
    }
}

pub struct HubAdmission {
    policies: Policies,
    cache: Cache,
    hub: Started,
    pace: Pace,
    arriving: tenant::Arriving,
    enforcer: HubEnforcer,
    /// Groups and kinds that only the hub writes.
    read_only: BTreeSet<(String, String)>,
}

impl HubAdmission {
    pub fn new(policies: Policies, cache: Cache, hub: Started) -> Self {
        let rows = kogge_api::rows();
        let read_only = rows
            .iter()
            .filter(|it| it.read_only)
            .map(|it| (it.group.to_owned(), it.kind.to_owned()))
            .collect();
        let enforcer = HubEnforcer::new(hub.clone());
        Self {
            policies,
            cache,
            hub,
            enforcer,
            pace: Pace::default(),
            arriving: tenant::Arriving::default(),
            read_only,
        }
    }

    /// Checks a created or updated object by the rules of its kind.
    fn review_content(
        &self,
        request: &mut AdmissionRequest,
        id: &GroupKind,
        server: Option<&ApiServer>,
    ) -> Result<Vec<String>, Failure> {
        let (group, kind) = id;
        if group == CLUSTER.group && kind == CLUSTER.name {
            return cluster::review(request);
        }
        if request.operation == Operation::Create
            && group == well_known::CERTIFICATES_GROUP
            && kind == signing::KIND
        {
            return signing::users::review(&request.object).map(Vec::from_iter);
        }
        if group == policies::GROUP && kind == "FederatedResourceQuota" {
            return quota::review(request, &self.policies);
        }
        if let Some(hub) =
            self.hub.get().filter(|_| group == INTERPRETER.group && kind == INTERPRETER.name)
        {
            return interpreter::review(request, &self.cache, (hub.now)());
        }
        if group == kogge_api::tenant::KIND.group && kind == kogge_api::tenant::KIND.name {
            return tenant::review_policy(request, &self.policies, server);
        }
        if is_propagation(id) {
            policy::set_id(&mut request.object, &request.old);
            return policy::review(request, &self.policies, &self.cache, server);
        }
        if group == policies::GROUP && kind.ends_with("OverridePolicy") {
            return overrides::review(request, &self.policies, &self.cache, server);
        }
        if group == kogge_api::scaling::GROUP && kind.ends_with("FederatedHPA") {
            return scaling::review(request, server);
        }
        if group == kogge_release::GROUP {
            let mut warnings = release::review(request)?;
            warnings.extend(self.hub.get().and_then(|it| release::advise_timeouts(request, &it)));
            return Ok(warnings);
        }
        if [SOURCE_GROUP, KUSTOMIZATION_GROUP, ARTIFACT_GENERATOR.group].contains(&group.as_str()) {
            return Ok(Unsupported::of(kind, &request.object["spec"]).messages());
        }
        if group == kogge_api::flux::NOTIFICATION_GROUP {
            return Ok(kogge_notify::unsupported(kind, &request.object["spec"]));
        }
        if group == AUTOSCALER.group && kind == AUTOSCALER.name {
            return autoscaler::review(request);
        }
        self.review_template(request, id, server)
    }

    /// Completes and checks an object that policies may place.
    fn review_template(
        &self,
        request: &mut AdmissionRequest,
        id: &GroupKind,
        server: Option<&ApiServer>,
    ) -> Result<Vec<String>, Failure> {
        let (group, kind) = id;
        match (group.as_str(), kind.as_str()) {
            ("batch", "Job") => job::set_selector(&mut request.object, &request.old),
            ("", "Service") => node_ports::assign(request, &self.cache),
            _ => {}
        }
        let causes = [
            pod::faults(request, &self.cache),
            import::faults(request),
            dns::faults(request, &self.cache),
            template::ignored_field_faults(request),
        ]
        .concat();
        if !causes.is_empty() {
            return Err(invalid(request, causes));
        }
        let mut warnings = template::advise(request, &self.policies, &self.cache);
        warnings.extend(backups::advise(request).filter(|_| !warnings.is_empty()));
        warnings.extend(dns::advise(request, server));
        warnings.extend(pod::advise(request));
        warnings.extend(import::advise(request));
        warnings.extend(
            self.hub.get().iter().flat_map(|it| division::advise(request, it, &self.policies)),
        );
        warnings.extend(overrides::advise(request, &self.policies));
        warnings.extend(conversion::review(request, &self.cache, server)?);
        Ok(warnings)
    }

    /// The rules of kogge itself.
    fn review_own(&self, request: &mut AdmissionRequest) -> Result<Vec<String>, Failure> {
        let resource = &request.resource;
        let id = (resource.group.clone(), resource.kind.clone());
        if self.read_only.contains(&id) && request.user.name != HUB_USER {
            return handover::review(request, self.hub.get().as_deref());
        }
        let hub = self.hub.get();
        let server = hub.as_ref().map(|it| &it.server);
        let (group, kind) = &id;
        if is_rollout(group, kind) {
            return rollout::review(request, &self.policies, &self.cache, server);
        }
        hub.as_ref().map_or(Ok(()), |it| namespace::review(request, it))?;
        if !request.subresource.is_empty() {
            return conversion::review(request, &self.cache, server);
        }
        if let Some(hub) = self.hub.get() {
            agents::review(request, &self.pace, (hub.now)())?;
            secrets::review(request, &hub)?;
            instance::review(request, &hub)?;
            application::review(request, &hub)?;
            switch::review(request, &hub)?;
            instance::record_author(request, &hub);
            cluster::refuse_return(request, &hub)?;
            read_only::review(request, &hub)?;
            template::await_stored_deletion(request, &hub)?;
        }
        if let Some(server) = server.filter(|_| is_propagation(&id)) {
            flux::check_parent_rights(request, server)?;
        }
        health_rules::review(request)?;
        learnt::review(request, &self.cache)?;
        if backups::applies_to(request) {
            return backups::review(request);
        }
        if request.operation == Operation::Delete {
            template::may_be_deleted(request, &self.cache)?;
            cluster::announce_removal(request, hub.as_deref())?;
        }
        if group == policies::GROUP && kind == "ClusterTaintPolicy" {
            return taint_policy::review(request);
        }
        if let Some(warning) = about_kind(request.operation, &id) {
            return Ok(vec![warning]);
        }
        if request.operation == Operation::Delete {
            return Ok(Vec::new());
        }
        flux::review_definition(request, &self.cache)?;
        if kinds::is_left_to_clusters(&self.cache, &ObjectKey::new(group, kind, "", "")) {
            let mut warnings = template::advise(request, &self.policies, &self.cache);
            warnings.extend(flux::advise_source(request));
            return Ok(warnings);
        }
        self.review_content(request, &id, server)
    }
}

impl Admission for HubAdmission {
    fn begin_deletion(&self, object: &mut Value) {
        flux::drop_approval(object);
    }

    fn review(&self, request: &mut AdmissionRequest) -> Result<Vec<String>, Failure> {
        let mut warnings = Vec::new();
        if let Some(hub) = self.hub.get() {
            on_call::review(request, &hub.server)?;
            warnings = consent::review(request, &hub.server)?;
            warnings.extend(pod_security::review(request, &hub.server)?);
        }
        warnings.extend(self.review_own(request)?);
        if let Some(hub) = self.hub.get() {
            hub_annotations::review(request, &hub)?;
            warnings.extend(tenant::review(request, &hub, &self.policies, &self.arriving)?);
        }
        Ok(warnings)
    }

    fn lesser_verb(&self, request: &RequestInfo) -> Option<&'static str> {
        on_call::lesser_verb(request)
    }

    fn enforcer(&self) -> Option<&dyn Enforcer> {
        Some(&self.enforcer)
    }

    fn authorize(&self, user: &User, request: &RequestInfo) -> Result<(), Failure> {
        kogge_members::reserved_users::check_name(user).map_err(Failure::forbidden)?;
        pod::authorize(request)?;
        self.hub.get().map_or(Ok(()), |hub| agents::authorize(&hub, user, request))
    }

    fn warning(&self, request: &RequestInfo) -> Option<String> {
        let creates = request.verb == "create" && request.subresource.is_empty();
        let warning = match (request.group.as_str(), request.resource.as_str(), creates) {
            ("", "nodes", true) => {
                "no cluster gets this Node, since the hub only stores it; use a cluster's context \
                 (kogge kubeconfig)"
            }
            // The review of a new object has a warning of its own.
            ("", "endpoints", false) => {
                "the fleet does not show the Endpoints of clusters; run: kubectl get \
                 endpointslices, or: kogge get endpoints"
            }
            _ => return None,
        };
        Some(warning.to_owned())
    }
}

fn is_propagation((group, kind): &GroupKind) -> bool {
    group == policies::GROUP && kind.ends_with("PropagationPolicy")
}

/// The warning for every such write to a kind.
fn about_kind(operation: Operation, id: &GroupKind) -> Option<String> {
    let warning = "objects that only this policy selects keep running where they are, and receive \
                   changes there; to remove them, delete the objects themselves";
    (operation == Operation::Delete && is_propagation(id)).then(|| warning.to_owned())
}

fn invalid_value(field: String, value: &str, why: &str) -> Cause {
    Cause {
        reason: "FieldValueInvalid",
        message: format!("Invalid value: {value:?}: {why}"),
        field,
    }
}

fn invalid(request: &AdmissionRequest, causes: Vec<Cause>) -> Failure {
    // A new object has its name only in its metadata.
    let name = kogge_model::object::name(&request.object);
    Failure::invalid(&request.resource.group, &request.resource.kind, name, causes)
}

fn crossed(holder: &Value, path: &str, low: &str, high: &str) -> Option<Cause> {
    let least = holder[low].as_u64()?;
    let most = holder[high].as_u64()?;
    (most < least).then(|| Cause {
        reason: "FieldValueInvalid",
        message: format!(
            "Invalid value: {least}: may not be more than {path}.{high}, which is {most}"
        ),
        field: format!("{path}.{low}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check_kind(operation: Operation, kind: &str, want: &str) {
        let warning = about_kind(operation, &(policies::GROUP.into(), kind.into()));
        assert!(warning.as_ref().map_or(want.is_empty(), |it| it.contains(want)), "{warning:?}");
        assert_eq!(about_kind(operation, &("apps".into(), "Deployment".into())), None);
    }

    #[test]
    fn deleted_policies_cause_warnings() {
        for kind in ["PropagationPolicy", "ClusterPropagationPolicy"] {
            check_kind(Operation::Update, kind, "");
            check_kind(Operation::Delete, kind, "keep running where they are");
        }
    }
}
