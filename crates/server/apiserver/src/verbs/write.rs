//! Admission and transactions, used by every write.

use std::sync::Arc;

use bytes::Bytes;
use kogge_store::{Change, Entry, Expect, Op, Revision, TxnError};
use serde_json::Value;

use crate::{
    admission::{AdmissionRequest, Operation},
    call::Call,
    encode::Stored,
    object::meta,
    request_log::Origin,
    size,
    status::Failure,
};

/// Attempts of a write without a revision when other clients change the object.
pub(super) const ATTEMPTS: usize = 8;

/// An object as it is stored now.
#[derive(Clone, Debug)]
pub(super) struct Live {
    pub entry: Entry,
    /// Parsed, with its resourceVersion.
    pub object: Arc<Value>,
}

impl Live {
    pub fn stored(&self) -> Stored {
        Stored { bytes: self.entry.value.clone(), revision: self.entry.modified }
    }
}

pub(super) fn find(call: &Call) -> Option<Live> {
    let entry = call.state.store.get(&call.key())?;
    let object = call.resource.read(&entry.value, entry.modified);
    Some(Live { entry, object: Arc::new(object) })
}

pub(super) fn live(call: &Call) -> Result<Live, Failure> {
    find(call).ok_or_else(|| call.resource.not_found(call.name()))
}

/// The reason for a failed write.
pub(super) enum WriteError {
    /// Another client changed the object. Read it again and retry.
    Conflict,
    Failure(Failure),
}

impl From<Failure> for WriteError {
    fn from(failure: Failure) -> Self {
        Self::Failure(failure)
    }
}

/// Runs the admission hooks of the embedder. They may change `object`.
pub(super) fn admit(
    call: &mut Call,
    operation: Operation,
    object: Value,
    old: &Arc<Value>,
) -> Result<Value, Failure> {
    if call.state.config.admission.is_empty() {
        return Ok(object);
    }
    let mut request = AdmissionRequest {
        operation,
        user: call.user.clone(),
        scrutiny: call.scrutiny,
        resource: call.resource.clone(),
        subresource: call.info.subresource.clone(),
        namespace: call.namespace().map(str::to_owned),
        name: call.name().to_owned(),
        dry_run: call.options.dry_run,
        object,
        old: old.clone(),
        body: call.body.clone(),
        is_partial: call.info.verb == "patch" && !call.content_type.contains("apply-patch"),
        annotations: Vec::new(),
    };
    for hook in call.state.config.admission.clone() {
        let result = hook.review(&mut request);
        call.notice(Vec::new(), std::mem::take(&mut request.annotations));
        call.notice(result?, Vec::new());
    }
    Ok(request.object)
}

/// Stores a new object. Fails if its namespace has changed meanwhile.
pub(super) async fn insert(
    call: &Call,
    object: &Value,
    namespace: Option<Entry>,
) -> Result<Stored, WriteError> {
    let name = meta(object, "name");
    let key = call.resource.key(call.namespace(), name);
    let bytes = stored_bytes(call, object);
    size::check(bytes.len(), object, None)?;
    let change = Change::Put(bytes.clone());
    let mut ops = vec![Op { key: key.as_str().into(), expect: Expect::Absent, change }];
    if let Some(entry) = namespace {
        let expect = Expect::At(entry.modified);
        ops.push(Op { key: entry.key, expect, change: Change::Nothing });
    }
    match commit(call, ops).await {
        Err(TxnError::Conflict { key: other, .. }) if *other == *key => {
            let resource = &call.resource;
            let failure = Failure::already_exists(&resource.group, &resource.plural, name);
            Err(failure.into())
        }
        done => Ok(Stored { bytes, revision: done.map_err(refusal)? }),
    }
}

/// Replaces `live` with the result of [`stored_bytes`], unless another client has changed it.
pub(super) async fn replace(call: &Call, live: &Live, bytes: Bytes) -> Result<Stored, WriteError> {
    let expect = Expect::At(live.entry.modified);
    let op = Op { key: live.entry.key.clone(), expect, change: Change::Put(bytes.clone()) };
    let written = commit(call, vec![op]).await.map_err(refusal)?;
    // Tools that show a difference compare the version too.
    let revision = if call.options.dry_run { live.entry.modified } else { written };
    Ok(Stored { bytes, revision })
}

/// Removes `live`, unless another client has changed it. Returns the revision of the deletion.
pub(super) async fn remove(call: &Call, live: &Live) -> Result<Revision, WriteError> {
    let expect = Expect::At(live.entry.modified);
    let op = Op { key: live.entry.key.clone(), expect, change: Change::Delete };
    commit(call, vec![op]).await.map_err(refusal)
}

/// The object in the storage version, as bytes.
pub(super) fn stored_bytes(call: &Call, object: &Value) -> Bytes {
    call.resource.to_stored(object)
}

async fn commit(call: &Call, mut ops: Vec<Op>) -> Result<Revision, TxnError> {
    if call.options.dry_run {
        // Compares the expected revisions without changing anything.
        for op in &mut ops {
            op.change = Change::Nothing;
        }
    }
    let log = call.state.request_log.get().filter(|_| !call.options.dry_run);
    let Some((log, id)) = log.zip(call.id.as_ref()) else { return call.state.store.txn(ops).await };
    let origin = Origin { id, user: &call.user, info: &call.info, resource: &call.resource };
    log.commit(&*call.state.store, origin, ops).await
}

fn refusal(error: TxnError) -> WriteError {
    match error {
        TxnError::Conflict { .. } => WriteError::Conflict,
        TxnError::NotLeader => Failure::retry_soon("the hub's leader is changing").into(),
        TxnError::Unknown => Failure::new(504, "Timeout", error.to_string()).into(),
        TxnError::Unavailable(why) => {
            Failure::new(503, "ServiceUnavailable", format!("the store cannot write: {why}")).into()
        }
    }
}
