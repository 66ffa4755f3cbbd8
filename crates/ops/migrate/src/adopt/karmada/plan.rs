//! Plans the takeover of Karmada's installation.

use std::path::PathBuf;

use kogge_client::{
    Client,
    command_error::{Context as _, Result, require},
};
use kogge_model::object;
use serde_json::Value;

use super::{clusters::Access, imports, installation::Installation, marks::KARMADA};
use crate::adopt::{
    Request,
    cluster::{Cluster, spec},
    plan::Plan,
    requests::all,
};

pub async fn new(karmada: &Client, request: &Request) -> Result<(Plan, Vec<Access>)> {
    let Installation { clusters, items, sent, notes } = Installation::read(karmada).await?;
    let reached = reach_all(karmada, &request.hub, &clusters, &request.files).await?;
    let (clusters, access): (_, Vec<_>) = reached.into_iter().unzip();
    let mut plan = Plan::new(&KARMADA, clusters, items);
    plan.notes = notes;
    check_clusters(&mut plan, &access)?;
    let sandbox = plan.start_sandbox(request).await?;
    plan.observe(&sandbox, &sent).await?;
    for (name, sent) in sent.iter().filter(|(name, _)| plan.steps.contains_key(*name)) {
        plan.risks.extend(imports::risks(name, sent, &plan.items));
    }
    Ok((plan, access))
}

fn check_clusters(plan: &mut Plan, access: &[Access]) -> Result<()> {
    for (Cluster { object, .. }, Access { name, missing_role, .. }) in
        plan.clusters.iter().zip(access)
    {
        if let Some(role) = missing_role {
            plan.risks.insert(format!(
                "{name} has no ClusterRole {role}, so Karmada keeps its rights there; \
                     make its role read-only yourself"
            ));
        }
        if spec(object)?.taints.iter().any(|it| it.effect == "NoExecute") {
            plan.risks.insert(format!(
                "{name} has a NoExecute taint; kogge moves workloads that do not tolerate it"
            ));
        }
    }
    Ok(())
}

async fn reach_all(
    karmada: &Client,
    hub: &Client,
    clusters: &[Value],
    files: &[(String, PathBuf)],
) -> Result<Vec<(Cluster, Access)>> {
    for (name, _) in files {
        let exists = clusters.iter().any(|it| object::name(it) == name);
        require(exists, format!("--cluster-kubeconfig: Karmada has no cluster {name:?}"))?;
    }
    all(clusters.iter().map(|cluster| async move {
        let name = object::name(cluster);
        let file =
            files.iter().find(|(cluster, _)| *cluster == name).map(|(_, path)| path.as_path());
        Access::reach(karmada, hub, cluster, file).await.with_context(|| match file {
            Some(file) => format!("could not use {} for cluster {name}", file.display()),
            None => {
                format!("could not use cluster {name} without --cluster-kubeconfig {name}=FILE")
            }
        })
    }))
    .await
}
