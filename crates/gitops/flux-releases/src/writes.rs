//! Passes each patch of a run of Helm through the rules that all writes share.

use futures::future::BoxFuture;
use kogge_client::{Error, Fault};
use kogge_flux_core::destination::Admitted;
use kogge_model::{ObjectKey, object};
use kogge_release::helm::Writes;
use serde_json::{Value, json};

use super::{Subject, holds::Renders, rivals};

pub(super) struct Writer {
    pub subject: Subject,
    pub admitted: Admitted,
    pub renders: Renders,
}

impl Writer {
    async fn prepared(&self, mut patch: Value, live: Option<Value>) -> Value {
        let Subject { key: me, to, .. } = &self.subject;
        to.prepare(&mut patch, live.as_ref(), &|key| self.renders.deletes(me, key)).await;
        patch
    }

    /// A commit that renames a release also gives the old one a new chart. If that upgrade is slower than
    /// the new release, it would put the old content back, and nothing would notice.
    fn has_lost(&self, live: &Value) -> bool {
        self.is_deleted() && rivals::is_taken(&self.subject, live)
    }

    fn is_deleted(&self) -> bool {
        self.subject.to.hub.cache.get(&self.subject.key).is_some_and(|stored| stored.is_deleting())
    }

    /// Makes the requests that must come before an apply. Returns the live object, unless the apply does
    /// not depend on it.
    async fn clear_obstacles(&self, manifest: &Value) -> Result<Option<Value>, Error> {
        let to = &self.subject.to;
        if !to.needs_live(manifest) && !self.is_deleted() {
            return Ok(None);
        }
        let key = ObjectKey::of(manifest);
        let resource = to.resource(object::text(manifest, "/apiVersion"), &key.kind).await?;
        let read = async {
            let live = match self.admitted.take_over(&resource, &key).await? {
                Some(taken) => taken.live,
                None => to.client.get(&resource, &key.namespace, &key.name).await?,
            };
            if self.has_lost(&live) {
                let why = "its HelmRelease is deleted, and another one has taken it over";
                let fault = Fault::Invalid(why.to_owned());
                return Err(Error { verb: "apply", target: key.to_string(), fault });
            }
            self.admitted.switch_strategy(&resource, manifest, Some(&live)).await?;
            Ok::<_, Error>(live)
        };
        match read.await {
            // Helm then gets the API server's own answer to its patch.
            Err(error) if error.is_not_found() || error.is_forbidden() => Ok(None),
            read => read.map(Some),
        }
    }
}

impl Writes for Writer {
    fn prepare_apply(&self, manifest: Value) -> BoxFuture<'_, Result<Value, Error>> {
        Box::pin(async {
            let live = self.clear_obstacles(&manifest).await?;
            Ok(self.prepared(manifest, live).await)
        })
    }

    fn prepare_patch(&self, patch: Value, live: Value) -> BoxFuture<'_, Value> {
        let patch = if patch.is_object() && self.has_lost(&live) { json!({}) } else { patch };
        Box::pin(self.prepared(patch, Some(live)))
    }
}
