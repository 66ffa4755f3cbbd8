//! Gives each new PVC the finalizer that keeps it while a pod names it, as Kubernetes' admission does.

use kogge_apiserver::{Admission, AdmissionRequest, Operation, status::Failure};
use kogge_model::object;

pub(crate) const FINALIZER: &str = "kubernetes.io/pvc-protection";

pub(crate) struct ClaimProtection;

impl Admission for ClaimProtection {
    fn review(&self, request: &mut AdmissionRequest) -> Result<Vec<String>, Failure> {
        let resource = &request.resource;
        let is_claim = resource.group.is_empty() && resource.plural == "persistentvolumeclaims";
        if is_claim && request.operation == Operation::Create {
            let mut all = object::items(&request.object, "/metadata/finalizers").to_vec();
            if !all.contains(&FINALIZER.into()) {
                all.push(FINALIZER.into());
            }
            request.object["metadata"]["finalizers"] = all.into();
        }
        Ok(Vec::new())
    }
}
