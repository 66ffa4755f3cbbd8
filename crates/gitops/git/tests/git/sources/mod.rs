//! Sources that are more than a commit: submodules, sparse checkouts, includes, imported files, and
//! signatures.

mod composed;
mod signed;
