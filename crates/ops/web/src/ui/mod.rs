//! The HTML that pages share. maud escapes all text, and this crate never uses `PreEscaped`.
//!
//! `page` is the result of a page's function, and `layout` the document around it. `parts`, `form`,
//! `paged`, `surveyed`, `tables` and `tree` are components. `chart` and `graph` draw SVG, and
//! `yaml` shows objects.

pub mod assets;
pub mod chart;
pub mod form;
pub mod graph;
pub mod layout;
mod page;
mod paged;
pub mod parts;
pub mod surveyed;
pub mod tables;
pub mod tree;
pub mod yaml;

pub use self::{
    page::{Page, Section},
    paged::Paged,
};
