//! The flags for users of an OpenID Connect issuer. kube-apiserver has the same flags, except
//! for the two that only the console needs.

use std::{path::PathBuf, sync::Arc};

use anyhow::{Context as _, anyhow, ensure};
use clap::builder::NonEmptyStringValueParser as NonEmpty;
use futures::{FutureExt as _, future::BoxFuture};
use kogge_apiserver::authn::oidc::{Algorithm, ClaimRules, IssuerError, Oidc};

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "OpenID Connect")]
#[group(requires_all = ["issuer_url", "client_id"])]
pub struct OidcArgs {
    /// HTTPS URL of the issuer whose ID tokens the hub accepts
    #[arg(long = "oidc-issuer-url", value_name = "URL")]
    issuer_url: Option<String>,
    /// Client id that the audience of a token must contain
    #[arg(long = "oidc-client-id", value_name = "ID", value_parser = NonEmpty::new())]
    client_id: Option<String>,
    /// File with the CA certificates for the issuer's server [default: those of the system]
    #[arg(long = "oidc-ca-file", value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Claim with the user's name
    #[arg(long = "oidc-username-claim", value_name = "CLAIM", default_value = "sub",
        value_parser = NonEmpty::new())]
    username_claim: String,
    /// Prefix for user names; - for none [default: the issuer's URL and #, but none for the claim
    /// email]
    #[arg(long = "oidc-username-prefix", value_name = "PREFIX", value_parser = prefix)]
    username_prefix: Option<String>,
    /// Claim with the user's groups, a string or a list of strings
    #[arg(long = "oidc-groups-claim", value_name = "CLAIM")]
    groups_claim: Option<String>,
    /// Prefix for group names
    #[arg(long = "oidc-groups-prefix", value_name = "PREFIX", value_parser = prefix)]
    groups_prefix: Option<String>,
    /// Allowed signing algorithms, separated by commas: RS256, RS384, RS512, PS256, PS384, PS512,
    /// ES256, ES384
    #[arg(
        long = "oidc-signing-algs",
        value_name = "NAMES",
        default_value = "RS256",
        value_delimiter = ','
    )]
    signing_algs: Vec<Algorithm>,
    /// Claim that every token must have, with its value. Can be repeated
    #[arg(long = "oidc-required-claim", value_name = "CLAIM=VALUE", value_parser = claim)]
    required_claims: Vec<(String, String)>,
    /// File with the client's secret, for signing in to the console. A public client needs none
    #[arg(long = "oidc-client-secret-file", value_name = "FILE")]
    client_secret_file: Option<PathBuf>,
    /// Scopes besides openid that the console requests, separated by commas
    #[arg(
        long = "oidc-scopes",
        value_name = "NAMES",
        default_value = "email,profile",
        value_delimiter = ','
    )]
    scopes: Vec<String>,
}

impl OidcArgs {
    /// Starts to fetch the issuer's keys, if the flags name an issuer.
    pub fn start(&self) -> anyhow::Result<Option<Arc<Oidc>>> {
        let (Some(issuer), Some(client_id)) = (&self.issuer_url, &self.client_id) else {
            return Ok(None);
        };
        let rules = ClaimRules {
            issuer: issuer.clone(),
            client_id: client_id.clone(),
            username_claim: self.username_claim.clone(),
            username_prefix: self.username_prefix.clone().unwrap_or_default(),
            groups_claim: self.groups_claim.clone(),
            groups_prefix: self.groups_prefix.clone().unwrap_or_default(),
            required_claims: self.required_claims.iter().cloned().collect(),
        };
        let read = |file: &PathBuf| {
            kogge_files::read_text(file)
                .map(String::into_bytes)
                .with_context(|| format!("could not read --oidc-ca-file {}", file.display()))
        };
        let authority = self.ca_file.as_ref().map(read).transpose()?;
        match Oidc::start(rules, self.signing_algs.clone(), authority.as_deref()) {
            Ok(oidc) => Ok(Some(Arc::new(oidc))),
            Err(error @ IssuerError::Url) => Err(anyhow!("--oidc-issuer-url: {error}")),
            Err(error @ IssuerError::Authority) => Err(anyhow!("--oidc-ca-file: {error}")),
        }
    }

    /// Returns the console's sign-in with the issuer that [`Self::start`] has returned.
    pub fn sign_in(&self, oidc: Option<&Arc<Oidc>>) -> anyhow::Result<Option<kogge_web::Oidc>> {
        let (Some(oidc), Some(id)) = (oidc, &self.client_id) else { return Ok(None) };
        let read = |file: &PathBuf| {
            let failed = || format!("could not read --oidc-client-secret-file {}", file.display());
            let secret = kogge_files::read_text(file).with_context(failed)?.trim().to_owned();
            ensure!(!secret.is_empty(), "--oidc-client-secret-file {} is empty", file.display());
            Ok(secret)
        };
        let secret = self.client_secret_file.as_ref().map(read).transpose()?;
        let groups_claim = self.groups_claim.clone();
        let provider =
            Box::new(OidcClient { oidc: oidc.clone(), id: id.clone(), secret, groups_claim });
        Ok(Some(kogge_web::Oidc { provider, client_id: id.clone(), scopes: self.scopes.clone() }))
    }
}

struct OidcClient {
    oidc: Arc<Oidc>,
    groups_claim: Option<String>,
    id: String,
    secret: Option<String>,
}

impl kogge_web::Provider for OidcClient {
    fn authorization_endpoint(&self) -> BoxFuture<'_, Result<String, String>> {
        self.oidc.issuer().authorization_endpoint().boxed()
    }

    fn redeem(&self, form: Vec<(&'static str, String)>) -> BoxFuture<'_, Result<String, String>> {
        Box::pin(async move {
            let token =
                self.oidc.issuer().redeem(form, self.id.clone(), self.secret.clone()).await?;
            // The API answers only 401. This user has signed in at the issuer, and may see the
            // reason.
            if let Some(reason) = self.oidc.refusal(&token, crate::clock::now()).await {
                return Err(format!("the hub does not accept the issuer's token: {reason}"));
            }
            let claims = kogge_model::object::claims(&token).unwrap_or_default();
            if let Some(claim) = self.groups_claim.as_ref().filter(|it| claims[it].is_null()) {
                tracing::warn!(
                    claim,
                    "an ID token has no groups; Dex needs --oidc-scopes email,groups"
                );
            }
            Ok(token)
        })
    }
}

fn prefix(text: &str) -> Result<String, &'static str> {
    if text.starts_with("system:") {
        return Err("names that start with system: are reserved");
    }
    Ok(text.to_owned())
}

fn claim(text: &str) -> Result<(String, String), &'static str> {
    let pair = text.split_once('=').map(|(name, value)| (name.trim(), value.trim()));
    let (name, value) = pair.filter(|(name, _)| !name.is_empty()).ok_or("write CLAIM=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}
