//! `kogge render`: prints the objects of a directory, as a Kustomization would apply them.
//!
//! Reading order: this file, `fields` (the flags and the file become a Kustomization), `inputs`
//! (local files stand in for ConfigMaps and Secrets), `root`, `output`.

mod fields;
mod inputs;
mod output;
mod root;

use std::{io::Write, path::PathBuf};

use anyhow::bail;
use kogge_git::{BuildError, Decryption, Options};

use self::{fields::Fields, inputs::Inputs, output::Format};

/// Print the objects that a directory renders to
///
/// Renders the files as they are on disk, with the hub's own renderer. It needs no hub and no
/// commit. A directory with a kustomization.yaml needs kustomize or kubectl. The flags are the
/// fields of a Kustomization. They add to the lists and maps of --kustomization-file, and replace
/// its other fields.
///
/// CustomResourceDefinitions come first, then Namespaces, then all other objects by API group,
/// kind, namespace and name. Keys are sorted. Secrets are printed with their values.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Directory to render [default: spec.path of --kustomization-file, or the current directory]
    directory: Option<PathBuf>,
    /// File with a Flux Kustomization. Its GitRepository may be in the same file
    #[arg(short = 'f', long, value_name = "FILE")]
    kustomization_file: Option<PathBuf>,
    /// Name of the Kustomization, if the file has several
    #[arg(long, requires = "kustomization_file")]
    name: Option<String>,
    /// Root of the repository. No file outside of it is read [default: that of the Git repository]
    #[arg(long, value_name = "DIR")]
    root: Option<PathBuf>,
    /// Output format. JSON is one List
    #[arg(short, long, value_enum, default_value_t = Format::Yaml)]
    output: Format,
    #[command(flatten)]
    fields: Fields,
    #[command(flatten)]
    inputs: inputs::Flags,
}

pub fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let file = args.kustomization_file.as_deref();
    let source = file.map(|it| fields::read(it, args.name.as_deref())).transpose()?;
    let (mut kustomization, ignore) = source.unwrap_or_default();
    args.fields.apply(&mut kustomization)?;
    let inputs = Inputs::read(&args.inputs)?;
    inputs.apply(&mut kustomization)?;
    let options = Options {
        ignore: args.fields.ignore().or(ignore),
        decryption: inputs.decryption.clone(),
        ..Options::of(&kustomization, &|kind, name| inputs.find(kind, name))?
    };
    let place = root::Place::find(args.directory.as_deref(), args.root.as_deref(), &kustomization)?;
    match place.render(&options) {
        Ok(objects) => Ok(out.write_all(output::text(objects, args.output).as_bytes())?),
        Err(BuildError::Encrypted { object }) if options.decryption == Decryption::Refuse => {
            bail!("{object} is encrypted with SOPS; add --decryption-keys FILE or --keep-encrypted")
        }
        Err(error) => Err(error.into()),
    }
}
