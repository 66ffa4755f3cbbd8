//! Builds images with buildah: a few small ones, and kogge's from deploy/Containerfile.
//!
//! A built image is a folder with `manifest.json` and one file for each blob.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use kogge_testkit::kubectl;

use crate::run;

/// The images that each site has. Pods get them under the name of any registry.
pub const SMALL: [&str; 4] = ["pause:1", "coredns:1", "library/busybox:1", "library/nginx:1.29"];

const BUILDAH: &str = include_str!("buildah.sh");
const PREPARE: &str = include_str!("images.sh");
const CONTAINERFILE: &str = include_str!("../../../../../deploy/Containerfile");

const KOGGE: &str = r#"
    mkdir "$OUT/binary"
    strip -o "$OUT/binary/kogge" "$BINARY"
    build --file "$SOURCE/deploy/Containerfile" --build-context "binary=$OUT/binary" --tag kogge "$SOURCE"
    save kogge "$OUT/image"
    buildah rmi kogge
"#;

const PROGRAMS: &str = r#"
    printf 'FROM localhost/busybox\nCOPY . /\n%s\n' "$INSTRUCTION" >"$OUT/Containerfile"
    build --file "$OUT/Containerfile" --tag programs "$FILES"
    save programs "$OUT/image"
    buildah rmi programs
"#;

/// The folder of one of [`SMALL`].
pub(crate) fn small(image: &str) -> PathBuf {
    folder().join("small").join(image)
}

/// Builds kogge's image with a stripped copy of `binary` in the empty folder `out`. Returns the
/// folder of the image.
pub(crate) fn kogge(binary: &Path, out: &Path) -> anyhow::Result<PathBuf> {
    let _lock = super::lock()?;
    run::output(buildah(KOGGE)?.env("BINARY", binary).env("OUT", out))?;
    Ok(out.join("image"))
}

/// Like [`kogge`], for an image of busybox with the content of `files` and one further instruction.
pub(crate) fn programs(files: &Path, instruction: &str, out: &Path) -> anyhow::Result<PathBuf> {
    let _lock = super::lock()?;
    run::output(
        buildah(PROGRAMS)?.env("FILES", files).env("INSTRUCTION", instruction).env("OUT", out),
    )?;
    Ok(out.join("image"))
}

pub(super) fn folder() -> PathBuf {
    let recipe = [super::DEBIAN, super::ADDONS, BUILDAH, PREPARE, CONTAINERFILE];
    super::named("images", &recipe)
}

pub(super) fn prepare() -> anyhow::Result<()> {
    run::output(&mut buildah(PREPARE)?).map(drop)
}

fn buildah(script: &str) -> anyhow::Result<Command> {
    let helm = kubectl::helm().context("helm is missing; cargo xtask tools fetches it")?;
    let mut command = Command::new("unshare");
    command.args(["--mount", "bash", "-euo", "pipefail", "-c", &format!("{BUILDAH}{script}")]);
    command.env("DEBIAN", super::debian()).env("ADDONS", super::addons()).env("HELM", helm);
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    command.env("IMAGES", folder()).env("SOURCE", source);
    Ok(command)
}
