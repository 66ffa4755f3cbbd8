//! Live updates as server-sent events.
//!
//! The server renders a page again when its data changes, and sends it if it differs. Each event is
//! complete, so a slow or reconnecting browser misses nothing and no queue grows.
//!
//! Events: `page` (the content), `stale` (the hub does not answer), `end` (the page is not live),
//! `reload` (the session has ended).

use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use http::{Response, StatusCode, header, request::Parts};
use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, sleep_until},
};

use super::{
    guard,
    render::Target,
    response::{self, Body},
    sessions::Method,
};
use crate::{
    data::Visit,
    problem::{Problem, Result},
    ui::Page,
};

const EVENT_STREAM: &str = "text/event-stream";

/// The shortest time between two renderings.
const MIN_PAUSE: Duration = Duration::from_millis(250);
/// The longest one. Ages, rights and credentials change without an event.
const MAX_PAUSE: Duration = Duration::from_secs(5);

struct Updates {
    target: Target,
    last: Option<Visit>,
    sent: String,
    not_before: Instant,
    has_ended: bool,
    _permit: OwnedSemaphorePermit,
}

pub(super) fn stream(target: Target) -> Result<Response<Body>> {
    let permit = target.session.streams.clone().try_acquire_owned();
    let permit = permit
        .map_err(|_| Problem::new(StatusCode::TOO_MANY_REQUESTS, "too many pages are open"))?;
    let sent = String::new();
    let not_before = Instant::now();
    let updates =
        Updates { target, last: None, sent, not_before, has_ended: false, _permit: permit };
    let events = stream::unfold(updates, |mut it| async move { Some((it.next().await?, it)) });
    Ok(response::with_type(StatusCode::OK, EVENT_STREAM, Body::Events(events.boxed())))
}

/// Makes a page without a session load again, so that it shows the form for signing in.
pub(super) fn reload() -> Response<Body> {
    response::with_type(StatusCode::OK, EVENT_STREAM, Body::Whole(event("reload", "").into()))
}

pub(super) fn is_requested(head: &Parts) -> bool {
    guard::header(head, &header::ACCEPT) == EVENT_STREAM
}

impl Updates {
    async fn next(&mut self) -> Option<Bytes> {
        if self.has_ended {
            return None;
        }
        let visit = self.wait().await;
        let started = Instant::now();
        let text = self.render(&visit).await;
        // An expensive page is rendered less often.
        self.not_before = started + (started.elapsed() * 4).clamp(MIN_PAUSE, MAX_PAUSE);
        self.last = Some(visit);
        if text == self.sent {
            // This comment keeps proxies from closing the stream.
            return Some(Bytes::from_static(b":\n\n"));
        }
        self.sent.clone_from(&text);
        Some(text.into())
    }

    /// Waits until the next rendering is due.
    async fn wait(&self) -> Visit {
        let Some(last) = &self.last else {
            let first = self.target.visit();
            // The first rendering only finds the single objects that the second one follows.
            first.expire_after(Duration::ZERO);
            return first;
        };
        last.changed(MAX_PAUSE).await;
        sleep_until(self.not_before).await;
        let visit = self.target.visit();
        visit.follow_objects_of(last).await;
        visit
    }

    async fn render(&mut self, visit: &Visit) -> String {
        let session = &self.target.session;
        let page = self.target.page(visit).await;
        let is_refused = page.as_ref().is_err_and(|it| it.status == StatusCode::UNAUTHORIZED);
        if session.has_ended() || is_refused && session.method != Method::Key {
            self.has_ended = true;
            return event("reload", "");
        }
        match page {
            // The last content is more useful than an error that will pass.
            Ok(Page { outage: Some(reason), .. }) => event("stale", &reason),
            Ok(page) if page.is_live => event("page", &page.content().0),
            Ok(page) => {
                self.has_ended = true;
                event("page", &page.content().0) + &event("end", "")
            }
            Err(problem) => event("stale", &problem.message),
        }
    }
}

/// A carriage return also ends a line of the stream, so users' text could otherwise forge an event.
fn event(name: &str, data: &str) -> String {
    let data = data.replace("\r\n", "\n").replace(['\r', '\n'], "\ndata: ");
    format!("event: {name}\ndata: {data}\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_inside_its_event() {
        assert_eq!(
            event("page", "a\r\revent: b"),
            "event: page\ndata: a\ndata: \ndata: event: b\n\n"
        );
    }
}
