//! Checks the rules of a HelmRelease that its schema cannot express.

use kogge_apiserver::{
    AdmissionRequest,
    status::{Cause, Failure},
};
use kogge_flux::Unsupported;
use kogge_model::object::text;

use super::{invalid, invalid_value};

/// Returns the warnings about unsupported fields.
pub(super) fn review(request: &AdmissionRequest) -> Result<Vec<String>, Failure> {
    let spec = &request.object["spec"];
    let mut causes = Vec::new();
    if spec["chart"].is_null() == spec["chartRef"].is_null() {
        let why = "exactly one of spec.chart and spec.chartRef must be set";
        causes.push(invalid_value("spec.chartRef".into(), text(spec, "/chartRef/name"), why));
    }
    let chart = &spec["chart"];
    let lacks = |field: &&str| {
        chart["spec"].is_object()
            && chart["kind"] != "OCIRepository"
            && chart["spec"][field].is_null()
    };
    causes.extend(["chart", "sourceRef"].into_iter().filter(lacks).map(|field| Cause {
        reason: "FieldValueRequired",
        message: "Required value".to_owned(),
        field: format!("spec.chart.spec.{field}"),
    }));
    if spec.get("values").is_some_and(|it| !it.is_object() && !it.is_null()) {
        // The message leaves out the values, which may be secret.
        causes.push(invalid_value("spec.values".into(), "...", "must be a map"));
    }
    for action in ["install", "upgrade"] {
        let strategy = &spec[action]["strategy"];
        if let Some(interval) = strategy["retryInterval"].as_str()
            && strategy["name"] != "RetryOnFailure"
        {
            let field = format!("spec.{action}.strategy.retryInterval");
            causes.push(invalid_value(field, interval, "needs the strategy RetryOnFailure"));
        }
    }
    if !causes.is_empty() {
        return Err(invalid(request, causes));
    }
    Ok(Unsupported::of("HelmRelease", spec).messages())
}

pub(super) fn advise_timeouts(
    request: &AdmissionRequest,
    hub: &kogge_state::context::Context,
) -> Option<String> {
    let longest = hub.tenants.longest_timeout(request.namespace.as_deref()?)?;
    let mut spec = serde_json::from_value(request.object["spec"].clone()).ok()?;
    kogge_release::shorten_timeouts(&mut spec, longest).then(|| {
        format!(
            "the hub waits at most {} minutes for the release of a tenant, whatever its timeout is",
            longest.as_secs() / 60
        )
    })
}
