//! The HTML that pages share. maud escapes all text, and this crate never uses `PreEscaped`.
//!
//! `page` is the result of a page's function, and `layout` the document around it. `parts`, `form`,
//! `columns`, `paged`, `surveyed`, `tables`, `tabs` and `tree` are components. `chart` and `graph` draw SVG, and
//! `yaml` shows objects, and `diff` plans.

pub mod assets;
pub mod chart;
mod columns;
pub mod diff;
pub mod form;
pub mod graph;
pub mod layout;
mod page;
mod paged;
pub mod parts;
pub mod surveyed;
pub mod tables;
pub mod tabs;
pub mod tree;
pub mod yaml;

pub use self::{
    columns::{Column, Columns},
    page::{Page, Section},
    paged::Paged,
};
