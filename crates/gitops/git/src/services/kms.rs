//! Decrypts a data key with AWS KMS, after assuming the role that the file may name.
//!
//! The file chooses only the region. So signed requests go to AWS, or to the Secret's own endpoint.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use kogge_fetch::{Client, Error, Options, Response, Result, Retry};
use kogge_model::{
    terminal, text,
    yaml::{Reading, documents},
};
use kogge_sops::KmsKey;
use object_store::{
    aws::{AwsAuthorizer, AwsCredential},
    client::HttpRequestBody,
};
use serde_json::{Value, json};

use super::{
    MAX_RESPONSE_BYTES, base_url,
    cache::{self, Cache},
    data_key, invalid, is_token,
};

pub(super) const ENTRY: &str = "sops.aws-kms";

/// The session of a role lasts 15 minutes, which is the shortest time that AWS allows.
const SESSION_SECONDS: &str = "900";
const SESSION_USE: Duration = Duration::from_mins(10);

static SESSIONS: Cache<Arc<AwsCredential>> = Cache::new(1000);

#[derive(Clone, PartialEq)]
pub(super) struct Kms {
    /// A digest of the Secret's entry.
    pub id: String,
    credential: Arc<AwsCredential>,
    /// Replaces the servers of KMS and STS.
    endpoint: Option<String>,
}

/// The requests for one key.
struct Calls<'a> {
    kms: &'a Kms,
    client: Client,
    region: &'a str,
}

impl Kms {
    pub fn from_secret(
        entry: &dyn Fn(&str) -> Option<String>,
    ) -> std::result::Result<Option<Self>, String> {
        let Some(yaml) = entry(ENTRY) else { return Ok(None) };
        // The parser's error may repeat a secret.
        let all = documents(&yaml, Reading::Kustomize).unwrap_or_default();
        let field = |name: &str| all.first()?.value[name].as_str().filter(|it| !it.is_empty());
        let parts = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"].map(field);
        let credential = credential(parts).ok_or_else(|| {
            format!("{ENTRY} must be YAML with aws_access_key_id and aws_secret_access_key")
        })?;
        let bad_url = || format!("endpoint_url in {ENTRY} must be an http or https URL");
        let endpoint = field("endpoint_url").map(|it| base_url(it).ok_or_else(bad_url));
        Ok(Some(Self { id: cache::id(&[&yaml]), credential, endpoint: endpoint.transpose()? }))
    }

    pub fn decrypt(&self, key: &KmsKey, options: &Options, now: Instant) -> Result<Vec<u8>> {
        let region = region(&key.arn).ok_or_else(|| {
            invalid("arn of the file is not like arn:aws:kms:REGION:ACCOUNT:key/ID")
        })?;
        let calls = Calls { kms: self, client: Client::new(options)?, region };
        let credential = if key.role.is_empty() {
            self.credential.clone()
        } else {
            calls.assume(&key.role, now)?
        };
        let mut body = json!({"KeyId": key.arn, "CiphertextBlob": key.ciphertext});
        if !key.context.is_empty() {
            body["EncryptionContext"] = json!(key.context);
        }
        let headers = [
            ("content-type", "application/x-amz-json-1.1"),
            ("x-amz-target", "TrentService.Decrypt"),
        ];
        let response = calls.send("kms", &credential, &headers, &body.to_string())?;
        data_key(&calls.url("kms"), &super::json(response)?["Plaintext"])
    }
}

