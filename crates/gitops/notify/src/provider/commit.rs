//! The status of a commit on GitHub, GitLab and Gitea.

use http::Uri;
use kogge_api::{flux::Alert, reason};
use kogge_cel::Expression;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::{Destination, Request};
use crate::Event;

/// The characters to encode in a segment of a path, or in a query.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GitHost {
    Gitea,
    GitHub,
    GitLab,
}

/// A status to set. Hosts limit the number of a commit's statuses, so the caller lists them first.
pub struct CommitStatus {
    pub list: Request,
    pub create: Request,
    name: String,
    state: &'static str,
    description: String,
}

impl CommitStatus {
    /// Whether the newest status with this name in the response to `list` equals this one.
    pub fn is_set(&self, listed: &[u8]) -> bool {
        let all: Vec<Value> = serde_json::from_slice(listed).unwrap_or_default();
        let own = all.iter().filter(|it| it["context"] == *self.name || it["name"] == *self.name);
        own.rev().max_by_key(|it| it["id"].as_u64()).is_some_and(|status| {
            (status["state"] == self.state || status["status"] == self.state)
                && status["description"] == *self.description
        })
    }
}

impl GitHost {
    /// Whether an event sets a status. As in Flux, only Gitea gets the state `pending`.
    pub(super) fn accepts(self, event: &Event) -> bool {
        let names_commit = event.annotations.contains_key("commit");
        let has_revision = event.is_commit_status && event.metadata.contains_key("revision");
        (names_commit || has_revision) && self.state(event).is_some()
    }

    pub(super) fn check(self, to: &Destination) -> Result<(), String> {
        self.repository(&to.address)?;
        name_expression(to).map(drop)
    }

    pub(super) fn status(
        self,
        to: &Destination,
        event: &Event,
        alert: &Alert,
    ) -> Result<CommitStatus, String> {
        let repository = self.repository(&to.address)?;
        let commit = commit(event)?;
        let name = name(to, event, alert)?;
        let state = self.state(event).ok_or("the event sets no commit status")?;
        let description = words(&event.reason);
        let token = to.token.clone().unwrap_or_default();
        let (list, (header, credential)) = match self {
            Self::Gitea => (
                format!("commits/{commit}/statuses?limit=50"),
                ("authorization", format!("token {token}")),
            ),
            Self::GitHub => (
                format!("commits/{commit}/statuses?per_page=50"),
                ("authorization", format!("Bearer {token}")),
            ),
            Self::GitLab => (
                format!("repository/commits/{commit}/statuses?name={}", encode(&name)),
                ("private-token", token),
            ),
        };
        let headers = vec![(header.to_owned(), credential)];
        let name_field = if self == Self::GitLab { "name" } else { "context" };
        let body = json!({name_field: name, "state": state, "description": description});
        let create =
            Request::post(format!("{repository}/statuses/{commit}"), headers.clone(), &body);
        let list = Request { url: format!("{repository}/{list}"), headers, body: None };
        Ok(CommitStatus { list, create, name, state, description })
    }

    /// `None` if the event leaves the status as it is.
    fn state(self, event: &Event) -> Option<&'static str> {
        let is_pending = if event.is_commit_status {
            !event.is_success()
        } else if reports_result(event) {
            reason::is_wait(&event.reason) || event.reason == reason::PROGRESSING
        } else {
            return None;
        };
        match (self, event.is_error) {
            (Self::GitLab, true) => Some("failed"),
            (_, true) => Some("failure"),
            (_, false) if is_pending => (self == Self::Gitea).then_some("pending"),
            (_, false) => Some("success"),
        }
    }

    /// The URL of a repository in the host's API.
    fn repository(self, address: &str) -> Result<String, String> {
        let (server, path) =
            split_address(address).ok_or("the address is not the URL of a repository")?;
        let segments: Vec<String> = path.split('/').map(encode).collect();
        let api = match self {
            Self::GitLab => return Ok(format!("{server}/api/v4/projects/{}", encode(&path))),
            Self::Gitea => format!("{server}/api/v1"),
            Self::GitHub if server.ends_with("://github.com") => {
                "https://api.github.com".to_owned()
            }
            Self::GitHub if server.contains("://api.") || server.contains(".api.") => server,
            Self::GitHub => format!("{server}/api/v3"),
        };
        match &segments[..] {
            [owner, name] => Ok(format!("{api}/repos/{owner}/{name}")),
            _ => Err("the path of the address must be OWNER/REPOSITORY".to_owned()),
        }
    }
}

