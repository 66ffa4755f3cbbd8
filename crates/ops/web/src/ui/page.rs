//! A page, and the sections of the navigation.

use http::StatusCode;
use maud::{Markup, html};

use super::parts;
use crate::problem::Problem;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Section {
    pub name: &'static str,
    pub path: &'static str,
    /// An SVG path in a square of 20.
    pub icon: &'static str,
}

impl Section {
    pub const FLEET: Self = Self {
        name: "Fleet",
        path: "/ui/",
        icon: "M3 3h5.5v5.5H3zM11.5 3H17v5.5h-5.5zM3 11.5h5.5V17H3zM11.5 11.5H17V17h-5.5z",
    };
    pub const WORKLOADS: Self = Self {
        name: "Workloads",
        path: "/ui/workloads",
        icon: "M10 2l7 4v8l-7 4-7-4V6zM3 6l7 4 7-4M10 10v8",
    };
    pub const APPLICATIONS: Self = Self {
        name: "Applications",
        path: "/ui/applications",
        icon: "M10 2.5l7.5 4-7.5 4-7.5-4zM2.5 10l7.5 4 7.5-4M2.5 13.5l7.5 4 7.5-4",
    };
    pub const POLICIES: Self = Self {
        name: "Policies",
        path: "/ui/policies",
        icon: "M5 2.5h10v15H5zM8 7h4M8 10h4M8 13h2",
    };
    pub const BROWSE: Self =
        Self { name: "Browse", path: "/ui/browse", icon: "M2.5 4h5l2 2.5h8V16h-15z" };
    pub const RESILIENCE: Self = Self {
        name: "Resilience",
        path: "/ui/resilience",
        icon: "M10 2l6.5 2.5v5c0 4-3 7-6.5 8.5-3.5-1.5-6.5-4.5-6.5-8.5v-5z",
    };
    pub const CHECKS: Self =
        Self { name: "Checks", path: "/ui/checks", icon: "M3 3h14v14H3zM6.5 10l2.5 2.5 4.5-5" };
    pub const UPGRADE: Self =
        Self { name: "Upgrade", path: "/ui/upgrade", icon: "M10 3l6 6h-3.5v4h-5V9H4zM7 16.5h6" };
    pub const BACKUPS: Self = Self {
        name: "Backups",
        path: "/ui/backups",
        icon: "M2.5 3.5h15v4h-15zM4 7.5v9h12v-9M8 11h4",
    };
    pub const COST: Self =
        Self { name: "Cost", path: "/ui/cost", icon: "M3 3h7l7.5 7.5-7 7L3 10zM6 6.75h1.5" };
    pub const NODES: Self = Self {
        name: "Nodes",
        path: "/ui/nodes",
        icon: "M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h1M6 14h1",
    };
    pub const GOSSIP: Self = Self {
        name: "Gossip",
        path: "/ui/gossip",
        icon: "M8 2h4v4H8zM2 13h4v4H2zM14 13h4v4h-4zM9 6l-4 7M11 6l4 7M6 15h8",
    };
}

/// The groups of the navigation, each with its heading.
pub const MENU: [(&str, &[Section]); 3] = [
    ("", &[Section::FLEET, Section::APPLICATIONS, Section::WORKLOADS, Section::POLICIES]),
    (
        "Clusters",
        &[Section::BROWSE, Section::NODES, Section::GOSSIP, Section::UPGRADE, Section::COST],
    ),
    ("Reliability", &[Section::CHECKS, Section::RESILIENCE, Section::BACKUPS]),
];

pub struct Page {
    pub title: String,
    pub section: Option<Section>,
    /// The line above the title, after the section.
    pub breadcrumbs: Markup,
    /// The line below the title.
    pub lead: Markup,
    pub buttons: Markup,
    /// The command that shows or does the same.
    pub command: String,
    pub body: Markup,
    pub status: StatusCode,
    pub is_live: bool,
    /// The error, if the hub or a cluster has failed to answer.
    pub outage: Option<String>,
}

impl Page {
    pub fn new(title: impl Into<String>, command: impl Into<String>, body: Markup) -> Self {
        Self {
            title: title.into(),
            section: None,
            breadcrumbs: Markup::default(),
            lead: Markup::default(),
            buttons: Markup::default(),
            command: command.into(),
            body,
            status: StatusCode::OK,
            is_live: true,
            outage: None,
        }
    }

    /// The first page of a section.
    pub fn of_section(section: Section, command: impl Into<String>, body: Markup) -> Self {
        Self { section: Some(section), ..Self::new(section.name, command, body) }
    }

    pub fn of_problem(problem: &Problem) -> Self {
        let command =
            if problem.status == StatusCode::FORBIDDEN { "kubectl auth can-i --list" } else { "" };
        let title = problem.status.canonical_reason().unwrap_or("Error");
        let outage = problem.status.is_server_error().then(|| problem.message.clone());
        Self {
            status: problem.status,
            outage,
            ..Self::new(title, command, parts::problem(problem))
        }
    }

    /// Turns live updates off.
    pub fn fixed(self) -> Self {
        Self { is_live: false, outage: None, ..self }
    }

    /// The part of the document that live updates replace.
    pub fn content(&self) -> Markup {
        html! {
            header.head {
                div {
                    @if !self.breadcrumbs.0.is_empty() {
                        p.breadcrumbs {
                            @if let Some(it) = self.section {
                                a href=(it.path) { (it.name) }
                            }
                            (self.breadcrumbs)
                        }
                    }
                    h1 { (self.title) }
                    p.lead { (self.lead) }
                }
                div.tools {
                    div.buttons { (self.buttons) }
                    @if !self.command.is_empty() { (parts::command(&self.command)) }
                }
            }
            (self.body)
        }
    }
}
