//! The tabs of an object or an application.

use maud::{Markup, html};

use super::form;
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
