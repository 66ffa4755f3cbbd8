//! A location in a bucket of S3, Google Cloud Storage or Azure Blob.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use kogge_identity::cause;
use object_store::{
    Error::{AlreadyExists, InvalidPath, NotFound},
    ObjectStore, ObjectStoreExt as _, PutMode, PutMultipartOptions, PutOptions, TagSet,
    list::{PaginatedListOptions, PaginatedListStore},
    multipart::{MultipartStore, PartId},
    path::Path,
};

use super::{Chunks, Connection, Listing, Store, Upload};
use crate::{
    error::{Error, Result},
    layout::UPLOAD_NOTE,
};

pub(crate) trait Client: ObjectStore + MultipartStore + PaginatedListStore {}

impl<T: ObjectStore + MultipartStore + PaginatedListStore> Client for T {}

pub(crate) enum Server {
    S3(Box<Connection>),
    Other(Box<dyn Client>),
}

impl Server {
    async fn client(&self) -> Result<&dyn Client> {
        match self {
            Self::S3(connection) => Ok(connection.client().await?),
            Self::Other(client) => Ok(client.as_ref()),
        }
    }

    fn learns_from(&self, refusal: &str) -> bool {
        matches!(self, Self::S3(connection) if connection.learns_from(refusal))
    }
}

#[derive(Clone)]
pub(crate) struct Remote {
    pub server: Arc<Server>,
    /// The URL of the bucket, for messages.
    pub url: String,
    pub prefix: Path,
    pub tags: TagSet,
}

impl Remote {
    pub fn new(client: impl Client, url: String, prefix: Path) -> Self {
        Self {
            server: Arc::new(Server::Other(Box::new(client))),
            url,
            prefix,
            tags: TagSet::default(),
        }
    }

    fn path(&self, key: &str) -> Result<Path> {
        let path = Path::parse(format!("{}/{key}", self.prefix).trim_matches('/'));
        path.map_err(|it| Error::invalid("a key of the bucket", it))
    }

    fn failed(&self, verb: &str, path: &Path, error: &object_store::Error) -> Error {
        Error::unavailable(format!("{verb} {}/{path}", self.url), cause(error))
    }

    /// Returns the server's answer.
    async fn write(
        &self,
        path: &Path,
        bytes: Bytes,
        mode: PutMode,
    ) -> Result<object_store::Result<()>> {
        let put = async || {
            let options =
                PutOptions { mode: mode.clone(), tags: self.tags.clone(), ..PutOptions::default() };
            let client = self.server.client().await?;
            Ok(client.put_opts(path, bytes.clone().into(), options).await.map(drop))
        };
        match put().await? {
            Err(error) if self.server.learns_from(&cause(&error)) => put().await,
            answer => Ok(answer),
        }
    }

    async fn abort_upload(&self, folder: &str) -> Result<()> {
        let Some(note) = self.get(&format!("{folder}/{UPLOAD_NOTE}")).await? else { return Ok(()) };
        let note: Vec<Bytes> = note.take(8).try_collect().await?;
        let note = String::from_utf8_lossy(&note.concat()).into_owned();
        let Some((file, id)) = note.split_once('\n') else { return Ok(()) };
        let Ok(path) = self.path(&format!("{folder}/{file}")) else { return Ok(()) };
        match self.server.client().await?.abort_multipart(&path, &id.to_owned()).await {
            Ok(()) | Err(NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed("abort the upload of", &path, &error)),
        }
    }
}

#[async_trait]
impl Store for Remote {
    async fn list(&self, folder: &str) -> Result<Listing> {
        let path = self.path(folder)?;
        let prefix = (!path.as_ref().is_empty()).then(|| format!("{path}/"));
        let name = |it: &Path| it.filename().filter(|_| *it != path).map(str::to_owned);
        let mut listing = Listing::default();
        let mut page_token = None;
        loop {
            let delimiter = Some("/".into());
            let options = PaginatedListOptions { delimiter, page_token, ..Default::default() };
            let page = self.server.client().await?.list_paginated(prefix.as_deref(), options).await;
            let page = page.map_err(|error| match error {
                // The server has answered, with a key such as `a//b`.
                InvalidPath { .. } => {
                    Error::damaged(format!("the folder {}/{path}", self.url), cause(&error))
                }
                _ => self.failed("list", &path, &error),
            })?;
            let files = page.result.objects.iter().map(|it| (&it.location, Some(it.size)));
            let folders = page.result.common_prefixes.iter().map(|it| (it, None));
            for (child, size) in files.chain(folders) {
                name(child).map_or(Ok(()), |name| listing.add(name, size))?;
            }
            page_token = page.page_token.filter(|it| !it.is_empty());
            if page_token.is_none() {
                return Ok(listing);
            }
        }
    }

