//! Deletes an object whose change was refused, so that the next attempt creates it again.

use kogge_client::{DeleteOptions, Error, Fault};
use kogge_model::{object, secrets::without_values_of, well_known::APPROVE_DELETIONS};
use kogge_sync::gate::Deletion;

use super::{Applier, Mode, Refused};
use crate::{
    destination::Admitted,
    instances::{approval, labels, stages},
    kustomization::{item::Item, resolve::refused},
};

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

    /// Refuses to create an object with data again after a change of the cluster's labels, and a
    /// Namespace or a definition with content.
    pub(super) async fn check_guard(&self, item: &Item) -> Result<(), Refused> {
        let metadata = &self.kustomization.metadata;
        let is_approved =
            metadata.annotations.get(APPROVE_DELETIONS).is_some_and(|it| it == "true");
        let deletion = Deletion {
            keys: vec![item.key.clone()],
            unasked: labels::unasked(metadata, self.labels.as_ref())
                .or(stages::reason_to_keep(metadata).map(str::to_owned)),
            content: self.to.reason_to_keep(&item.key, &|_| false).await,
            excess: None,
            is_approved,
            advice: format!("to create it again, run: {}", approval(self.me)),
        };
        self.to.hold(deletion).map_or(Ok(()), |it| Err(Refused::Held(it.message)))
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
