//! One page of a long list. Each list has a limit, so that a large fleet has small pages.

use maud::{Markup, Render, html};

use crate::link::Params;

/// One page of a list. It renders as the links to the previous and the next page.
pub struct Paged<'a, T> {
    pub items: &'a [T],
    params: &'a Params,
    /// The parameter with the number of the page.
    name: &'a str,
    number: usize,
    start: usize,
    total: usize,
}

impl<'a, T> Paged<'a, T> {
    /// A number beyond the end selects the last page, since a live list may shrink.
    pub fn of(params: &'a Params, name: &'a str, all: &'a [T], size: usize) -> Self {
        let number =
            params.get(name).parse().unwrap_or(1).clamp(1, all.len().div_ceil(size).max(1));
        let start = (number - 1) * size;
        let items = &all[start..all.len().min(start + size)];
        Self { items, params, name, number, start, total: all.len() }
    }
}

impl<T> Render for Paged<'_, T> {
    fn render(&self) -> Markup {
        let end = self.start + self.items.len();
        let to = |number: usize| self.params.with(&[(self.name, &number.to_string())]);
        html! {
            @if self.items.len() < self.total {
                span.pager {
                    (self.start + 1)
                    "–"
                    (end)
                    " of "
                    (self.total)
                    " "
                    (self.name)
                    @if self.number > 1 {
                        a.button href=(to(self.number - 1)) aria-label={ "Previous " (self.name) } {
                            "‹"
                        }
                    }
                    @if end < self.total {
                        a.button href=(to(self.number + 1)) aria-label={ "Next " (self.name) } {
                            "›"
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(query: &str, all: &[u8], want: &[u8]) {
        assert_eq!(Paged::of(&Params::parse(query.as_bytes()), "pods", all, 2).items, want);
    }

    #[test]
    fn any_number_selects_a_page() {
        check("pods=0", &[1, 2, 3], &[1, 2]);
        check("pods=x", &[1, 2, 3], &[1, 2]);
        check("pods=9", &[1, 2, 3], &[3]);
        check("pods=2", &[], &[]);
    }
}