    async fn get(&self, key: &str) -> Result<Option<Chunks>> {
        let remote = self.clone();
        let path = self.path(key)?;
        match self.server.client().await?.get(&path).await {
            // This stream resumes an interrupted download.
            Ok(it) => Ok(Some(
                it.into_stream().map_err(move |it| remote.failed("read", &path, &it)).boxed(),
            )),
            Err(error @ NotFound { .. }) if !lacks_bucket(&error) => Ok(None),
            Err(error) => Err(self.failed("read", &path, &error)),
        }
    }

    async fn put(&self, key: &str, bytes: Bytes) -> Result<()> {
        let path = self.path(key)?;
        let written = self.write(&path, bytes, PutMode::Overwrite).await?;
        written.map_err(|it| self.failed("write", &path, &it))
    }

    async fn put_if_absent(&self, key: &str, bytes: Bytes) -> Result<()> {
        let path = self.path(key)?;
        match self.write(&path, bytes.clone(), PutMode::Create).await? {
            Ok(()) | Err(AlreadyExists { .. }) => Ok(()),
            // Some servers have no conditional writes.
            Err(error)
                if ["501 Not Implemented", "400 Bad Request"]
                    .iter()
                    .any(|it| cause(&error).contains(it)) =>
            {
                if self.get(key).await?.is_none() {
                    self.put(key, bytes).await?;
                }
                Ok(())
            }
            Err(error) => Err(self.failed("write", &path, &error)),
        }
    }

    async fn upload(&self, key: &str) -> Result<Box<dyn Upload>> {
        let path = self.path(key)?;
        let options = PutMultipartOptions::from(self.tags.clone());
        let created = self.server.client().await?.create_multipart_opts(&path, options).await;
        let id = created.map_err(|it| self.failed("write", &path, &it))?;
        let (folder, file) = key.rsplit_once('/').unwrap_or(("", key));
        let note = format!("{folder}/{UPLOAD_NOTE}");
        if let Err(error) = self.put(&note, format!("{file}\n{id}").into()).await {
            // The first error is the one to report.
            drop(self.server.client().await?.abort_multipart(&path, &id).await);
            return Err(error);
        }
        Ok(Box::new(Multipart { remote: self.clone(), path, note, id, parts: Vec::new() }))
    }

    async fn remove(&self, key: &str) -> Result<()> {
        let path = self.path(key)?;
        match self.server.client().await?.delete(&path).await {
            Ok(()) | Err(NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed("remove", &path, &error)),
        }
    }

    async fn remove_files(&self, folder: &str, files: Vec<String>) -> Result<()> {
        if files.iter().any(|it| it == UPLOAD_NOTE) {
            self.abort_upload(folder).await?;
        }
        for file in files {
            self.remove(&format!("{folder}/{file}")).await?;
        }
        Ok(())
    }
}

struct Multipart {
    remote: Remote,
    path: Path,
    note: String,
    id: String,
    parts: Vec<PartId>,
}

#[async_trait]
impl Upload for Multipart {
    async fn append(&mut self, part: Bytes) -> Result<()> {
        let Self { remote, path, id, parts, .. } = self;
        let sent = remote.server.client().await?.put_part(path, id, parts.len(), part.into()).await;
        parts.push(sent.map_err(|it| remote.failed("write", path, &it))?);
        Ok(())
    }

    async fn complete(self: Box<Self>) -> Result<()> {
        let Self { remote, path, note, id, parts } = *self;
        let completed = remote.server.client().await?.complete_multipart(&path, &id, parts).await;
        completed.map_err(|it| remote.failed("join the parts of", &path, &it))?;
        // Credentials may lack the right to delete. The note does no harm in a complete backup.
        drop(remote.remove(&note).await);
        Ok(())
    }
}

fn lacks_bucket(error: &object_store::Error) -> bool {
    ["NoSuchBucket", "ContainerNotFound"].iter().any(|it| cause(error).contains(it))
}
