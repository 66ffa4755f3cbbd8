//! A limit on the requests that are served at once.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use http::Response;
use kogge_model::{locks, rbac::share_of, well_known::CLUSTER_ADMINS};

use crate::{request::RequestInfo, status::Failure, user::User};

/// One user can have a quarter of the permits.
const MAX_USER_SHARE: usize = 4;

/// Limits the concurrent requests. An extension of each request from a socket; requests from this
/// process have no limit.
#[derive(Clone, Debug)]
pub(crate) struct InFlight {
    reads: Option<Arc<Permits>>,
    writes: Option<Arc<Permits>>,
}

impl InFlight {
    pub fn new(max_reads: usize, max_writes: usize) -> Self {
        let permits = |limit: usize| (limit > 0).then(|| Permits::new(limit));
        Self { reads: permits(max_reads), writes: permits(max_writes) }
    }

    /// Acquires the permit of a request, if it needs one. Fails with 429 if none remains for
    /// this user.
    pub fn enter(&self, user: &User, info: &RequestInfo) -> Result<Option<Permit>, Failure> {
        if user.is_master() || user.is_in(CLUSTER_ADMINS) || info.is_long_running() {
            return Ok(None);
        }
        let permits = if info.is_read_only() { &self.reads } else { &self.writes };
        let Some(permits) = permits else { return Ok(None) };
        permits.acquire(&user.name).map(Some).ok_or_else(|| Failure {
            retry_after_seconds: Some(1),
            ..Failure::new(429, "TooManyRequests", "Too many requests, please try again later.")
        })
    }
}

/// A limited number of permits. One user can have a quarter of them. The ServiceAccounts of a
/// namespace count as one user.
#[derive(Debug)]
pub struct Permits {
    limit: usize,
    held: Mutex<BTreeMap<String, usize>>,
}

impl Permits {
    pub fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, held: Mutex::default() })
    }

    pub fn acquire(self: &Arc<Self>, user: &str) -> Option<Permit> {
        let user = share_of(user);
        let mut held = locks::lock(&self.held);
        let own = held.get(user).copied().unwrap_or_default();
        if held.values().sum::<usize>() >= self.limit || own >= self.limit.div_ceil(MAX_USER_SHARE)
        {
            return None;
        }
        held.insert(user.to_owned(), own + 1);
        Some(Permit { permits: self.clone(), user: user.to_owned() })
    }
}

/// Held from the admission of a request until its response is sent. See `serve::sending`.
#[derive(Debug)]
pub struct Permit {
    permits: Arc<Permits>,
    user: String,
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut held = locks::lock(&self.permits.held);
        if let Some(own) = held.get_mut(&self.user) {
            *own -= 1;
            if *own == 0 {
                held.remove(&self.user);
            }
        }
    }
}

/// Moves a permit into the response, which stays in memory until the client has read it.
pub(crate) fn with_permit<B>(mut response: Response<B>, permit: Option<Permit>) -> Response<B> {
    if let Some(permit) = permit {
        response.extensions_mut().insert(Arc::new(permit));
    }
    response
}

#[cfg(test)]
mod tests {
    use http::Method;

    use super::*;

    #[track_caller]
    fn check(in_flight: &InFlight, user: &User, request: (&Method, &str), code: Option<u16>) {
        let info = RequestInfo::parse(request.0, request.1, request.1.contains("/watch/"));
        let entered = in_flight.enter(user, &info);
        assert_eq!(entered.err().map(|it| it.code), code, "{request:?}");
    }

    #[test]
    fn reads_and_writes_have_separate_permits() {
        let in_flight = InFlight::new(1, 1);
        let ann = User::new("ann", []);
        let pods = "/api/v1/pods";
        let read = RequestInfo::parse(&Method::GET, pods, false);
        let held = in_flight.enter(&ann, &read).unwrap();
        check(&in_flight, &ann, (&Method::GET, pods), Some(429));
        check(&in_flight, &ann, (&Method::POST, pods), None);
        check(&in_flight, &ann, (&Method::GET, "/api/v1/watch/pods"), None);
        check(&in_flight, &User::system("root"), (&Method::GET, pods), None);
        check(
            &in_flight,
            &User::new("ada", [CLUSTER_ADMINS.to_owned()]),
            (&Method::GET, pods),
            None,
        );
        drop(held);
        check(&in_flight, &ann, (&Method::GET, pods), None);
    }

    #[test]
    fn service_accounts_of_a_namespace_have_one_share() {
        let permits = Permits::new(4);
        let held = ["shop:a", "shop:b", "bank:a"]
            .map(|it| permits.acquire(&format!("system:serviceaccount:{it}")));
        assert_eq!(held.each_ref().map(Option::is_some), [true, false, true]);
    }

    #[test]
    fn one_user_gets_a_quarter_of_the_permits() {
        let in_flight = InFlight::new(400, 8);
        let agent = |name: &str| User::new(name, ["system:clusters".to_owned()]);
        let write = RequestInfo::parse(&Method::POST, "/api/v1/namespaces", false);
        let mut held = Vec::new();
        for name in ["a", "b", "c", "d"] {
            held.extend([(); 2].map(|()| in_flight.enter(&agent(name), &write).unwrap()));
            assert_eq!(in_flight.enter(&agent(name), &write).unwrap_err().code, 429, "{name}");
        }
        assert_eq!(in_flight.enter(&agent("e"), &write).unwrap_err().code, 429, "all are held");
        held.remove(0);
        assert!(in_flight.enter(&agent("a"), &write).is_ok());
        assert!(in_flight.enter(&agent("e"), &write).is_ok());
    }
}
