//! Renders the Applications and ApplicationSets of a sandbox, and those that they bring.

use std::{collections::BTreeMap, io};

use kogge_api::argo::{APPLICATION, APPLICATION_SET};
use kogge_flux::{
    Git,
    preview::trial::{self, Step, Trial},
};
use kogge_model::{ObjectKey, object};
use kogge_stages::fleet::flux_context;
use serde_json::Value;

use super::Sandbox;

/// Limits the depth of apps of apps.
const ROUNDS: usize = 12;

impl Sandbox {
    /// Fetches and renders with the network and the programs of this machine. An inner error is the reason why
    /// the hub cannot run an object.
    pub async fn render_applications(
        &mut self,
    ) -> io::Result<BTreeMap<ObjectKey, Result<Trial, String>>> {
        let directory = tempfile::tempdir()?;
        let flux = flux_context(&self.state);
        let git = Git::new(directory.path());
        let mut done = BTreeMap::new();
        for _ in 0..ROUNDS {
            let all = [APPLICATION, APPLICATION_SET].map(|it| flux.cache.all(it.group, it.name));
            let keys = all.into_iter().flatten().map(|(key, _)| key);
            let new: Vec<_> = keys.filter(|key| !done.contains_key(key)).collect();
            if new.is_empty() {
                return Ok(done);
            }
            for step in Step::ALL {
                self.run(Box::pin(step.run(&flux, &git))).await.map_err(io::Error::other)?;
            }
            for key in new {
                let result = self.run(Box::pin(trial::render(&flux, &git, &key))).await;
                for child in result.iter().flat_map(|it| &it.children) {
                    if let Err(why) = self.add_child(child).await {
                        done.insert(ObjectKey::of(child), Err(why));
                    }
                }
                done.insert(key, result);
            }
        }
        Err(io::Error::other(format!("the Applications are nested more than {ROUNDS} levels deep")))
    }

    async fn add_child(&mut self, child: &Value) -> Result<(), String> {
        let is_set = object::text(child, "/kind") == APPLICATION_SET.name;
        let resource = if is_set { APPLICATION_SET } else { APPLICATION }.resource();
        let client = self.client();
        match self.run(client.create(&resource, child)).await {
            Err(error) if !error.is_conflict() => Err(error.chain()),
            _ => Ok(()),
        }
    }
}