/// Whether an event without the mark `is_commit_status` reports the result of a commit.
///
/// Kustomizations mark their results. Drift and live health say nothing about a commit, and a successful
/// rollback must not turn a failed commit green.
fn reports_result(event: &Event) -> bool {
    let is_repair = matches!(
        event.reason.as_str(),
        reason::PENDING_RELEASE | reason::ROLLBACK_SUCCEEDED | reason::UNINSTALL_SUCCEEDED
    );
    let is_live = event.reason.starts_with("Drift") || event.reason.starts_with("Workloads");
    event.kind != "Kustomization" && !is_live && !is_repair
}

/// Returns the web server and the path of a repository, also for an address of SSH.
fn split_address(address: &str) -> Option<(String, String)> {
    let url: Uri = if address.contains("://") {
        address.parse().ok()?
    } else {
        format!("ssh://{}", address.replacen(':', "/", 1)).parse().ok()?
    };
    let host = url.host()?;
    let server = match (url.scheme_str()?, url.port()) {
        ("ssh", _) => format!("https://{host}"),
        (scheme @ ("http" | "https"), Some(port)) => format!("{scheme}://{host}:{port}"),
        (scheme @ ("http" | "https"), None) => format!("{scheme}://{host}"),
        _ => return None,
    };
    let path = url.path().trim_matches('/').trim_end_matches(".git");
    (!path.is_empty()).then(|| (server, path.to_owned()))
}

fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// The hash in a revision such as `main@sha1:HASH`, or `main/HASH` in older versions of Flux.
fn commit(event: &Event) -> Result<&str, String> {
    let keys = ["commit", "originRevision", "revision"];
    let revision = keys.iter().find_map(|it| event.metadata.get(*it)).map_or("", String::as_str);
    let hash = revision.rsplit([':', '/']).next().unwrap_or_default();
    let is_hash = matches!(hash.len(), 40 | 64) && hash.bytes().all(|it| it.is_ascii_hexdigit());
    if is_hash { Ok(hash) } else { Err(format!("the revision {revision:?} names no commit")) }
}

fn name_expression(to: &Destination) -> Result<Option<Expression>, String> {
    let source = Some(to.provider.spec.commit_status_expr.as_str()).filter(|it| !it.is_empty());
    let compile = |it| Expression::compile_with(it, &["event", "alert", "provider"]);
    source.map(compile).transpose().map_err(|it| format!("spec.commitStatusExpr: {it}"))
}

/// The name of the status. The default contains a part of the Provider's uid, so that two hubs do
/// not overwrite each other's statuses.
fn name(to: &Destination, event: &Event, alert: &Alert) -> Result<String, String> {
    let Some(expression) = name_expression(to)? else {
        let uid = to.provider.metadata.uid.split('-').next().unwrap_or_default();
        return Ok(format!("{}/{}/{uid}", event.kind, event.name).to_lowercase());
    };
    let event = event.to_json();
    let alert = json!(alert);
    let provider = json!(to.provider);
    match expression.text(&[("event", &event), ("alert", &alert), ("provider", &provider)]) {
        Ok(name) if name.is_empty() => Err("spec.commitStatusExpr: the name is empty".to_owned()),
        result => result.map_err(|it| format!("spec.commitStatusExpr: {it}")),
    }
}

/// Turns a reason such as `InvalidCELExpression` into `invalid cel expression`.
fn words(reason: &str) -> String {
    let letters: Vec<char> = reason.chars().collect();
    let is_lower = |index: usize| letters.get(index).is_some_and(char::is_ascii_lowercase);
    let mut text = String::new();
    for (index, letter) in letters.iter().enumerate() {
        if index > 0 && letter.is_ascii_uppercase() && (is_lower(index - 1) || is_lower(index + 1))
        {
            text.push(' ');
        }
        text.push(letter.to_ascii_lowercase());
    }
    text
}
