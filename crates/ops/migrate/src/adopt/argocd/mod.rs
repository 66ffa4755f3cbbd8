//! Moves Argo CD's Applications to the hub while their pods keep running.
//!
//! The hub gets only the roots, and Git brings all others. The plan proves that on a hub in memory, and
//! tries each rendered object on its cluster with dry runs.
//!
//! Reading order: `installation` reads Argo CD, and `roots` chooses the objects for the hub. `plan` renders
//! them, `compare` tries one object on its cluster, which `clusters` reaches, and
//! `decide` and `definition` judge an Application.
//! `report` describes the plan. Then
//! `lockout` ends Argo CD's work, and `handover` starts that of the hub.

mod clusters;
mod compare;
mod decide;
mod definition;
mod handover;
mod installation;
mod lockout;
mod plan;
mod report;
mod roots;

use std::path::PathBuf;

use jiff::Timestamp;
use kogge_client::{
    Client,
    command_error::{Result, refuse},
};

use self::plan::Plan;

pub struct Request {
    pub hub: Client,
    /// A client of the cluster on which Argo CD runs.
    pub argocd: Client,
    /// Argo CD's namespace. It has the same name on the hub.
    pub namespace: String,
    /// The Applications to take while Argo CD keeps the others. Empty for all.
    pub only: Vec<String>,
    /// The names of clusters, each with its kubeconfig.
    pub files: Vec<(String, PathBuf)>,
    pub now: fn() -> Timestamp,
}

/// A planned takeover. To carry it out, call `lock_out` and `hand_over`. Each can be repeated.
pub struct Takeover {
    request: Request,
    /// The plan that the user accepts.
    printed: Plan,
}

impl Takeover {
    /// Changes nothing.
    pub async fn plan(request: Request) -> Result<Self> {
        let printed = Box::pin(Plan::new(&request)).await?;
        Ok(Self { request, printed })
    }

    pub fn report(&self) -> String {
        report::text(&self.printed)
    }

    pub fn has_risks(&self) -> bool {
        !self.printed.risks.is_empty()
    }

    /// Ends Argo CD's writes to the objects.
    pub async fn lock_out(&self) -> Result<()> {
        self.printed.lockout.apply(&self.request.argocd).await
    }

    /// Returns when the hub has the objects of all unchanged Applications.
    pub async fn hand_over(&self) -> Result<()> {
        // Argo CD could change the clusters until its lockout, and Git may have a new commit.
        let plan = Box::pin(Plan::new(&self.request)).await?;
        if let Some(risk) = plan.risks.difference(&self.printed.risks).next() {
            return refuse(format!("the installation has changed since the plan: {risk}"));
        }
        plan.lockout.apply(&self.request.argocd).await?;
        handover::apply(&self.request, &plan).await
    }
}
