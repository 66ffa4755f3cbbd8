//! Checks that a request comes from the sender of a Receiver. Headers and signatures are those that
//! Flux accepts.

use std::borrow::Cow;

use http::{HeaderMap, HeaderValue, header::CONTENT_TYPE};
use kogge_api::flux::ReceiverSpec;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use crate::signature::{hex, is_same_token, is_signed};

const FORM: &str = "application/x-www-form-urlencoded";

/// The request of a Git host or a registry.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    pub headers: &'a HeaderMap,
    pub body: &'a [u8],
}

/// The reason why a request triggers nothing. It contains no text of the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the header {0} is missing")]
    Missing(&'static str),
    #[error("the header {0} does not match the token of the Receiver")]
    Mismatch(&'static str),
    #[error("the event in the header {0} is not in spec.events of the Receiver")]
    OtherEvent(&'static str),
    #[error("the body is not a JSON object")]
    NotJson,
    #[error("the type of the Receiver is not supported yet")]
    Unsupported,
}

/// The way in which a sender proves that it has the token, with the header.
#[derive(Clone, Copy)]
enum Proof {
    /// Only the path of the URL.
    Path,
    /// The path, and a body that is JSON.
    Json,
    Token(&'static str),
    /// `ALGORITHM=HEX`
    Signature(&'static str),
    /// GitHub's header for SHA-256, or its older one.
    HubSignature,
    /// An HMAC with SHA-1, without the name of the algorithm.
    Sha1(&'static str),
}

/// The proof of a Receiver's type, and the header that names the event.
fn sender(kind: &str) -> Option<(Proof, Option<&'static str>)> {
    Some(match kind {
        "generic" => (Proof::Path, None),
        "generic-hmac" => (Proof::Signature("X-Signature"), None),
        "github" => (Proof::HubSignature, Some("X-GitHub-Event")),
        "gitlab" => (Proof::Token("X-Gitlab-Token"), Some("X-Gitlab-Event")),
        "bitbucket" => (Proof::HubSignature, Some("X-Event-Key")),
        "harbor" => (Proof::Token("Authorization"), None),
        "nexus" => (Proof::Sha1("X-Nexus-Webhook-Signature"), None),
        "acr" | "dockerhub" | "quay" => (Proof::Json, None),
        _ => return None,
    })
}

/// Whether kogge supports a Receiver's type.
pub fn is_supported(kind: &str) -> bool {
    sender(kind).is_some()
}

/// Whether `spec.events` has an effect with a Receiver's type.
pub(crate) fn names_events(kind: &str) -> bool {
    sender(kind).is_some_and(|(_, event_header)| event_header.is_some())
}

/// Returns `status.webhookPath`. It is the same as in Flux, so existing webhooks keep their URL.
pub fn path(token: &[u8], name: &str, namespace: &str) -> String {
    let text = [token, name.as_bytes(), namespace.as_bytes()].concat();
    format!("/hook/{}", hex(digest(&SHA256, &text).as_ref()))
}

/// Returns the key under which to look a path up. The time of a search for it reveals no path.
pub fn lookup_key(path: &str) -> Vec<u8> {
    digest(&SHA256, path.as_bytes()).as_ref().to_vec()
}

impl Request<'_> {
    /// Checks the sender, and then the event.
    pub fn check(&self, receiver: &ReceiverSpec, token: &[u8]) -> Result<(), Refusal> {
        let (proof, event) = sender(&receiver.kind).ok_or(Refusal::Unsupported)?;
        self.check_proof(proof, token)?;
        let Some(header) = event.filter(|_| !receiver.events.is_empty()) else { return Ok(()) };
        let event = self.header(header)?;
        let is_listed = receiver.events.iter().any(|it| it.as_bytes().eq_ignore_ascii_case(event));
        if is_listed { Ok(()) } else { Err(Refusal::OtherEvent(header)) }
    }

    /// The variable `req` of filters: the JSON of the body, or of a form's field `payload`. It is
    /// empty for other content types.
    pub fn payload(&self) -> Result<Value, Refusal> {
        if self.has_type("application/json") {
            return object(self.body);
        }
        self.form_payload().map_or(Ok(json!({})), |it| object(it.as_bytes()))
    }

    fn has_type(&self, wanted: &str) -> bool {
        let given = self.headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok());
        given
            .and_then(|it| it.split(';').next())
            .is_some_and(|it| it.trim().eq_ignore_ascii_case(wanted))
    }

    fn form_payload(&self) -> Option<Cow<'_, str>> {
        let mut fields = form_urlencoded::parse(self.body).filter(|_| self.has_type(FORM));
        fields.find(|(name, _)| name == "payload").map(|(_, value)| value)
    }

    fn check_proof(&self, proof: Proof, token: &[u8]) -> Result<(), Refusal> {
        let signed = |header, prefix: &str| {
            let signature = format!("{prefix}{}", String::from_utf8_lossy(self.header(header)?));
            // GitHub signs the whole form, and Gitea only its payload.
            let is_valid = is_signed(token, self.body, &signature)
                || self
                    .form_payload()
                    .is_some_and(|it| is_signed(token, it.as_bytes(), &signature));
            is_valid.then_some(()).ok_or(Refusal::Mismatch(header))
        };
        match proof {
            Proof::Path => Ok(()),
            Proof::Json => object(self.body).map(drop),
            Proof::Token(header) => {
                let is_same = is_same_token(token, self.header(header)?);
                is_same.then_some(()).ok_or(Refusal::Mismatch(header))
            }
            Proof::Signature(header) => signed(header, ""),
            Proof::HubSignature => match signed("X-Hub-Signature-256", "") {
                Err(Refusal::Missing(_)) => signed("X-Hub-Signature", ""),
                result => result,
            },
            Proof::Sha1(header) => signed(header, "sha1="),
        }
    }

    fn header(&self, name: &'static str) -> Result<&[u8], Refusal> {
        self.headers.get(name).map(HeaderValue::as_bytes).ok_or(Refusal::Missing(name))
    }
}

fn object(json: &[u8]) -> Result<Value, Refusal> {
    serde_json::from_slice(json).ok().filter(Value::is_object).ok_or(Refusal::NotJson)
}

#[cfg(test)]
mod tests {
    use http::HeaderName;

    use super::{Refusal::*, *};

    // The example of GitHub's documentation. openssl computed the other two signatures.
    const TOKEN: &str = "It's a Secret to Everybody";
    const BODY: &str = "Hello, World!";
    const SHA256: &str = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";
    const SHA1: &str = "sha1=01dc10d0c83e72ed246219cdd91669667fe2ca59";
    const SHA512: &str = "sha512=11ed355a617e98134e842012a7944ccf59c10256cb182357bd7e3a42013ff07c\
                          376f8c14cf5cc1923da20b51d64256b2fb8ebbf100aa67a61326f61fea8111bc";

    fn headers(all: &[(&str, &str)]) -> HeaderMap {
        all.iter().map(|it| (it.0.parse::<HeaderName>().unwrap(), it.1.parse().unwrap())).collect()
    }

    #[track_caller]
    fn check(kind: &str, events: &[&str], given: &[(&str, &str)], want: Option<Refusal>) {
        let events = events.iter().map(ToString::to_string).collect();
        let spec = ReceiverSpec { kind: kind.into(), events, ..ReceiverSpec::default() };
        let request = Request { headers: &headers(given), body: BODY.as_bytes() };
        assert_eq!(request.check(&spec, TOKEN.as_bytes()).err(), want);
    }

    #[test]
    fn signature_of_a_form_may_cover_only_its_payload() {
        let spec = ReceiverSpec { kind: "github".into(), ..ReceiverSpec::default() };
        let headers = &headers(&[("X-Hub-Signature-256", SHA256), ("Content-Type", FORM)]);
        let check = |body| Request { headers, body }.check(&spec, TOKEN.as_bytes());
        assert_eq!(check(b"payload=Hello%2C+World%21"), Ok(()));
        assert!(check(b"payload=other&payload=Hello%2C+World%21").is_err());
    }

    #[test]
    fn path_is_the_one_of_flux() {
        assert_eq!(
            path(b"token", "shop", "flux-system"),
            "/hook/54d56aba564393db22bde2fa5097327ddc2131fa9ba9e9b16da40e7daf2562a1"
        );
    }

    #[test]
    fn each_type_accepts_the_proof_of_its_sender() {
        check("generic", &[], &[], None);
        for signature in [SHA1, SHA256, SHA512] {
            check("generic-hmac", &[], &[("x-signature", signature)], None);
        }
        check("github", &[], &[("x-hub-signature-256", SHA256)], None);
        check("github", &[], &[("x-hub-signature", SHA1)], None);
        check("bitbucket", &[], &[("x-hub-signature", SHA256)], None);
        check("gitlab", &[], &[("x-gitlab-token", TOKEN)], None);
        check("harbor", &[], &[("authorization", TOKEN)], None);
        check("nexus", &[], &[("x-nexus-webhook-signature", &SHA1[5..])], None);
        check("quay", &[], &[], Some(NotJson));
        check("gcr", &[], &[], Some(Unsupported));
    }

    #[test]
    fn missing_or_wrong_proof_is_refused() {
        check("github", &[], &[], Some(Missing("X-Hub-Signature")));
        let other = SHA256.replace("757", "758");
        for wrong in [&other, &SHA256[..69], &SHA256[..70], &SHA256[7..], "sha256=", "md5=00", ""] {
            check("generic-hmac", &[], &[("x-signature", wrong)], Some(Mismatch("X-Signature")));
        }
        let both = [("x-hub-signature-256", other.as_str()), ("x-hub-signature", SHA1)];
        check("github", &[], &both, Some(Mismatch("X-Hub-Signature-256")));
        for wrong in ["", &TOKEN[..5], &format!("{TOKEN}!")] {
            check("gitlab", &[], &[("x-gitlab-token", wrong)], Some(Mismatch("X-Gitlab-Token")));
        }
    }

    #[test]
    fn only_listed_events_are_accepted() {
        let event = |name| [("x-gitlab-token", TOKEN), ("x-gitlab-event", name)];
        check("gitlab", &["push hook"], &event("Push Hook"), None);
        check("gitlab", &["Push Hook"], &event("Note Hook"), Some(OtherEvent("X-Gitlab-Event")));
        check("gitlab", &[], &event("Note Hook"), None);
    }

    #[test]
    fn payload_depends_on_the_content_type() {
        let payload = |content_type, body: &str| {
            let headers = headers(&[("content-type", content_type)]);
            Request { headers: &headers, body: body.as_bytes() }.payload()
        };
        assert_eq!(payload("application/json; charset=utf-8", r#"{"a":1}"#), Ok(json!({"a": 1})));
        assert_eq!(payload(FORM, "payload=%7B%22a%22%3A1%7D"), Ok(json!({"a": 1})));
        assert_eq!(payload("text/plain", "{"), Ok(json!({})));
        assert_eq!(payload("application/json", "{"), Err(NotJson));
    }
}
