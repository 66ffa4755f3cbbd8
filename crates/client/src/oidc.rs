//! Refreshes the ID token of a kubeconfig's `auth-provider`, as kubectl does.
//!
//! An issuer may accept each refresh token only once. So the kubeconfig's file has the only copy:
//! it is read before each refresh, and gets the new tokens. All functions block.

use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _, Write as _},
    path::Path,
    time::Duration,
};

use kogge_fetch::{Access, Client, Login, Options, Response};
use kogge_model::yaml::{Reading, documents};
use rustls::pki_types::UnixTime;
use serde_json::Value;

use crate::{
    error::chain,
    kubeconfig::{ORIGIN, USERS, file_or_data},
    object::{claims, text},
};

/// A token that expires sooner is refreshed. kubectl has the same margin.
const MARGIN: Duration = Duration::from_secs(10);

const MAX_RESPONSE_BYTES: u64 = 1 << 20;

/// Returns a valid ID token of an entry in `users`, and the time until it has to be refreshed.
pub(crate) fn id_token(user: &Value) -> Result<(String, Duration), String> {
    let loaded = text(user, "/auth-provider/config/id-token");
    if let Some(left) = remaining(loaded) {
        return Ok((loaded.to_owned(), left));
    }
    let (path, name) = (text(&user[ORIGIN], "/file"), text(&user[ORIGIN], "/name"));
    if !Path::new(path).is_file() {
        return Err("the kubeconfig is not a regular file".to_owned());
    }
    let unusable = |error: io::Error| format!("could not update {path}: {error}");
    // The refresh token is spent only if its successor can be written.
    let mut file = File::options().read(true).write(true).open(path).map_err(unusable)?;
    file.lock().map_err(unusable)?;
    let content = fs::read_to_string(path).map_err(unusable)?;
    let config = settings(&content, name).ok_or("the kubeconfig has changed")?;
    let (stored, once) = (text(&config, "/id-token"), text(&config, "/refresh-token"));
    if let Some(left) = remaining(stored) {
        return Ok((stored.to_owned(), left));
    }
    if once.is_empty() || !content.contains(once) {
        return Err("it has no refresh-token; sign in again".to_owned());
    }
    let tokens = refresh(&config)?;
    let token = text(&tokens, "/id_token");
    let changes = [(stored, token), (once, text(&tokens, "/refresh_token"))];
    replace(&mut file, &changes).map_err(unusable)?;
    Ok((token.to_owned(), remaining(token).unwrap_or_default()))
}

/// Replaces texts in place, so that the file keeps its comments, its owner and its mode. Other
/// entries with the same tokens get the new ones too.
fn replace(file: &mut File, changes: &[(&str, &str)]) -> io::Result<()> {
    let mut content = String::new();
    file.read_to_string(&mut content)?;
    for (old, new) in changes.iter().filter(|it| !it.0.is_empty() && !it.1.is_empty()) {
        content = content.replace(old, new);
    }
    file.rewind()?;
    file.write_all(content.as_bytes())?;
    file.set_len(content.len() as u64)?;
    file.sync_all()
}

fn settings(kubeconfig: &str, user: &str) -> Option<Value> {
    let config = documents(kubeconfig, Reading::Kubeconfig).ok()?.into_iter().next()?.value;
    USERS.find(&config, user)?.pointer("/auth-provider/config").cloned()
}

/// `None` if the token is missing or expires. The server judges a token that cannot be parsed.
fn remaining(token: &str) -> Option<Duration> {
    let Some(expires) = claims(token).and_then(|it| it["exp"].as_u64()) else {
        return (!token.is_empty()).then_some(Duration::MAX);
    };
    Duration::from_secs(expires.checked_sub(UnixTime::now().as_secs())?).checked_sub(MARGIN)
}

/// Returns the issuer's response, which has an `id_token`.
fn refresh(config: &Value) -> Result<Value, String> {
    let mut options = Options::new(Access::Machine);
    let authority = file_or_data(config, "idp-certificate-authority")?;
    options.tls.ca = authority.map(|it| String::from_utf8_lossy(&it).into_owned());
    let client = Client::new(&options).map_err(|it| chain(&it))?;
    let issuer = text(config, "/idp-issuer-url").trim_end_matches('/');
    let discovery = client.get(&format!("{issuer}/.well-known/openid-configuration"), &[], None);
    let discovery = json(discovery.and_then(Response::success))?;
    let post = |credentials: &[(&str, &str)], login: Option<&str>| {
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "refresh_token");
        form.append_pair("refresh_token", text(config, "/refresh-token"));
        let form = form.extend_pairs(credentials.iter().filter(|it| !it.1.is_empty())).finish();
        let mut headers = vec![("content-type", "application/x-www-form-urlencoded")];
        headers.extend(login.map(|it| ("authorization", it)));
        let url = text(&discovery, "/token_endpoint");
        json(client.send("POST", url, &headers, Some(form.as_bytes())))
    };
    let (id, secret) = (text(config, "/client-id"), text(config, "/client-secret"));
    let escaped = |it: &str| form_urlencoded::byte_serialize(it.as_bytes()).collect();
    let login = Login { username: escaped(id), password: escaped(secret) }.header();
    // Issuers take the client's credentials in a header, or in the form.
    let mut tokens = post(&[], Some(&login))?;
    if !tokens["id_token"].is_string() {
        tokens = post(&[("client_id", id), ("client_secret", secret)], None)?;
    }
    if tokens["id_token"].is_string() {
        return Ok(tokens);
    }
    let reason = tokens["error"].as_str().unwrap_or("no ID token");
    Err(format!("the issuer responded with {reason:?}; sign in again"))
}

/// A body that is not JSON counts as empty.
fn json(response: kogge_fetch::Result<Response>) -> Result<Value, String> {
    let body = response.and_then(|it| it.bytes(MAX_RESPONSE_BYTES)).map_err(|it| chain(&it))?;
    Ok(serde_json::from_slice(&body).unwrap_or_default())
}
