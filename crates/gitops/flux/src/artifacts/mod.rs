//! The fetched content of sources. `git` has the local copies, `disk` limits their space, and
//! `sources` finds the files of a source's artifact. `external` has the marks of generated ones.

pub(crate) mod chart_commit;
pub(crate) mod disk;
pub(crate) mod external;
pub(crate) mod git;
pub(crate) mod sources;
