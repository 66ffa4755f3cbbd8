//! Requests a certificate. The agent creates one CertificateSigningRequest and polls it until the
//! hub has answered.
//!
//! If all agents renew at the same time, the hub answers late, or with 429 or 503. The agent then
//! keeps its request and waits, since a new request would add to the load.

use std::{fmt, time::Duration};

use anyhow::{Context as _, anyhow, bail};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_client::{Error, Fault};
use kogge_model::{Resource, backoff::Backoff, object, well_known::CERTIFICATES_GROUP};
use kogge_protocol::APPROVED_WITH_WARNING;
use kube::Client;
use serde_json::Value;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::enroll::NEW_TOKEN;

/// The total time that the agent waits for a certificate.
const TOTAL_TIMEOUT: Duration = Duration::from_mins(10);

/// The time in which 401 is retried, since a busy hub may not have read a new token yet.
const NEW_TOKEN_GRACE: Duration = Duration::from_secs(5);

/// The waits between attempts, before their jitter.
const RETRY: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(10));

/// The time limit of one HTTP request.
pub const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);

/// The hub will never issue a certificate for this request. Retries are useless.
#[derive(Debug)]
pub struct Refused(String);

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Refused {}

/// Access to the hub's CertificateSigningRequests, and the clock that tests replace.
pub trait Signer {
    async fn create(&self, request: &Value) -> kube::Result<Value>;
    async fn get(&self, name: &str) -> kube::Result<Value>;
    async fn wait(&self, pause: Duration);
}

impl Signer for Client {
    async fn create(&self, request: &Value) -> kube::Result<Value> {
        let post = http::Request::post(requests().path("", None));
        let post = post.header(http::header::CONTENT_TYPE, "application/json");
        send(self, post.body(request.to_string().into_bytes())).await
    }

    async fn get(&self, name: &str) -> kube::Result<Value> {
        send(self, http::Request::get(requests().path("", Some(name))).body(Vec::new())).await
    }

    async fn wait(&self, pause: Duration) {
        sleep(pause).await;
    }
}

async fn send(hub: &Client, request: http::Result<http::Request<Vec<u8>>>) -> kube::Result<Value> {
    let request = request.map_err(kube::Error::HttpError)?;
    let response = timeout(REQUEST_TIMEOUT, hub.request(request)).await;
    response.unwrap_or_else(|_| Err(kube::Error::Service("no answer within a minute".into())))
}

fn requests() -> Resource {
    let kind = "CertificateSigningRequest";
    Resource::new(CERTIFICATES_GROUP, "v1", kind, "certificatesigningrequests", false)
}

/// Returns the certificate, PEM. The request may exist already.
///
/// # Errors
/// [`Refused`] if the hub rejects this request. After any other error, the hub may still issue a
/// certificate for the same request.
pub async fn certificate(hub: &impl Signer, request: &Value) -> anyhow::Result<String> {
    let name = object::name(request);
    let mut exists = false;
    let mut attempt = 0;
    let mut waited = Duration::ZERO;
    while waited < TOTAL_TIMEOUT {
        let response = if exists { hub.get(name).await } else { hub.create(request).await };
        let mut retry_after = None;
        match response {
            Ok(found) => {
                if let Some(certificate) = issued_certificate(&found)? {
                    return Ok(certificate);
                }
                exists = true;
            }
            Err(error) => {
                retry_after = requested_wait(&error);
                match (code(&error), exists) {
                    // An interrupted attempt created the request.
                    (409, false) => exists = true,
                    // The hub deletes old requests.
                    (404, true) => exists = false,
                    (401, _) if waited < NEW_TOKEN_GRACE => {}
                    (429 | 503, _) => tracing::warn!(%error, "the hub is busy; the agent waits"),
                    _ => return Err(explain(if exists { "get" } else { "create" }, error)),
                }
            }
        }
        let pause = pause(attempt, retry_after, random());
        hub.wait(pause).await;
        attempt += 1;
        waited += pause;
    }
    bail!("the hub did not answer certificate request {name} in time")
}

fn code(error: &kube::Error) -> u16 {
    if let kube::Error::Api(status) = error { status.code } else { 0 }
}

/// Returns the hub's `Retry-After`, which the response's body contains too.
fn requested_wait(error: &kube::Error) -> Option<Duration> {
    let kube::Error::Api(status) = error else { return None };
    let seconds = status.details.as_ref()?.retry_after_seconds;
    (seconds > 0).then(|| Duration::from_secs(seconds.into()))
}

/// Returns the wait after an attempt, counted from 0. `random`, between 0 and 1, spreads the
/// retries of agents that start at the same time.
fn pause(attempt: u32, retry_after: Option<Duration>, random: f64) -> Duration {
    let half = RETRY.after(attempt) / 2;
    retry_after.unwrap_or(half) + half.mul_f64(random)
}

/// Returns a random number between 0 and 1.
pub fn random() -> f64 {
    f64::from(Uuid::new_v4().as_fields().0) / f64::from(u32::MAX)
}

fn explain(verb: &'static str, error: kube::Error) -> anyhow::Error {
    let error = Error { verb, target: requests().path("", None), fault: error.into() };
    match &error.fault {
        Fault::Unauthorized(_) => anyhow!(
            "the hub rejects this token: it has expired, was deleted, or is mistyped; {NEW_TOKEN}"
        ),
        Fault::Forbidden(_) | Fault::Invalid(_) => Refused(error.chain()).into(),
        _ => anyhow!("{}", error.chain()),
    }
}

