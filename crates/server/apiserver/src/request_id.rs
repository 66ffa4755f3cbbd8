//! The id of a request, in Kubernetes' header `Audit-ID`.
//!
//! The response, the log and the audit log have the same id.

use std::{cell::Cell, sync::Arc};

use http::{HeaderValue, Request, Response};
use uuid::{Builder, Uuid};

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

/// Returns an id in the form of a random UUID. It is unique, but no secret: after a random start,
/// the ids of a thread need no system call.
pub fn generate() -> Arc<str> {
    // The odd number nearest to 2^128 divided by the golden ratio.
    const STEP: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;
    thread_local!(static LAST: Cell<u128> = Cell::new(Uuid::new_v4().as_u128()));
    LAST.set(LAST.get().wrapping_add(STEP));
    let id = Builder::from_random_bytes(LAST.get().to_be_bytes()).into_uuid();
    (&*id.hyphenated().encode_lower(&mut Uuid::encode_buffer())).into()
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
