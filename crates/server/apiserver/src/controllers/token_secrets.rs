//! Fills Secrets of the type `kubernetes.io/service-account-token`.
//!
//! Kubernetes deletes such a Secret if its ServiceAccount is missing. This controller keeps it,
//! since it may be meant for another cluster. It never replaces the token of another issuer.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::{StreamExt as _, stream::select};
use jiff::Timestamp;
use kogge_metrics::ControllerMetrics;
use kogge_model::well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_TYPE, ACCOUNT_UID};
use kogge_store::RangeQuery;
use serde_json::{Value, json};

use super::caller::{Caller, ResponseError};
use crate::{
    authn::accounts::{self, ACCOUNT, AUDIENCE, AccountTokens, Grant, OwnToken, REPLACED_TOKEN},
    object::{self, is_terminating, meta},
    pki::CurrentAuthority,
    server::ApiServer,
    state::State,
};

const SECRETS: &str = "/core/secrets/";
const ACCOUNTS: &str = "/core/serviceaccounts/";
const USER: &str = "system:kogge:token-controller";
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Fills Secrets until the server is dropped.
pub(crate) fn start(server: &ApiServer, authority: &CurrentAuthority) {
    let mut controller = Controller {
        server: Arc::downgrade(&server.state),
        tokens: AccountTokens::new(authority),
        authority_pem: String::new(),
        accounts: BTreeMap::new(),
        metrics: server.metrics().controller("serviceaccount-token", 1),
    };
    let authority = authority.clone();
    server.state.run(async move {
        loop {
            let pem = authority.certificate_pem();
            controller.authority_pem.clone_from(&pem);
            tokio::select! {
                biased;
                () = authority.replaced(&pem) => {}
                _ = controller.follow() => tokio::time::sleep(RETRY_AFTER).await,
            }
        }
    });
}

struct Controller {
    server: Weak<State>,
    tokens: AccountTokens,
    authority_pem: String,
    /// The storage key of the ServiceAccount, by the storage key of each token Secret.
    accounts: BTreeMap<String, String>,
    metrics: Arc<ControllerMetrics>,
}

impl Controller {
    /// Returns when a watch has ended or a write has failed.
    async fn follow(&mut self) -> Option<()> {
        let store = self.server.upgrade()?.store.clone();
        let query = RangeQuery { prefix: SECRETS.into(), ..RangeQuery::default() };
        let page = store.range(&query).ok()?;
        // `select` alone would go on after the end of one watch.
        let watch = |prefix| {
            let events = store.watch(prefix, page.revision).ok()?;
            Some(events.map(Some).chain(futures::stream::iter([None])))
        };
        let mut changes = select(watch(SECRETS)?, watch(ACCOUNTS)?);
        drop(store);
        self.accounts.clear();
        for entry in page.entries {
            self.reconcile(&entry.key).await?;
        }
        loop {
            let event = changes.next().await??;
            for key in self.affected_keys(&event.key) {
                self.reconcile(&key).await?;
            }
        }
    }

    fn affected_keys(&self, changed: &str) -> Vec<String> {
        if changed.starts_with(SECRETS) {
            return vec![changed.to_owned()];
        }
        self.accounts
            .iter()
            .filter(|(_, account)| *account == changed)
            .map(|(secret, _)| secret.clone())
            .collect()
    }

    /// Returns `None` if the Secret needs another attempt.
    async fn reconcile(&mut self, key: &str) -> Option<()> {
        let state = self.server.upgrade()?;
        self.accounts.remove(key);
        let secret = state.store.get(key).map(|it| object::parse(&it.value, it.modified, "v1"));
        let Some(secret) = secret.filter(|it| it["type"] == ACCOUNT_TOKEN_TYPE) else {
            return Some(());
        };
        let namespace = meta(&secret, "namespace");
        let name = secret["metadata"]["annotations"][ACCOUNT_NAME].as_str().unwrap_or_default();
        self.accounts.insert(key.to_owned(), format!("{ACCOUNTS}{namespace}/{name}"));
        let account = accounts::stored(&*state.store, ACCOUNT, namespace, name);
        let patch = account.and_then(|it| self.decide(&secret, &it, state.now()));
        let Some(patch) = patch else { return Some(()) };
        let path = format!("/api/v1/namespaces/{namespace}/secrets/{}", meta(&secret, "name"));
        let caller = Caller::new(ApiServer { state }, USER);
        match self.metrics.measure(caller.patch(&path, &patch)).await {
            // After a concurrent change the watch has another event.
            Ok(_) | Err(ResponseError { code: 404 | 409, .. }) => Some(()),
            Err(ResponseError { code, .. }) => {
                let immutable = secret["immutable"] == true;
                tracing::warn!(path, code, immutable, "could not write a token into a Secret");
                (code < 500).then_some(())
            }
        }
    }

    /// The patch for a Secret without a token, or with a token for earlier objects, or of an
    /// earlier authority.
    fn decide(&self, secret: &Value, account: &Value, now: Timestamp) -> Option<Value> {
        let token = STANDARD.decode(secret["data"]["token"].as_str().unwrap_or_default()).ok()?;
        let token = String::from_utf8(token).ok()?;
        let own = self.tokens.own(&token);
        let fits = |it: &&OwnToken| it.belongs_to(account) && it.belongs_to(secret);
        let replaced = own.as_ref().filter(fits).and_then(OwnToken::replaced_id);
        let is_outdated = match &own {
            Some(own) => !fits(&own) || replaced.is_some(),
            None => accounts::names_secret(&token, secret),
        };
        if !(token.is_empty() || is_outdated) || is_terminating(secret) || is_terminating(account) {
            return None;
        }
        let audiences = &[AUDIENCE.to_owned()];
        let grant = Grant { account, bound: Some(secret), audiences, expires: None };
        Some(json!({
            "metadata": {
                "resourceVersion": meta(secret, "resourceVersion"),
                "annotations": {ACCOUNT_UID: meta(account, "uid"), REPLACED_TOKEN: replaced},
            },
            "data": {
                "token": STANDARD.encode(self.tokens.issue(&grant, now)),
                "ca.crt": STANDARD.encode(&self.authority_pem),
                "namespace": STANDARD.encode(meta(secret, "namespace")),
            },
        }))
    }
}
