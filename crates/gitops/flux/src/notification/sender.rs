//! Sends the notifications of a Provider one after the other, and retries those that fail.
//!
//! Errors have the service's reason without the secrets of the Provider, which a response may repeat.

use std::{sync::Arc, time::Duration};

use http::StatusCode;
use jiff::Timestamp;
use kogge_api::{
    Condition, LocalReference, condition,
    flux::{Alert, Provider},
};
use kogge_engine::{events::Event, runner::Handle};
use kogge_fetch::{Client, Options, Proxy, Retry, SecretData, Tls};
use kogge_flux_core::{
    context::{Context, Shared},
    destination::{credentials::Credentials, inputs::on_hub},
};
use kogge_git::GitHubApp;
use kogge_model::{ObjectKey, duration};
use kogge_notify::provider::{Destination, Notification, Request, Service};
use tokio::time::Instant;

use super::{
    GROUP, Outbox, credentials_of, in_cluster::ClusterService, outbox::Delivery, read, secret,
};

const SUCCEEDED: &str = "Succeeded";

/// The default of `spec.timeout`, as in Flux.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The limits of `spec.timeout`. A request that hangs holds a thread and its Provider's queue, also
/// after the Provider is fixed or deleted.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(1);
const LONGEST_TIMEOUT: Duration = Duration::from_mins(5);

const RETRIES: usize = 5;

/// The time between two checks whether a waiting Provider has changed.
const CHANGE_CHECK: Duration = Duration::from_secs(5);

const LARGEST_RESPONSE: u64 = 1 << 20;

const FAILED: &str = "NotificationDispatchFailed";

#[derive(Clone)]
pub(super) struct Sender {
    pub hub: Shared,
    pub outbox: Outbox,
    /// The queue of the controller that writes the Providers' status.
    pub status: Handle,
}

struct Failure {
    message: String,
    /// `None` if a retry cannot help.
    retry: Option<Retry>,
}

impl From<String> for Failure {
    fn from(message: String) -> Self {
        Self { message, retry: None }
    }
}

impl Sender {
    /// Returns when the Provider's queue is empty.
    pub async fn drain(self, provider: ObjectKey) {
        while let Some((delivery, dropped)) = self.outbox.pop(&provider) {
            if dropped > 0 {
                self.warn(
                    &provider,
                    format!("dropped {dropped} notifications: too many were waiting"),
                );
            }
            let delivery = Arc::new(delivery);
            if let Err(error) = self.deliver(&provider, &delivery).await {
                let subject = delivery.event.subject();
                let message = format!("could not send a notification for {subject}: {error}");
                self.warn(&alert_key(&delivery.filter.alert), message);
            }
        }
    }

    async fn deliver(&self, key: &ObjectKey, delivery: &Arc<Delivery>) -> Result<(), String> {
        let mut retries = 0..RETRIES;
        let mut lasted = Duration::from_secs(1);
        // Each try reads the objects again, since a user may have fixed or suspended them.
        while let Some(provider) = read::<Provider>(&self.hub, key).filter(|it| !it.spec.suspend)
            && read::<Alert>(&self.hub, &alert_key(&delivery.filter.alert))
                .is_some_and(|it| !it.spec.suspend)
        {
            let generation = provider.metadata.generation;
            let version = self.version(key);
            let result = self.try_once(key, provider, delivery.clone()).await;
            let condition = match &result {
                Ok(()) => Condition::new(
                    condition::DELIVERED,
                    true,
                    SUCCEEDED,
                    "the last notification arrived",
                ),
                Err(failure) => {
                    Condition::new(condition::DELIVERED, false, FAILED, failure.message.as_str())
                }
            };
            if self.outbox.record(key, &condition.observed(generation)) {
                self.status.enqueue(key.clone());
            }
            let Err(failure) = result else { break };
            let (retry, _) = failure.retry.zip(retries.next()).ok_or(failure.message)?;
            let wait = retry.wait(lasted, Duration::MAX, (key, (self.hub.now)()));
            lasted += lasted;
            self.pause(key, version, wait).await;
        }
        Ok(())
    }