/// Returns the certificate of a request, once the hub has issued it.
fn issued_certificate(request: &Value) -> anyhow::Result<Option<String>> {
    let conditions = object::items(request, "/status/conditions");
    let refused = |it: &&Value| it["type"] == "Denied" || it["type"] == "Failed";
    if let Some(condition) = conditions.iter().find(refused) {
        let message = object::text(condition, "/message");
        return Err(Refused(format!("the hub refuses: {message}")).into());
    }
    let encoded = object::text(request, "/status/certificate");
    if encoded.is_empty() {
        return Ok(None);
    }
    for it in conditions.iter().filter(|it| it["reason"] == APPROVED_WITH_WARNING) {
        tracing::warn!("{}", object::text(it, "/message"));
    }
    let pem = STANDARD.decode(encoded).context("the certificate is not base64")?;
    Ok(Some(String::from_utf8(pem).context("the certificate is not PEM")?))
}

#[cfg(test)]
pub mod tests {
    use std::{collections::VecDeque, sync::Mutex};

    use kogge_model::locks;
    use kube::core::Status;
    use serde_json::json;

    use super::*;

    /// A hub that gives these answers one after the other, and afterwards leaves requests pending.
    #[derive(Default)]
    pub struct Busy(Mutex<State>);

    #[derive(Default)]
    struct State {
        answers: VecDeque<kube::Result<Value>>,
        created: Vec<Value>,
        waits: Vec<Duration>,
    }

    impl Busy {
        pub fn new(answers: impl IntoIterator<Item = kube::Result<Value>>) -> Self {
            let answers = answers.into_iter().collect();
            Self(Mutex::new(State { answers, ..State::default() }))
        }

        fn with<T>(&self, act: impl FnOnce(&mut State) -> T) -> T {
            act(&mut locks::lock(&self.0))
        }

        pub fn created(&self) -> Vec<Value> {
            self.with(|it| it.created.clone())
        }

        fn next(&self) -> kube::Result<Value> {
            self.with(|it| it.answers.pop_front()).unwrap_or_else(|| Ok(json!({})))
        }
    }

    impl Signer for Busy {
        async fn create(&self, request: &Value) -> kube::Result<Value> {
            self.with(|it| it.created.push(request.clone()));
            self.next()
        }

        async fn get(&self, _: &str) -> kube::Result<Value> {
            self.next()
        }

        async fn wait(&self, pause: Duration) {
            self.with(|it| it.waits.push(pause));
        }
    }

    pub fn refusal(code: u16, retry_after: u32) -> kube::Result<Value> {
        let status = json!({"status": "Failure", "message": "no", "reason": "No", "code": code,
            "details": {"retryAfterSeconds": retry_after}});
        let status: Status = serde_json::from_value(status).expect("a status");
        Err(kube::Error::Api(status.boxed()))
    }

    pub fn signed() -> Value {
        json!({"status": {"certificate": STANDARD.encode("pem")}})
    }

    #[tokio::test]
    async fn agent_waits_as_long_as_the_hub_requests() {
        let answers =
            [refusal(429, 60), refusal(503, 0), Ok(json!({})), refusal(429, 1), Ok(signed())];
        let hub = Busy::new(answers);
        let got = certificate(&hub, &json!({"metadata": {"name": "a"}})).await;
        assert_eq!(got.expect("it is signed"), "pem");
        let waits = hub.with(|it| it.waits.clone());
        let seconds: Vec<u64> = waits.iter().map(Duration::as_secs).collect();
        assert_eq!(seconds, [60, 0, 0, 1], "{waits:?}");
        assert_eq!(hub.created().len(), 3, "until it was created");
    }

    #[tokio::test]
    async fn forbidden_and_invalid_requests_are_final() {
        for code in [403, 422] {
            let hub = Busy::new([refusal(code, 0)]);
            let error = certificate(&hub, &json!({})).await.expect_err("refused");
            assert!(error.is::<Refused>(), "{code}: {error}");
        }
        let error = certificate(&Busy::new([refusal(500, 0)]), &json!({})).await;
        assert!(!error.expect_err("it failed").is::<Refused>());
    }

    #[test]
    fn waits_grow_and_are_spread() {
        let check = |attempt, retry_after: Option<u64>, random, millis| {
            let pause = pause(attempt, retry_after.map(Duration::from_secs), random);
            assert_eq!(pause, Duration::from_millis(millis));
        };
        check(0, None, 0.0, 125);
        check(0, None, 1.0, 250);
        check(3, None, 1.0, 2_000);
        check(1_000, None, 0.0, 5_000);
        check(1_000, None, 1.0, 10_000);
        // A retry is never earlier than the hub requests.
        check(0, Some(60), 0.0, 60_000);
        check(1_000, Some(60), 1.0, 65_000);
    }

    #[test]
    fn refusal_contains_the_hubs_message() {
        let denied = json!({"status": {"conditions": [
            {"type": "Denied", "status": "True", "message": "token abcdef was used already"}]}});
        let error = issued_certificate(&denied).expect_err("refused");
        assert_eq!(error.to_string(), "the hub refuses: token abcdef was used already");
        assert!(issued_certificate(&json!({})).is_ok_and(|it| it.is_none()));
    }
}
