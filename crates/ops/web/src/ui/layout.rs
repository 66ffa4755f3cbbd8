//! The document around a page.

use maud::{DOCTYPE, Markup, html};

use super::{
    Page, Section,
    assets::{ICON, SCRIPT, STYLE},
    form,
    page::MENU,
    parts,
};
use crate::{data::Visit, problem::Problem};

const SEARCH_ICON: &str = "M14 9A5 5 0 1 1 4 9a5 5 0 0 1 10 0M13 13l4 4";

/// The parts of the document that depend on the user.
pub struct Frame {
    pub sections: Vec<Section>,
    pub can_sign_out: bool,
    /// The notice about an action. It stands outside the part that live updates replace.
    pub notice: Option<Markup>,
}

pub fn document(visit: &Visit, frame: &Frame, page: &Page) -> Markup {
    let body = html! {
        a.skip href="#main" { "Skip to the content" }
        (sidebar(visit, frame, page.section))
        div.sheet {
            @if visit.trial().is_some() {
                p #trial.notice.idle {
                    b { "Read-only trial." }
                    " kogge sends no write to your clusters, and keeps nothing after Ctrl-C."
                }
            }
            p #stale.notice.warn role="alert" hidden {}
            @if let Some(it) = &frame.notice { div #stored role="status" { (it) } }
            main #main tabindex="-1" data-live[page.is_live] { (page.content()) }
        }
        dialog #palette aria-label="Search" {
            form action="/ui/search" {
                input
                    type="search"
                    name="q"
                    aria-label="Search"
                    autocomplete="off"
                    placeholder="Search any object in any cluster";
            }
            div #found {}
        }
    };
    shell(&page.title, &body)
}

fn sidebar(visit: &Visit, frame: &Frame, current: Option<Section>) -> Markup {
    html! {
        header.sidebar {
            (brand())
            a #search href="/ui/search" aria-label="Search" aria-keyshortcuts="Control+K" {
                (icon(SEARCH_ICON))
                span { "Search" }
                kbd { "Ctrl K" }
            }
            span #live.status.idle hidden {}
            button #opener popovertarget="menu" { "Menu" }
            (menu(visit, frame, current))
        }
    }
}

/// A narrow screen shows it only on request.
fn menu(visit: &Visit, frame: &Frame, current: Option<Section>) -> Markup {
    html! {
        div #menu popover {
            nav aria-label="Sections" {
                @for (heading, sections) in MENU {
                    @let visible: Vec<_> = sections.iter().filter(|it| frame.sections.contains(it)).collect();
                    @if !heading.is_empty() && !visible.is_empty() { small { (heading) } }
                    @for it in visible {
                        a href=(it.path) aria-current=[(current == Some(*it)).then_some("page")] {
                            (icon(it.icon))
                            (it.name)
                        }
                    }
                }
            }
            div.user {
                @if visit.trial().is_some() { span { "Your kubeconfig" } } @else {
                    span title=(visit.viewer.name) {
                        (visit.viewer.name.trim_start_matches("system:serviceaccount:"))
                    }
                }
                @if frame.can_sign_out {
                    form method="post" action="/ui/sign-out" {
                        (form::token(visit))
                        button { "Sign out" }
                    }
                }
            }
        }
    }
}

/// A document for a browser without a session.
pub fn standalone(title: &str, content: &Markup) -> Markup {
    shell(
        title,
        &html! {
            main.standalone.card {
                (brand())
                h1 { (title) }
                (content)
            }
        },
    )
}

pub fn refusal(problem: &Problem) -> Markup {
    standalone(problem.status.canonical_reason().unwrap_or("Error"), &parts::problem(problem))
}

fn shell(title: &str, body: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · kogge" }
                link rel="icon" href=(ICON.url());
                link rel="stylesheet" href=(STYLE.url());
                script type="module" src=(SCRIPT.url()) {}
            }
            body { (body) }
        }
    }
}

fn brand() -> Markup {
    html! {
        a.brand href="/ui/" {
            img src=(ICON.url()) alt="" width="28" height="28";
            "kogge"
        }
    }
}

fn icon(path: &str) -> Markup {
    html! {
        svg.icon viewBox="0 0 20 20" aria-hidden="true" {
            path d=(path) {}
        }
    }
}