    /// The generation of a Provider, and the revision of its Secret on the hub.
    fn version(&self, key: &ObjectKey) -> Option<(i64, Option<u64>)> {
        let Provider { metadata, spec, .. } = read(&self.hub, key)?;
        let secret =
            spec.secret_ref.map(|it| ObjectKey::new("", "Secret", &key.namespace, &it.name));
        let keys = secret.iter().flat_map(|it| on_hub(&metadata, it));
        let revision = keys.filter_map(|it| self.hub.cache.get(&it)).map(|it| it.revision).max();
        Some((metadata.generation, revision))
    }

    /// A rate limit may last an hour, so a change of the Provider or of its Secret ends the wait.
    async fn pause(&self, key: &ObjectKey, version: Option<(i64, Option<u64>)>, wait: Duration) {
        let end = Instant::now() + wait;
        while Instant::now() < end && self.version(key) == version {
            tokio::time::sleep_until(end.min(Instant::now() + CHANGE_CHECK)).await;
        }
    }

    async fn try_once(
        &self,
        key: &ObjectKey,
        provider: Provider,
        delivery: Arc<Delivery>,
    ) -> Result<(), Failure> {
        let unread = |message| Failure { message, retry: Some(Retry::Soon) };
        let credentials = credentials_of(&self.hub, key).await.map_err(unread)?;
        let permits = self.outbox.permits(&provider.metadata.namespace);
        let _permit = permits.acquire().await;
        let connection = Connection::of(&self.hub, provider, &credentials)?;
        let now = (self.hub.now)();
        let sent = tokio::task::spawn_blocking(move || connection.send(&delivery, now)).await;
        sent.map_err(|it| it.to_string())?
    }

    fn warn(&self, about: &ObjectKey, message: String) {
        tracing::warn!(target: "kogge_hub::controllers::notification::sender", object = %about, error = message, "a notification is lost");
        if let Some(object) = self.hub.cache.value(about) {
            self.hub.events.record(Event::about(&object, true, FAILED, message));
        }
    }
}

fn alert_key(alert: &Alert) -> ObjectKey {
    ObjectKey::new(GROUP, "Alert", &alert.metadata.namespace, &alert.metadata.name)
}

/// The type of a Provider. `None` if it is missing, suspended or unsupported.
pub(super) fn service(hub: &Context, provider: &ObjectKey) -> Option<Service> {
    let spec = read::<Provider>(hub, provider)?.spec;
    Service::of(&spec.kind).filter(|_| !spec.suspend)
}

/// A Provider with the contents of its Secrets. It has not connected yet.
pub(super) struct Connection {
    destination: Destination,
    client: Client,
    app: Option<GitHubApp>,
    /// Takes the place of `client`.
    service: Option<ClusterService>,
}

impl Connection {
    /// The error names the fault in the Provider or in a Secret.
    pub fn of(
        hub: &Context,
        provider: Provider,
        credentials: &Credentials,
    ) -> Result<Self, String> {
        let namespace = &provider.metadata.namespace;
        let spec = &provider.spec;
        let read = |reference: &Option<LocalReference>| {
            reference.as_ref().map(|it| secret(credentials, &it.name)).transpose()
        };
        let fields = read(&spec.secret_ref)?.unwrap_or_default();
        let is_git = Service::of(&spec.kind).is_some_and(Service::sets_status);
        let certificates = read(&spec.cert_secret_ref)?;
        let tls = certificates.as_ref().or(is_git.then_some(&fields)).map(Tls::from_secret);
        let proxy = proxy(read(&spec.proxy_secret_ref)?.as_ref(), &fields, &spec.proxy);
        let timeout = spec.timeout.as_deref().and_then(duration::parse_go).unwrap_or(TIMEOUT);
        let options = Options {
            timeout: timeout.clamp(SHORTEST_TIMEOUT, LONGEST_TIMEOUT),
            tls: tls.transpose().map_err(|it| it.reason())?.unwrap_or_default(),
            proxy: proxy.transpose().map_err(|it| it.reason())?,
            ..Options::new(hub.tenants.access(namespace))
        };
        let client = Client::new(&options).map_err(|it| it.reason())?;
        let key = ObjectKey::new(GROUP, "Provider", namespace, &provider.metadata.name);
        let destination = Destination::new(provider, &fields)?;
        let path = destination.service_path().filter(|_| options.proxy.is_none());
        let service = path.and_then(|it| ClusterService::of(hub, &key, it, options.timeout));
        let app =
            if destination.lacks_token() { GitHubApp::from_secret(&fields) } else { Ok(None) };
        Ok(Self { destination, client, service, app: app.map_err(|it| it.reason())? })
    }

