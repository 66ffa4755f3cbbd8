//! Makes the target's namespaces ready for objects. Each is checked once in a round.

use std::{collections::BTreeMap, sync::Arc};

use kogge_backup::Problem;
use kogge_model::{Resource, locks, object::is_deleting};
use serde_json::Value;
use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};

use super::{checkpoint::Retry, failure::Failure};
use crate::{
    api::{Api, path},
    error::Error,
};

const NAMESPACE_TERMINATING: &str = "NamespaceTerminating";

pub type Readiness = Result<(), Failure>;

/// `None` until the namespace exists or has failed.
type State = Option<Readiness>;

#[derive(Default)]
pub struct Namespaces(std::sync::Mutex<BTreeMap<String, Arc<Mutex<State>>>>);

impl Namespaces {
    /// Waits while a namespace is terminating.
    pub async fn settle(&self, api: &Api, name: &str) -> Result<Readiness, Error> {
        let state = self.state(name);
        let mut state = state.lock().await;
        if state.is_none() {
            *state = observe(api, name).await?;
        }
        Ok(state.clone().unwrap_or(Ok(())))
    }

    /// Waits while a namespace is terminating, and creates it from `template` if it is absent.
    pub async fn ensure(
        &self,
        api: &Api,
        name: &str,
        template: impl FnOnce() -> Result<Value, Error>,
    ) -> Result<Readiness, Error> {
        let state = self.state(name);
        let mut state = state.lock().await;
        if let Some(known) = &*state {
            return Ok(known.clone());
        }
        let readiness = match observe(api, name).await? {
            Some(readiness) => readiness,
            None => create(api, name, &template()?).await?,
        };
        Ok(state.insert(readiness).clone())
    }

    fn state(&self, name: &str) -> Arc<Mutex<State>> {
        locks::lock(&self.0).entry(name.to_owned()).or_default().clone()
    }
}

async fn observe(api: &Api, name: &str) -> Result<State, Error> {
    let path = path(&Resource::namespaces(), "", Some(name));
    let start = Instant::now();
    let limit = api.limits.terminating_timeout;
    loop {
        match api.find(&path).await? {
            Ok(None) => return Ok(None),
            Ok(Some(live)) if is_deleting(&live) => {}
            // A user may have rights in a namespace, and none to read it.
            Ok(Some(_)) | Err(_) => return Ok(Some(Ok(()))),
        }
        if start.elapsed() >= limit {
            let message = format!("the namespace {name} is still terminating after {limit:?}");
            let problem = Problem::new(NAMESPACE_TERMINATING, message);
            return Ok(Some(Err(Failure::new(problem, Retry::Never))));
        }
        sleep(api.limits.backoff(1)).await;
    }
}

async fn create(api: &Api, name: &str, namespace: &Value) -> Result<Readiness, Error> {
    Ok(match api.post(&path(&Resource::namespaces(), "", None), namespace).await? {
        Err(refusal) if !refusal.is(409) => {
            Err(Failure::of(&refusal, &format!("could not create the namespace {name}"), namespace))
        }
        _ => Ok(()),
    })
}
