//! Decides which replica answers a request. The leader answers all, and a follower only reads of
//! stored objects. Both wait at the store's barrier first, so each answer has all earlier writes.

use std::{sync::Arc, time::Duration};

use http::{Method, Request, Response, header};
use hyper::body::Incoming;
use kogge_store::replica::{Peer, Replica, Role};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout_at},
};

use super::{
    Context,
    forwarder::{Caller, Leader, Sent},
};
use crate::{
    body::Body,
    follow, nonresource,
    options::{asks_watch, pairs},
    receive,
    request::RequestInfo,
    response,
    status::Failure,
    user::User,
};

/// The time that a request waits for a leader, and for the barrier.
const PATIENCE: Duration = Duration::from_secs(5);
/// The pause before a leader that refused a connection is tried again.
const RETRY: Duration = Duration::from_millis(100);

/// The store of a server that is one of several replicas, and the embedder's rules for requests.
#[derive(Clone)]
pub struct Replication {
    pub store: Arc<Replica>,
    /// Whether a GET needs nothing but the store.
    pub reads_store: Arc<dyn Fn(&RequestInfo) -> bool + Send + Sync>,
    /// Whether roles alone decide on the requests of a user.
    pub is_plain_user: fn(&User) -> bool,
    /// Whether the leader takes the requests to a path even while it has lost its journal.
    pub skips_barrier: fn(&str) -> bool,
}

/// The caller of a request that a follower keeps.
#[derive(Clone)]
pub(super) struct Authenticated(pub Arc<User>);

pub(super) enum Placed {
    /// This process answers, with this context.
    Here(Arc<Context>, Request<Incoming>),
    Answered(Response<Body>),
}

/// Replaces `caller` if another replica has forwarded the request.
pub(super) async fn place(
    replication: &Replication,
    mut contexts: watch::Receiver<Arc<Context>>,
    caller: &mut Caller,
    mut request: Request<Incoming>,
) -> Placed {
    let context = contexts.borrow_and_update().clone();
    let deadline = Instant::now() + PATIENCE;
    let forwarded_in = match context.forwarder.take_caller(request.headers_mut()) {
        Ok(found) => found.map(|(sealed, term)| {
            *caller = sealed;
            term
        }),
        Err(failure) => return refuse(request, &failure).await,
    };
    let path = request.uri().path();
    if nonresource::is_probe(path) && !has_option(&request, "leader", "true") {
        if path.starts_with("/readyz") && !replication.store.is_ready() {
            return refuse(request, &Failure::new(503, "ServiceUnavailable", NOT_READY)).await;
        }
        return Placed::Here(context, request);
    }
    if context.is_follower {
        if let Some(info) = stored_read(replication, &request).filter(|_| forwarded_in.is_none()) {
            if let Err(failure) =
                barrier(replication, needs_barrier(replication, &request), deadline).await
            {
                return refuse(request, &failure).await;
            }
            follow::catch_up_all(&context.server.state);
            // The leader has more ways to authenticate, so it also gives all refusals.
            let user =
                context.authenticators.authenticate(request.headers(), caller.peer.as_ref()).await;
            if let Ok(user) = user
                && (replication.is_plain_user)(&user)
                && context.server.allows(&user, &info)
            {
                request.extensions_mut().insert(Authenticated(user));
                return Placed::Here(context, request);
            }
        }
        let hop = Hop { store: &replication.store, caller, forwarded_in, deadline };
        match hop.find_leader(&mut contexts, request).await {
            Placed::Here(_, returned) => request = returned,
            answered @ Placed::Answered(_) => return answered,
        }
    }
    let context = contexts.borrow().clone();
    match barrier(replication, needs_barrier(replication, &request), deadline).await {
        Ok(()) => Placed::Here(context, request),
        Err(failure) => refuse(request, &failure).await,
    }
}

const NOT_READY: &str = "this replica of the hub is stopping, or has lost etcd";
const NO_LEADER: &str = "check etcd and the other replicas";