    /// Blocks.
    fn send(mut self, delivery: &Delivery, now: Timestamp) -> Result<(), Failure> {
        if let Some(app) = &self.app {
            let token = app.token(&self.client, now).map_err(|error| Failure {
                message: format!("the GitHub App got no token: {}", error.reason()),
                retry: Some(error.retry()).filter(|it| *it != Retry::Late),
            })?;
            self.destination.set_token(token);
        }
        let alert = &delivery.filter.alert;
        match self.destination.notification(&delivery.event.for_alert(&alert.spec), alert)? {
            Notification::Message(request) => {
                let refusal = self.destination.refusal(&self.request(&request)?);
                refusal.map_or(Ok(()), |it| Err(it.into()))
            }
            Notification::Either { first, fallback } => match self.request(&first) {
                Err(Failure { retry: None, .. }) => self.request(&fallback).map(drop),
                sent => sent.map(drop),
            },
            Notification::CommitStatus(status) if status.is_set(&self.request(&status.list)?) => {
                Ok(())
            }
            Notification::CommitStatus(status) => self.request(&status.create).map(drop),
        }
    }

    /// Returns the body of a successful response.
    fn request(&self, request: &Request) -> Result<Vec<u8>, Failure> {
        if let Some(service) = &self.service {
            return post_in_cluster(service, request).map(|()| Vec::new());
        }
        let method = if request.body.is_some() { "POST" } else { "GET" };
        let headers: Vec<(&str, &str)> =
            request.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let response =
            self.client.send_to_server(method, &request.url, &headers, request.body.as_deref());
        let response = response.map_err(|error| Failure {
            message: format!("the request failed: {}", self.destination.redact(&error.reason())),
            retry: Some(Retry::Soon),
        })?;
        let status = StatusCode::from_u16(response.status).unwrap_or(StatusCode::BAD_GATEWAY);
        if status.is_success() {
            // The notification has arrived, also if the response ends early.
            return Ok(response.bytes(LARGEST_RESPONSE).unwrap_or_default());
        }
        if let Some(app) = self.app.as_ref().filter(|_| status == StatusCode::UNAUTHORIZED) {
            app.forget_token();
        }
        // GitLab answers 409 while it updates another status of the commit.
        let may_pass = status.is_server_error() || status == StatusCode::CONFLICT;
        let retry = Some(response.retry()).filter(|it| may_pass || matches!(it, Retry::After(_)));
        let reason =
            response.explanation().map(|it| format!(": {}", self.destination.redact_response(&it)));
        let message = format!("the server responded with {status}{}", reason.unwrap_or_default());
        Err(Failure { message, retry })
    }
}

fn post_in_cluster(service: &ClusterService, request: &Request) -> Result<(), Failure> {
    let unanswered = |message| Failure { message, retry: Some(Retry::Soon) };
    let status = service.post(request.body.clone().unwrap_or_default()).map_err(unanswered)?;
    if status.is_success() {
        return Ok(());
    }
    let may_pass = status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
    Err(Failure { message: service.explain(status), retry: may_pass.then_some(Retry::Soon) })
}

/// The proxy of `proxySecretRef`, else of the key `proxy` of the Provider's Secret, else of
/// `spec.proxy`.
fn proxy(
    own: Option<&SecretData>,
    fields: &SecretData,
    given: &str,
) -> Option<kogge_fetch::Result<Proxy>> {
    let address = fields.get("proxy").map_or(given.into(), |it| String::from_utf8_lossy(it));
    let older = || (!address.is_empty()).then(|| Proxy::new(address.trim(), None));
    own.map(Proxy::from_secret).or_else(older)
}
