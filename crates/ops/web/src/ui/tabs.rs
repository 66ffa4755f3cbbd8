//! The tabs of an object or an application, and the filters of the section Applications.

use maud::{Markup, html};

use super::{Page, Section, form};
use crate::{
    data::Visit,
    link,
    problem::{Problem, Result},
};

/// The tab of the URL, or else the first one.
pub fn chosen<'a>(visit: &Visit, tabs: &[&'a str]) -> Result<&'a str> {
    let wanted = visit.param("tab");
    let found =
        tabs.iter().copied().find(|it| wanted.is_empty() || it.eq_ignore_ascii_case(wanted));
    found.ok_or_else(|| Problem::not_found(format!("tab: it must be one of {}", tabs.join(", "))))
}

pub fn bar(visit: &Visit, tabs: &[&str], current: &str, filters_clusters: bool) -> Markup {
    let [on, cluster] = ["on", "cluster"].map(|it| (it, visit.param(it)));
    html! {
        div.tabs {
            nav aria-label="Tabs" {
                @for tab in tabs {
                    a   href=(link::query(&[on, ("tab", &tab.to_lowercase()), cluster]))
                        aria-current=[(*tab == current).then_some("page")]
                    { (tab) }
                }
            }
            @if filters_clusters {
                (form::filter(
                    visit,
                    &["tab", "q", "workload", "container", "run"],
                    form::text(visit, "cluster", "Clusters, such as eu-*"),
                ))
            }
        }
    }
}

/// The filters of the section Applications.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    All,
    Rollouts,
    Releases,
    Git,
}

impl View {
    const ALL: [(Self, &str); 4] = [
        (Self::All, Section::APPLICATIONS.path),
        (Self::Rollouts, "/ui/rollouts"),
        (Self::Releases, "/ui/releases"),
        (Self::Git, "/ui/git"),
    ];

    /// A page of the section. Its filters keep the words of the search.
    pub fn page(self, visit: &Visit, command: String, body: &Markup) -> Page {
        let query = link::query(&[("q", visit.param("q"))]);
        let body = html! {
            // The other views have only objects of a hub.
            @if visit.trial().is_none() {
                div.tabs {
                    nav aria-label="Views" {
                        @for (view, path) in Self::ALL {
                            a   href={ (path) (query.trim_end_matches('?')) }
                                aria-current=[(view == self).then_some("page")]
                            { (format!("{view:?}")) }
                        }
                    }
                }
            }
            (body)
        };
        let lead = match self {
            Self::All => {
                "Applications of kogge, Argo CD and Flux, with their health and version on each cluster"
            }
            Self::Rollouts => "Rollouts bring each change to the clusters in stages",
            Self::Releases => "The hub installs these charts, as templates or on each cluster",
            Self::Git => "Kustomizations apply the objects of repositories",
        };
        Page { lead: html! { (lead) }, ..Page::of_section(Section::APPLICATIONS, command, body) }
    }
}
