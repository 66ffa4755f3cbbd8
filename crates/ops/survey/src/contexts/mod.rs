//! Contexts of a kubeconfig as a fleet without a hub.
//!
//! Reading order: `select` (the contexts that patterns name), `context` (the sign-in to one), this
//! file (hubs and duplicates among them), `progress`, and `names` (short names for the console).

mod context;
mod names;
mod progress;
mod select;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use kogge_checks::Unread;
use kogge_model::{command, shell::Command};

use self::context::Identity;
pub use self::{
    context::{Context, Reached},
    progress::Progress,
    select::{NoSuchContext, Selection},
};

/// Cheap to clone. A server with two contexts is read through the earlier one.
#[derive(Clone)]
pub struct Contexts {
    all: Arc<[Arc<Context>]>,
    progress: Progress,
    /// See [`Selection::is_trial`].
    pub(crate) is_trial: bool,
}

/// The reason why a context may be no cluster of its own.
enum Doubt<'a> {
    Hub,
    SameAs(&'a Context),
    /// One server can be a proxy for many clusters.
    SameServerAs(&'a Context),
    /// A clone has the uid of its original, and one cluster can have two addresses.
    SameUidAs(&'a Context),
}

impl Contexts {
    fn new(all: Vec<Context>) -> Self {
        Self {
            all: all.into_iter().map(Arc::new).collect(),
            progress: Progress::default(),
            is_trial: false,
        }
    }

    pub fn all(&self) -> &[Arc<Context>] {
        &self.all
    }

    /// Returns the context that has this name in reports.
    pub fn named(&self, name: &str) -> Option<&Context> {
        self.all.iter().map(Arc::as_ref).find(|it| it.name == name)
    }

    /// Returns the contexts that are neither hubs nor duplicates, as far as they have answered.
    pub fn clusters(&self) -> impl Iterator<Item = &Context> {
        self.all.iter().map(Arc::as_ref).filter(|it| !self.is_left_out(it))
    }

    pub fn is_left_out(&self, context: &Context) -> bool {
        matches!(self.doubt(context), Some(Doubt::Hub | Doubt::SameAs(_)))
    }

    /// Returns a sentence for each context that is left out, or that may count twice.
    pub fn notes(&self) -> Vec<String> {
        let note = |context: &Arc<Context>| {
            let name = &context.own.name;
            Some(match self.doubt(context)? {
                Doubt::Hub => format!(
                    "Context {name} is a hub, and is left out. To read its fleet, use {} without \
                     --contexts.",
                    command!("--context {}", name)
                ),
                Doubt::SameAs(first) => {
                    format!(
                        "Context {name} is left out: it is the cluster of {0}. To read that cluster as {name}, do not select {0}.",
                        first.own.name
                    )
                }
                Doubt::SameServerAs(first) => format!(
                    "The contexts {} and {name} have the same server, so one cluster may count twice.",
                    first.own.name
                ),
                Doubt::SameUidAs(first) => format!(
                    "The contexts {} and {name} have different servers, but the same uid of \
                     kube-system. Unless one is a clone, their cluster counts twice.",
                    first.own.name
                ),
            })
        };
        self.all.iter().filter_map(note).collect()
    }

    /// Returns kogge's flags for the clusters whose names pass a filter.
    pub fn flags(&self, is_wanted: impl Fn(&str) -> bool) -> Command {
        let own = self.clusters().filter(|it| is_wanted(&it.name)).map(|it| &it.own);
        kogge_checks::OwnContext::selection(&own.collect::<Vec<_>>())
    }

    pub fn progress(&self) -> &Progress {
        &self.progress
    }

    /// Signs in to all contexts at once. Returns the outcome for each of the [`Self::clusters`].
    pub async fn reach(&self, timeout: Duration) -> BTreeMap<String, Result<Reached, Unread>> {
        let pass = self.progress.begin("Signing in", self.all.len());
        let each = self.all.iter().map(|it| pass.count(&it.name, it.reach(timeout)));
        let reached = join_all(each.collect::<Vec<_>>()).await;
        let kept = self.all.iter().zip(reached).filter(|(it, _)| !self.is_left_out(it));
        kept.map(|(context, reached)| (context.name.clone(), reached)).collect()
    }

    fn doubt(&self, context: &Context) -> Option<Doubt<'_>> {
        let identity = context.identity();
        if identity == Some(Identity::Hub) {
            return Some(Doubt::Hub);
        }
        let earlier = self.all.iter().map(Arc::as_ref).take_while(|it| it.name != context.name);
        let mut possible = None;
        for other in earlier {
            match (&identity, other.identity()) {
                _ if other.has_entries_of(context) => return Some(Doubt::SameAs(other)),
                (Some(Identity::Cluster(Some(own))), Some(Identity::Cluster(Some(uid))))
                    if *own == uid =>
                {
                    if other.has_server_of(context) {
                        return Some(Doubt::SameAs(other));
                    }
                    possible = Some(Doubt::SameUidAs(other));
                }
                (Some(Identity::Cluster(Some(_))), Some(Identity::Cluster(Some(_)))) => {}
                (Some(_), Some(_)) if other.has_server_of(context) => {
                    possible = Some(Doubt::SameServerAs(other));
                }
                _ => {}
            }
        }
        possible
    }
}
