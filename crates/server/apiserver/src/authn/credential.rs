//! The credential of a request that stays open. Kubernetes checks it once. Here the request ends
//! with it: when it expires or is revoked, or when its ServiceAccount or its authority has gone.

use std::{
    future::{pending, poll_fn},
    sync::Arc,
    task::Poll,
    time::Duration,
};

use http::HeaderMap;
use kogge_store::Revision;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

use super::{Authenticators, CertifiedUser, chain::bearer_token};
use crate::status::Failure;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Credential {
    authenticators: Arc<Authenticators>,
    proof: Proof,
    /// The time between two checks of a request that is idle.
    pub interval: Duration,
    /// The revision of the store and the second at which it was last found valid.
    valid_at: Option<(Revision, i64)>,
}

#[derive(Clone)]
enum Proof {
    Certificate(Arc<CertifiedUser>),
    Token(Arc<str>),
}

impl Credential {
    /// The credential that has authenticated a request. `None` for an anonymous caller.
    pub fn of(
        authenticators: &Arc<Authenticators>,
        headers: &HeaderMap,
        peer: Option<&Arc<CertifiedUser>>,
    ) -> Option<Self> {
        let proof = match peer {
            Some(peer) => Proof::Certificate(peer.clone()),
            None => Proof::Token(bearer_token(headers).ok()??.into()),
        };
        Some(Self {
            authenticators: authenticators.clone(),
            proof,
            interval: CHECK_INTERVAL,
            valid_at: None,
        })
    }

    /// Whether the end of the present rotation of the authority ends this credential.
    pub fn is_of_previous_authority(&self) -> bool {
        let Authenticators { authority, accounts, .. } = &*self.authenticators;
        match &self.proof {
            Proof::Certificate(peer) => authority.as_ref().is_some_and(|current| {
                let current = current.certificate_pem();
                peer.anchors.iter().any(|it| *it != current)
            }),
            Proof::Token(token) => {
                accounts.as_ref().and_then(|it| it.own(token)).is_some_and(|it| it.is_replaced())
            }
        }
    }

    /// 401 if the credential has ended.
    pub fn refusal(&mut self) -> Option<Failure> {
        let authenticators = &self.authenticators;
        let at = Some((authenticators.store.revision(), (authenticators.now)().as_second()));
        if self.valid_at == at {
            return None;
        }
        let checked = match &self.proof {
            Proof::Certificate(peer) => authenticators.check_certificate(peer),
            Proof::Token(token) => authenticators.check_again(token),
        };
        self.valid_at = at.filter(|_| checked.is_ok());
        checked.err().map(|why| Failure::new(401, "Unauthorized", why))
    }

    /// Waits for a [refusal](Self::refusal). Each poll checks, so a caller that polls this first
    /// sends no data from after a revocation.
    pub async fn ended(credential: Option<&mut Self>) -> Failure {
        let Some(credential) = credential else { return pending().await };
        let mut ticks = interval_at(Instant::now() + credential.interval, credential.interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        poll_fn(|context| {
            while ticks.poll_tick(context).is_ready() {}
            credential.refusal().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}
