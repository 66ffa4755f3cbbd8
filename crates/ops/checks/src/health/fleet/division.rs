//! Settings that the division of replicas breaks.

use kogge_api::{
    kind::{BINDING, CLUSTER_ROLLOUT, ROLLOUT},
    policy::Placement,
    work::BindingSpec,
};
use kogge_model::{labels_of, object};
use kogge_placement::{
    Template,
    hazards::{Hazard, is_one_at_a_time, of_budget, of_update},
    stages::RolloutSpec,
};
use serde::Deserialize as _;

use crate::{
    Cluster, Finding, Fix, Object, Rule, Severity, Target,
    health::status::BASE,
    kinds::{DEPLOYMENT, DISRUPTION_BUDGET, STATEFUL_SET},
};

pub const DIVISION_BREAKS: Rule = Rule {
    id: "division-breaks-setting",
    title: "A setting counts on each cluster of a divided workload",
    severity: Severity::Warning,
    targets: &[Target::Hub],
    needs: &[BINDING],
    uses: &[DEPLOYMENT, STATEFUL_SET, DISRUPTION_BUDGET, ROLLOUT, CLUSTER_ROLLOUT],
    check: |_, hub| hub.typed().bindings.values().flat_map(|it| findings(hub, &it.spec)).collect(),
    ..BASE
};

fn findings(hub: &Cluster, binding: &BindingSpec) -> Vec<Finding> {
    let resource = &binding.resource;
    let kind = [DEPLOYMENT, STATEFUL_SET].into_iter().find(|it| it.matches(&resource.key()));
    let kind = kind.filter(|_| binding.placement.as_ref().is_some_and(Placement::is_divided));
    let Some(workload) = kind.and_then(|it| hub.get(it, &resource.namespace, &resource.name))
    else {
        return Vec::new();
    };
    let shares: Vec<u32> = binding.clusters.iter().filter_map(|it| it.replicas).collect();
    let finding = |about: &Object, Hazard { effect, advice }| {
        Finding::about(about.key(), format!("The replicas are divided: {effect}."))
            .advice(format!("To avoid that, {advice}."))
            .fix(Fix::Advice)
    };
    let update = of_update(workload, &shares).filter(|_| !is_staged(hub, workload));
    let budgets = hub.within(DISRUPTION_BUDGET, &resource.namespace).iter();
    let of_budgets = budgets.filter_map(|it| Some(finding(it, of_budget(it, workload, &shares)?)));
    update.map(|it| finding(workload, it)).into_iter().chain(of_budgets).collect()
}

fn is_staged(hub: &Cluster, workload: &Object) -> bool {
    let template = Template {
        api_version: object::text(workload, "/apiVersion"),
        kind: workload.kind(),
        namespace: workload.namespace(),
        name: workload.name(),
        labels: &labels_of(&workload["metadata"]["labels"]),
        ..Template::default()
    };
    let rollouts = hub.within(ROLLOUT, workload.namespace()).iter().chain(hub.all(CLUSTER_ROLLOUT));
    let mut specs = rollouts.filter_map(|it| RolloutSpec::deserialize(&it["spec"]).ok());
    specs.any(|it| it.selects(&template) && is_one_at_a_time(&it))
}
