//! Real Kubernetes clusters with real containers on one machine, without Docker. Needs root.
//!
//! Each node is a set of Linux namespaces with containerd, the kubelet and kube-proxy. All nodes
//! are in one *site*, which has the network, a registry, DNS and a Git server. The site ends with
//! the process that started it. docs/internals/testbed.md has the design and its limits.
//!
//! This crate depends on no crate of the product. Read [`Testbed`], [`site`], then [`cluster`].

pub mod cli;
pub mod cluster;
pub mod run;
pub mod site;
pub mod tools;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;

pub use cluster::{Cluster, Shape};
pub use site::Site;

/// A site with its clusters. Dropping it ends all of them, and deletes their files.
pub struct Testbed {
    pub clusters: Vec<Cluster>,
    pub site: Arc<Site>,
}

impl Testbed {
    /// Starts the clusters side by side, and waits until they are ready. `dir` must be empty, and
    /// belongs to the testbed from now on.
    pub fn start(dir: &Path, shapes: &[Shape]) -> anyhow::Result<Self> {
        let site = Arc::new(Site::start(dir)?);
        let clusters =
            (1..).zip(shapes).map(|(number, shape)| Cluster::boot(site.clone(), number, shape));
        let clusters = clusters.collect::<anyhow::Result<Vec<_>>>()?;
        for image in tools::images::SMALL {
            site.push(image, &tools::images::small(image))?;
        }
        clusters.iter().try_for_each(Cluster::install_addons)?;
        clusters.iter().try_for_each(Cluster::wait_ready)?;
        Ok(Self { clusters, site })
    }

    /// Starts the clusters in a temporary folder. On `None` the test returns: see
    /// [`kogge_testkit::skip::unless`].
    ///
    /// # Panics
    /// If the machine has all that the clusters need, and they do not start.
    #[track_caller]
    pub fn start_or_skip(shapes: &[Shape]) -> Option<Self> {
        or_skip(shapes)?;
        let private = Permissions::from_mode(0o700);
        let dir = tempfile::Builder::new().prefix("kogge-testbed-").permissions(private).tempdir();
        let started = dir.map_err(Into::into).and_then(|it| Self::start(&it.keep(), shapes));
        Some(started.unwrap_or_else(|error| panic!("could not start the testbed: {error:#}")))
    }
}

/// Checks that this machine can run the clusters. On `None` the test returns: see
/// [`kogge_testkit::skip::unless`].
#[track_caller]
pub fn or_skip(shapes: &[Shape]) -> Option<()> {
    let cached = || shapes.iter().try_for_each(|it| tools::check_cache(&it.version));
    let checked = tools::check_machine().and_then(|()| cached());
    let missing = checked.as_ref().err().map(|it| format!("{it:#}")).unwrap_or_default();
    kogge_testkit::skip::unless(checked.ok(), &missing)
}
