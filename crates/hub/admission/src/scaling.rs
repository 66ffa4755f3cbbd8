//! Checks FederatedHPAs and CronFederatedHPAs beyond their schemas, and the rights of their authors.

use std::collections::BTreeSet;

use kogge_api::{
    Schedule,
    scaling::{CronSpec, GROUP, HPA_KIND, ScaleTarget},
};
use kogge_apiserver::{
    AdmissionRequest, ApiServer, RequestInfo, Scrutiny,
    schema::validate,
    status::{Cause, Failure},
};
use kogge_controllers::scaling::hpa::{
    NO_EXTERNAL,
    metric::{milli, source_field},
    set_defaults,
};
use kogge_engine::HUB_USER;
use kogge_model::{
    Selector,
    object::{annotation, items, text},
    well_known::INACTIVE,
};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::{crossed, invalid};

/// `server` is `None` while the hub starts. Only the hub itself writes then.
pub(super) fn review(
    request: &mut AdmissionRequest,
    server: Option<&ApiServer>,
) -> Result<Vec<String>, Failure> {
    // An older release stored these kinds without any check.
    let is_kept = request.user.name == HUB_USER || request.object["spec"] == request.old["spec"];
    if is_kept && annotation(&request.object, INACTIVE).is_some() {
        return Ok(vec![format!("it has no effect until you remove its annotation {INACTIVE}")]);
    }
    let causes = if request.resource.kind == HPA_KIND {
        set_defaults(&mut request.object);
        // An earlier release has accepted it by fewer rules, unless it is inactive.
        let earlier =
            if request.scrutiny == Scrutiny::Restoring { &request.object } else { &request.old };
        hpa_faults(
            &request.object,
            Some(earlier).filter(|it| !it.is_null() && annotation(it, INACTIVE).is_none()),
        )
    } else {
        cron_faults(&request.object["spec"])
    };
    if !causes.is_empty() {
        return Err(invalid(request, causes));
    }
    if let Some(server) = server.filter(|_| !request.user.is_master()) {
        check_rights(request, server)?;
    }
    let metrics = items(&request.object, "/spec/metrics");
    let has_external = metrics.iter().any(|it| source_field(text(it, "/type")) == "external");
    let mut warnings = unused_targets(&request.object);
    warnings.extend(has_external.then(|| NO_EXTERNAL.to_owned()));
    Ok(warnings)
}

/// Returns a warning for each field of a cron rule that is meant for the other kind of target.
fn unused_targets(cron: &Value) -> Vec<String> {
    let (fields, target): (&[&str], _) = if cron["spec"]["scaleTargetRef"]["kind"] == HPA_KIND {
        (&["targetReplicas"], HPA_KIND)
    } else {
        (&["targetMinReplicas", "targetMaxReplicas"], "workload")
    };
    let mut warnings = Vec::new();
    for (index, rule) in items(cron, "/spec/rules").iter().enumerate() {
        for field in fields.iter().filter(|it| rule.get(it).is_some()) {
            warnings.push(format!("spec.rules[{index}].{field} has no effect on a {target}"));
        }
    }
    warnings
}

/// The hub scales with its own rights, so the author must be allowed to do the same. An unknown
/// kind counts as every kind of its group.
fn check_rights(request: &AdmissionRequest, server: &ApiServer) -> Result<(), Failure> {
    let target = ScaleTarget::deserialize(&request.object["spec"]["scaleTargetRef"]);
    let target = target.unwrap_or_default();
    let registry = server.registry();
    let found = registry.iter().find(|it| it.group == target.group() && it.kind == target.kind);
    let patch = |subresource: &str| RequestInfo {
        is_resource: true,
        verb: "patch".to_owned(),
        group: target.group().to_owned(),
        resource: found.map_or("*", |it| it.plural.as_str()).to_owned(),
        subresource: subresource.to_owned(),
        namespace: request.namespace.clone(),
        name: Some(target.name.clone()),
        ..RequestInfo::default()
    };
    let allows = |subresource: &str| server.allows(&request.user, &patch(subresource));
    if allows("") || !target.is_hpa() && allows("scale") {
        return Ok(());
    }
    let user = &request.user.name;
    let ScaleTarget { api_version, kind, name } = &target;
    Err(Failure::forbidden(format!(
        "spec.scaleTargetRef: {user} may not patch or scale {kind} {name} of {api_version:?}"
    )))
}

