//! The subresource `files` of Backups and Restores: `GET .../backups/NAME/files?name=FILE`.
//!
//! It streams a file as the location stores it, so an encrypted one stays encrypted. The name is in
//! the query, since RBAC would take a longer path for another subresource.

use std::{io, sync::Arc};

use bytes::Bytes;
use futures::{TryStreamExt as _, future::BoxFuture};
use http::{HeaderValue, Request, Response, header};
use kogge_api::velero::{FILES, GROUP, RESTORE};
use kogge_apiserver::{Body, Delegate, RequestInfo, User, status::Failure};
use kogge_backup::Backup;
use kogge_bucket::{Error, File, Files as _};
use kogge_model::{object, well_known::SYSTEM_NAMESPACE};

use super::{Backups, objects};

pub struct FilesRoute {
    pub backups: Arc<Backups>,
    /// The delegate for all other requests.
    pub next: Arc<dyn Delegate>,
}

fn is_for_files(info: &RequestInfo) -> bool {
    info.group == GROUP
        && info.subresource == FILES
        && matches!(info.resource.as_str(), "backups" | "restores")
        && info.namespace.as_deref() == Some(SYSTEM_NAMESPACE)
}

impl Delegate for FilesRoute {
    fn handles(&self, user: &User, info: &RequestInfo) -> bool {
        is_for_files(info) || self.next.handles(user, info)
    }

    fn answer(
        &self,
        user: Arc<User>,
        info: RequestInfo,
        request: Request<Bytes>,
    ) -> BoxFuture<'_, Result<Response<Body>, Failure>> {
        if !is_for_files(&info) {
            return self.next.answer(user, info, request);
        }
        Box::pin(async move {
            if info.verb != "get" {
                return Err(Failure::method_not_allowed());
            }
            let mut pairs = request.uri().query().unwrap_or_default().split('&');
            let file = pairs.find_map(|it| it.strip_prefix("name="));
            let file = file.ok_or_else(|| Failure::bad_request("the query needs name=FILE"))?;
            self.stream(&info, file).await
        })
    }
}

impl FilesRoute {
    async fn stream(&self, info: &RequestInfo, file: &str) -> Result<Response<Body>, Failure> {
        let name = info.name.as_deref().unwrap_or("");
        let is_backup = info.resource == "backups";
        let backup = if is_backup {
            objects::backup(&self.backups.hub.cache, name)
        } else {
            self.restored_backup(name)
        };
        let backup = backup.ok_or_else(|| Failure::not_found(GROUP, &info.resource, name))?;
        let is_plain =
            |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || ".-".contains(it);
        if !file.chars().all(is_plain) {
            return Err(Failure::bad_request("name: only a-z, 0-9, . and - are allowed"));
        }
        if file.contains(&File::Identity.of_backup("")) {
            return Err(Failure::forbidden("the hub does not serve the file with its identity"));
        }
        let missing = || Failure::new(404, "NotFound", format!("{name} has no file {file:?}"));
        // The location may have the files of another backup with the name of a failed one.
        if !backup.status.phase.is_restorable() {
            return Err(missing());
        }
        let location = self.backups.open(&backup.spec.storage_location).await;
        let mut location = location.map_err(|it| unavailable(it.message))?;
        if backup.is_of_volumes() {
            location = location.of_cluster(backup.source().name()).map_err(failure)?;
        }
        let folder = if is_backup {
            location.backup_files(backup.stored_name())
        } else {
            location.restore_files(name)
        };
        let chunks = folder.map_err(failure)?.open(file).await.map_err(failure)?;
        let chunks = chunks.ok_or_else(missing)?.map_err(io::Error::other);
        let mut response = Response::new(Body::try_stream(chunks));
        let binary = HeaderValue::from_static("application/octet-stream");
        response.headers_mut().insert(header::CONTENT_TYPE, binary);
        Ok(response)
    }

    fn restored_backup(&self, restore: &str) -> Option<Backup> {
        let cache = &self.backups.hub.cache;
        let restore = cache.value(&objects::key(RESTORE, restore))?;
        objects::backup(cache, object::text(&restore, "/spec/backupName"))
    }
}

fn failure(error: Error) -> Failure {
    match error {
        Error::Invalid { field, reason } => Failure::bad_request(format!("{field}: {reason}")),
        other => unavailable(other.to_string()),
    }
}

fn unavailable(message: String) -> Failure {
    Failure::new(503, "ServiceUnavailable", message)
}
