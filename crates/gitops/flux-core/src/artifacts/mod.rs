//! The fetched content of sources. `git` has the local copies, `disk` limits their space, and
//! `sources` finds the files of a source's artifact. `external` has the marks of generated ones.

pub mod chart_commit;
pub mod disk;
pub mod external;
pub mod git;
pub mod sources;
