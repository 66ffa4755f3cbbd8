//! Writes one object to the target.

use kogge_backup::{Action, Outcome, Prepared, Problem, RestoreRules};
use kogge_model::{
    Resource,
    object::{condition, is_deleting, items, text},
};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{checkpoint::Retry, failure::Failure};
use crate::{
    api::{Api, Refusal, path},
    error::Error,
};

const NOT_ESTABLISHED: &str = "NotEstablished";
const TERMINATING: &str = "Terminating";

const MANAGER: &str = "kogge-restore";

/// Created and updated objects both get the label of the restore. This manager distinguishes them.
const UPDATE_MANAGER: &str = "kogge-restore-update";

const MANAGED_FIELDS: &str = "/metadata/managedFields";

pub type Written = Result<Outcome, Failure>;

pub struct Write<'a> {
    pub api: &'a Api,
    pub rules: &'a RestoreRules,
    pub resource: &'a Resource,
    pub prepared: &'a Prepared,
    /// Whether an earlier run or round of this restore may have written the object. Otherwise its
    /// label comes from an older Restore of the same name.
    pub is_repeated: bool,
    pub warnings: Vec<Problem>,
}

impl Write<'_> {
    /// Tries to create the object first, since most objects of a restore do not exist.
    pub async fn run(&mut self) -> Result<Written, Error> {
        let Prepared { at, object, .. } = self.prepared;
        let url = format!("{}?fieldManager={MANAGER}", path(self.resource, &at.namespace, None));
        let created = self.api.post(&url, object);
        let Err(refusal) = created.await? else { return self.complete().await.map(Ok) };
        self.is_repeated |= refusal.was_repeated;
        // Admission and validation come before the check for an existing object.
        match self.api.find(&self.path()).await? {
            Ok(Some(live)) => self.existing(&live).await,
            Err(unread) if refusal.is(409) => {
                Ok(Err(self.failure(&unread, "could not read the existing object")))
            }
            Ok(None) | Err(_) => Ok(Err(self.failure(&refusal, "could not create it"))),
        }
    }

    /// Waits until the target serves the resource of a CustomResourceDefinition.
    pub async fn await_established(&mut self) -> Result<(), Error> {
        let start = Instant::now();
        let limit = self.api.limits.definition_timeout;
        let message = loop {
            let Ok(live) = self.api.json(&self.path()).await? else { return Ok(()) };
            let with = |kind, status| condition(&live, kind).filter(|it| it["status"] == status);
            if with("Established", "True").is_some() {
                return Ok(());
            }
            if let Some(conflict) = with("NamesAccepted", "False") {
                break format!("its names were not accepted: {}", text(conflict, "/message"));
            }
            if start.elapsed() >= limit {
                break format!("it is not established after {limit:?}");
            }
            sleep(self.api.limits.pause).await;
        };
        self.warnings.push(Problem::new(NOT_ESTABLISHED, message));
        Ok(())
    }

    async fn existing(&mut self, live: &Value) -> Result<Written, Error> {
        if is_deleting(live) {
            let problem = Problem::new(TERMINATING, "the existing object is being deleted");
            return Ok(Err(Failure::new(problem, Retry::UntilLastRound)));
        }
        match earlier_write(self.rules, self.prepared, live).filter(|_| self.is_repeated) {
            Some(Outcome::Created) => return self.complete().await.map(Ok),
            Some(updated) => return Ok(Ok(updated)),
            None => {}
        }
        let (mut patch, differences) = match self.rules.decide(self.prepared, Some(live)) {
            Action::Update { patch, differences } => (patch, differences),
            action => return Ok(Ok(action.into())),
        };
        // The decision holds only for this version. An agent may take the object over meanwhile.
        patch["metadata"]["resourceVersion"] = live["metadata"]["resourceVersion"].clone();
        let path = format!("{}?fieldManager={UPDATE_MANAGER}", self.path());
        let Err(refusal) = self.api.patch(&path, &patch).await? else {
            return Ok(Ok(Outcome::Updated(differences)));
        };
        let failure = self.failure(&refusal, "could not update it");
        if failure.retry != Retry::Never || failure.is_denied {
            return Ok(Err(failure));
        }
        // An immutable field differs, for example. Velero makes this a warning too.
        self.warnings.push(failure.problem);
        Ok(Ok(Outcome::Differs(differences)))
    }

    /// Writes the parts that a server ignores when it creates an object.
    async fn complete(&mut self) -> Result<Outcome, Error> {
        let object = &self.prepared.object;
        let status = &self.prepared.status;
        if let Some(status) = status {
            let patch = json!({"status": status});
            let mut answer = self.api.patch(&format!("{}/status", self.path()), &patch).await?;
            if answer.as_ref().is_err_and(|it| it.is(404)) {
                // The kind has no status subresource.
                answer = self.api.patch(&self.path(), &patch).await?;
            }
            self.warn(answer.err(), "could not restore its status");
        }
        // The creator owns all fields, so a later server-side apply would conflict with it.
        let managers = items(object, MANAGED_FIELDS);
        if !managers.is_empty() {
            let patch = json!({"metadata": {"managedFields": managers}});
            let answer = self.api.patch(&self.path(), &patch).await?;
            self.warn(answer.err(), "could not restore its managedFields");
        }
        Ok(Outcome::Created)
    }

    fn warn(&mut self, refusal: Option<Refusal>, action: &str) {
        let problem = refusal.map(|it| self.failure(&it, action).problem);
        self.warnings.extend(problem);
    }

    fn failure(&self, refusal: &Refusal, action: &str) -> Failure {
        Failure::of(refusal, action, &self.prepared.object)
    }

    fn path(&self) -> String {
        path(self.resource, &self.prepared.at.namespace, Some(&self.prepared.at.name))
    }
}

/// Returns the outcome if this restore has written the live object. The differences that an update
/// has removed are unknown by then.
pub fn earlier_write(rules: &RestoreRules, prepared: &Prepared, live: &Value) -> Option<Outcome> {
    let restored = items(&prepared.object, MANAGED_FIELDS);
    let is_update = |it: &Value| it["manager"] == UPDATE_MANAGER && !restored.contains(it);
    // A server records the manager of a new object, but none for a change of one without managers.
    let managers = items(live, MANAGED_FIELDS);
    let was_updated = managers.is_empty() || managers.iter().any(is_update);
    let outcome = if was_updated { Outcome::Updated(Vec::new()) } else { Outcome::Created };
    rules.made(live).then_some(outcome)
}
