//! OpenAPI v3: an index, and a document for each group and version. `v2` makes one document of them.
//!
//! `schemas` writes types, `paths` operations, and `document` combines them. A document is created
//! on its first request and kept while its kinds stay the same. Its hash depends only on the kinds,
//! so the index needs no documents. Built-in types have no descriptions; custom kinds keep theirs.

mod document;
mod paths;
mod schemas;
#[cfg(test)]
mod tests;
mod v2;

use std::{collections::BTreeMap, sync::Mutex};

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Response, header};
use kogge_model::locks;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{
    body::Body,
    response::{self, typed},
    status::Failure,
};

/// The only format of version 2 that clients request.
const V2: &str = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf";
/// The name of that format in responses, since media types cannot contain `@`.
const V2_ANSWER: &str = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";
/// The attributes of a kind that its document needs.
#[expect(clippy::struct_field_names, reason = "a kind's kind is what Kubernetes calls it")]
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kind<'a> {
    pub group: &'a str,
    pub version: &'a str,
    pub kind: &'a str,
    pub plural: &'a str,
    pub namespaced: bool,
    /// Whether the kind only supports POST.
    pub create_only: bool,
    /// Whether `deletecollection` is missing.
    pub no_collection: bool,
    pub status: bool,
    pub scale: bool,
    /// The OpenAPI schema of a custom kind. `None` for a built-in one.
    pub schema: Option<&'a Value>,
}

impl Kind<'_> {
    /// `api/v1` or `apis/apps/v1`.
    fn document_path(&self) -> String {
        match self.group {
            "" => format!("api/{}", self.version),
            group => format!("apis/{group}/{}", self.version),
        }
    }

    fn api_version(&self) -> String {
        kogge_model::object::api_version(self.group, self.version)
    }
}

/// The created documents by path, each with the hash of its kinds.
#[derive(Debug, Default)]
pub(crate) struct OpenApi(Mutex<BTreeMap<String, (String, Bytes)>>);

impl OpenApi {
    /// Answers requests below `/openapi`. `path` is the rest of the path.
    pub fn serve(
        &self,
        kinds: &[Kind],
        path: &[&str],
        headers: &HeaderMap,
    ) -> Result<Response<Body>, Failure> {
        if path == ["v2"] && accepts(headers, V2) {
            let encode = || v2::protobuf(&v2::document(kinds));
            return Ok(self.cached(V2, V2_ANSWER, kinds, headers, &encode));
        }
        if !accepts_json(headers) {
            let message = "only the following media types are accepted: application/json";
            return Err(Failure::new(406, "NotAcceptable", message));
        }
        match path {
            ["v2"] => Ok(self.cached("v2", "application/json", kinds, headers, &|| {
                v2::document(kinds).to_string().into()
            })),
            ["v3"] => Ok(response::json(200, &index(kinds), false)),
            ["v3", document_path @ ..] => self.document(kinds, &document_path.join("/"), headers),
            _ => Err(Failure::no_such_resource()),
        }
    }

    fn document(
        &self,
        kinds: &[Kind],
        document_path: &str,
        headers: &HeaderMap,
    ) -> Result<Response<Body>, Failure> {
        let kinds: Vec<Kind> =
            kinds.iter().copied().filter(|it| it.document_path() == document_path).collect();
        if kinds.is_empty() {
            return Err(Failure::no_such_resource());
        }
        Ok(self.cached(document_path, "application/json", &kinds, headers, &|| {
            document::document(&kinds).to_string().into()
        }))
    }

    fn cached(
        &self,
        name: &str,
        media: &'static str,
        kinds: &[Kind],
        headers: &HeaderMap,
        create: &dyn Fn() -> Vec<u8>,
    ) -> Response<Body> {
        let hash = hash(kinds);
        let tag = format!("\"{hash}\"");
        let known = headers.get(header::IF_NONE_MATCH).and_then(|it| it.to_str().ok());
        let mut response = if known == Some(&tag) {
            typed(304, media, Body::empty())
        } else {
            typed(200, media, Body::whole(self.bytes(name, hash, create)))
        };
        if let Ok(tag) = HeaderValue::from_str(&tag) {
            response.headers_mut().insert(header::ETAG, tag);
        }
        response.headers_mut().insert(header::VARY, HeaderValue::from_static("Accept"));
        response
    }

    fn bytes(&self, document_path: &str, hash: String, create: &dyn Fn() -> Vec<u8>) -> Bytes {
        let lock = || locks::lock(&self.0);
        if let Some((known, bytes)) = lock().get(document_path)
            && *known == hash
        {
            return bytes.clone();
        }
        // Created without the lock. Two concurrent requests may create it twice.
        let bytes = Bytes::from(create());
        lock().insert(document_path.to_owned(), (hash, bytes.clone()));
        bytes
    }
}

fn accepts(headers: &HeaderMap, media: &str) -> bool {
    let accept = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok()).unwrap_or_default();
    accept.split(',').any(|it| it.split(';').next().is_some_and(|name| name.trim() == media))
}

fn accepts_json(headers: &HeaderMap) -> bool {
    let Some(accept) = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok()) else {
        return true;
    };
    let media = |it: &str| it.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    accept.trim().is_empty()
        || accept
            .split(',')
            .map(media)
            .any(|it| matches!(it.as_str(), "application/json" | "application/*" | "*/*"))
}

fn index(kinds: &[Kind]) -> Value {
    let mut documents: BTreeMap<String, Vec<Kind>> = BTreeMap::new();
    for kind in kinds {
        documents.entry(kind.document_path()).or_default().push(*kind);
    }
    let paths: serde_json::Map<String, Value> = documents
        .into_iter()
        .map(|(document_path, kinds)| {
            let url = format!("/openapi/v3/{document_path}?hash={}", hash(&kinds));
            (document_path, json!({ "serverRelativeURL": url }))
        })
        .collect();
    json!({ "paths": paths })
}

/// The hash of everything that a document depends on.
fn hash(kinds: &[Kind]) -> String {
    let mut digest = Sha256::new();
    for kind in kinds {
        digest.update(format!(
            "{}\0{}\0{}\0{}\0{}{}{}{}\0",
            kind.group,
            kind.version,
            kind.kind,
            kind.plural,
            u8::from(kind.namespaced),
            u8::from(kind.create_only) + 2 * u8::from(kind.no_collection),
            u8::from(kind.status),
            u8::from(kind.scale),
        ));
        match kind.schema {
            Some(schema) => digest.update(schema.to_string()),
            // Built-in types only change with a new release.
            None => digest.update(env!("CARGO_PKG_VERSION")),
        }
    }
    let mut hash = String::with_capacity(64);
    for byte in digest.finalize() {
        hash.push_str(&format!("{byte:02X}"));
    }
    hash
}
