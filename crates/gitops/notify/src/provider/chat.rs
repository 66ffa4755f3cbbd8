//! Messages for chats. Events repeat the text of manifests, so all text is escaped: it can neither
//! mention people nor hide the target of a link.

use kogge_model::text::shorten;
use serde_json::{Value, json};

use super::{Destination, Request, web_address};
use crate::Event;

/// The longest message in characters, before escapes. Chats refuse or cut longer ones.
const LONGEST_MESSAGE: usize = 3_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chat {
    Discord,
    Rocket,
    Slack,
    Teams,
}

impl Chat {
    pub(super) fn message(self, to: &Destination, event: &Event) -> Request {
        let mut url = to.address.clone();
        let mut headers = Vec::new();
        if let (Self::Slack, Some(token)) = (self, &to.token) {
            headers.push(("authorization".to_owned(), format!("Bearer {token}")));
        }
        if self == Self::Discord {
            url = with_slack_format(&url);
        }
        let body = match self {
            Self::Teams if is_connector(&url) => message_card(event),
            Self::Teams => adaptive_card(event),
            Self::Discord | Self::Rocket | Self::Slack => self.attachment(to, event),
        };
        Request::post(url, headers, &body)
    }

    /// Slack's format, which Discord and Rocket.Chat also read.
    fn attachment(self, to: &Destination, event: &Event) -> Value {
        let escape = if self == Self::Slack { escape_html } else { escape_markdown };
        let color = match (self, event.is_error) {
            (Self::Rocket, true) => "#FF0000",
            (Self::Rocket, false) => "#0076D7",
            (_, true) => "danger",
            (_, false) => "good",
        };
        let fields: Vec<Value> = facts(event, escape)
            .map(|(title, value)| json!({"title": title, "value": value, "short": false}))
            .collect();
        let spec = &to.provider.spec;
        let text = escape(&shortened(&event.message));
        let fallback = format!("{}: {}", event.subject(), text.lines().next().unwrap_or_default());
        let username = Some(spec.username.clone()).filter(|it| !it.is_empty());
        json!({
            "channel": spec.channel,
            "username": username.unwrap_or_else(|| event.controller()),
            // Slack has no escape for `*` and `_`, so its markup is off.
            "attachments": [{
                "fallback": fallback, "color": color, "author_name": event.subject(),
                "text": text, "mrkdwn_in": [], "fields": fields,
            }],
        })
    }
}

/// Appends `/slack` to the path of Discord's webhook.
fn with_slack_format(url: &str) -> String {
    let (path, query) = url.split_at(url.find('?').unwrap_or(url.len()));
    format!("{}/slack{query}", path.trim_end_matches('/').trim_end_matches("/slack"))
}

/// Whether the address is that of an Office 365 connector, which reads only the older cards.
fn is_connector(url: &str) -> bool {
    web_address(url)
        .is_some_and(|address| address.host().is_some_and(|it| it.ends_with(".webhook.office.com")))
}

fn adaptive_card(event: &Event) -> Value {
    let facts: Vec<Value> = facts(event, escape_markdown)
        .map(|(title, value)| json!({"title": title, "value": value}))
        .collect();
    let text = escape_markdown(&shortened(&event.message));
    let mut message = json!({"type": "TextBlock", "text": text, "wrap": true});
    if event.is_error {
        message["color"] = json!("attention");
    }
    let title = json!({
        "type": "TextBlock", "text": event.subject(), "size": "large", "weight": "bolder",
        "wrap": true,
    });
    let items = json!([title, message, {"type": "FactSet", "facts": facts}]);
    json!({
        "type": "message",
        "attachments": [{
            "contentType": "application/vnd.microsoft.card.adaptive",
            "content": {
                "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
                "type": "AdaptiveCard", "version": "1.4", "msteams": {"width": "Full"},
                "body": [{"type": "Container", "items": items}],
            },
        }],
    })
}

fn message_card(event: &Event) -> Value {
    // These cards render HTML as well as Markdown.
    let escape = |text: &str| escape_markdown(&escape_html(text));
    let facts: Vec<Value> =
        facts(event, escape).map(|(name, value)| json!({"name": name, "value": value})).collect();
    json!({
        "@type": "MessageCard", "@context": "http://schema.org/extensions",
        "themeColor": if event.is_error { "FF0000" } else { "0076D7" },
        "summary": event.subject(),
        "sections": [{
            "activityTitle": escape(&shortened(&event.message)),
            "activitySubtitle": event.subject(), "facts": facts,
        }],
    })
}

/// The escaped metadata, with the summary first.
fn facts(event: &Event, escape: fn(&str) -> String) -> impl Iterator<Item = (String, String)> {
    let mut all: Vec<_> = event.metadata.iter().collect();
    all.sort_by_key(|(name, _)| *name != "summary");
    all.into_iter().map(move |(key, value)| (escape(key), escape(value)))
}

fn shortened(message: &str) -> String {
    shorten(message, LONGEST_MESSAGE)
}

fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Escapes Markdown, and also `{`, since Adaptive Cards evaluate `{{DATE(...)}}`.
fn escape_markdown(text: &str) -> String {
    let escape = |it| [r"\`*_~[]<>#|{".contains(it).then_some('\\'), Some(it)];
    text.chars().flat_map(escape).flatten().collect()
}
