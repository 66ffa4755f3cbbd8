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
use kogge_model::{
    chain,
    object::{claims, text},
    yaml::{Reading, documents, to_string},
};
use rustls::pki_types::UnixTime;
use serde_json::Value;

use crate::kubeconfig::{ORIGIN, USERS, file_or_data};

/// A token that expires sooner is refreshed. kubectl has the same margin.
const MARGIN: Duration = Duration::from_secs(10);

const REFRESH_TOKEN: &str = "/auth-provider/config/refresh-token";

const MAX_RESPONSE_BYTES: u64 = 1 << 20;

/// Returns a valid ID token of an entry in `users`, and the time until it has to be refreshed.
pub(crate) fn id_token(user: &Value) -> Result<(String, Duration), String> {
    let mut config = user["auth-provider"]["config"].clone();
    if user["auth-provider"]["name"] != "oidc" {
        let token = ["id-token", "access-token"].into_iter().find_map(|it| config[it].as_str());
        let token = token.ok_or("use a credential plugin (exec)")?;
        return Ok((token.to_owned(), Duration::MAX));
    }
    let loaded = text(&config, "/id-token");
    if let Some(left) = remaining(loaded) {
        return Ok((loaded.to_owned(), left));
    }
    let path = text(&user[ORIGIN], "/file");
    let name = text(&user[ORIGIN], "/name");
    if !Path::new(path).is_file() {
        return Err("the kubeconfig is not a regular file".to_owned());
    }
    let unusable = |error: io::Error| format!("could not update {path}: {error}");
    // The refresh token is spent only if its successor can be written.
    let mut file = File::options().read(true).write(true).open(path).map_err(unusable)?;
    file.lock().map_err(unusable)?;
    let content = fs::read_to_string(path).map_err(unusable)?;
    let latest = parse(&content).unwrap_or_default();
    let latest = USERS.find(&latest, name).ok_or("the kubeconfig has changed")?;
    let stored = text(latest, "/auth-provider/config/id-token");
    let once = text(latest, REFRESH_TOKEN);
    if let Some(left) = remaining(stored) {
        return Ok((stored.to_owned(), left));
    }
    if once.is_empty() || !config.is_object() {
        return Err("it has no refresh-token; sign in again".to_owned());
    }
    config["refresh-token"] = once.into();
    let tokens = refresh(&config)?;
    let token = text(&tokens, "/id_token");
    let next = tokens["refresh_token"].as_str().filter(|it| !it.is_empty()).unwrap_or(once);
    let old = TokenPair { id: stored, refresh: once };
    let new = TokenPair { id: token, refresh: next };
    let edit = |content: &str| with_tokens(content, old, new);
    rewrite(&mut file, edit).map_err(unusable)?;
    Ok((token.to_owned(), remaining(token).unwrap_or_default()))
}

/// Writes in place, so that the file keeps its owner and its mode.
fn rewrite(file: &mut File, edit: impl Fn(&str) -> Option<String>) -> io::Result<()> {
    let mut content = String::new();
    file.read_to_string(&mut content)?;
    let content = edit(&content).ok_or(io::ErrorKind::InvalidData)?;
    file.rewind()?;
    file.write_all(content.as_bytes())?;
    file.set_len(content.len() as u64)?;
    file.sync_all()
}

#[derive(Clone, Copy)]
struct TokenPair<'a> {
    id: &'a str,
    refresh: &'a str,
}

/// Gives the new ID token and refresh token to each user with the old refresh token. Comments stay
/// if a replacement in the text has that result.
fn with_tokens(content: &str, old: TokenPair<'_>, new: TokenPair<'_>) -> Option<String> {
    let mut wanted = parse(content)?;
    for entry in wanted.get_mut("users")?.as_array_mut()? {
        if text(&entry["user"], REFRESH_TOKEN) == old.refresh {
            let config = &mut entry["user"]["auth-provider"]["config"];
            config["id-token"] = new.id.into();
            config["refresh-token"] = new.refresh.into();
        }
    }
    let replaced = (!old.id.is_empty())
        .then(|| content.replace(old.id, new.id).replace(old.refresh, new.refresh));
    let replaced = replaced.filter(|it| parse(it).as_ref() == Some(&wanted));
    Some(replaced.unwrap_or_else(|| to_string(&wanted)))
}

fn parse(kubeconfig: &str) -> Option<Value> {
    Some(documents(kubeconfig, Reading::Kubeconfig).ok()?.into_iter().next()?.value)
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
        let form =
            form.extend_pairs(credentials.iter().filter(|(_, value)| !value.is_empty())).finish();
        let mut headers = vec![("content-type", "application/x-www-form-urlencoded")];
        headers.extend(login.map(|it| ("authorization", it)));
        let url = text(&discovery, "/token_endpoint");
        json(client.send("POST", url, &headers, Some(form.as_bytes())))
    };
    let id = text(config, "/client-id");
    let secret = text(config, "/client-secret");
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn any_tokens_can_replace_any_others() {
        for (id, old, new) in
            [("a.b.c", "r1", "*Ab3!x"), ("a.b.c", "token", "r2"), ("", "r1", "r2")]
        {
            let file = format!(
                "users:\n- name: u\n  user:\n    auth-provider:\n      config:\n        \
                 id-token: {id}\n        refresh-token: {old}\n"
            );
            let before = TokenPair { id, refresh: old };
            let after = TokenPair { id: "d.e.f", refresh: new };
            let written = parse(&with_tokens(&file, before, after).unwrap()).unwrap();
            let wanted = json!({"id-token": "d.e.f", "refresh-token": new});
            assert_eq!(written["users"][0]["user"]["auth-provider"]["config"], wanted);
        }
    }
}