/// The way of a request from a follower to the leader.
struct Hop<'a> {
    store: &'a Replica,
    caller: &'a Caller,
    /// The term in which another replica has forwarded the request.
    forwarded_in: Option<u64>,
    deadline: Instant,
}

impl Hop<'_> {
    /// Forwards the request, or keeps it until this replica leads.
    async fn find_leader(
        &self,
        contexts: &mut watch::Receiver<Arc<Context>>,
        mut request: Request<Incoming>,
    ) -> Placed {
        loop {
            let context = contexts.borrow_and_update().clone();
            let mut leadership = self.store.leadership();
            if !context.is_follower {
                return Placed::Here(context, request);
            }
            let seen = leadership.borrow_and_update().clone();
            let mut why = NO_LEADER.to_owned();
            let leader = seen.leader.filter(|it| it.address != self.store.me().address);
            match (self.forwarded_in, leader) {
                // A leader that was restarted. The sender cannot know that nothing has happened.
                (Some(term), _)
                    if term < seen.term || (term == seen.term && seen.role != Role::Leader) =>
                {
                    return refuse(request, &Failure::retry_soon("the hub's leader has changed"))
                        .await;
                }
                (None, Some(Peer { address, .. })) if seen.role == Role::Follower => {
                    let to = Leader {
                        address: address.as_str(),
                        term: seen.term,
                        leadership: self.store.leadership(),
                    };
                    match context.forwarder.send(to, &context, self.caller, request).await {
                        Sent::Answered(response) => return Placed::Answered(response),
                        Sent::Returned(returned, error) => {
                            why = format!("{address}: {error}; check its --advertise-address");
                            request = returned;
                        }
                    }
                }
                _ => {}
            }
            if self.deadline <= Instant::now() {
                context.forwarder.log_refusal(seen.term, &why);
                let message = format!("this replica of the hub reaches no leader: {why}");
                return refuse(request, &Failure::retry_soon(message)).await;
            }
            tokio::select! {
                Ok(()) = leadership.changed() => {}
                Ok(()) = contexts.changed() => {}
                () = sleep(RETRY) => {}
            }
        }
    }
}

fn stored_read(replication: &Replication, request: &Request<Incoming>) -> Option<RequestInfo> {
    let is_plain = request.method() == Method::GET
        && !request.headers().contains_key(header::UPGRADE)
        && !request.headers().keys().any(|it| it.as_str().starts_with("impersonate-"));
    let query = request.uri().query().unwrap_or_default();
    let info = is_plain
        .then(|| RequestInfo::parse(request.method(), request.uri().path(), asks_watch(query)))?;
    let info = info.with_options(request.headers(), query);
    (replication.reads_store)(&info).then_some(info)
}

fn has_option(request: &Request<Incoming>, name: &str, value: &str) -> bool {
    pairs(request.uri().query().unwrap_or_default())
        .any(|(key, given)| key == name && given == value)
}

fn needs_barrier(replication: &Replication, request: &Request<Incoming>) -> bool {
    let accepts_older = || {
        has_option(request, "resourceVersion", "0")
            && replication.store.is_current()
            && stored_read(replication, request).is_some()
    };
    !((replication.skips_barrier)(request.uri().path()) || accepts_older())
}

async fn barrier(
    replication: &Replication,
    is_needed: bool,
    deadline: Instant,
) -> Result<(), Failure> {
    if !is_needed {
        return Ok(());
    }
    match timeout_at(deadline, replication.store.barrier()).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(why)) => Err(Failure::retry_soon(why.to_string())),
        Err(_) => Err(Failure::retry_soon(
            "this replica of the hub cannot read the newest state from etcd",
        )),
    }
}

async fn refuse(request: Request<Incoming>, failure: &Failure) -> Placed {
    let (parts, body) = request.into_parts();
    receive::discard(&parts, body).await;
    Placed::Answered(response::failure(failure, false))
}
