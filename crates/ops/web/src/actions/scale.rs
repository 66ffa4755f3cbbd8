//! Changes the replicas of a workload.

use kogge_model::{command, object, well_known::RETAIN_REPLICAS};
use maud::html;
use serde_json::json;

use super::{
    placement::{autoscaler, binding, decide, effects, failure},
    plan::{Plan, Request, Write},
};
use crate::problem::{Optional as _, Result};

pub(super) async fn plan(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, object, .. } = request;
    let present = object::number(object, "/spec/replicas").unwrap_or(1).to_string();
    let wanted = Some(visit.param("replicas")).filter(|it| !it.is_empty()).unwrap_or(&present);
    let fields = html! {
        label {
            "Replicas"
            input type="number" name="replicas" min="0" value=(wanted) autofocus;
        }
    };
    let Some(replicas) = wanted.parse::<i32>().ok().filter(|it| *it >= 0) else {
        return Ok(Plan::nothing(fields, "Replicas must be a whole number from 0 to 2147483647."));
    };
    let command = command!("kubectl scale {} --replicas={}", key, replicas.to_string()).into();
    if replicas.to_string() == present {
        return Ok(Plan {
            command,
            ..Plan::nothing(fields, "Enter another number to see its effect.")
        });
    }
    let mut plan = Plan {
        fields,
        summary: format!("The replicas change from {present} to {replicas}."),
        warnings: request.git_warning("replicas").into_iter().collect(),
        writes: vec![Write::scale(key, replicas)],
        command,
        ..Plan::default()
    };
    let label = object::label(object, RETAIN_REPLICAS).filter(|it| *it == "true");
    if let Some(cause) = autoscaler(request).await?.or(label.map(|_| RETAIN_REPLICAS.into())) {
        plan.warnings
            .push(format!("The clusters may keep their own replicas, because of {cause}."));
    }
    let mut template = object.clone();
    template["spec"]["replicas"] = replicas.into();
    if let Some(decision) = decide(request, json!({"template": template})).await.optional()? {
        plan.warnings.extend(failure(&decision));
        plan.effects = effects(&binding(request).await?, &decision);
    }
    Ok(plan)
}
