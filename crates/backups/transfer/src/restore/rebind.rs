//! Gives a PVC its old volume again. The volume of a PVC is immutable, so this replaces the PVC.
//!
//! No data is deleted: the newer volume is retained first. The old one is reserved for the PVC's name,
//! so it does not matter whether this code, a StatefulSet or the agent creates the next PVC.

use std::time::Duration;

use kogge_backup::{
    CLAIMS, ObjectRef, Prepared, Problem, VOLUMES,
    volumes::{comes_back, fits, mounts},
};
use kogge_model::{
    Resource,
    object::{is_deleting, name, text},
    text::count,
};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::{
    api::{Api, Refusal, pages::Pages, path},
    error::Error,
};

const NOT_REBOUND: &str = "NotRebound";
const REBOUND: &str = "Rebound";

const OWNERS_TIME: Duration = Duration::from_secs(15);

pub enum Fault {
    /// It concerns one PVC, and the restore goes on.
    Problem(Problem),
    Transfer(Error),
}

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        Self::Transfer(error)
    }
}

impl From<Refusal> for Fault {
    fn from(refusal: Refusal) -> Self {
        Self::Problem(refusal.problem("could not make sure that it has its old volume"))
    }
}

fn claims() -> Resource {
    Resource::new("", "v1", "PersistentVolumeClaim", CLAIMS, true)
}

pub fn claim_path(at: &ObjectRef) -> String {
    path(&claims(), &at.namespace, Some(&at.name))
}

pub fn volume_path(name: &str) -> String {
    path(&Resource::new("", "v1", "PersistentVolume", VOLUMES, false), "", Some(name))
}

pub struct Rebind<'a> {
    pub api: &'a Api,
    pub prepared: &'a Prepared,
    /// The PVC on the cluster.
    pub claim: &'a Value,
    /// Its volume from the backup, on the cluster.
    pub old: &'a Value,
}

impl Rebind<'_> {
    pub async fn preview(&self) -> Result<Problem, Fault> {
        let pods = count(self.pods_to_restart().await?.len(), "pod");
        Ok(Problem::new(
            REBOUND,
            format!("it would get its old volume {}, and {pods} would restart", name(self.old)),
        ))
    }

    /// Returns the warning that names both volumes.
    pub async fn run(&self) -> Result<Problem, Fault> {
        let Self { api, claim, old, .. } = *self;
        let at = &self.prepared.at;
        let pods = self.pods_to_restart().await?;
        let mut message = format!("it has its old volume {} again", name(old));
        let holder = json!({"namespace": at.namespace, "name": at.name, "uid": null, "resourceVersion": null});
        api.patch(&volume_path(name(old)), &json!({"spec": {"claimRef": holder}})).await??;
        if let Some(newer) = self.newer_volume() {
            let retain = json!({"spec": {"persistentVolumeReclaimPolicy": "Retain"}});
            api.patch(&volume_path(newer), &retain).await??;
            api.delete(&claim_path(at), claim).await??;
            for pod in &pods {
                api.delete(&path(&Resource::pods(), &at.namespace, Some(name(pod))), pod).await??;
            }
            message += &format!(
                "; anything written meanwhile is on volume {newer}, which stays until you delete it"
            );
        }
        self.await_claim().await?;
        Ok(Problem::new(REBOUND, message))
    }

    fn newer_volume(&self) -> Option<&str> {
        Some(text(self.claim, "/spec/volumeName"))
            .filter(|it| !it.is_empty() && *it != name(self.old))
    }

    /// Fails before anything is deleted that would not work again.
    async fn pods_to_restart(&self) -> Result<Vec<Value>, Fault> {
        if !fits(self.old, self.claim) {
            return Err(self.fault("the PVC now asks for more space, or for another class"));
        }
        let resource = Resource::pods();
        let mut pages = Pages::new(self.api, &resource, &self.prepared.at.namespace, "");
        let mut pods = Vec::new();
        while self.newer_volume().is_some()
            && let Some(page) = pages.next().await?
        {
            let listed = page?.items.into_iter().filter_map(|it| serde_json::from_slice(&it).ok());
            pods.extend(listed.filter(|it| mounts(it, name(self.claim))));
        }
        match pods.iter().find(|it| !comes_back(it)) {
            Some(pod) => Err(self.fault(&format!(
                "pod {} uses the PVC and has no controller; delete that pod first",
                name(pod)
            ))),
            None => Ok(pods),
        }
    }

    /// Leaves the next PVC to its owner, which would report a conflict with a restored one. The owner may
    /// be suspended or repair nothing, so that wait is short.
    async fn await_claim(&self) -> Result<(), Fault> {
        let at = &self.prepared.at;
        let mut next = self.prepared.object.clone();
        next["metadata"]["labels"] = self.claim["metadata"]["labels"].clone();
        next["spec"]["volumeName"] = name(self.old).into();
        let mut gone = None;
        let start = Instant::now();
        while start.elapsed() < self.api.limits.terminating_timeout {
            match self.api.find(&claim_path(at)).await?? {
                Some(live) if is_deleting(&live) || live["status"]["phase"] != "Bound" => {}
                Some(live) if live["spec"]["volumeName"] == name(self.old) => return Ok(()),
                Some(_) => return Err(self.fault("the cluster has bound another volume")),
                None if comes_back(self.claim)
                    && gone.get_or_insert_with(Instant::now).elapsed() < OWNERS_TIME => {}
                None => match self.api.post(&path(&claims(), &at.namespace, None), &next).await? {
                    Err(refusal) if !refusal.is(409) => return Err(refusal.into()),
                    _ => {}
                },
            }
            sleep(self.api.limits.pause).await;
        }
        Err(self.fault("the PVC was not bound in time; see its Events, and restore again"))
    }

    fn fault(&self, why: &str) -> Fault {
        Fault::Problem(Problem::new(
            NOT_REBOUND,
            format!("its data is still on volume {}, which is not bound: {why}", name(self.old)),
        ))
    }
}
