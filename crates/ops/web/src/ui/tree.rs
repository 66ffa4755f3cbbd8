//! A tree from left to right, as nested lists. The style sheet draws the lines.

use kogge_model::ObjectKey;
use maud::{Markup, Render, html};

use crate::{link, rows::Tone};

#[derive(Default)]
pub struct Branch {
    pub kind: String,
    pub name: String,
    pub link: Option<String>,
    pub tone: Option<Tone>,
    pub detail: String,
    /// Lines below the detail, without its colour.
    pub notes: Vec<String>,
    /// Draws a dashed box, for a cluster that was not chosen.
    pub is_omitted: bool,
    /// List items: other branches, or leaves.
    pub children: Markup,
}

impl Branch {
    pub fn new(kind: &str, name: &str) -> Self {
        Self { kind: kind.to_owned(), name: name.to_owned(), ..Self::default() }
    }

    pub fn of(key: &ObjectKey) -> Self {
        Self { link: Some(link::to(key)), ..Self::new(&key.kind, &key.name) }
    }

    pub fn described(self, tone: Tone, detail: impl Into<String>) -> Self {
        Self { tone: Some(tone), detail: detail.into(), ..self }
    }

    pub fn with(self, children: impl Render) -> Self {
        Self { children: children.render(), ..self }
    }

    /// Renders the tree that starts here.
    pub fn root(&self) -> Markup {
        html! {
            ul.tree { (self) }
        }
    }
}

impl Render for Branch {
    fn render(&self) -> Markup {
        html! {
            li.omitted[self.is_omitted] {
                div.node.(self.tone.map_or("plain", Tone::class)) {
                    small { (self.kind) }
                    @if let Some(link) = &self.link {
                        a href=(link) { (self.name) }
                    } @else {
                        b { (self.name) }
                    }
                    @if !self.detail.is_empty() {
                        span.status[self.tone.is_some()] { (self.detail) }
                    }
                    @for it in &self.notes { small { (it) } }
                }
                @if !self.children.0.is_empty() {
                    ul { (self.children) }
                }
            }
        }
    }
}