fn fault(field: String, value: &Value, why: &str) -> Cause {
    if value.is_null() {
        let message = format!("Required value: {why}");
        return Cause { reason: "FieldValueRequired", message, field };
    }
    Cause { reason: "FieldValueInvalid", message: format!("Invalid value: {value}: {why}"), field }
}

fn hpa_faults(hpa: &Value, earlier: Option<&Value>) -> Vec<Cause> {
    if hpa["spec"]["minReplicas"] == 0 {
        return vec![fault("spec.minReplicas".to_owned(), &0.into(), "must be at least 1")];
    }
    let of_kubernetes = |it: &Value| {
        validate::faults("autoscaling", "HorizontalPodAutoscaler", &json!({"spec": it["spec"]}))
    };
    let mut causes = of_kubernetes(hpa);
    let known = earlier.map(of_kubernetes).unwrap_or_default();
    causes.retain(|it| !known.contains(it));
    for (index, metric) in items(hpa, "/spec/metrics").iter().enumerate() {
        let source = source_field(text(metric, "/type"));
        let at = format!("spec.metrics[{index}].{source}");
        let target = &metric[source]["target"];
        let selector = &metric[source]["metric"]["selector"];
        for field in ["value", "averageValue"] {
            let Some(value) = target.get(field) else { continue };
            let path = format!("{at}.target.{field}");
            if milli(value).is_none_or(|it| it <= 0) {
                causes.push(fault(path, value, "must be a positive quantity, such as 500m"));
            } else if target.get("averageUtilization").is_some() {
                causes.push(fault(path, value, "may not be set together with averageUtilization"));
            }
        }
        if let Err(error) = Selector::from_value(selector) {
            causes.push(fault(format!("{at}.metric.selector"), selector, &error.to_string()));
        }
    }
    for direction in ["scaleUp", "scaleDown"] {
        let tolerance = hpa["spec"]["behavior"][direction].get("tolerance");
        if let Some(value) = tolerance.filter(|it| milli(it).is_none_or(i128::is_negative)) {
            let why = "must be a quantity of at least 0, such as \"0.05\" with its quotes";
            causes.push(fault(format!("spec.behavior.{direction}.tolerance"), value, why));
        }
    }
    // The later cause of a field has the advice.
    let mut fields = BTreeSet::new();
    causes.reverse();
    causes.retain(|it| fields.insert(it.field.clone()));
    causes.reverse();
    causes
}

fn cron_faults(spec: &Value) -> Vec<Cause> {
    // The schema refuses wrong types.
    let Ok(CronSpec { scale_target_ref: target, rules }) = CronSpec::deserialize(spec) else {
        return Vec::new();
    };
    let mut causes = Vec::new();
    let mut names = BTreeSet::new();
    if target.group() == GROUP && !target.is_hpa() {
        let field = "spec.scaleTargetRef.kind";
        let why = "must be FederatedHPA in this API group";
        return vec![fault(field.to_owned(), &target.kind.into(), why)];
    }
    for (index, rule) in rules.iter().enumerate() {
        let at = format!("spec.rules[{index}]");
        let given = &spec["rules"][index];
        causes.extend(crossed(given, &at, "targetMinReplicas", "targetMaxReplicas"));
        let mut refuse = |field: &str, why: &str| {
            causes.push(fault(format!("{at}.{field}"), &given[field], why));
        };
        if !names.insert(&rule.name) {
            refuse("name", "another rule has this name");
        }
        if let Err(error) = Schedule::parse(&rule.schedule) {
            refuse("schedule", &error.to_string());
        }
        if rule.zone().is_none() {
            refuse("timeZone", "must be a time zone, such as Europe/Berlin");
        }
        if target.is_hpa() && rule.target_min_replicas.or(rule.target_max_replicas).is_none() {
            refuse("targetMinReplicas", "a FederatedHPA needs this field or targetMaxReplicas");
        }
        if !target.is_hpa() && rule.target_replicas.is_none() {
            refuse("targetReplicas", "the target is a workload");
        }
    }
    causes
}
