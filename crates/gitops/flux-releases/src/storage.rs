//! Reads the Secrets in which Helm stores the revisions of a release.

use kogge_api::reason;
use kogge_client::Error;
use kogge_model::Resource;
use kogge_release::{Obstacle, Storage, Target};
use serde_json::Value;

use super::{ReleaseController, Stop, Subject, state_error};

impl ReleaseController {
    pub(super) async fn secrets(&self, subject: &Subject) -> Result<Vec<Value>, Error> {
        let target = Target::present(&subject.it);
        subject.to.client.list(&Resource::secrets(), &target.storage, &target.selector()).await
    }

    pub(super) async fn storage(&self, subject: &Subject) -> Result<Storage, Stop> {
        self.check_access(subject)?;
        let secrets = match self.secrets(subject).await {
            Err(error) if subject.to.is_remote() => {
                let why = if error.is_forbidden() {
                    reason::ACCESS_DENIED
                } else {
                    reason::CLUSTER_NOT_REACHABLE
                };
                let names_account = subject.object["spec"]["serviceAccountName"].is_string();
                let advice = if error.is_forbidden() && !names_account {
                    "; set spec.serviceAccountName to an account that may deploy there"
                } else {
                    ""
                };
                let message = format!(
                    "could not read Helm's Secrets on {}: {}{advice}",
                    subject.to.place, error.fault
                );
                return Err(Obstacle::new(why, message).into());
            }
            found => found?,
        };
        Ok(Storage::of(&secrets).map_err(|it| state_error(&it.to_string()))?)
    }
}
