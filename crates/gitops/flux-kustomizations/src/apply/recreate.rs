//! Deletes an object whose change was refused, so that the next attempt creates it again.

use kogge_client::{DeleteOptions, Error, Fault};
use kogge_flux_core::{destination::Admitted, stages};
use kogge_flux_removal as removal;
use kogge_model::{object, secrets::without_values_of};
use kogge_sync::{
    gate::{Deletion, approval},
    removal::{Content, Fate, Removal},
};
use serde_json::Value;

use super::{Applier, Mode, Refused};
use crate::{item::Item, resolve::refused};

/// The name for the dry run of an object that may be created again.
const TRIAL: &str = "kogge-dry-run";

impl Applier<'_> {
    /// Whether only the change was refused, and the object could be created again. Otherwise it is
    /// never deleted.
    pub(super) async fn may_recreate(&self, item: &Item, mode: Mode, error: &Error) -> bool {
        let is_refused = matches!(error.fault, Fault::Invalid(_));
        if !mode.force || !is_refused || self.to.get(&item.key).is_none() {
            return false;
        }
        let mut trial = item.value.clone();
        self.to.prepare(&mut trial, None, &|_| false).await;
        trial["metadata"]["name"] = TRIAL.into();
        self.to.dry_run(&item.resource, &trial, None).await.is_ok()
    }

    /// Asks for an approval before data is created again that a prune would leave, and before a Namespace
    /// or a definition with content is.
    pub(super) async fn check_guard(&self, item: &Item) -> Result<(), Refused> {
        let key = &item.key;
        let facts = removal::observe(&self.to, &self.owner, &self.request);
        // The object keeps its owner, so no other one can want it.
        let facts = Removal { others: Vec::new(), ..facts };
        let live = Vec::from_iter(self.to.value(key));
        let can_be_lost = |live: &Value| {
            let candidate = removal::candidate(self.to.is_on_hub(key), live);
            candidate.content != Content::Nothing || candidate.is_secret()
        };
        let why = match removal::fates(&self.to, &facts, &live, |_, _| {}).await.pop() {
            _ if !live.iter().any(can_be_lost) => None,
            Some(Fate::Protected) => Some("a mark protects the object".to_owned()),
            Some(Fate::Left(doubt) | Fate::NeedsApproval(doubt)) => Some(doubt.to_string()),
            Some(Fate::Kept(_)) => Some(stages::KEPT_BY_UNDO.to_owned()),
            _ => None,
        };
        let deletion = Deletion {
            unasked: why.map(|why| format!("{why}, and the next step would delete {key}")),
            content: self.to.reason_to_keep(&item.key, &|_| false).await,
            excess: None,
            is_approved: self.owner.is_approved(),
            note: None,
            commands: vec![("create it again", approval(self.me))],
        };
        self.to.hold(deletion).map_or(Ok(()), |it| Err(Refused::Held(it.message())))
    }

    pub(super) async fn delete_to_recreate(
        &self,
        admitted: &Admitted,
        item: &Item,
        why: &Error,
    ) -> Refused {
        let key = &item.key;
        let place = &item.place;
        let uid = self.to.value(key).map(|it| object::uid(&it).to_owned());
        let options = DeleteOptions { uid, ..DeleteOptions::default() };
        let deleted = admitted
            .client_for(key)
            .delete(&item.resource, &key.namespace, &key.name, &options)
            .await;
        match deleted {
            Err(error) if !error.is_not_found() => refused(place, &item.value, &error),
            _ => {
                let why = without_values_of(&item.value, why.fault.to_string());
                Refused::Recreates(format!("{place} is created again: {why}"))
            }
        }
    }
}
