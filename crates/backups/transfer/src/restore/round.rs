//! One attempt for each object: its namespace, the write, and the wait for a definition.

use std::{collections::BTreeMap, sync::Mutex};

use kogge_backup::{ObjectRef, Outcome, Prepared, Problem};
use kogge_model::{Resource, locks::lock};
use serde_json::json;
use tokio::time::Instant;

use super::{
    checkpoint::Retry,
    failure::Failure,
    namespaces::{Namespaces, Readiness},
    placement::{Bindings, Target},
    plan::{Loaded, Plan, Step},
    write::{Write, Written},
};
use crate::{
    api::{Api, DEFINITIONS, NAMESPACES, discovery::Discovery},
    error::Error,
};

pub struct Round<'a> {
    pub api: &'a Api,
    pub plan: &'a Plan,
    pub bindings: &'a Bindings,
    pub discovery: Discovery,
    /// The failure of each further object, after the hub has refused a policy.
    pub blocked: Option<Failure>,
    pub namespaces: Namespaces,
    /// Whether an earlier run or round may have written the objects.
    pub is_repeated: bool,
    /// `None` if the round tries each object.
    pub hangs: Option<Hangs>,
}

/// The resources with a write that has hung. Their further objects wait for the next round.
pub type Hangs = Mutex<BTreeMap<String, Failure>>;

pub struct Attempt {
    /// The key in Velero's resource list.
    pub kind: String,
    pub at: ObjectRef,
    pub written: Written,
    pub warnings: Vec<Problem>,
}

impl Round<'_> {
    /// Returns `None` if the Restore does not select the object.
    pub async fn attempt(&self, position: usize) -> Result<Option<Attempt>, Error> {
        let Some(Loaded { kind, at, step }) = self.plan.load(position, &self.discovery)? else {
            return Ok(None);
        };
        let (written, warnings) = match (step, &self.blocked) {
            (Step::Settled(outcome), _) => (Ok(outcome), Vec::new()),
            (_, Some(failure)) => (Err(failure.clone()), Vec::new()),
            (Step::Unserved(problem), _) => (Err(Failure::unserved(problem)), Vec::new()),
            (Step::Ready(resource, prepared), _) => match self.namespace(position, &at).await? {
                Ok(()) => self.write(&resource, &prepared).await?,
                Err(failure) => (Err(failure), Vec::new()),
            },
        };
        Ok(Some(Attempt { kind, at, written, warnings }))
    }

    async fn namespace(&self, position: usize, at: &ObjectRef) -> Result<Readiness, Error> {
        if at.resource == NAMESPACES {
            return self.namespaces.settle(self.api, &at.name).await;
        }
        if at.namespace.is_empty() {
            return Ok(Ok(()));
        }
        let template = || {
            let (_, entry) = self.plan.entry(position);
            let source = entry.namespace();
            let name = &at.namespace;
            let bare = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
            Ok(self.plan.namespace(source, &self.discovery)?.unwrap_or(bare))
        };
        self.namespaces.ensure(self.api, &at.namespace, template).await
    }

    async fn write(
        &self,
        resource: &Resource,
        prepared: &Prepared,
    ) -> Result<(Written, Vec<Problem>), Error> {
        let id = &prepared.at.resource;
        if let Some(failure) = self.hangs.as_ref().and_then(|it| lock(it).get(id).cloned()) {
            return Ok((Err(failure), Vec::new()));
        }
        let api = self.api;
        let rules = &self.plan.rules;
        let is_repeated = self.is_repeated;
        let target = Target { api, discovery: &self.discovery, rules, objects: &self.plan.objects };
        let warnings = match self.bindings.hand_over(&target, resource, prepared).await? {
            Ok(warning) => Vec::from_iter(warning),
            Err(failure) => return Ok((Err(failure), Vec::new())),
        };
        let mut write = Write { api, rules, resource, prepared, is_repeated, warnings };
        let start = Instant::now();
        let written = write.run().await?;
        if let (Some(hangs), Err(failure)) = (&self.hangs, &written)
            && failure.retry == Retry::UntilLastRound
            && start.elapsed() >= api.limits.hang_time
        {
            lock(hangs).insert(id.clone(), failure.clone());
        }
        if matches!(written, Ok(Outcome::Created | Outcome::Updated(_))) {
            write.warnings.extend(prepared.warnings.iter().cloned());
        }
        if prepared.at.resource == DEFINITIONS && written.is_ok() {
            write.await_established().await?;
        }
        Ok((written, write.warnings))
    }
}
