//! Renders the page of a URL for a session.

use std::sync::Arc;

use http::{Response, StatusCode};
use jiff::Timestamp;
use maud::html;

use super::{
    response::{self, Body},
    sessions::{Method, Session},
};
use crate::{
    actions::{self, Submitted},
    data::{Visit, shell},
    link::{self, Params},
    pages,
    problem::{Problem, Result},
    rows::Tone,
    ui::{Page, layout, parts},
};

const OMITTED: &str =
    "Some of your namespaces may be missing. Enter one in the filter of Workloads to add it.";

/// A URL, and the session that has requested it.
pub(super) struct Target {
    pub session: Arc<Session>,
    pub segments: Vec<String>,
    pub params: Params,
    pub now: fn() -> Timestamp,
}

impl Target {
    pub fn visit(&self) -> Visit {
        let Session { viewer, form_token, .. } = &*self.session;
        Visit::new(viewer.clone(), self.params.clone(), (self.now)(), form_token.clone())
    }

    /// Fails only if the hub does not answer or refuses the credentials. Other problems are pages.
    pub async fn page(&self, visit: &Visit) -> Result<Page> {
        visit.rights("").await?;
        let segments: Vec<&str> = self.segments.iter().map(String::as_str).collect();
        let mut page =
            pages::render(visit, &segments).await.unwrap_or_else(|it| Page::of_problem(&it));
        pages::trial::set_command(visit, &segments, &mut page);
        if visit.omits_namespaces() {
            page.body = html! {
                (page.body)
                (parts::notice(Tone::Warn, OMITTED))
            };
        }
        Ok(page)
    }

    pub async fn document(&self) -> Result<Response<Body>> {
        let visit = self.visit();
        let page = match self.page(&visit).await {
            Err(it) if it.status == StatusCode::UNAUTHORIZED => return Err(it),
            page => page.unwrap_or_else(|it| Page::of_problem(&it)),
        };
        Ok(self.respond(&visit, &page).await)
    }

    /// Performs a confirmed action, or types a line in a shell.
    pub async fn submit(&self, form: &Params) -> Result<Response<Body>> {
        let segments: Vec<&str> = self.segments.iter().map(String::as_str).collect();
        if let ["objects", "Pod", namespace, name] = segments[..] {
            shell::write(&self.visit(), &link::key("Pod", namespace, name), form).await?;
            return Ok(response::redirect(&self.params.with(&[]), None));
        }
        let ["actions", action, kind, namespace, name] = segments[..] else {
            return Err(Problem::new(StatusCode::METHOD_NOT_ALLOWED, "this page has no form"));
        };
        let visit = self.visit();
        let key = link::key(kind, namespace, name);
        visit.rights("").await?;
        let mut last = self.session.last_form.lock().await;
        let done = response::redirect(&link::origin(&key, &visit.params), None);
        if *last == *form {
            return Ok(done);
        }
        match Box::pin(actions::submit(&visit, action, &key, form)).await {
            Ok(Submitted::Stored(notice)) => {
                *self.session.notice.lock().await = Some(notice);
                last.clone_from(form);
                Ok(done)
            }
            Ok(Submitted::Outdated(page)) => Ok(self.respond(&visit, &page).await),
            Err(it) => Ok(self.respond(&visit, &Page::of_problem(&it).fixed()).await),
        }
    }

    async fn respond(&self, visit: &Visit, page: &Page) -> Response<Body> {
        let notice = self.session.notice.lock().await.take();
        let frame = layout::Frame {
            sections: pages::sections(visit).await.unwrap_or_default(),
            can_sign_out: matches!(self.session.method, Method::Token | Method::Oidc),
            notice,
        };
        response::html(page.status, layout::document(visit, &frame, page))
    }
}
