//! The id of a request, in Kubernetes' header `Audit-ID`.
//!
//! The response, the log and the audit log have the same id.

use std::sync::Arc;

use http::{HeaderValue, Request, Response};

pub const HEADER: &str = "audit-id";

/// Longer ids from clients are replaced, as in Kubernetes.
const MAX_BYTES: usize = 64;

/// An extension of each request.
#[derive(Clone, Debug)]
pub(crate) struct RequestId {
    pub text: Arc<str>,
    /// The client has chosen it.
    pub is_given: bool,
}

/// Returns a random id.
pub fn generate() -> Arc<str> {
    uuid::Uuid::new_v4().to_string().into()
}

impl RequestId {
    /// Keeps a valid id from the client, and generates one otherwise. Afterwards the request's
    /// header has exactly this id, so a forwarded request carries it.
    pub fn assign<B>(request: &mut Request<B>) -> Self {
        if let Some(id) = request.extensions().get::<Self>() {
            return id.clone();
        }
        let given = request.headers().get(HEADER).and_then(|it| it.to_str().ok());
        let id = match given.filter(|it| is_valid(it)) {
            Some(text) => Self { text: text.into(), is_given: true },
            None => Self { text: generate(), is_given: false },
        };
        request.headers_mut().insert(HEADER, id.header());
        request.extensions_mut().insert(id.clone());
        id
    }

    pub fn add_to<B>(&self, mut response: Response<B>) -> Response<B> {
        response.headers_mut().insert(HEADER, self.header());
        response
    }

    fn header(&self) -> HeaderValue {
        HeaderValue::from_str(&self.text).expect("ids are visible ASCII")
    }
}

/// A valid id is one word that no log has to escape, so `grep` finds it as it is.
fn is_valid(id: &str) -> bool {
    (1..=MAX_BYTES).contains(&id.len())
        && id.bytes().all(|it| it.is_ascii_graphic() && !matches!(it, b'"' | b'\\'))
}
