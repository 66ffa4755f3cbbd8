//! Two candidates on one API server, in virtual time. Each can lose its connection.

use std::{
    convert::Infallible,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Full};
use kogge_client::forward::ResponseBody;
use kogge_model::object;

use super::*;

/// The one Lease of a server, with Kubernetes' check of the resourceVersion.
#[derive(Clone, Default)]
struct Server(Arc<Mutex<(Option<Value>, u64)>>);

impl Server {
    fn answer(&self, method: &Method, path: &str, body: &[u8]) -> (u16, Value) {
        let failure = |code: u16| (code, json!({"status": "Failure", "code": code}));
        if !path.contains("/leases") {
            return (200, json!({}));
        }
        let (stored, version) = &mut *self.0.lock().unwrap();
        if method == Method::GET {
            return stored.clone().map_or(failure(404), |it| (200, it));
        }
        let mut lease: Value = serde_json::from_slice(body).unwrap();
        let expected = stored.as_ref().map_or("", object::resource_version);
        if object::resource_version(&lease) != expected {
            return failure(if stored.is_some() { 409 } else { 404 });
        }
        *version += 1;
        lease["metadata"]["resourceVersion"] = version.to_string().into();
        (200, stored.insert(lease).clone())
    }

    /// Returns a candidate, and the switch that cuts it off.
    fn candidate(&self, identity: &str) -> (Candidate, Arc<AtomicBool>) {
        let server = self.clone();
        let is_cut = Arc::new(AtomicBool::new(false));
        let switch = is_cut.clone();
        let service = tower::service_fn(move |request: Request<ResponseBody>| {
            let server = server.clone();
            let is_cut = is_cut.load(Ordering::Relaxed);
            async move {
                if is_cut {
                    std::future::pending::<()>().await;
                }
                let (parts, body) = request.into_parts();
                let body = body.collect().await.unwrap().to_bytes();
                let (code, value) = server.answer(&parts.method, parts.uri.path(), &body);
                Response::builder().status(code).body(Full::new(Bytes::from(value.to_string())))
            }
        });
        let namespace = "kogge-system".to_owned();
        let name = "agent".to_owned();
        let client = kogge_client::from_service(service);
        let now = || Timestamp::UNIX_EPOCH;
        (Candidate { client, namespace, name, identity: identity.to_owned(), now }, switch)
    }
}

async fn lead(candidate: Candidate) -> Leadership {
    candidate.acquire(|_| Ok::<_, Infallible>(()), async || true).await.unwrap()
}

async fn writes(leadership: &Leadership) -> Result<(), String> {
    let object = json!({"metadata": {"namespace": "shop", "name": "web"}});
    in_time(leadership.client().create(&Resource::config_maps(), &object)).await.map(drop)
}

const MINUTE: Duration = Duration::from_mins(1);

#[tokio::test(start_paused = true)]
async fn leader_stops_writing_before_the_standby_takes_over() {
    let server = Server::default();
    let (first, is_cut) = server.candidate("first");
    let first = lead(first).await;
    let mut standby = Box::pin(lead(server.candidate("second").0));
    assert!(timeout(MINUTE, &mut standby).await.is_err(), "the leader renews");
    assert_eq!(writes(&first).await, Ok(()));

    is_cut.store(true, Ordering::Relaxed);
    let second = timeout(Duration::from_secs(12), standby).await.unwrap();
    is_cut.store(false, Ordering::Relaxed);
    assert!(writes(&first).await.unwrap_err().contains("could not renew its Lease"));
    assert_eq!((writes(&second).await, first.term() + 1), (Ok(()), second.term()));
    timeout(MINUTE, first.lost()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn released_lease_is_taken_at_once() {
    let server = Server::default();
    let first = lead(server.candidate("first").0).await;
    let mut standby = Box::pin(lead(server.candidate("second").0));
    assert!(timeout(MINUTE, &mut standby).await.is_err());
    let client = first.client();
    first.release().await;
    assert!(client.create(&Resource::config_maps(), &json!({})).await.is_err());
    timeout(2 * READ_INTERVAL, standby).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn leader_keeps_its_lease_through_an_outage_of_the_api_server() {
    let server = Server::default();
    let [(first, first_is_cut), (second, second_is_cut)] =
        ["first", "second"].map(|it| server.candidate(it));
    let first = lead(first).await;
    let mut standby = Box::pin(lead(second));
    for (is_cut, is_safe) in [(false, true), (true, false), (false, true)] {
        second_is_cut.store(is_cut, Ordering::Relaxed);
        // The standby is the first to reach the server again.
        assert!(timeout(Duration::from_secs(4), &mut standby).await.is_err());
        first_is_cut.store(is_cut, Ordering::Relaxed);
        assert!(timeout(MINUTE, &mut standby).await.is_err());
        assert_eq!(first.is_safe(), is_safe);
    }
    assert!(timeout(MINUTE, first.lost()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn deleted_lease_stays_with_its_holder() {
    let server = Server::default();
    let first = lead(server.candidate("first").0).await;
    let mut standby = Box::pin(lead(server.candidate("second").0));
    assert!(timeout(MINUTE, &mut standby).await.is_err());
    server.0.lock().unwrap().0 = None;
    assert!(timeout(MINUTE, &mut standby).await.is_err());
    assert!(first.is_safe());
}

#[tokio::test(start_paused = true)]
async fn candidate_learns_whether_another_agent_led_meanwhile() {
    let server = Server::default();
    let others_before = async |identity: &str| {
        let mut others = Vec::new();
        let record = |it: &str| {
            others.push(it.to_owned());
            Ok::<_, Infallible>(())
        };
        server.candidate(identity).0.acquire(record, async || true).await.unwrap().release().await;
        others
    };
    assert!(others_before("first").await.is_empty());
    assert!(others_before("first").await.is_empty());
    assert_eq!(others_before("second").await, ["first"]);
    assert_eq!(others_before("first").await, ["second"]);
}
