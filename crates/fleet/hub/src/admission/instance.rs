//! Keeps users from making or changing instances of Flux's kinds.
//!
//! The marks of an instance choose its cluster, and the namespace whose Secrets it reads. Its spec
//! comes from its parent or from Git. An administrator may change one that has neither.

use kogge_api::flux::{INSTANCE_HOME, INSTANCE_OF, Instance};
use kogge_apiserver::{AdmissionRequest, Operation, status::Failure};
use kogge_engine::HUB_USER;
use kogge_model::{object, well_known::CLUSTER_LABEL};
use serde_json::Value;

use super::handover::has_every_right;
use crate::context::Context;

pub(super) fn review(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    let (old, new) = (&request.old, &request.object);
    let is_marked = |it: &Value| object::annotation(it, INSTANCE_HOME).is_some();
    if !kogge_flux::kinds::is_served(&request.resource.group, &request.resource.kind)
        || !(is_marked(old) || is_marked(new))
        || request.user.name == HUB_USER
    {
        return Ok(());
    }
    let refusal = match request.operation {
        Operation::Delete => None,
        // An administrator may restore a backup.
        Operation::Create if has_every_right(&request.user, hub) => None,
        Operation::Update if marks(old) == marks(new) => {
            let is_free = || !Instance::has_writer(old) && has_every_right(&request.user, hub);
            Instance::of(old)
                .filter(|_| fixed_spec(old) != fixed_spec(new) && !is_free())
                .map(fixed)
        }
        _ => Some(format!(
            "only the hub sets {INSTANCE_HOME}, {INSTANCE_OF} and {CLUSTER_LABEL} of an instance; \
             to get instances, select a Kustomization or a HelmRelease in a policy"
        )),
    };
    refusal.map_or(Ok(()), |it| Err(Failure::forbidden(it)))
}

fn marks(object: &Value) -> [Option<&str>; 3] {
    let annotation = |name| object::annotation(object, name);
    [annotation(INSTANCE_HOME), annotation(INSTANCE_OF), object::label(object, CLUSTER_LABEL)]
}

fn fixed_spec(object: &Value) -> Value {
    let mut spec = object["spec"].clone();
    spec.as_object_mut().map(|it| it.remove("suspend"));
    spec
}

fn fixed(instance: Instance<'_>) -> String {
    format!(
        "this is the instance of {0} for cluster {1}, so only its spec.suspend can be changed; \
         change {0} itself, or write an override policy for {1}",
        instance.name, instance.cluster
    )
}
