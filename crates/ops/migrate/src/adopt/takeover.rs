//! The steps of a takeover, in their order. Each step can be repeated.

use std::path::PathBuf;

use jiff::Timestamp;
use kogge_client::{
    Client,
    command_error::{Result, refuse},
};

use super::{
    copy,
    flux::{self, start::Start},
    handover,
    karmada::{self, clusters::Access},
    plan::Plan,
    report,
    requests::all,
};

/// The tool that manages the clusters now.
#[expect(clippy::large_enum_variant, reason = "a command has one")]
pub enum Source {
    /// With a client of Karmada's API server.
    Karmada(Client),
    /// With `has_instances`, equal clusters get instances too.
    Flux { has_instances: bool },
}

pub struct Request {
    pub hub: Client,
    pub source: Source,
    /// The names of clusters, each with its kubeconfig.
    pub files: Vec<(String, PathBuf)>,
    pub now: fn() -> Timestamp,
}

/// A planned takeover. To carry it out, call `join`, `lock_out`, `hand_over` and `finish`.
pub struct Takeover {
    request: Request,
    /// The plan that the user accepts.
    printed: Plan,
    /// Karmada's rights on each cluster.
    access: Vec<Access>,
}

/// The state after the hub has received the objects.
pub struct HandedOver {
    plan: Plan,
    start: Option<Start>,
}

impl Request {
    async fn plan(&self) -> Result<(Plan, Vec<Access>, Option<Start>)> {
        if let Source::Karmada(karmada) = &self.source {
            let (plan, access) = Box::pin(karmada::plan::new(karmada, self)).await?;
            return Ok((plan, access, None));
        }
        let (plan, start) = Box::pin(flux::plan::new(self)).await?;
        Ok((plan, Vec::new(), Some(start)))
    }
}

impl Takeover {
    /// Changes nothing.
    pub async fn plan(request: Request) -> Result<Self> {
        copy::check_hub(&request.hub).await?;
        let (printed, access, _) = request.plan().await?;
        Ok(Self { request, printed, access })
    }

    pub fn report(&self) -> String {
        report::text(&self.printed)
    }

    pub fn has_risks(&self) -> bool {
        !self.printed.risks.is_empty()
    }

    /// Returns when all clusters are ready in the fleet.
    pub async fn join(&self, options: kogge_join::Options) -> Result<()> {
        for cluster in &self.printed.clusters {
            cluster.join(&self.request.hub, options).await?;
        }
        Ok(())
    }

    /// Ends the tool's writes to the clusters. Returns false if Karmada keeps its rights on one.
    pub async fn lock_out(&self) -> Result<bool> {
        match self.request.source {
            Source::Karmada(_) => all(self.access.iter().map(Access::lock_karmada_out)).await?,
            Source::Flux { .. } => all(self.printed.clusters.iter().map(flux::stop::apply)).await?,
        };
        Ok(self.access.iter().all(|it| it.missing_role.is_none()))
    }

    /// Makes kogge the owner of the objects on the clusters, and copies their templates to the hub.
    pub async fn hand_over(&self) -> Result<HandedOver> {
        let printed = &self.printed;
        let hub = &self.request.hub;
        // The tool could change the clusters until its lockout.
        let (plan, _, start) = self.request.plan().await?;
        if let Some(risk) = plan.risks.difference(&printed.risks).next() {
            return refuse(format!("the installation has changed since the plan: {risk}"));
        }
        if let Some(name) = plan.steps.keys().find(|it| !printed.steps.contains_key(*it)) {
            return refuse(format!(
                "the installation has changed since the plan: cluster {name} is new"
            ));
        }
        // The agents find no conflict if the objects are theirs before the hub has the templates.
        for cluster in &plan.clusters {
            handover::apply(plan.tool, &cluster.client, &plan.steps[&cluster.name]).await?;
        }
        copy::write_all(hub, &plan.items).await?;
        Ok(HandedOver { plan, start })
    }

    /// Waits for the agents. Then starts Flux's Kustomizations and HelmReleases on the hub.
    pub async fn finish(&self, HandedOver { plan, start }: HandedOver) -> Result<()> {
        for cluster in &plan.clusters {
            handover::wait_for_agent(cluster, &plan.steps[&cluster.name]).await?;
        }
        let Some(start) = start else { return Ok(()) };
        start.apply(&self.request.hub).await
    }
}