impl Calls<'_> {
    fn assume(&self, role: &str, now: Instant) -> Result<Arc<AwsCredential>> {
        let id = cache::id(&[&self.kms.id, self.region, role]);
        if let Some(session) = SESSIONS.get(&id, now) {
            return Ok(session);
        }
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs([("Action", "AssumeRole"), ("Version", "2011-06-15"), ("RoleArn", role)])
            .extend_pairs([("RoleSessionName", "sops@kogge"), ("DurationSeconds", SESSION_SECONDS)])
            .finish();
        let headers = [("content-type", "application/x-www-form-urlencoded; charset=utf-8")];
        let response = self.send("sts", &self.kms.credential, &headers, &form)?;
        let xml = response.bytes(64 << 10)?;
        let xml = String::from_utf8_lossy(&xml);
        let parts = ["AccessKeyId", "SecretAccessKey", "SessionToken"].map(|it| element(&xml, it));
        let session = credential(parts)
            .ok_or_else(|| Error::invalid(&self.url("sts"), "it has no credentials"))?;
        SESSIONS.insert(id, session.clone(), now + SESSION_USE);
        Ok(session)
    }

    fn url(&self, service: &str) -> String {
        let china = if self.region.starts_with("cn-") { ".cn" } else { "" };
        let aws = || format!("https://{service}.{}.amazonaws.com{china}", self.region);
        self.kms.endpoint.clone().unwrap_or_else(aws) + "/"
    }

    /// Signs and sends a POST. Returns only a successful response.
    fn send(
        &self,
        service: &str,
        credential: &AwsCredential,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<Response> {
        let url = self.url(service);
        let unsigned = || invalid("the request cannot be signed");
        let request = http::Request::post(&url);
        let request = headers.iter().fold(request, |it, (name, value)| it.header(*name, *value));
        let mut request =
            request.body(HttpRequestBody::from(body.to_owned())).map_err(|_| unsigned())?;
        let signer = AwsAuthorizer::new(credential, service, self.region);
        signer.try_authorize(&mut request, None).map_err(|_| unsigned())?;
        let headers = request.headers().iter();
        let headers: Vec<_> =
            headers.filter_map(|(name, it)| Some((name.as_str(), it.to_str().ok()?))).collect();
        let response = self.client.send("POST", &url, &headers, Some(body.as_bytes()))?;
        if response.status / 100 == 2 { Ok(response) } else { Err(refusal(response, credential)) }
    }
}

/// `None` without the first two parts, or with one that no header can have.
fn credential(parts: [Option<&str>; 3]) -> Option<Arc<AwsCredential>> {
    let is_valid = parts.iter().flatten().all(|it| is_token(it));
    let [key_id, secret_key, token] = parts.map(|it| it.filter(|_| is_valid).map(str::to_owned));
    Some(Arc::new(AwsCredential { key_id: key_id?, secret_key: secret_key?, token }))
}

/// The region of a key. It becomes part of a host name, where `s3` would name a bucket of anyone.
fn region(arn: &str) -> Option<&str> {
    let ["arn", _, "kms", region, _, _] = arn.splitn(6, ':').collect::<Vec<_>>()[..] else {
        return None;
    };
    let (words, number) = region.rsplit_once('-')?;
    let is_word = |word: &str| !word.is_empty() && word.bytes().all(|it| it.is_ascii_lowercase());
    let is_number = !number.is_empty() && number.bytes().all(|it| it.is_ascii_digit());
    (words.contains('-') && words.split('-').all(is_word) && is_number).then_some(region)
}

/// The text of the first element with this name.
fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    let (text, _) = rest.split_once('<')?;
    Some(text.trim())
}

/// KMS answers most faults with 400 and JSON, and STS answers with XML.
fn refusal(response: Response, credential: &AwsCredential) -> Error {
    let url = response.url.clone();
    let status = response.status;
    let retry = response.retry();
    let body = response.bytes(MAX_RESPONSE_BYTES).unwrap_or_default();
    let body = String::from_utf8_lossy(&body);
    let json: Value = serde_json::from_str(&body).unwrap_or_default();
    let code = json["__type"].as_str().or_else(|| element(&body, "Code")).unwrap_or_default();
    let message = json["message"].as_str().or(json["Message"].as_str());
    // The further lines of a message about a signature repeat the request's headers.
    let message = message.or_else(|| element(&body, "Message")).and_then(|it| it.lines().next());
    let mut reason = format!("it answered {status} {code} {}", message.unwrap_or_default());
    for secret in credential.token.iter().chain([&credential.key_id]) {
        reason = reason.replace(secret, "***");
    }
    let reason = text::cut(reason.replace(terminal::is_control, " ").trim(), 400, "...");
    match retry {
        Retry::After(wait) => Error::Busy { url, reason, wait },
        _ if status / 100 == 4 && !code.contains("Throttling") => Error::Refused { url, reason },
        _ => Error::Unreachable { url, reason },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_can_name_only_a_region() {
        for (name, is_region) in [
            ("eu-west-1", true),
            ("us-gov-east-1", true),
            ("s3", false),
            ("s3-eu-west-1", false),
            ("example.com/eu-west-1", false),
            ("compute-1", false),
            ("", false),
        ] {
            let arn = format!("arn:aws:kms:{name}:123456789012:alias/a:b");
            assert_eq!(region(&arn), is_region.then_some(name));
        }
    }
}
